import { expect, test } from 'vitest';
import { ByteWriter } from '../../../../src/common/base/bytes/byte-writer.ts';
import { parseAvroSchema } from '../../../../src/common/schemas/avro-parser.ts';
import { parseJsonInput } from '../../../../src/common/schemas/json-input.ts';
import { avroBytes } from '../../../../src/programs/decoding/avro-bytes.ts';
import { avroJson } from '../../../../src/programs/decoding/avro-json.ts';
import { SEED } from '../../../support/runner/seed.ts';

const logical = (type: string, logicalType: string, more = {}) => ({ type, logicalType, ...more });
const record = (name: string, ...names: string[]) => ({
  type: 'record',
  name,
  fields: names.map(each => ({ name: each, type: 'int' })),
});
const UUID = '"123e4567-e89b-12d3-a456-426614174000"';
const TIME = '"2026-01-31T08:00:00.000Z"';
const DURATION = '{"months":1,"days":2,"millis":3}';
const FLOATS = ['0', '-0.0', '2', '5.55', '0.5', '1e18', '1e30', '"NaN"'];

/** Types with values that look like those of other types. */
const SAMPLES: [unknown, string[]][] = [
  ['null', ['null']],
  ['boolean', ['true']],
  ['int', ['0', '2']],
  ['long', ['2', '1000000000000000000']],
  ['float', FLOATS],
  ['double', FLOATS],
  ['string', ['""', '"OPEN"', '"NaN"', '"5.55"', '"2026-01-31"', '"2026-01-31T09:00:00+01:00"', TIME, UUID]],
  ['bytes', ['""', '"OPEN"', '"1234"']],
  [logical('int', 'date'), ['"2026-01-31"', '2000000000']],
  [logical('long', 'timestamp-millis'), [TIME, '1000000000000000000']],
  [logical('bytes', 'decimal', { precision: 9, scale: 2 }), ['2', '5.55']],
  [logical('fixed', 'decimal', { name: 'Tenths', size: 4, scale: 1 }), ['2', '0.5']],
  [logical('fixed', 'decimal', { name: 'Whole', size: 4 }), ['2']],
  [logical('fixed', 'uuid', { name: 'Id', size: 16 }), [UUID]],
  [logical('fixed', 'duration', { name: 'Span', size: 12 }), [DURATION]],
  [{ type: 'fixed', name: 'Three', size: 3 }, ['"OPEN"']],
  [{ type: 'enum', name: 'State', symbols: ['OPEN', 'NaN'] }, ['"OPEN"', '"NaN"']],
  [{ type: 'enum', name: 'Door', symbols: ['OPEN'] }, ['"OPEN"']],
  [{ type: 'array', items: ['int', 'long'] }, ['[]', '[1,{"long":1}]']],
  [
    { type: 'map', values: ['int', 'string'] },
    ['{}', '{"x":1}', '{"int":1}', '{"@type":"A","x":1}', '{"@type":"int","value":1}', DURATION],
  ],
  [record('A', 'x'), ['{"x":1}']],
  [record('B', 'x'), ['{"x":1}']],
  [record('C', 'months', 'days', 'millis'), [DURATION]],
];

const typeOf = (schema: unknown) => parseAvroSchema(JSON.stringify(schema), new Map());

test('each value of a union is written back as it was shown, and bytes stay bytes', () => {
  let seed = SEED + 1;
  const below = (count: number): number => {
    seed = (seed * 48_271) % 2_147_483_647;
    return seed % count;
  };
  const changed: string[] = [];
  for (let round = 0; round < 200; round++) {
    const samples = [...new Set(Array.from({ length: 2 + below(5) }, () => SAMPLES[below(SAMPLES.length)]!))];
    const schema = samples.map(([type]) => type);
    const union = typeOf(schema);
    for (const [index, [type, values]] of samples.entries()) {
      for (const value of values) {
        const writer = new ByteWriter(64);
        writer.varint(index);
        // The field gives `bytes` its length.
        const holder = typeOf({ type: 'record', name: 'Holder', fields: [{ name: 'f', type }] });
        writer.bytes(avroBytes(holder, parseJsonInput(`{"f":${value}}`), 'value'));
        const bytes = writer.concat();
        const shown = avroJson(union, bytes);
        const again = avroBytes(union, parseJsonInput(shown), 'value');
        if (type === 'bytes' ? !again.equals(bytes) : avroJson(union, again) !== shown)
          changed.push(`${shown} of branch ${index} in ${JSON.stringify(schema)}`);
      }
    }
  }
  expect(changed.slice(0, 5)).toEqual([]);
});

test('a number or a symbol is shown as itself, also if another branch could hold it', () => {
  const type = typeOf(['int', 'long', 'string', { type: 'enum', name: 'State', symbols: ['OPEN'] }]);
  const shown = (json: string) => avroJson(type, avroBytes(type, parseJsonInput(json), 'value'));
  expect(['{"long":5}', '{"string":"OPEN"}'].map(shown)).toEqual(['5', '"OPEN"']);
});

test('values that leave no doubt are shown without their branch', () => {
  const items = ['null', 'boolean', 'long', 'double', 'string', logical('int', 'date'), record('A', 'x')];
  const type = typeOf({ type: 'array', items });
  const json = '[null,true,2,2.0,2.5,"2","a","2026-01-31",{"x":1}]';
  expect(avroJson(type, avroBytes(type, parseJsonInput(json), 'value'))).toBe(json);
});
