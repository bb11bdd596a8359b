import { expect, test } from 'vitest';
import {
  type Answer,
  inspectRecords,
  type SchemaId,
} from '../../../../src/broker/record-checks/inspect-records.ts';
import { RecordBatch } from '../../../../src/common/record/record-batch.ts';
import { CompiledSchemas, schemaTexts } from '../../../../src/common/schemas/check/compiled-schemas.ts';
import { BAD_ORDER, batchOf, framed, ORDER, ORDER_SCHEMA } from '../../../support/schemas/schema-records.ts';

const GUID = '00010203-0405-0607-0809-0a0b0c0d0e0f';
const texts = schemaTexts('AVRO', [{ name: 'schema', text: ORDER_SCHEMA }]);
const ANSWERS = new Map<SchemaId, Answer>([
  [1, {}],
  [2, { problem: 'is refused' }],
  [3, { texts, check: new CompiledSchemas().get(texts).check }],
  [GUID, {}],
]);
const NO_SCHEMA = 'value names no schema: it does not begin with byte 0 and a schema id';

function inspect(records: Parameters<typeof batchOf>[0], key?: typeof ANSWERS, stepsMax = 1e6) {
  return inspectRecords(new RecordBatch(batchOf(records)).cursor(), { key, value: ANSWERS }, stepsMax);
}

const header = (value: Buffer | null, key = '__value_schema_id') => ({ key, value });
const GUID_HEADER = header(Buffer.from(`01${GUID.replaceAll('-', '')}`, 'hex'));

test.each([0, 58, 59, 8186, 8187, 70_000])(
  'a fault is found behind a key and a value of %i more bytes',
  size => {
    const large = framed(1, Buffer.alloc(size));
    const records = [{ key: large, value: large }, null];
    expect(inspect(records, ANSWERS)).toMatchObject({ faults: [], isComplete: true });
    expect(inspect([...records, framed(2)], ANSWERS).faults).toEqual([
      { batchIndex: 2, message: 'value is refused' },
    ]);
    expect(inspect([...records, { key: framed(2) }], ANSWERS).faults).toEqual([
      { batchIndex: 2, message: 'key is refused' },
    ]);
    expect(inspect([...records, { key: framed(2) }]).faults).toEqual([]);
  },
);

test.each(['', '00000000', '0100000001', '0000000000', '00ffffffff'])('the value %j names no schema', hex => {
  expect(inspect([Buffer.from(hex, 'hex'), framed(1)])).toMatchObject({
    faults: [{ batchIndex: 0, message: NO_SCHEMA }],
    isComplete: true,
    dependsOnSchemas: false,
  });
});

test('the last header of the part counts before the frame', () => {
  const { faults } = inspect([
    { value: ORDER, headers: [header(null, 'trace'), header(framed(2, '')), GUID_HEADER] },
    { value: framed(1), headers: [header(framed(2, ''))] },
    { value: framed(1), headers: [header(framed(2, '')), header(null)] },
    { value: framed(1), headers: [header(Buffer.of(1, 2))] },
    { value: ORDER, headers: [header(GUID_HEADER.value, '__key_schema_id')] },
    { value: BAD_ORDER, headers: [header(framed(3, ''))] },
  ]);
  expect(faults).toEqual([
    { batchIndex: 1, message: 'value is refused' },
    { batchIndex: 3, message: 'value names no schema: the header __value_schema_id has no GUID and no id' },
    { batchIndex: 4, message: NO_SCHEMA },
    { batchIndex: 5, message: 'with schema 3, value.sku is cut off' },
  ]);
});

test('a pass with an unknown id or too much work is not complete, and lists all ids', () => {
  expect(inspect([framed(9), framed(3, BAD_ORDER), framed(8)])).toMatchObject({
    faults: [],
    isComplete: false,
    ids: { key: [], value: [9, 3, 8] },
  });
  expect(inspect([framed(3), framed(3)], undefined, 4)).toMatchObject({ faults: [], isComplete: false });
});

test('the ids and the faults of a batch are limited', () => {
  const { ids, faults } = inspect(Array.from({ length: 2500 }, (_, index) => framed(10 + index)));
  expect([ids.value.length, faults.length]).toEqual([1000, 1000]);
});
