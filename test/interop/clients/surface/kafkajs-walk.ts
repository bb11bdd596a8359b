import {
  AclOperationTypes,
  AclPermissionTypes,
  AclResourceTypes,
  type Admin,
  ConfigResourceTypes,
  type Consumer,
  type EachMessagePayload,
  type Kafka,
  type Producer,
  ResourcePatternTypes,
  type Transaction,
} from 'kafkajs';
import { expect } from 'vitest';
import type { Call } from './walk.ts';

const TOPIC = 'kafkajs';
const GROUP = 'kafkajs-walk';
/** The timestamp of the first record. */
const FIRST_MS = Date.now() - 60_000;
const ACL = {
  resourceType: AclResourceTypes.TOPIC,
  resourceName: TOPIC,
  resourcePatternType: ResourcePatternTypes.LITERAL,
  principal: 'User:a',
  host: '*',
  operation: AclOperationTypes.READ,
  permissionType: AclPermissionTypes.ALLOW,
};

/** Calls every public method of kafkajs's admin, producer, transaction and consumer. */
export async function walkKafkajs(kafka: Kafka, nodes: number): Promise<Call[]> {
  const calls: Call[] = [];
  const admin = kafka.admin();
  await walkTopics(recorder('Admin', calls), admin, nodes);
  // The first request to a coordinator makes its topic; kafkajs's transactions do not wait for that.
  const group = async () => (await admin.describeGroups([GROUP])).groups[0]?.state;
  await expect.poll(group, { timeout: 120_000 }).toBe('Dead');
  const producer = kafka.producer({ transactionalId: 'kafkajs', idempotent: true, maxInFlightRequests: 1 });
  const transaction = await walkProducer(calls, producer);
  const consumer = kafka.consumer({ groupId: GROUP, maxWaitTimeInMs: 100 });
  await walkConsumer(calls, consumer, admin);
  await walkGroups(recorder('Admin', calls), admin);
  await recorder('Producer', calls)('disconnect', () => producer.disconnect());
  const walked = new Set(calls.map(call => call.method));
  for (const [owner, client] of Object.entries({
    Admin: admin,
    Producer: producer,
    Consumer: consumer,
    Transaction: transaction,
  })) {
    for (const [name, member] of Object.entries(client)) {
      const method = `${owner}.${name}`;
      if (typeof member !== 'function' || walked.has(method)) continue;
      calls.push({ method, case: '', outcome: 'not walked', text: '', ms: 0 });
    }
  }
  return calls;
}

interface KafkajsError extends Error {
  /** The name of Kafka's error. */
  readonly type?: string;
  readonly groups?: readonly { readonly error: KafkajsError }[];
}

/** The broker's answer, if kafkajs has wrapped it. */
function rootOf(error: KafkajsError): KafkajsError {
  return error.groups?.[0]?.error ?? (error.cause as KafkajsError | undefined) ?? error;
}

type Walk = (name: string, action: () => unknown, special?: string) => Promise<void>;

/** Runs one method after another and notes how each ended. */
function recorder(owner: string, calls: Call[]): Walk {
  return async (name, action, special = '') => {
    const startedAt = performance.now();
    let [outcome, text] = ['ok', ''];
    try {
      await action();
    } catch (error) {
      const { name: kind, type, message } = rootOf(error as KafkajsError);
      [outcome, text] = [type ?? kind, message];
    }
    const ms = Math.round(performance.now() - startedAt);
    calls.push({ method: `${owner}.${name}`, case: special, outcome, text, ms });
  };
}

async function walkTopics(call: Walk, admin: Admin, nodes: number): Promise<void> {
  const create = async (topic: string) =>
    expect(await admin.createTopics({ topics: [{ topic, numPartitions: 2 }] }));
  const resource = { type: ConfigResourceTypes.TOPIC, name: TOPIC };
  const retention = async () => {
    const { resources } = await admin.describeConfigs({ includeSynonyms: true, resources: [resource] });
    return resources[0]?.configEntries.find(({ configName }) => configName === 'retention.ms')?.configValue;
  };
  await call('on', () => admin.on('admin.network.request', () => {}));
  await call('logger', () => admin.logger().debug('walks'));
  await call('connect', () => admin.connect());
  await call('createTopics', async () => (await create(TOPIC)).toBe(true));
  await call('createTopics', async () => (await create(TOPIC)).toBe(false), 'again');
  await call('createPartitions', () =>
    admin.createPartitions({ topicPartitions: [{ topic: TOPIC, count: 3 }] }),
  );
  await call('listTopics', async () => expect(await admin.listTopics()).toContain(TOPIC));
  await call('fetchTopicMetadata', async () => {
    const { topics } = await admin.fetchTopicMetadata({ topics: [TOPIC] });
    expect(topics[0]?.partitions).toHaveLength(3);
  });
  await call('fetchTopicMetadata', () => admin.fetchTopicMetadata(), 'all');
  await call(
    'fetchTopicMetadata',
    () => admin.fetchTopicMetadata({ topics: ['none-such'] }),
    'unknown topic',
  );
  await call('describeCluster', async () => {
    const { brokers, clusterId } = await admin.describeCluster();
    expect([brokers.length, clusterId.length]).toEqual([nodes, 22]);
  });
  await call('alterConfigs', () =>
    admin.alterConfigs({
      validateOnly: false,
      resources: [{ ...resource, configEntries: [{ name: 'retention.ms', value: '604800001' }] }],
    }),
  );
  await call('describeConfigs', () => expect.poll(retention).toBe('604800001'));
  await call('alterPartitionReassignments', () =>
    admin.alterPartitionReassignments({
      topics: [{ topic: TOPIC, partitionAssignment: [{ partition: 0, replicas: [1] }] }],
    }),
  );
  await call('listPartitionReassignments', () => admin.listPartitionReassignments({}));
  await call('createAcls', () => admin.createAcls({ acl: [ACL] }));
  await call('describeAcls', () => admin.describeAcls(ACL));
  await call('deleteAcls', () => admin.deleteAcls({ filters: [ACL] }));
}

async function walkProducer(calls: Call[], producer: Producer): Promise<Transaction> {
  const call = recorder('Producer', calls);
  const messages = Array.from({ length: 30 }, (_, n) => ({
    value: `v${n}`,
    partition: n % 3,
    timestamp: `${FIRST_MS + n}`,
  }));
  let transaction: Transaction | undefined;
  await call('on', () => producer.on('producer.connect', () => {}));
  await call('logger', () => producer.logger().debug('walks'));
  await call('connect', () => producer.connect());
  await call('isIdempotent', () => expect(producer.isIdempotent()).toBe(true));
  await call('transaction', async () => {
    transaction = await producer.transaction();
  });
  if (transaction === undefined) throw new Error(`no transaction begins: ${calls.at(-1)?.text}`);
  const first = transaction;
  const inside = recorder('Transaction', calls);
  await inside('isActive', () => expect(first.isActive()).toBe(true));
  await inside('send', () => first.send({ topic: TOPIC, messages }));
  await inside('sendOffsets', () =>
    first.sendOffsets({
      consumerGroupId: 'kafkajs-transaction',
      topics: [{ topic: TOPIC, partitions: [{ partition: 0, offset: '1' }] }],
    }),
  );
  await inside('commit', () => first.commit());
  const second = await producer.transaction();
  await inside('sendBatch', () => second.sendBatch({ topicMessages: [{ topic: TOPIC, messages }] }));
  await inside('abort', () => second.abort());
  await call('send', () => producer.send({ topic: 'kafkajs-new', messages: [{ value: 'v' }] }), 'new topic');
  await call('sendBatch', () =>
    producer.sendBatch({ topicMessages: [{ topic: 'kafkajs-new', messages: [{ value: 'v' }] }] }),
  );
  return transaction;
}

async function walkConsumer(calls: Call[], consumer: Consumer, admin: Admin): Promise<void> {
  const call = recorder('Consumer', calls);
  const admins = recorder('Admin', calls);
  const read: EachMessagePayload[] = [];
  const at = (offset: string) => ({ topic: TOPIC, partition: 0, offset });
  await call('on', () => consumer.on('consumer.group_join', () => {}));
  await call('logger', () => consumer.logger().debug('walks'));
  await call('connect', () => consumer.connect());
  await call(
    'subscribe',
    () => consumer.subscribe({ topics: [/^kafkajs$/], fromBeginning: true }),
    'pattern',
  );
  await call('run', async () => {
    await consumer.run({ autoCommit: false, eachMessage: async payload => void read.push(payload) });
    await expect.poll(() => read.length, { timeout: 120_000 }).toBe(30);
  });
  await call('describeGroup', async () => expect((await consumer.describeGroup()).state).toBe('Stable'));
  await call('commitOffsets', () => consumer.commitOffsets([at('7')]));
  await call('pause', () => consumer.pause([{ topic: TOPIC }]));
  await call('paused', () => expect(consumer.paused()[0]?.partitions).toHaveLength(3));
  await call('seek', () => consumer.seek(at('9')));
  await call('resume', async () => {
    consumer.resume([{ topic: TOPIC }]);
    await expect.poll(() => read.length, { timeout: 120_000 }).toBe(31);
  });
  await admins(
    'setOffsets',
    () => admin.setOffsets({ groupId: GROUP, topic: TOPIC, partitions: [at('1')] }),
    'with a member',
  );
  await admins('deleteGroups', () => admin.deleteGroups([GROUP]), 'with a member');
  await call('stop', () => consumer.stop());
  await call('disconnect', () => consumer.disconnect());
}

async function walkGroups(call: Walk, admin: Admin): Promise<void> {
  const committed = async () => {
    const [topic] = await admin.fetchOffsets({ groupId: GROUP, topics: [TOPIC] });
    return topic?.partitions.find(({ partition }) => partition === 0)?.offset;
  };
  await call('listGroups', async () =>
    expect((await admin.listGroups()).groups.map(({ groupId }) => groupId)).toContain(GROUP),
  );
  await call('describeGroups', async () =>
    expect((await admin.describeGroups([GROUP])).groups[0]?.state).toBe('Empty'),
  );
  await call('fetchOffsets', async () => expect(await committed()).toBe('7'));
  await call('setOffsets', async () => {
    await admin.setOffsets({ groupId: GROUP, topic: TOPIC, partitions: [{ partition: 0, offset: '3' }] });
    expect(await committed()).toBe('3');
  });
  await call('resetOffsets', async () => {
    await admin.resetOffsets({ groupId: GROUP, topic: TOPIC, earliest: true });
    // kafkajs commits its sign for the earliest offset.
    expect(await committed()).toBe('-2');
  });
  await call('deleteGroups', () => admin.deleteGroups([GROUP]));
  await call('deleteGroups', () => admin.deleteGroups([GROUP]), 'again');
  await call('fetchTopicOffsets', async () =>
    expect((await admin.fetchTopicOffsets(TOPIC)).map(({ low }) => low)).toEqual(['0', '0', '0']),
  );
  await call('fetchTopicOffsetsByTimestamp', async () => {
    const offsets = await admin.fetchTopicOffsetsByTimestamp(TOPIC, FIRST_MS + 6);
    expect(offsets.find(({ partition }) => partition === 0)?.offset).toBe('2');
  });
  await call('deleteTopicRecords', () =>
    admin.deleteTopicRecords({ topic: TOPIC, partitions: [{ partition: 0, offset: '4' }] }),
  );
  await call('deleteTopics', () => admin.deleteTopics({ topics: [TOPIC] }));
  await call('disconnect', () => admin.disconnect());
}
