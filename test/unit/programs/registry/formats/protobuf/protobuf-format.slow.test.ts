import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { MalformedError } from '../../../../../../src/common/base/bytes/byte-reader.ts';
import { SCHEMA_BYTES_MAX } from '../../../../../../src/common/schemas/limits.ts';
import { parseProtobufSchemas } from '../../../../../../src/common/schemas/protobuf-schema.ts';
import type { SchemaSource } from '../../../../../../src/common/schemas/schema-source.ts';
import {
  LOOK_UP_STEPS_MAX,
  parseProtobuf,
  TOKENS_MAX,
  TOTAL_BYTES_MAX,
} from '../../../../../../src/programs/registry/formats/protobuf/protobuf-format.ts';
import type { ParsedSchema } from '../../../../../../src/programs/registry/formats/schema-format.ts';
import { PROTOBUF_SAMPLES } from '../../../../../support/schemas/protobuf-samples.ts';

const RUNS = 300;
/** The faults that make a schema useless for reading records, though the registry stores it. */
const UNUSABLE = /duplicate name|defines it too|has a negative number/;
const TOKEN = /"(?:[^"\\\n]|\\.)*"|[\w.]+|\s+|./g;

function parse(text: string, references: readonly SchemaSource[] = [], isNew = true): ParsedSchema {
  return parseProtobuf(text, { references, isNew });
}

const samples = PROTOBUF_SAMPLES.map(({ text }, index) => {
  const references = PROTOBUF_SAMPLES.slice(0, index).filter(
    ({ name }) => text.includes(name) || (name === 'options.proto' && text.includes('legacy.proto')),
  );
  return { text, references, original: parse(text, references) };
});

/** Checks all that must hold for any input. Returns whether the input was accepted. */
function holds(input: string, { references, original }: (typeof samples)[number]): boolean {
  let schema: ParsedSchema;
  try {
    const stored = parse(input, references, false);
    stored.normalized();
    stored.formatted('serialized');
    stored.breaksWith(original);
    original.breaksWith(stored);
    schema = parse(input, references);
  } catch (error) {
    if (error instanceof MalformedError) return false;
    throw error;
  }
  const again = parse(schema.text, references);
  expect(again.text).toBe(schema.text);
  expect(again.breaksWith(schema)).toEqual([]);
  expect(parse(schema.normalized(), references).normalized()).toBe(schema.normalized());
  try {
    parseProtobufSchemas([...references, { name: 'stored', text: schema.text }]);
  } catch (error) {
    expect((error as Error).message).toMatch(UNUSABLE);
  }
  return true;
}

function edits<T>(item: fc.Arbitrary<T>) {
  const edit = fc.record({ at: fc.nat(), removed: fc.nat(1), added: fc.array(item, { maxLength: 1 }) });
  return fc.noBias(fc.array(edit, { minLength: 1, maxLength: 2 }));
}

test('a corrupt text is refused with a MalformedError, or its stored text is stable and readable', async () => {
  const tokens = [...new Set(samples.flatMap(({ text }) => text.match(TOKEN)!))];
  const token = fc.oneof(
    { weight: 5, arbitrary: fc.constantFrom(...tokens) },
    {
      weight: 2,
      arbitrary: fc.constantFrom('__proto__', 'constructor', 'toString', 'map', 'max', '/*', '"\\', '-'),
    },
    { weight: 1, arbitrary: fc.string({ unit: 'binary', maxLength: 2 }) },
  );
  let accepted = 0;
  await fc.assert(
    fc.property(fc.nat(samples.length - 1), edits(token), (index, changes) => {
      const sample = samples[index]!;
      const parts: string[] = sample.text.match(TOKEN)!;
      for (const { at, removed, added } of changes) parts.splice(at % parts.length, removed, ...added);
      if (holds(parts.join(''), sample)) accepted++;
    }),
    { numRuns: RUNS, endOnFailure: true },
  );
  expect(accepted).toBeGreaterThan(RUNS / 10);
});

test('a corrupt descriptor is refused with a MalformedError, or its stored text is stable and readable', async () => {
  let accepted = 0;
  await fc.assert(
    fc.property(fc.nat(samples.length - 1), edits(fc.nat(255)), (index, changes) => {
      const sample = samples[index]!;
      const bytes = Buffer.from(sample.original.formatted('serialized'), 'base64');
      for (const { at, added } of changes)
        bytes[at % bytes.length] = added[0] ?? bytes[at % bytes.length]! ^ 1;
      if (holds(bytes.toString('base64'), sample)) accepted++;
    }),
    { numRuns: RUNS, endOnFailure: true },
  );
  expect(accepted).toBeGreaterThan(RUNS / 10);
});

function repeated(count: number, item: (index: number) => string): string {
  return Array.from({ length: count }, (_, index) => item(index)).join('');
}

test('a change at the end of 5,000 references is found, and its path stays short', () => {
  const chain = (last: string): ParsedSchema => {
    const texts = Array.from({ length: 5000 }, (_, index) => ({
      name: `m${index}.proto`,
      text: `message M${index} { optional ${index === 0 ? last : `M${index - 1}`} next = 1; }`,
    }));
    return parse('message Top { optional M4999 first = 1; }', texts);
  };
  const [found, ...others] = chain('string').breaksWith(chain('double'));
  expect(found!.path).toMatch(/^Top\.first.{80,90}\.next$/);
  expect(others).toEqual([]);
});

test('each limit refuses a schema and names its size', () => {
  expect(() => parse(`message M {}${' '.repeat(SCHEMA_BYTES_MAX)}`)).toThrow(`${SCHEMA_BYTES_MAX} bytes`);
  const blank = { name: 'blank.proto', text: ' '.repeat(SCHEMA_BYTES_MAX) };
  expect(() => parse('message M {}', Array(4).fill(blank))).toThrow(`${TOTAL_BYTES_MAX} bytes`);
  expect(() => parse(';'.repeat(TOKENS_MAX + 1))).toThrow(`${TOKENS_MAX} tokens`);
  const longName = `package ${'p'.repeat(900)};${repeated(11_000, index => `message M${index} {}`)}`;
  expect(() => parse(longName)).toThrow(`${LOOK_UP_STEPS_MAX} steps`);
  const indented = `${'message M {'.repeat(30)}${repeated(20_000, index => `enum E${index} {}`)}${'}'.repeat(30)}`;
  expect(() => parse(indented)).toThrow('bytes of printed text');
  expect(parse(indented, [], false).text.length).toBeGreaterThan(SCHEMA_BYTES_MAX);
});
