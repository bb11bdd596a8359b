import { describe, expect, test } from 'vitest';
import type { ReadRecord } from '../../../../../../src/common/client/consumer/fetched-records.ts';
import { jsonLine } from '../../../../../../src/common/client/consumer/json-line.ts';
import {
  recordFormat,
  recordOfJson,
} from '../../../../../../src/programs/tools/odradek/records/record-lines.ts';

const record: ReadRecord = {
  topic: 'orders',
  partition: 3,
  offset: 42,
  timestamp: 1_700_000_000_000,
  timestampType: 0,
  key: Buffer.from('k'),
  value: Buffer.from([0xff, 0x00]),
  headers: [
    { key: 'h', value: Buffer.from('ü') },
    { key: 'n', value: null },
  ],
  sequence: -1,
};

test('a record in JSON is the same record again', () => {
  const { timestamp, partition, key, value, headers } = record;
  expect(recordOfJson(jsonLine(record), 1, 0)).toEqual({ timestamp, partition, key, value, headers });
});

test.each([
  ['{', 'it is no JSON'],
  ['[1]', 'it must be an object'],
  ['{"key":"a"}', 'it has no value'],
  ['{"value":5}', 'value must be a string, null or'],
  ['{"value":"a","timestamp":"now"}', 'timestamp must be a number'],
  ['{"value":"a","partition":-1}', 'partition must be a number'],
  ['{"value":"a","headers":{"a":"b"}}', 'headers must be a list'],
])('says what is wrong with %s', (line, message) => {
  expect(() => recordOfJson(line, 7, 0)).toThrow(`line 7 of the input: ${message}`);
});

describe('a format', () => {
  test('puts the parts of a record where its tokens are', () => {
    const format = recordFormat('%t/%p@%o %T %k %h 100%%\\t\\\\n\\n');
    expect(format(record).toString()).toBe('orders/3@42 1700000000000 k h=ü,n=null 100%\t\\n\n');
    expect(recordFormat('%v')(record)).toEqual(record.value);
  });

  test('names the tokens that there are', () => {
    expect(() => recordFormat('%q')).toThrow('--format: there is no %q; there are %t, %p');
  });
});
