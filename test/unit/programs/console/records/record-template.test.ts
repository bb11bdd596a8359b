import { expect, test } from 'vitest';
import { NodeRuntime } from '../../../../../src/common/runtime/node/node-runtime.ts';
import { templateOf } from '../../../../../src/programs/console/records/record-template.ts';
import { PartEncoder } from '../../../../../src/programs/decoding/part-encoder.ts';
import { SchemaReader } from '../../../../../src/programs/decoding/schema-reader.ts';

const record = (name: string, fields: object) => ({
  type: 'record',
  name,
  fields: Object.entries(fields).map(([field, type]) => ({ name: field, type })),
});
const AVRO = record('Order', {
  lines: { type: 'array', items: record('Line', { sku: ['null', 'string'] }) },
  at: { type: 'long', logicalType: 'timestamp-millis' },
  id: { type: 'string', logicalType: 'uuid' },
  sum: { type: 'bytes', logicalType: 'decimal', precision: 5, scale: 2 },
  hash: { type: 'fixed', name: 'Hash', size: 4 },
  state: { type: 'enum', name: 'State', symbols: ['NEW'] },
  payment: [record('Card', {}), record('Cash', {})],
  next: ['null', 'Order'],
});
const PROTOBUF = `syntax = "proto3"; import "google/protobuf/timestamp.proto"; import "google/protobuf/struct.proto";
  import "google/protobuf/any.proto";
  message Order { repeated Line lines = 1; map<string, int32> labels = 2; oneof payment { bool card = 3; bytes cash = 4; }
    google.protobuf.Timestamp at = 5; Order next = 6; State state = 7; google.protobuf.Value extra = 8; google.protobuf.Any any = 9; }
  message Line { string sku = 1; } enum State { NEW = 0; }`;
const JSON_SCHEMA = {
  type: 'object',
  properties: {
    lines: { type: 'array', items: { $ref: '#/$defs/Line' } },
    state: { enum: ['NEW'] },
    count: { type: 'integer', minimum: 1 },
    next: { $ref: '#' },
    pair: { type: 'array', prefixItems: [{ type: 'integer' }, { $ref: '#line' }], minItems: 2 },
  },
  $defs: {
    Line: { $anchor: 'line', properties: { sku: { anyOf: [{ type: 'null' }, { type: 'string' }] } } },
  },
};

test.each([
  ['AVRO', JSON.stringify(AVRO)],
  ['PROTOBUF', PROTOBUF],
  ['JSON', JSON.stringify(JSON_SCHEMA)],
])('the template of a recursive %s schema has its fields, and can be written', async (schemaType, schema) => {
  class OneSchema extends SchemaReader {
    entryOf = async () => ({ id: 1, schemaType, schema });
    entryWithId = this.entryOf;
  }
  const encoder = (await PartEncoder.of(new OneSchema(new NodeRuntime()), 'value', 'orders-value'))!;
  const template = templateOf(encoder.latest);
  expect(JSON.parse(template)).toMatchObject({ lines: [{ sku: '' }], state: 'NEW' });
  expect(() => encoder.encodeText(template)).not.toThrow();
});
