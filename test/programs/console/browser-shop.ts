import { type Admin, Kafka, logLevel, type Message, Partitioners, type Producer } from 'kafkajs';
import { expect } from 'vitest';
import { silentLogger } from '../../../src/common/base/logger.ts';
import { ClusterClient, topLevel } from '../../../src/common/client/cluster/cluster-client.ts';
import { askCoordinator } from '../../../src/common/client/cluster/coordinator.ts';
import { GroupMember } from '../../../src/common/client/consumer/group-member.ts';
import { AcknowledgeType, ShareConsumer } from '../../../src/common/client/consumer/share-consumer.ts';
import { CONSUMER_GROUP_HEARTBEAT } from '../../../src/common/protocol/messages/68-consumer-group-heartbeat.ts';
import { STREAMS_GROUP_HEARTBEAT } from '../../../src/common/protocol/messages/88-streams-group-heartbeat.ts';
import { NodeRuntime } from '../../../src/common/runtime/node/node-runtime.ts';
import { runTool } from '../../support/commands/tool-runner.ts';
import { subtopology } from '../../support/groups/subtopology.ts';

/** Markup that would add an element and run a script if a page took it for HTML. */
export const MARKUP = '<img src=x onerror="window.injected=1"><b id="injected">bold</b>';
export const ORDERS = 600;
export const PASSWORD = 'correct horse';
const SESSION_MS = 600_000;

/** The members of the shop's groups send one heartbeat only, so their sessions must outlast the suite. */
export const SHOP_PROPERTIES: Readonly<Record<string, string>> = {
  ...Object.fromEntries(
    ['consumer', 'share', 'streams'].flatMap(kind => [
      [`group.${kind}.session.timeout.ms`, `${SESSION_MS}`],
      [`group.${kind}.max.session.timeout.ms`, `${SESSION_MS}`],
    ]),
  ),
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': 'User:ANONYMOUS',
  'auto.create.topics.enable': 'false',
  'offsets.topic.num.partitions': '2',
  'transaction.state.log.num.partitions': '2',
  'share.coordinator.state.topic.num.partitions': '2',
  'share.coordinator.state.topic.replication.factor': '1',
  'share.coordinator.state.topic.min.isr': '1',
};

/** Gives Odradek a tier in a directory, to which closed segments move within a moment. */
export function tierProperties(directory: string): Record<string, string> {
  return {
    'remote.log.storage.system.enable': 'true',
    'remote.log.storage.url': directory,
    'remote.log.manager.task.interval.ms': '500',
    'log.retention.check.interval.ms': '500',
    'log.initial.task.delay.ms': '0',
  };
}

const CUSTOMERS = [
  'Frieda Brandt',
  'Josef Klamm',
  'Grete Samsa',
  'Karl Roßmann',
  'Olga Amalia',
  'Georg Bende',
  'Leni Huld',
];
const COUNTRIES = ['CZ', 'DE', 'AT', 'US', 'FR'];

/** The order with a number. Its time is given by the producer unless `timestamp` says otherwise. */
export function order(number: number, timestamp?: number): Message {
  const value = {
    id: 48_000 + number,
    status: ['placed', 'paid', 'paid', 'shipped'][(number * number + (number >> 2)) % 4],
    amount: (((number * 7919) % 40_000) + 499) / 100,
    customer: { name: CUSTOMERS[number % CUSTOMERS.length], country: COUNTRIES[number % COUNTRIES.length] },
    items: [{ sku: `SPOOL-${100 + ((number * 37) % 400)}`, quantity: 1 + (number % 3) }],
  };
  return {
    key: `order-${value.id}`,
    value: JSON.stringify(value),
    headers: {
      source: number % 4 === 0 ? 'app' : 'web',
      'trace-id': (number * 2_654_435_761 + 2 ** 44).toString(16),
    },
    ...(timestamp !== undefined && { timestamp: `${timestamp}` }),
  };
}

/** Fills a cluster as a small shop would: topics, records, groups of all four kinds, transactions, users and rules. */
export class Shop {
  readonly admin: Admin;
  readonly producer: Producer;
  private readonly bootstrap: string;
  private readonly transactional: Producer;
  private readonly client: ClusterClient;

  constructor(bootstrap: string) {
    this.bootstrap = bootstrap;
    const brokers = bootstrap.split(',');
    const kafka = new Kafka({
      brokers,
      logLevel: logLevel.NOTHING,
      retry: { retries: 10, initialRetryTime: 100 },
    });
    const createPartitioner = Partitioners.DefaultPartitioner;
    this.admin = kafka.admin();
    this.producer = kafka.producer({ createPartitioner });
    this.transactional = kafka.producer({
      createPartitioner,
      transactionalId: 'payouts-1',
      transactionTimeout: SESSION_MS,
    });
    const addresses = brokers.map(address => ({
      host: address.split(':')[0]!,
      port: Number(address.split(':')[1]),
    }));
    this.client = new ClusterClient(new NodeRuntime(), silentLogger, addresses);
  }

  async open(): Promise<void> {
    await Promise.all([this.admin.connect(), this.producer.connect()]);
    await this.writeRecords();
    await Promise.all([
      this.formGroups(),
      this.formShareGroup(),
      this.leaveTransactionOpen(),
      this.setRules(),
    ]);
  }

  async close(): Promise<void> {
    this.client.close();
    await Promise.all([this.admin, this.producer, this.transactional].map(each => each.disconnect()));
  }

  /** Runs a command of `odradek` against the cluster. Returns its output. */
  async odradek(...words: string[]): Promise<string> {
    const { exitCode, stdout, stderr } = await runTool([...words, '--bootstrap-server', this.bootstrap]);
    expect(exitCode, stderr).toBe(0);
    return stdout;
  }

  /** Creates the tiered topic `history` with ten orders, which soon leave the broker's disk. */
  async writeHistory(): Promise<void> {
    await this.odradek(
      'topic',
      'create',
      'history',
      '-c',
      'remote.storage.enable=true',
      '-c',
      'local.retention.ms=1',
    );
    const messages = Array.from({ length: 10 }, (_, number) => order(number));
    await this.producer.send({ topic: 'history', messages });
  }

  private async writeRecords(): Promise<void> {
    const create = (topic: string, partitions: number, ...more: string[]) =>
      this.odradek('topic', 'create', topic, '--partitions', `${partitions}`, ...more);
    await Promise.all([
      create('orders', 3, '--config', 'retention.ms=2592000000'),
      create('orders.dlq', 1),
      create('payments', 2),
      create('customers', 1, '--config', 'cleanup.policy=compact'),
      create('oddities', 1),
      create('clicks', 60),
    ]);
    const send = (topic: string, messages: Message[]) => this.producer.send({ topic, messages });
    const start = Date.now() - ORDERS * 1731;
    await send(
      'orders',
      Array.from({ length: ORDERS }, (_, number) => ({
        ...order(number, start + number * 1731),
        partition: number % 3,
      })),
    );
    await send(
      'customers',
      CUSTOMERS.map(name => ({ key: name, value: JSON.stringify({ name }) })),
    );
    const letter = (number: number): Message => {
      const place = {
        topic: 'orders',
        partition: `${number % 3}`,
        offset: `${Math.floor(number / 3)}`,
        group: 'packing',
      };
      const headers = Object.entries(place).map(([name, value]) => [`__dlq.errors.${name}`, value]);
      return { ...order(number), headers: Object.fromEntries(headers) };
    };
    await send('orders.dlq', [letter(4), letter(7)]);
    await send('oddities', [
      { key: MARKUP, value: MARKUP, headers: { [MARKUP]: MARKUP } },
      {
        key: 'exact',
        value: '{"max":9223372036854775807,"min":-9223372036854775808,"empty":{},"text":"a, \\"b\\": [c]"}',
      },
      { key: 'large', value: JSON.stringify({ filler: 'thread '.repeat(5000), last: 'the very end' }) },
      { key: 'binary', value: Buffer.from([0xff, 0xfe, 0x00, 0x80]) },
      { key: 'tombstone', value: null },
    ]);
  }

  private async formGroups(): Promise<void> {
    const reset = (group: string, offset: number) =>
      this.odradek('group', 'reset', group, '--topic', 'orders', '--to', `${offset}`, '--execute');
    await Promise.all([
      reset('billing', 190),
      reset('shipping', 200),
      reset('revenue', 150),
      reset('archive', 20),
      reset(MARKUP, 0),
    ]);
    await new GroupMember(this.client, 'billing', { sessionTimeoutMs: SESSION_MS }).join(['orders']);
    const joining = { memberEpoch: 0, rebalanceTimeoutMs: SESSION_MS };
    await askCoordinator(
      this.client,
      'shipping',
      'join a consumer group',
      CONSUMER_GROUP_HEARTBEAT,
      {
        ...joining,
        groupId: 'shipping',
        memberId: 'shipper',
        subscribedTopicNames: ['orders'],
        topicPartitions: [],
      },
      topLevel,
    );
    const tasks = { activeTasks: [], standbyTasks: [], warmupTasks: [], clientTags: [] };
    const topology = { epoch: 0, subtopologies: [subtopology('0', ['orders'])] };
    await askCoordinator(
      this.client,
      'revenue',
      'join a streams group',
      STREAMS_GROUP_HEARTBEAT,
      { ...joining, ...tasks, groupId: 'revenue', memberId: 'counter', processId: 'process', topology },
      topLevel,
    );
  }

  /** A share group that has accepted the first order of each partition. */
  private async formShareGroup(): Promise<void> {
    await this.configure('groups', 'packing', 'share.auto.offset.reset=earliest');
    const consumer = new ShareConsumer(this.client, 'packing', 'orders');
    for (let accepted = 0; accepted < 3;) {
      const firsts = (await consumer.poll(100)).filter(({ offset }) => offset === 0);
      await consumer.acknowledge(firsts, AcknowledgeType.ACCEPT);
      accepted += firsts.length;
    }
  }

  private configure(type: string, name: string, config: string): Promise<string> {
    return this.odradek(
      'kafka-configs',
      '--alter',
      '--entity-type',
      type,
      '--entity-name',
      name,
      '--add-config',
      config,
    );
  }

  private async leaveTransactionOpen(): Promise<void> {
    await this.transactional.connect();
    const transaction = await this.transactional.transaction();
    await transaction.send({ topic: 'payments', messages: [{ partition: 0, value: 'not yet committed' }] });
  }

  private async setRules(): Promise<void> {
    await this.configure('users', 'frieda', `SCRAM-SHA-512=[password=${PASSWORD}]`);
    await this.odradek('acl', 'allow', 'User:frieda', 'read', 'describe', '--topic', 'orders');
    await this.odradek('acl', 'deny', `User:${MARKUP}`, 'write', '--topic', 'pay', '--prefix');
    await this.odradek('quota', 'set', 'producer_byte_rate=1048576', '--user', 'frieda');
  }
}
