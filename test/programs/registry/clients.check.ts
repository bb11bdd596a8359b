import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { type ClientSettings, type Cluster, createCluster } from '../../../src/cluster/create-cluster.ts';
import {
  buildFranzGoSerde,
  fetchPythonClients,
  fetchRegistryClients,
} from '../../support/clients/client-tools.ts';
import { projectRoot } from '../../support/checkout/project.ts';
import { runCommand } from '../../support/processes/run-command.ts';
import { askRegistry } from '../../support/schemas/test-registry.ts';
import { runTool } from '../../support/commands/tool-runner.ts';

/* Four clients register schemas with a reference, write records, and read those of each other. */

const PROGRAMS = join(projectRoot, 'test/programs/registry/clients');
const CLIENTS = ['python', 'confluent-js', 'kafkajs', 'franz-go'] as const;

type Client = (typeof CLIENTS)[number];

function kindOf(name: string, type: string, ending: string, reference: string, message?: string) {
  const textOf = (file: string) => readFileSync(join(PROGRAMS, 'schemas', `${file}.${ending}`), 'utf8');
  return { name, type, reference, message, money: textOf('money'), order: textOf('order') };
}

const PROTOBUF = kindOf('protobuf-first', 'PROTOBUF', 'proto', 'money.proto', 'Order');
const KINDS = [
  kindOf('avro', 'AVRO', 'avsc', 'shop.Money'),
  kindOf('json', 'JSON', 'json', 'money.json'),
  PROTOBUF,
  { ...PROTOBUF, name: 'protobuf-second', message: 'Refund' },
  // Only kafkajs and franz-go send this text. The others send a descriptor, which has full names.
  { ...PROTOBUF, name: 'protobuf-relative', order: PROTOBUF.order.replaceAll('.shop.Money', 'Money') },
];

/** Each has a topic of its own. kafkajs's library knows no GUIDs in headers. */
const RECORDS = CLIENTS.flatMap(writer =>
  KINDS.flatMap(kind =>
    (writer === 'kafkajs' ? [false] : [false, true]).map(inHeader => {
      const topic = `shop.${writer}.${kind.name}.${inHeader ? 'header' : 'frame'}`;
      const value = {
        buyer: `Zoë of ${topic}`,
        items: ['tea', 'rye'],
        price: { currency: 'EUR', cents: -5 },
      };
      return { writer, kind, inHeader, topic, value };
    }),
  ),
);

type ShopRecord = (typeof RECORDS)[number];

/** The input of a client's program. It prints a line of JSON for each record: `written`, the value or `{ error }`. */
interface Job extends ClientSettings {
  readonly action: 'write' | 'read';
  readonly records: readonly ShopRecord[];
  readonly url: string;
  readonly ca: string | undefined;
  readonly login: { readonly username: string; readonly password: string } | undefined;
  /** The compiled Protobuf files: a FileDescriptorSet in base64. */
  readonly descriptors: string;
}

/** The error of a client that cannot read a record; `undefined` if it can. */
function errorOf(reader: Client, { writer, kind, inHeader }: ShopRecord): RegExp | undefined {
  // kafkajs looks for an id only in the frame.
  if (reader === 'kafkajs' && inHeader) return /magic byte/;
  if (kind.type !== 'PROTOBUF' || reader === writer) return undefined;
  // kafkajs writes no message indexes, so the others take the first field for them.
  if (writer === 'kafkajs') return /message index|registration is missing/;
  // It passes over zeros, and only the index of a first message is a zero.
  if (reader === 'kafkajs' && kind.name === 'protobuf-second') return /index out of range|invalid wire type/;
  // The descriptor names types as the text does, as in Confluent's registry. This client completes only a file's own.
  if (reader === 'confluent-js' && writer === 'franz-go' && kind.name === 'protobuf-relative')
    return /type_name Money not found/;
  return undefined;
}

let commands: Record<Client, string[]>;
let env: NodeJS.ProcessEnv;
let descriptors: string;

beforeAll(async () => {
  const [python, packages, go] = await Promise.all([
    fetchPythonClients('newest'),
    fetchRegistryClients(),
    buildFranzGoSerde(),
  ]);
  const javascript = [process.execPath, join(PROGRAMS, 'serde.cjs')];
  commands = {
    python: [python, join(PROGRAMS, 'serde.py')],
    'confluent-js': [...javascript, 'confluent'],
    kafkajs: [...javascript, 'kafkajs'],
    'franz-go': [go],
  };
  env = { ...process.env, NODE_PATH: packages };
  descriptors = (await runCommand(go, [join(PROGRAMS, 'schemas')])).stdout;
});

/** Resolves to the results by topic. */
async function run(
  cluster: Cluster,
  client: Client,
  action: Job['action'],
  records: readonly ShopRecord[],
  user?: string,
): Promise<Record<string, unknown>> {
  const settings = cluster.clientSettings(user);
  const login = user === undefined ? undefined : { username: user, password: `${user}-secret` };
  const job: Job = {
    ...settings,
    action,
    records,
    url: cluster.registryUrl!,
    ca: cluster.ca,
    login,
    descriptors,
  };
  const [file, ...args] = commands[client];
  const { stdout } = await runCommand(file!, args, { env, input: JSON.stringify(job) });
  const lines = stdout.trim().split('\n');
  return Object.fromEntries(records.map(({ topic }, index) => [topic, JSON.parse(lines[index]!)]));
}

function byTopic(records: readonly ShopRecord[], resultOf: (record: ShopRecord) => unknown) {
  return Object.fromEntries(records.map(record => [record.topic, resultOf(record)]));
}

/** All clients at once, so that they also register the same reference at once. */
async function writeAll(cluster: Cluster, records: readonly ShopRecord[], user?: string) {
  const own = (client: Client) => records.filter(({ writer }) => writer === client);
  const results = await Promise.all(CLIENTS.map(client => run(cluster, client, 'write', own(client), user)));
  return Object.assign({}, ...results);
}

describe('without logins', () => {
  let cluster: Cluster;
  let written: unknown;

  beforeAll(async () => {
    const topics = Object.fromEntries(RECORDS.map(({ topic }) => [topic, 1]));
    cluster = await createCluster({ brokers: 1, registry: true, topics });
    written = await writeAll(cluster, RECORDS);
  });

  afterAll(() => cluster?.close());

  test('each client registers and writes every format, with the id in the frame or the GUID in a header', async () => {
    expect(written).toEqual(byTopic(RECORDS, () => 'written'));
    for (const { topic, kind, inHeader } of RECORDS) {
      const { json } = await askRegistry(cluster.registryUrl!, 'GET', `/subjects/${topic}-value/versions/1`);
      expect(json, topic).toMatchObject({ schemaType: kind.type, references: [{ subject: kind.reference }] });
      const { stdout } = await runTool(['search', topic, '--raw', '-b', cluster.bootstrapServers]);
      const keys = JSON.parse(stdout).headers.map(({ key }: { key: string }) => key);
      expect(keys, topic).toEqual(inHeader ? ['__value_schema_id'] : []);
    }
  });

  test('the same schema has one id, whichever client has registered it', async () => {
    const { json } = await askRegistry(cluster.registryUrl!, 'GET', '/schemas');
    const ids = (json as { id: number }[]).map(({ id }) => id);
    // A reference and an order in each of three formats, and the order with relative names.
    expect(new Set(ids).size, JSON.stringify(json)).toBe(7);
  });

  test.concurrent.for(CLIENTS)('%s reads the records of all clients', async (reader, { expect }) => {
    const expected = byTopic(RECORDS, record => {
      const error = errorOf(reader, record);
      return error === undefined ? record.value : { error: expect.stringMatching(error) };
    });
    expect(await run(cluster, reader, 'read', RECORDS)).toEqual(expected);
  });
});

test("with logins, the clients write and read with their topics' ACLs, and a consumer registers nothing", async () => {
  const records = RECORDS.filter(({ kind, inHeader }) => kind.name === 'avro' && !inHeader);
  const users = {
    producer: { allow: { producer: true, topic: ['shop.Money', ...records.map(({ topic }) => topic)] } },
    consumer: { allow: { consumer: true, topic: records.map(({ topic }) => topic), group: '*' } },
  };
  const topics = Object.fromEntries(records.map(({ topic }) => [topic, 1]));
  const cluster = await createCluster({ brokers: 1, registry: true, topics, security: { users } });
  onTestFinished(() => cluster.close());
  const refusal = { error: expect.stringMatching(/needs an ACL for \w+ on the topic shop.Money/) };
  expect(await writeAll(cluster, records, 'consumer')).toEqual(byTopic(records, () => refusal));
  expect(await writeAll(cluster, records, 'producer')).toEqual(byTopic(records, () => 'written'));
  const read = await Promise.all(CLIENTS.map(client => run(cluster, client, 'read', records, 'consumer')));
  expect(read).toEqual(CLIENTS.map(() => byTopic(records, ({ value }) => value)));
});
