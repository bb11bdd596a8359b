import { isUtf8 } from 'node:buffer';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { MalformedError } from '../../../../src/common/base/bytes/byte-reader.ts';
import { parseAvroSchema } from '../../../../src/common/schemas/avro-parser.ts';
import { ByteWalk, MISFIT } from '../../../../src/common/schemas/check/byte-walk.ts';
import { parseJsonInput } from '../../../../src/common/schemas/json-input.ts';
import { parseProtobufSchemas } from '../../../../src/common/schemas/protobuf-schema.ts';
import { avroBytes } from '../../../../src/programs/decoding/avro-bytes.ts';
import { avroJson } from '../../../../src/programs/decoding/avro-json.ts';
import { protobufBytes } from '../../../../src/programs/decoding/protobuf-bytes.ts';
import { protobufJson } from '../../../../src/programs/decoding/protobuf-json.ts';
import { checkerOf } from '../../common/schemas/check/bytes-checks.ts';

/* The checks of bytes take all that the encoders write, and agree with the decoders on corrupt bytes. */

interface Typed {
  /** Gets a function that makes a new name. */
  type(name: () => string): unknown;
  readonly values: fc.Arbitrary<unknown>;
}

const text = fc.oneof(
  fc.string(),
  fc.constantFrom('ä', 'four €', '😀', 'long'.repeat(70), 'läng'.repeat(70)),
);
const base64 = (minLength: number, maxLength: number) =>
  fc.uint8Array({ minLength, maxLength }).map(bytes => Buffer.from(bytes).toString('base64'));
const SCALARS = {
  boolean: fc.boolean(),
  int: fc.integer(),
  long: fc.maxSafeInteger(),
  float: fc.integer(),
  double: fc.integer(),
  string: text,
  bytes: base64(0, 9),
};
const listOf = (values: fc.Arbitrary<unknown>) => fc.array(values, { maxLength: 3 });
const mapOf = (values: fc.Arbitrary<unknown>) => fc.dictionary(fc.constantFrom('a', 'ä', ''), values);
const objectOf = (fields: readonly Pick<Typed, 'values'>[]) =>
  fc.record(Object.fromEntries(fields.map(({ values }, index) => [`f${index}`, values])));

function avroTypes(depth: number): fc.Arbitrary<Typed> {
  const simple = fc.constantFrom<Typed>(
    ...Object.entries(SCALARS).map(([type, values]) => ({ type: () => type, values })),
    {
      type: name => ({ type: 'enum', name: name(), symbols: ['A', 'B'] }),
      values: fc.constantFrom('A', 'B'),
    },
    { type: name => ({ type: 'fixed', name: name(), size: 3 }), values: base64(3, 3) },
  );
  if (depth === 0) return simple;
  const inner = avroTypes(depth - 1);
  const record = avroRecords(inner);
  return fc.oneof(
    simple,
    record,
    inner.map(
      (each): Typed => ({
        type: name => ({ type: 'array', items: each.type(name) }),
        values: listOf(each.values),
      }),
    ),
    inner.map(
      (each): Typed => ({
        type: name => ({ type: 'map', values: each.type(name) }),
        values: mapOf(each.values),
      }),
    ),
    fc
      .oneof(simple, record)
      .map((each): Typed => ({ type: name => ['null', each.type(name)], values: fc.option(each.values) })),
  );
}

function avroRecords(inner: fc.Arbitrary<Typed>): fc.Arbitrary<Typed> {
  return fc.array(inner, { minLength: 1, maxLength: 4 }).map(fields => ({
    type: name => ({
      type: 'record',
      name: name(),
      fields: fields.map((each, index) => ({ name: `f${index}`, type: each.type(name) })),
    }),
    values: objectOf(fields),
  }));
}

const PROTOBUF_SCALARS = {
  ...{ bool: SCALARS.boolean, string: text, bytes: SCALARS.bytes, float: SCALARS.int, double: SCALARS.int },
  ...{ int32: SCALARS.int, sint32: SCALARS.int, sfixed32: SCALARS.int, uint32: fc.nat(), fixed32: fc.nat() },
  ...{
    int64: SCALARS.long,
    sint64: SCALARS.long,
    sfixed64: SCALARS.long,
    uint64: fc.nat(),
    fixed64: fc.nat(),
  },
  State: fc.constantFrom('A', 'B'),
};

/** The type of each is the body of a message. */
function protobufMessages(depth: number): fc.Arbitrary<Typed> {
  const scalar = fc.constantFrom<Typed>(
    ...Object.entries(PROTOBUF_SCALARS).map(([type, values]) => ({ type: () => type, values })),
  );
  const field = fc.record({
    of: depth === 0 ? scalar : fc.oneof(scalar, protobufMessages(depth - 1)),
    form: fc.constantFrom('', 'optional', 'repeated', 'map'),
  });
  return fc.array(field, { minLength: 1, maxLength: 4 }).map(fields => ({
    type(name) {
      const lines = fields.map(({ of, form }, index) => {
        const body = String(of.type(name));
        const type = body.startsWith('{') ? name() : body;
        const declared = form === 'map' ? `map<string, ${type}>` : `${form} ${type}`;
        return `${type === body ? '' : `message ${type} ${body}`} ${declared} f${index} = ${1 + 7 * index};`;
      });
      return `{ ${lines.join(' ')} }`;
    },
    values: objectOf(
      fields.map(({ of, form }) => ({
        values: form === 'map' ? mapOf(of.values) : form === 'repeated' ? listOf(of.values) : of.values,
      })),
    ),
  }));
}

const corruptions = fc.array(
  fc.record({
    at: fc.nat(),
    removed: fc.constantFrom(0, 1, 1, 1, 1000),
    added: fc.uint8Array({ maxLength: 2 }),
  }),
  { minLength: 20, maxLength: 20 },
);

/** `stricter` matches the misfits that the decoder is meant to pass over. */
async function compare(
  types: fc.Arbitrary<Typed>,
  stricter: RegExp,
  open: (type: unknown) => {
    misfitOf(bytes: Buffer): string | undefined;
    encode(json: string): Buffer;
    decode(bytes: Buffer): string;
  },
): Promise<void> {
  const cases = types.chain(typed => fc.tuple(fc.constant(typed), typed.values, corruptions));
  const counts = { taken: 0, refused: 0 };
  await fc.assert(
    fc.property(cases, ([typed, value, changes]) => {
      let names = 0;
      const { misfitOf, encode, decode } = open(typed.type(() => `N${names++}`));
      const good = encode(JSON.stringify(value));
      expect(misfitOf(good)).toBeUndefined();
      for (const { at, removed, added } of changes) {
        const start = at % (good.length + 1);
        const bytes = Buffer.concat([good.subarray(0, start), added, good.subarray(start + removed)]);
        const misfit = misfitOf(bytes);
        if (misfit !== undefined && stricter.test(misfit)) continue;
        counts[misfit === undefined ? 'taken' : 'refused']++;
        if (misfit === undefined) decode(bytes);
        else expect(() => decode(bytes), `${bytes.toString('hex')}: ${misfit}`).toThrow(MalformedError);
      }
    }),
    { numRuns: 250 },
  );
  expect(Math.min(counts.taken, counts.refused)).toBeGreaterThan(200);
}

test('the check of Avro agrees with the encoder and the decoder', async () => {
  await compare(avroRecords(avroTypes(2)), /is not UTF-8|a block with a wrong size/, schema => {
    const type = parseAvroSchema(JSON.stringify(schema), new Map());
    return {
      misfitOf: checkerOf('AVRO', JSON.stringify(schema)),
      encode: json => avroBytes(type, parseJsonInput(json), 'value'),
      decode: bytes => avroJson(type, bytes),
    };
  });
});

test('the check of Protobuf agrees with the encoder and the decoder', async () => {
  await compare(
    protobufMessages(2),
    /is not UTF-8|its message lacks|its type needs|more than 64 bits/,
    body => {
      const text = `syntax = "proto3"; message Root ${body} enum State { A = 0; B = 1; }`;
      const { message } = parseProtobufSchemas([{ name: 'root', text }])[0]![0]!;
      const misfitOf = checkerOf('PROTOBUF', text);
      return {
        misfitOf(bytes) {
          const misfit = misfitOf(Buffer.concat([Buffer.of(0), bytes]));
          if (misfit === undefined) expect(misfitOf(bytes), 'without indexes').toBeUndefined();
          return misfit;
        },
        encode: json => protobufBytes(message, parseJsonInput(json), 'value'),
        decode: bytes => protobufJson(message, bytes),
      };
    },
  );
});

test("the check of short strings agrees with Node's at every limit of UTF-8", () => {
  const edges = [...Buffer.from('007f808f909fa0bfc1c2dfe0e1edeff0f1f4f5', 'hex')];
  const walk = new ByteWalk(Buffer.alloc(4));
  const wrong: string[] = [];
  for (let number = 0; number < edges.length ** 4; number++) {
    for (const at of [0, 1, 2, 3])
      walk.buffer[at] = edges[Math.floor(number / edges.length ** at) % edges.length]!;
    for (const end of [3, 4]) {
      const bytes = walk.buffer.subarray(0, end);
      if ((walk.text(0, end) !== MISFIT) !== isUtf8(bytes)) wrong.push(bytes.toString('hex'));
    }
  }
  expect(wrong).toEqual([]);
});
