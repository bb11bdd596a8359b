import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { KerberosRules } from '../../../src/common/config/login/kerberos-rules.ts';
import '../../support/runner/seed-properties.ts';
import { runProgram } from './java-programs.ts';

/* Apache Kafka's `KerberosShortNamer` judges drawn rules and principals. */

const DEFAULT_REALM = 'A.COM';
const CASES = 10_000;
/** Odradek refuses a class inside a character class, which only Java's patterns have. */
const NESTED_CLASS = 'nested class';

const oneOf = (...texts: string[]) => fc.constantFrom(...texts);
const joined = (...parts: fc.Arbitrary<string>[]) => fc.tuple(...parts).map(texts => texts.join(''));
const some = (part: fc.Arbitrary<string>, minLength: number, maxLength: number) =>
  fc.array(part, { minLength, maxLength }).map(texts => texts.join(''));
const optional = (part: fc.Arbitrary<string>) => fc.oneof(fc.constant(''), part);
/** Draws `rare` in about one of twelve cases. */
const mostly = (usual: fc.Arbitrary<string>, ...rare: string[]) =>
  fc.oneof({ weight: 11, arbitrary: usual }, { weight: 1, arbitrary: oneOf(...rare) });

const part = mostly(
  oneOf('alice', 'ALICE', 'kafka', 'h1.a.com', 'a-b_c', 'Banana', 'PC$'),
  '',
  'al\\@x',
  'a/b',
);
const principal = joined(
  part,
  optional(joined(oneOf('/'), part)),
  oneOf('@A.COM', '@A.COM', '@B.COM', '@a.com'),
);

const atom = oneOf(
  '.*',
  '.*',
  '.+',
  '.',
  'a',
  'a*',
  'a+?',
  '[a-z]+',
  '[^@]*',
  '\\w+',
  '\\d',
  '\\.',
  '@',
  '@.*',
  '|',
);
const piece = mostly(atom, '^', '$', '@B.COM', 'kafka', '\\$', '\\b', '[', '\\p{Lu}');
const from = some(fc.oneof(piece, joined(oneOf('('), piece, oneOf(')', ')?'))), 0, 3);
const to = some(
  mostly(oneOf('', 'x', '-', '$0', '$1'), '$2', '$10', '$', '\\$', '\\', '\\x', '@', '$&', '$x'),
  0,
  2,
);
const rule = mostly(
  fc.oneof(
    { weight: 1, arbitrary: oneOf('DEFAULT') },
    {
      weight: 6,
      arbitrary: joined(
        mostly(oneOf('RULE:[1:', 'RULE:[2:'), 'RULE:[0:', 'RULE:[3:', 'RULE:[:', 'RULE:[01:'),
        some(mostly(oneOf('$1', '$1', '$1', '$2', '$0', '@$0', '-', 'x'), '$', '$3', '$01', '$$'), 1, 2),
        oneOf(']'),
        optional(joined(oneOf('('), mostly(some(piece, 1, 2), '', '(a|b).*'), oneOf(')'))),
        optional(joined(oneOf('s/'), from, oneOf('/'), to, oneOf('/', '/g'))),
        mostly(oneOf('', '/L', '/U', 'L', '/'), '/l', '/LU', '//L', 'g'),
      ),
    },
  ),
  'default',
  'DEFAULT/L',
  'DEFAULTS',
  'RULE:',
);

function ours(name: string, texts: string[]): string {
  const rules = KerberosRules.parse(texts);
  if (!rules.ok) return rules.problem.includes('a character class has') ? NESTED_CLASS : 'bad rule';
  const user = rules.value.userOf(name, DEFAULT_REALM);
  return user.ok ? `user ${user.value}` : 'no user';
}

test('the rules give the user that Apache Kafka gives, except for the empty name', async () => {
  const cases = await fc.sample(fc.tuple(principal, fc.array(rule, { minLength: 1, maxLength: 3 })), {
    numRuns: CASES,
  });
  const input = cases.map(([name, rules]) => `${[name, ...rules].join('\t')}\n`).join('');
  const stdout = await runProgram(['UserNames', DEFAULT_REALM], input);
  const answers = stdout.split('\n').map(line => (line === 'user ' ? 'no user' : line));
  const judged = cases.map(([name, rules], index) => ({
    name,
    rules,
    ours: ours(name, rules),
    kafka: answers[index],
  }));
  expect(judged.filter(each => each.ours !== each.kafka && each.ours !== NESTED_CLASS).slice(0, 25)).toEqual(
    [],
  );
  expect(judged.filter(each => each.ours === NESTED_CLASS).length).toBeLessThan(CASES / 100);
  for (const kind of ['user', 'no user', 'bad rule']) {
    expect(answers.filter(answer => answer.startsWith(kind)).length, kind).toBeGreaterThan(CASES / 10);
  }
});
