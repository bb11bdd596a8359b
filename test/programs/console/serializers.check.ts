import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { fetchPythonClients } from '../../support/clients/client-tools.ts';
import { projectRoot } from '../../support/checkout/project.ts';
import { runCommand } from '../../support/processes/run-command.ts';
import { SchemaRegistryMock } from '../../support/schemas/schema-registry-mock.ts';
import { TestBroker } from '../../support/in-process/test-broker.ts';
import { runTool } from '../../support/commands/tool-runner.ts';

/* The records are written by the serializers of confluent-kafka for Python: python/serialize.py. */

const ORDER_PROTO = `syntax = "proto3";
package shop;
import "google/protobuf/timestamp.proto";
message First {}
message Order {
  message Line { sint64 id = 1; string name = 2; repeated uint64 sizes = 3; .google.protobuf.Timestamp at = 4;
    .confluent.type.Decimal tax = 5; .google.protobuf.Struct more = 6; .google.protobuf.Any any = 7; }
}`;

let broker: TestBroker;
let registry: SchemaRegistryMock;

async function runPython(...more: string[]): Promise<string> {
  const script = join(projectRoot, 'test/programs/console/python/serialize.py');
  return (
    await runCommand(await fetchPythonClients('newest'), [script, broker.bootstrap, registry.url, ...more])
  ).stdout;
}

beforeAll(async () => {
  broker = await TestBroker.start();
  registry = await SchemaRegistryMock.start();
  registry.userInfo = 'ann:secret';
  registry.printed = (subject, schema) => (subject === 'protobuf-value' ? ORDER_PROTO : schema);
  await runPython();
});

afterAll(async () => {
  await registry?.close();
  await broker?.close();
});

async function linesOf(...words: string[]): Promise<string[]> {
  const url = registry.url.replace('//', '//ann:secret@');
  const { exitCode, stdout, stderr } = await runTool([
    ...words,
    '-b',
    broker.bootstrap,
    '--schema-registry',
    url,
  ]);
  expect(exitCode, stderr).toBe(0);
  return stdout.split('\n').slice(0, -1);
}

test.each([
  [
    'avro',
    '{"id":9223372036854775807,"name":"Zoë","price":{"amount":-12345678901234567890.05},' +
      '"at":"2026-01-31T08:00:00.123456Z","day":"2026-01-31","ref":"00000000-0000-0000-0000-000000000001",' +
      '"event":{"@type":"shop.Refunded"}}',
    'value.id == 9223372036854775807',
  ],
  [
    'protobuf',
    '{"id":-9223372036854775808,"name":"Zoë","sizes":[1,18446744073709551615],"at":"2026-01-31T08:00:00.123456Z",' +
      '"tax":-5.50,"more":{"a":[null,1.5,"x"]},' +
      '"any":{"@type":"type.googleapis.com/google.type.Money","currency_code":"EUR","units":3,"nanos":0}}',
    'value.id == -9223372036854775808',
  ],
  ['json', '{"id":9223372036854775807,"name":"Zoë"}', 'value.id == 9223372036854775807'],
])(
  '%s is decoded and found, with the schema id before the value and in a header',
  async (topic, json, where) => {
    expect(await linesOf('consume', topic, '-e', '--key-format', 'int64', '--format', '%k %v\\n')).toEqual([
      `42 ${json}`,
      `42 ${json}`,
    ]);
    const hits = (await linesOf('search', topic, '--where', where, '--json')).map(line => JSON.parse(line));
    expect(hits.map(({ headers }) => headers.map(({ key }: { key: string }) => key))).toEqual([
      [],
      ['__value_schema_id'],
    ]);
    expect(await linesOf('search', topic, '"name":"Zoë"')).toHaveLength(2);
    expect(await linesOf('search', topic, '--where', 'value.id == 9223372036854775806')).toEqual([]);
  },
);

test("what is shown can be produced, and Confluent's deserializers read the same value", async () => {
  for (const topic of ['avro', 'protobuf', 'json']) {
    const [shown] = await linesOf('search', topic, '--to', '0', '--format', '%v\\n');
    await linesOf(
      'produce',
      topic,
      topic === 'protobuf' ? shown!.replace('{', '{"@type":"shop.Order.Line",') : shown!,
    );
    const values = (await linesOf('search', topic, '--raw')).map(line => JSON.parse(line).value);
    // The spaces of JSON depend on the library that Python has.
    if (topic !== 'json') expect(values[2]).toEqual(values[0]);
  }
  expect(await runPython('read')).toBe('avro True\nprotobuf True\njson True\n');
});

test('a key is encoded if it has a subject, and a record that does not fit ends the input', async () => {
  registry.register('keyed-key', { schema: '"string"' });
  const produce = (...words: string[]) => linesOf('produce', 'keyed', '--value-subject', 'money', ...words);
  await expect(produce('-k', 'a', '{"amount":1}', '{"amount":"x"}', '{"amount":3}')).rejects.toThrow(
    /line 2 .* value\.amount must be a number/,
  );
  await produce('--json', '{"key":"b","value":{"amount":2}}');
  await produce('-K', ':', 'c:{"amount":4}');
  const hits = (await linesOf('search', 'keyed', '--json')).map(line => JSON.parse(line));
  expect(hits.map(({ key, keyFormat, value }) => [key, keyFormat, value.amount])).toEqual([
    ['a', 'avro', 1],
    ['b', 'avro', 2],
    ['c', 'avro', 4],
  ]);
});

test('numbers are decoded', async () => {
  const formats = ['--key-format', 'int32', '--value-format', 'double'];
  expect(await linesOf('search', 'numbers', '--key=-7', ...formats, '--format', '%k %v\\n')).toEqual([
    '-7 0.1',
  ]);
});
