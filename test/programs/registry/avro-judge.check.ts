import { join } from 'node:path';
import { beforeAll, expect, test } from 'vitest';
import { MalformedError } from '../../../src/common/base/bytes/byte-reader.ts';
import { parseAvro } from '../../../src/programs/registry/formats/avro/avro-format.ts';
import type { ParsedSchema } from '../../../src/programs/registry/formats/schema-format.ts';
import { fetchWithMaven } from '../../support/apache-kafka/apache-kafka.ts';
import { compileAgainst, JAVA_FLAGS } from '../../support/clients/client-tools.ts';
import { projectRoot, toolsDirectory } from '../../support/checkout/project.ts';
import { randomAvroPair } from '../../support/schemas/random-avro.ts';
import { runCommand } from '../../support/processes/run-command.ts';

/** 1.12.2 refuses a name in the form `{"type":"R"}`, which stored schemas may have. */
const AVRO_VERSION = '1.12.1';
const PAIRS = 10_000;
const SEED = Number(process.env['SEED'] ?? 7);

const record = (fields: string, more = '') => `{"type":"record","name":"R","fields":[${fields}]${more}}`;
const field = (type: string, more = '') => record(`{"name":"a","type":${type}${more}}`);
const ENUM = '{"type":"enum","name":"E","symbols":["A"]}';
const INNER = '{"type":"record","name":"I","fields":[{"name":"x","type":"int"}]}';

/** Schemas at the edges of the syntax, which the generator does not reach. */
const ODD = [
  ...['', '5', 'null', '[]', '{}', '"int" x', '{"type":"int"} x', '// c\n"int"', '"record"', '["int","int"]'],
  ...['{"type":{"type":"int"}}', '{"type":["int"]}', '{"type":"int","type":"long"}', '{"type":"array"}'],
  '{"type":"int","name":"n","size":1,"default":1,"logicalType":5,"big":1e999}',
  '[{"type":"array","items":"int"},{"type":"array","items":"long"}]',
  '{"type":"error","name":"Größe","doc":5,"namespace":null,"fields":[]}',
  ...['int', 'a.int', 'record', '.R', 'a..R', 'a.', '', '1a', 'a$'].map(
    name => `{"type":"record","name":"${name}","fields":[{"name":"a","type":["null","${name}"]}]}`,
  ),
  ...['0', '-1', '1.0', '"1"', '2147483639', '2147483640'].map(
    size => `{"type":"fixed","name":"F","size":${size}}`,
  ),
  ...['[]', '["A","A"]', '["a-b"]', '[1]', '"A"', '["A"],"default":1', '["A"],"default":null'].map(
    symbols => `{"type":"enum","name":"E","symbols":${symbols}}`,
  ),
  ...['null', '"x"', '[1]', '["a-b"]', '["a-b.c"]', '["x","x"]', '[""]'].flatMap(aliases => [
    record('', `,"aliases":${aliases}`),
    field('"int"', `,"aliases":${aliases}`),
  ]),
  record('', ',"namespace":"n","aliases":[".x","n.y","m.z","n.map"]'),
  ...['"up"', 'null', '"Descending"'].map(order => field('"int"', `,"order":${order}`)),
  ...['"NaN"', '"-Infinity"', '"1"', '"1.50"', '"x"', '1e999', 'null'].flatMap(value => [
    field('"double"', `,"default":${value}`),
    field('["float"]', `,"default":${value}`),
  ]),
  ...['2147483648', '1.0', '1e2', '"1"'].map(value => field('"int"', `,"default":${value}`)),
  field('"long"', ',"default":9223372036854775808'),
  field(ENUM, ',"default":"B"'),
  field('{"type":"fixed","name":"F","size":2}', ',"default":"abc"'),
  ...['{}', '{"x":1,"y":2}', '{"x":null}', 'null'].map(value => field(INNER, `,"default":${value}`)),
  field('{"type":"record","name":"n.I","fields":[{"name":"up","type":["null","R"]}]}'),
  field('{"type":"R"}'),
  record('{"name":"a"}'),
  record('5'),
  ...[
    [ENUM, ENUM],
    [ENUM, ENUM.replace('"A"', '"B"')],
    [ENUM, ENUM.replace('{', '{"doc":"d",')],
    [ENUM, '{"type":"E"}'],
    [INNER, INNER],
    ...['"long"', '"int","doc":"d"', '"int","default":1', '"int","p":1'].map(each => [
      INNER,
      INNER.replace('"int"', each),
    ]),
    ['"E"', ENUM],
    ['["null","I"]', INNER],
    ['{"type":"E"}', ENUM],
  ].map(([first, second]) => record(`{"name":"a","type":${first}},{"name":"b","type":${second}}`)),
];

/** Defaults with a value of a type that is not yet completely defined. */
const EARLY_DEFAULTS = [
  field('["null","R"]', ',"default":{"a":null}'),
  record(`{"name":"a","type":"E","default":"A"},{"name":"b","type":${ENUM}}`),
];

/** `null` if a schema is invalid, and `none` if Java's Avro throws because of an ambiguous alias. */
type Verdict = boolean | null | 'none';
/** Both schemas as they are printed, or `null` for an invalid one, and the verdicts in both directions. */
type Judgement = [string | null, string | null, Verdict, Verdict];

interface Case {
  readonly pair: readonly string[];
  readonly own: Judgement;
  java?: Judgement;
}

function parsed(text: string): ParsedSchema | undefined {
  try {
    return parseAvro(text, { references: [], isNew: true });
  } catch (error) {
    if (!(error instanceof MalformedError)) throw error;
    return undefined;
  }
}

function judged(pair: readonly string[]): Case {
  const [first, second] = pair.map(parsed);
  const reads = (reader?: ParsedSchema, writer?: ParsedSchema) =>
    reader && writer ? reader.breaksWith(writer).length === 0 : null;
  return {
    pair,
    own: [first?.text ?? null, second?.text ?? null, reads(first, second), reads(second, first)],
  };
}

/** Only pairs of two different schemas with two verdicts count. */
function counts([first, second, ...verdicts]: Judgement): boolean {
  return first !== second && verdicts.every(each => typeof each === 'boolean');
}

function differences(cases: readonly Case[]): Case[] {
  return cases.filter(({ own, java }) =>
    own.some((each, at) => each !== java?.[at] && java?.[at] !== 'none'),
  );
}

const odd = ODD.map(text => judged([text, '"null"']));
const lenient = EARLY_DEFAULTS.map(text => judged([text, '"null"']));
const generated: Case[] = [];

beforeAll(async () => {
  // Java's Avro gives no verdict on a few pairs.
  for (let count = 0; count < PAIRS * 1.1;) {
    const next = judged(randomAvroPair(SEED * 1_000_000 + generated.length));
    generated.push(next);
    if (counts(next.own)) count++;
  }
  const folder = join(projectRoot, 'test/programs/registry/java');
  const jars = join(toolsDirectory, 'avro', AVRO_VERSION);
  await fetchWithMaven(join(folder, 'avro-pom.xml'), 'avro.version', AVRO_VERSION, jars);
  const classPath = await compileAgainst(jars, join(folder, 'avro-judge'), `avro-${AVRO_VERSION}`);
  const cases = [...odd, ...lenient, ...generated];
  const input = cases.map(({ pair }) => `${JSON.stringify(pair)}\n`).join('');
  const { stdout } = await runCommand('java', [...JAVA_FLAGS, '-cp', classPath, 'Main'], {
    input,
    timeoutMs: 300_000,
  });
  for (const [index, line] of stdout.trimEnd().split('\n').entries()) cases[index]!.java = JSON.parse(line);
});

test("Java's Avro refuses two kinds of default that the specification and the registry allow", () => {
  expect(lenient.map(({ own, java }) => [typeof own[0], java?.[0]])).toEqual([
    ['string', null],
    ['string', null],
  ]);
});

test("Java's Avro accepts and prints odd schemas alike", () => {
  expect(differences(odd)).toEqual([]);
});

test("Java's Avro accepts, prints and judges 10,000 generated pairs alike", () => {
  expect(differences(generated).slice(0, 3)).toEqual([]);
  expect(generated.filter(({ java }) => counts(java!)).length).toBeGreaterThanOrEqual(PAIRS);
});

test.each([
  [true, true],
  [true, false],
  [false, true],
  [false, false],
  [null, null],
])('many of the generated pairs have the verdicts %s and %s', (first, second) => {
  const alike = generated.filter(({ java }) => java?.[2] === first && java[3] === second);
  expect(alike.length).toBeGreaterThan(PAIRS / 40);
});
