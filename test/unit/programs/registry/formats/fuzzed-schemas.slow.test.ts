import { expect, test } from 'vitest';
import { MalformedError } from '../../../../../src/common/base/bytes/byte-reader.ts';
import { parseAvroSchema } from '../../../../../src/common/schemas/avro-parser.ts';
import { parseAvro } from '../../../../../src/programs/registry/formats/avro/avro-format.ts';
import { parseJsonSchema } from '../../../../../src/programs/registry/formats/json/json-format.ts';
import type {
  ParsedSchema,
  SchemaParser,
} from '../../../../../src/programs/registry/formats/schema-format.ts';
import { SimRandom } from '../../../../support/runtime/sim-random.ts';
import { randomAvroPair } from '../../../../support/schemas/random-avro.ts';

const SEED = Number(process.env['SEED'] ?? 7);
const CASES = 2000;
const ODD_TOKENS = [
  ...[
    'null',
    'true',
    '[]',
    '{}',
    '-1',
    '0',
    '1e999',
    '100e999',
    '1E-999',
    '""',
    '"."',
    '"__proto__"',
    '"\\ud800"',
  ],
  ...[
    '"type"',
    '"default"',
    '"record"',
    '"NaN"',
    '"#"',
    '"#/%"',
    '"("',
    '"$id"',
    '"//["',
    '/*',
    '"',
    ',',
    ']',
    '\ufeff',
  ],
];

function randomJsonSchema(random: SimRandom, depth = 0): unknown {
  if (depth > 2) return random.pick([true, false, {}, { type: 'string' }, { $ref: '#' }]);
  const inner = () => randomJsonSchema(random, depth + 1);
  const types = ['null', 'integer', 'number', 'string', 'array', 'object', ['object', 'null']];
  const groups: [string, () => unknown][] = [
    ['type', () => random.pick(types)],
    ['$ref', () => random.pick(['#', '#/properties/a', '#/not', 'x'])],
    ['$id $anchor pattern title', () => random.pick(['x', 'urn:a', '#b'])],
    ['allOf anyOf oneOf items prefixItems', () => Array.from({ length: random.below(4) }, inner)],
    ['not if then items contains additionalProperties additionalItems propertyNames', inner],
    [
      'properties patternProperties dependencies dependentSchemas',
      () => ({ a: inner(), [random.pick(['b', '^a'])]: inner() }),
    ],
    [
      'minimum exclusiveMaximum multipleOf maxLength minItems const default',
      () => random.pick([0, 1, 2, 0.5]),
    ],
    ['required enum', () => ['a', random.pick(['b', 'c'])]],
    [
      '$schema',
      () => random.pick(['draft-04', 'draft/2020-12'].map(each => `http://json-schema.org/${each}/schema`)),
    ],
  ];
  const chosen = groups.filter(([keywords]) => random.chance(keywords === '$ref' ? 0.05 : 0.25));
  return Object.fromEntries(chosen.map(([keywords, value]) => [random.pick(keywords.split(' ')), value()]));
}

/** Replaces a few tokens by odd ones, or by other tokens of the text. */
function corrupt(text: string, random: SimRandom): string {
  const tokens: string[] = text.match(/"(?:[^"\\]|\\.)*"|[\w.+-]+|\S/g)!;
  for (let count = random.below(3); count > 0; count--) {
    const words = [...tokens.keys()].filter(at => random.chance(0.1) || tokens[at]!.length > 1);
    tokens[random.pick(words) ?? 0] = random.pick(random.chance(0.5) ? ODD_TOKENS : tokens);
  }
  return tokens.join(' ');
}

test.each<[string, SchemaParser, (random: SimRandom) => string]>([
  ['Avro', parseAvro, random => randomAvroPair(random.below(2 ** 31))[0]],
  ['JSON Schema', parseJsonSchema, random => JSON.stringify(randomJsonSchema(random))],
])('corrupt %s is refused as malformed, or has a text that is stored as it is', (format, parser, make) => {
  const random = new SimRandom(SEED, format);
  const parse = (text: string, isNew: boolean) => parser(text, { references: [], isNew });
  let previous: ParsedSchema | undefined;
  let accepted = 0;
  for (let index = 0; index < CASES; index++) {
    const [text, isNew] = [corrupt(make(random), random), random.chance(0.7)];
    let schema: ParsedSchema;
    try {
      schema = parse(text, isNew);
    } catch (error) {
      expect(error, text).toBeInstanceOf(MalformedError);
      continue;
    }
    accepted++;
    expect(schema.breaksWith(previous ?? schema).length, text).toBeLessThanOrEqual(20);
    previous = schema;
    if (!isNew) continue;
    const again = parse(schema.text, true);
    expect([again.text, parse(schema.text, false).text], text).toEqual([schema.text, schema.text]);
    expect(parse(schema.normalized(), true).normalized(), text).toBe(schema.normalized());
    // Java's rule refuses an Avro field whose alias is the name of another field, also in an equal schema.
    const breaks = schema.breaksWith(again).filter(({ problem }) => !problem.includes('aliases match both'));
    expect(breaks, text).toEqual([]);
    if (format === 'Avro') expect(() => parseAvroSchema(schema.text, new Map()), text).not.toThrow();
  }
  expect(accepted).toBeGreaterThan(CASES / 5);
  expect(accepted).toBeLessThan(CASES);
});
