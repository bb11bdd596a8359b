import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { ByteWriter } from '../../../../src/common/base/bytes/byte-writer.ts';
import { MemoryLogger } from '../../../../src/common/base/logger.ts';
import { codecOf } from '../../../../src/common/protocol/codec.ts';
import { EncodedList } from '../../../../src/common/protocol/codec-support.ts';
import { Errors } from '../../../../src/common/protocol/errors.ts';
import { type ArrayType, f, type Input, type Message } from '../../../../src/common/protocol/schema.ts';
import { brokerHandlers } from '../../../../src/broker/server/handlers/index.ts';
import { names, type Values } from '../../../support/wire/large-requests.ts';
import { TestBroker } from '../../../support/in-process/test-broker.ts';
import { requestFrame } from '../../../support/wire/frames.ts';
import { WireClient } from '../../../support/wire/wire-client.ts';
import { errorCodes, sampleRequest } from '../../../support/wire/sample-request.ts';

const ENTRIES_MAX = 100_000;
const logger = new MemoryLogger();
let broker: TestBroker;
let client: WireClient;

beforeAll(async () => {
  broker = await TestBroker.start({ logger });
  client = await WireClient.open(broker.port);
});

afterAll(async () => {
  client.close();
  await broker.close();
});

const apiNamed = (name: string) => brokerHandlers.find(handler => handler.name === name)!;

async function ask(name: string, body: Values, version = apiNamed(name).maxVersion) {
  return (await client.send(apiNamed(name), version, body as Input<Message>)) as Record<string, Values[]>;
}

/** `count` times `entry` for a top-level list. The entry is encoded once, which keeps the test quick. */
function repeated(name: string, list: string, entry: unknown, count: number): EncodedList {
  const { request, maxVersion } = apiNamed(name);
  const { element } = request.fields[list]!.type as ArrayType;
  const codec = codecOf({ ...request, fields: { entry: f(element, '0+') } } as Message, maxVersion);
  const writer = new ByteWriter();
  codec.encode(writer, { entry } as Input<Message>);
  // A flexible message ends with the count of its tagged fields.
  const bytes = writer.concat().subarray(0, codec.flexible ? -1 : undefined);
  const entries = new EncodedList();
  entries.length = count;
  entries.chunks.push(Buffer.alloc(count * bytes.length, bytes));
  return entries;
}

const codesOf = (answer: unknown) => [...new Set(errorCodes(answer))].filter(code => code !== Errors.NONE);

describe('a request with more entries than socket.request.max.entries', () => {
  test('is refused with a message that names the limit, and one entry less is served', async () => {
    const keys = names('group', ENTRIES_MAX + 1);
    const { coordinators } = await ask('FindCoordinator', { coordinatorKeys: keys });
    expect(coordinators![0]).toMatchObject({
      key: 'group-0',
      errorCode: Errors.INVALID_REQUEST,
      errorMessage: expect.stringContaining('more than 100000 entries (socket.request.max.entries)'),
    });
    expect(logger.messages('warn')).toContain('a request with too many entries is refused');
    const { coordinators: served } = await ask('FindCoordinator', { coordinatorKeys: keys.slice(1) });
    expect(served!.filter(({ errorCode }) => errorCode !== Errors.INVALID_REQUEST).length).toBe(ENTRIES_MAX);
  });

  test('counts the entries of nested lists together, and a number as a fifth', async () => {
    const withPartitions = (count: number) => ({
      topics: names('topic', 1000).map(name => ({ name, partitionIndexes: Array(count).fill(0) })),
    });
    expect(codesOf(await ask('ListPartitionReassignments', withPartitions(495)))).toEqual([]);
    expect(codesOf(await ask('ListPartitionReassignments', withPartitions(496)))).toEqual([
      Errors.INVALID_REQUEST,
    ]);
  });

  const withLists = brokerHandlers.flatMap(({ name, request, maxVersion, authorize, refusal }) => {
    const sample = sampleRequest(request, maxVersion, 'AAAAAAAAAAAAAAAAAAAAEA');
    const list = Object.keys(sample).find(
      field => (sample[field] as unknown[] | null)?.[0] !== undefined && Array.isArray(sample[field]),
    );
    const isOfNodes =
      authorize.join() === 'ClusterAction Cluster' ||
      ['AddPartitionsToTxn', 'WriteTxnMarkers'].includes(name);
    return list === undefined || isOfNodes || refusal !== undefined ? [] : [{ name, sample, list }];
  });

  test.for(withLists)('of $name gets INVALID_REQUEST and has no effect', async ({ name, sample, list }) => {
    const [entry] = sample[list] as unknown[];
    const entries = repeated(
      name,
      list,
      entry,
      typeof entry === 'number' ? ENTRIES_MAX * 5 + 1 : ENTRIES_MAX + 1,
    );
    expect(codesOf(await ask(name, { ...sample, [list]: entries }))).toEqual([Errors.INVALID_REQUEST]);
    expect(logger.entries.some(({ fields }) => fields['api'] === name)).toBe(true);
    expect(broker.services.metadata().topics.topic('orders')).toBeUndefined();
  });

  test('is served if it is the work of a node', async () => {
    const partitions = Array(ENTRIES_MAX + 1).fill({ partition: 0 });
    const body = { replicaId: 2, sessionEpoch: -1, topics: [{ topic: 'unknown', partitions }] };
    expect(codesOf(await ask('Fetch', body, 12))).toEqual([Errors.UNKNOWN_TOPIC_OR_PARTITION]);
  });
});

describe('a long list that is served in parts', () => {
  test.each([0, 6])('has each entry answered, in order, in version %i', async version => {
    const groups = names('group', 2500);
    const answer = await ask('DescribeGroups', { groups }, version);
    expect(answer['groups']!.map(({ groupId }) => groupId)).toEqual(groups);
  });

  test('has a repeated name answered once', async () => {
    const resources = Array(2000).fill({ resourceType: 4, resourceName: '1', configurationKeys: null });
    expect((await ask('DescribeConfigs', { resources }))['results']).toHaveLength(1);
  });

  test('has taken effect before the next request of the connection starts', async () => {
    const topics = names('new', 30).map(name => ({ name, numPartitions: 1, replicationFactor: 1 }));
    const creation = apiNamed('CreateTopics');
    const deletion = apiNamed('DeleteTopics');
    client.writeBytes(
      requestFrame(creation.request, 7, { topics } as Input<Message>),
      requestFrame(deletion.request, 6, { topics: [{ name: 'new-29' }] } as Input<Message>),
    );
    await client.receive();
    await client.receive();
    const image = broker.services.metadata().topics;
    expect(topics.filter(({ name }) => image.topic(name) === undefined)).toEqual([topics[29]]);
  });

  test('has a name that it changes twice refused, as in a short list', async () => {
    const topics = [...names('twice', 30), 'twice-0'].map(name => ({
      name,
      numPartitions: 1,
      replicationFactor: 1,
    }));
    const answer = await ask('CreateTopics', { topics, validateOnly: true });
    expect(answer['topics']!.filter(({ errorCode }) => errorCode !== Errors.NONE)).toMatchObject([
      { name: 'twice-0', errorCode: Errors.INVALID_REQUEST },
    ]);
  });
});
