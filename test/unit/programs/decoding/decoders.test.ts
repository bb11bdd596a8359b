import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { afterAll, afterEach, beforeEach, describe, expect, test } from 'vitest';
import { decodersOf } from '../../../../src/programs/decoding/decoder-settings.ts';
import { Decoders } from '../../../../src/programs/decoding/decoders.ts';
import { encodeKey, encodeValue } from '../../../../src/common/protocol/coordinator-record-codec.ts';
import { OffsetCommitKey, OffsetCommitValue } from '../../../../src/common/protocol/records/group-records.ts';
import type { RecordHeader } from '../../../../src/common/record/record.ts';
import { NodeRuntime } from '../../../../src/common/runtime/node/node-runtime.ts';
import { CertificateAuthority } from '../../../support/security/certificate-authority.ts';
import { framed, SchemaRegistryMock } from '../../../support/schemas/schema-registry-mock.ts';

const directory = mkdtempSync(join(tmpdir(), 'odradek-decoders-'));
afterAll(() => rmSync(directory, { recursive: true }));

const hex = (text: string): Buffer => Buffer.from(text, 'hex');
const load = (properties: Record<string, string>): Promise<Decoders> =>
  decodersOf(new NodeRuntime(), new Map(Object.entries(properties)), { name: 'test', directory });
const read = (decoders: Decoders, value: Buffer | null, valueFormat?: string, headers: RecordHeader[] = []) =>
  decoders.forTopic('t', { valueFormat }).value.decode({ key: null, value, headers });

test.each([
  ['auto', null, 'null', 'null'],
  ['auto', Buffer.from(''), 'text', '""'],
  ['auto', Buffer.from('grüß\n'), 'text', '"grüß\\n"'],
  ['auto', Buffer.from('{"id":9223372036854775807}'), 'json', '{"id":9223372036854775807}'],
  ['auto', Buffer.from('{"id":'), 'text', '"{\\"id\\":"'],
  ['auto', hex('00000001'), 'hex', '"00000001"'],
  ['json', Buffer.from('1.50'), 'json', '1.50'],
  ['hex', Buffer.from('a'), 'hex', '"61"'],
  ['int16', hex('fffe'), 'int16', '-2'],
  ['int32', hex('00000100'), 'int32', '256'],
  ['int64', hex('8000000000000000'), 'int64', '-9223372036854775808'],
  ['float', hex('3dcccccd'), 'float', '0.1'],
  ['double', hex('3ff8000000000000'), 'double', '1.5'],
  ['uuid', Buffer.alloc(16, 1), 'uuid', '"01010101-0101-0101-0101-010101010101"'],
  ['protobuf', framed(7, hex('000801')), 'protobuf', '{"1":1}'],
])('%s reads bytes (%#)', async (name, bytes, format, json) => {
  expect(await read(new Decoders(), bytes, name)).toEqual({ format, json });
});

test('bytes that do not fit the format are shown as they are, with the reason', async () => {
  expect(await read(new Decoders(), Buffer.from('abc'), 'int64')).toEqual({
    format: 'text',
    json: '"abc"',
    problem: 'the value cannot be read as int64: it has 3 bytes, not 8',
  });
});

test('any bytes give one line of JSON, in every format and in the topics of Kafka', async () => {
  const decoders = new Decoders();
  const all = [
    ...decoders.formats.map(valueFormat => decoders.forTopic('t', { valueFormat })),
    ...['__consumer_offsets', '__transaction_state', '__share_group_state', '__remote_log_metadata'].map(
      topic => decoders.forTopic(topic),
    ),
  ];
  const bytes = fc
    .array(fc.oneof(fc.nat(3), fc.nat(255)), { maxLength: 30, size: 'max' })
    .map(each => Buffer.from(each));
  await fc.assert(
    fc.property(bytes, bytes, async (key, value) => {
      for (const decoder of all) {
        for (const { json } of Object.values(await decoder.decode({ key, value }))) {
          JSON.parse(json);
          if (json.includes('\n')) throw new Error('two lines');
        }
      }
    }),
  );
});

test('a committed offset is decoded with all its digits', async () => {
  const { key, value } = await new Decoders().forTopic('__consumer_offsets').decode({
    key: encodeKey(OffsetCommitKey, { group: 'g', topic: 't', partition: 2 }),
    value: encodeValue(OffsetCommitValue, 3, {
      offset: 2n ** 63n - 1n,
      leaderEpoch: 1,
      metadata: '',
      commitTimestamp: 5,
    }),
  });
  expect(key.json).toBe('{"type":"OffsetCommitKey","data":{"group":"g","topic":"t","partition":2}}');
  expect(value).toMatchObject({
    format: 'kafka',
    json: expect.stringContaining('"offset":9223372036854775807,'),
  });
});

const MONEY = '{"type":"record","name":"shop.Money","fields":[{"name":"cents","type":"long"}]}';
const ORDER =
  '{"type":"record","name":"Order","namespace":"shop","fields":[{"name":"price","type":"Money"}]}';
const MONEY_PROTO = 'syntax = "proto3"; package shop; message Money { int64 cents = 1; }';
const ORDER_PROTO = `syntax = "proto3"; package shop; import "money.proto";
  message First { int32 a = 1; } message Order { enum E { Z = 0; } message Line { Money price = 1; } }`;

const PLAYER_PROTO = 'syntax = "proto3"; message Player { string name = 1; int32 score = 2; }';
const DEEP_PROTO = 'message A { message B { message C { message D { int32 n = 1; } } } }';
const PLAYER = '0a045a6fc3ab1007';

describe('schema files', () => {
  mkdirSync(join(directory, 'schemas/deep'), { recursive: true });
  writeFileSync(join(directory, 'schemas/a.avsc'), Buffer.from(`\ufeff${ORDER}`, 'utf16le'));
  writeFileSync(join(directory, 'schemas/deep/money.avsc'), `\ufeff${MONEY}\r\n`);
  writeFileSync(join(directory, 'schemas/a.proto'), `\ufeff${ORDER_PROTO.replace('\n', '\r\n')}`);
  writeFileSync(join(directory, 'schemas/deep/money.proto'), MONEY_PROTO);

  test('may come in any order and encoding, and a topic may have its format in the settings', async () => {
    const decoders = await load({ 'schema.files': 'schemas', 'topic.t.value.format': 'avro:shop.Order' });
    const order = { format: 'avro', json: '{"price":{"cents":3}}', schema: 'shop.Order' };
    expect(await read(decoders, hex('06'))).toEqual(order);
    expect(await read(decoders, framed(9, hex('06')))).toEqual(order);
    expect((await read(decoders, hex('0a020803'), 'protobuf:shop.Order.Line')).json).toBe(order.json);
  });

  test('read Protobuf behind a schema id, with and without the indexes of its message', async () => {
    writeFileSync(join(directory, 'player.proto'), `${PLAYER_PROTO} ${DEEP_PROTO}`);
    const decoders = await load({ 'schema.files': 'player.proto' });
    const json = async (bytes: string, format: string) =>
      (await read(decoders, framed(1, hex(bytes)), format)).json;
    for (const path of ['', '00', '0202']) {
      expect(await json(path + PLAYER, 'protobuf:Player')).toBe('{"name":"Zoë","score":7}');
      expect(await json(path + PLAYER, 'protobuf')).toBe('{"1":"Zoë","2":7}');
    }
    expect(await json('', 'protobuf:Player')).toBe('{"name":"","score":0}');
    expect(await json('08020000000805', 'protobuf:A.B.C.D')).toBe('{"n":5}');
    expect(await json('08020000000805', 'protobuf')).toBe('{"1":5}');
    expect(await json('0805', 'protobuf:A.B.C.D')).toBe('{"n":5}');
  });

  test('that define one name in two ways are both named, and their other types can be read', async () => {
    const other = MONEY.replace('cents', 'euros');
    mkdirSync(join(directory, 'twice'));
    for (const [name, text] of Object.entries({
      'a.avsc': MONEY,
      'b.avsc': ORDER,
      'c.avsc': `{"type":"record","name":"Own","fields":[{"name":"m","type":${other}}]}`,
      'd.avsc': MONEY.replace('"long"', '"long","doc":"The same.","default":1'),
      'a.proto': MONEY_PROTO,
      'b.proto': MONEY_PROTO,
    })) {
      writeFileSync(join(directory, 'twice', name), text);
    }
    const decoders = await load({ 'schema.files': 'twice/a.avsc, twice/b.avsc, twice/c.avsc' });
    for (const format of ['avro:shop.Money', 'avro:shop.Order'])
      expect(() => read(decoders, hex('06'), format)).toThrow(/a\.avsc and .*c\.avsc define shop\.Money/);
    expect((await read(decoders, hex('06'), 'avro:Own')).json).toBe('{"m":{"euros":3}}');
    const alike = await load({ 'schema.files': 'twice/a.avsc, twice/d.avsc' });
    expect((await read(alike, hex('06'), 'avro:shop.Money')).json).toBe('{"cents":3}');
    await expect(load({ 'schema.files': 'twice' })).rejects.toThrow(/b\.proto.*Money.*a\.proto/);
  });

  test.each([
    [{ 'schema.files': 'schemas/a.avsc' }, /a\.avsc: .* has the type shop.Money, which neither/],
    [{ 'schema.files': 'schemas/a.proto' }, /Money.*Name the imported \.proto files too/],
    [{ 'schema.files': 'none.proto' }, /none\.proto: there is no such file/],
    [{ 'schema.file': 'schemas' }, /Did you mean schema\.files\?/],
    [
      { 'schema.files': 'schemas', 'topic.a.b.key.format': 'avro:shop.Ordr' },
      /keys of a\.b.*Did you mean avro:shop\.Order\?/,
    ],
    [{ 'schema.registry.url': 'user:secret@localhost' }, /^(?!.*secret).*must be a URL/],
  ])('wrong settings are explained: %j', async (properties, message) => {
    await expect(load(properties)).rejects.toThrow(message);
  });
});

describe('a schema registry', () => {
  let registry: SchemaRegistryMock;
  let decoders: Decoders;
  beforeEach(async () => {
    registry = await SchemaRegistryMock.start();
    decoders = await load({ 'schema.registry.url': registry.url });
  });
  afterEach(() => registry.close());

  test('is asked once for an Avro schema and its references', async () => {
    registry.register('a/b', { schema: MONEY });
    const { id } = registry.register('o', {
      schema: ORDER,
      references: [{ name: 'shop.Money', subject: 'a/b', version: 1 }],
    });
    for (let time = 0; time < 2; time++) {
      expect(await read(decoders, framed(id, hex('06')))).toEqual({
        format: 'avro',
        json: '{"price":{"cents":3}}',
        schema: 'shop.Order (id 2)',
      });
    }
    expect(registry.requests).toEqual(['/schemas/ids/2', '/subjects/a%2Fb/versions/1']);
  });

  test('gives the Protobuf message at a path, with the id before the value or in a header', async () => {
    registry.register('money', { schema: MONEY_PROTO, schemaType: 'PROTOBUF' });
    const references = [{ name: 'money.proto', subject: 'money', version: 1 }];
    const { id, guid } = registry.register('o', { schema: ORDER_PROTO, schemaType: 'PROTOBUF', references });
    expect((await read(decoders, framed(id, hex('000801')))).json).toBe('{"a":1}');
    expect((await read(decoders, framed(id, hex('0402000a020803')))).json).toBe('{"price":{"cents":3}}');
    expect((await read(decoders, framed(id, hex('0208')))).problem).toContain('no message at 4');
    const header = { key: '__value_schema_id', value: hex(`01${guid.replaceAll('-', '')}040200`) };
    expect(await read(decoders, hex('0a020803'), 'auto', [header])).toMatchObject({
      schema: `shop.Order.Line (id ${guid})`,
    });
  });

  test("gives the schema and the references of the context that has the topic's subject", async () => {
    const references = [{ name: 'shop.Money', subject: 'money', version: 1 }];
    for (const [context, topic, field] of [
      ['', 'users', 'user'],
      [':.pay:', 't', 'cents'],
    ] as const) {
      registry.register(`${context}money`, { schema: MONEY.replace('cents', field) });
      registry.register(`${context}${topic}-value`, { schema: ORDER, references });
    }
    const record = { key: null, value: framed(2, hex('06')) };
    const named = await load({ 'schema.registry.url': registry.url, 'topic.u.value.subject': 't-value' });
    const json = async (topic: string) => (await named.forTopic(topic).value.decode(record)).json;
    expect(await json('users')).toBe('{"price":{"user":3}}');
    expect(await json('t')).toBe('{"price":{"cents":3}}');
    expect(await json('u')).toBe('{"price":{"cents":3}}');
  });

  test.each([
    ['"bytes"', '"Ais="'],
    ['{"type":"bytes","logicalType":"decimal","precision":4,"scale":2}', '5.55'],
    ['{"type":"bytes","logicalType":"other"}', '"Ais="'],
  ])('frames a value of %s without its length', async (schema, json) => {
    const { id } = registry.register('b', { schema });
    expect((await read(decoders, framed(id, hex('022b')))).json).toBe(json);
  });

  test('gives Protobuf without indexes the only message that fits, or says the doubt', async () => {
    const decode = (schema: string, bytes: string) =>
      read(decoders, framed(registry.register('p', { schema, schemaType: 'PROTOBUF' }).id, hex(bytes)));
    const several = `${PLAYER_PROTO} message City { string name = 1; } ${DEEP_PROTO}`;
    expect((await decode(PLAYER_PROTO, PLAYER)).json).toBe('{"name":"Zoë","score":7}');
    expect((await decode(PLAYER_PROTO, '')).json).toBe('{"name":"","score":0}');
    expect((await decode(several, PLAYER)).json).toBe('{"name":"Zoë","score":7}');
    expect((await decode(several, '0a0161')).problem).toMatch(/fits Player and City/);
    expect((await decode(several, '08040000000805')).schema).toMatch(/^A\.B\.C\.D/);
  });

  test('does not make schema ids of keys that are longs, UUIDs or hashes', async () => {
    registry.register('t-value', { schema: '"long"' });
    registry.register('t-key', { schema: MONEY });
    const reader = decoders.forTopic('t').key;
    const keyOf = (bytes: string) => reader.decode({ key: hex(bytes), value: null });
    const uuids = Array.from({ length: 60 }, (_, at) => `00c0ffee${(at + 16).toString(16)}`.padEnd(32, 'a'));
    expect((await keyOf('0000000002808001')).json).toBe('{"cents":8192}');
    for (const key of ['0000000001808001', '0000018bcfe56800', '00'.padEnd(40, '7'), ...uuids])
      expect(await keyOf(key)).toEqual({ format: 'hex', json: `"${key}"` });
    expect(registry.requests.length).toBeLessThan(uuids.length);
    expect((await keyOf('0000000002000000')).problem).toContain('bytes follow');
    expect((await keyOf('000000000906')).problem).toContain('does not have it');
  });

  test('frames JSON, and leaves other bytes alone', async () => {
    const { id } = registry.register('j', { schema: '{}', schemaType: 'JSON' });
    expect(await read(decoders, framed(id, Buffer.from('{"a":1}')))).toEqual({
      format: 'json',
      json: '{"a":1}',
      schema: 'id 1',
    });
    expect(await read(decoders, hex('000000000000002a'))).toEqual({
      format: 'hex',
      json: '"000000000000002a"',
    });
  });

  test('is not asked again by one reader for a schema that it lacks, but by the next reader', async () => {
    const reader = decoders.forTopic('t').value;
    const record = { key: null, value: framed(1, hex('06')) };
    expect((await reader.decode(record)).problem).toMatch(
      /schema id 1: the schema registry does not have it/,
    );
    registry.register('m', { schema: MONEY });
    expect((await reader.decode(record)).format).toBe('hex');
    expect((await read(decoders, record.value)).json).toBe('{"cents":3}');
  });

  test('may give a schema more than 100 references', async () => {
    registry.register('money', { schema: MONEY });
    const references = Array.from({ length: 101 }, (_, at) => ({
      name: `m${at}`,
      subject: 'money',
      version: 1,
    }));
    const { id } = registry.register('o', { schema: ORDER, references });
    expect((await read(decoders, framed(id, hex('06')))).json).toBe('{"price":{"cents":3}}');
  });

  test('whose references form a circle is not asked for ever', async () => {
    const { id } = registry.register('a', {
      schema: MONEY,
      references: [{ name: 'a', subject: 'a', version: 1 }],
    });
    expect((await read(decoders, framed(id, hex('06')))).json).toBe('{"cents":3}');
    expect(registry.requests).toHaveLength(2);
  });

  test('is reached over TLS with a login, after another address has failed', async () => {
    const authority = new CertificateAuthority();
    const secure = await SchemaRegistryMock.start(
      authority.issue({ subject: [['CN', 'r']], hosts: ['127.0.0.1'] }),
    );
    writeFileSync(join(directory, 'ca.pem'), authority.certificate);
    registry.failsWith = 503;
    secure.userInfo = 'ann:p@ss';
    const value = framed(secure.register('m', { schema: MONEY }).id, hex('06'));
    const url = { 'schema.registry.url': `${registry.url}, ${secure.url}/` };
    const trust = {
      'schema.registry.ssl.truststore.location': 'ca.pem',
      'schema.registry.ssl.truststore.type': 'PEM',
    };
    const login = { 'basic.auth.user.info': 'ann:p@ss' };
    const inUrl = { 'schema.registry.url': secure.url.replace('//', '//ann:p%40ss@') };
    try {
      expect((await read(await load({ ...url, ...trust, ...login }), value)).json).toBe('{"cents":3}');
      expect((await read(await load({ ...inUrl, ...trust }), value)).json).toBe('{"cents":3}');
      expect((await read(await load({ ...url, ...trust }), value)).problem).toMatch(
        /401.*check basic\.auth\.user\.info/,
      );
      expect((await read(await load(inUrl), value)).problem).toMatch(
        /^(?!.*ann).*gave no answer.*certificate/,
      );
    } finally {
      await secure.close();
    }
  });
});
