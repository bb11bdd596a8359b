import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Kafka, logLevel, Partitioners } from 'kafkajs';
import { afterAll, describe, expect, test } from 'vitest';
import { ConfigType, describeConfigs, isOwn } from '../../../../src/common/client/admin/configs.ts';
import { deleteRecords } from '../../../../src/common/client/admin/delete-records.ts';
import { awaitPropagation } from '../../../../src/common/client/admin/metadata-propagation.ts';
import { listReassignments, reassign } from '../../../../src/common/client/admin/reassignments.ts';
import { createTopics, describeTopics } from '../../../../src/common/client/admin/topics.ts';
import type { ClusterClient } from '../../../../src/common/client/cluster/cluster-client.ts';
import { commitOffsets, committedOffsets } from '../../../../src/common/client/cluster/group-offsets.ts';
import { EARLIEST, LATEST, listOffsets } from '../../../../src/common/client/cluster/list-offsets.ts';
import {
  AcknowledgeType,
  ShareConsumer,
  type SharedRecord,
} from '../../../../src/common/client/consumer/share-consumer.ts';
import { RecordProducer } from '../../../../src/common/client/producer/record-producer.ts';
import { SCHEMAS_TOPIC, schemaRecord } from '../../../../src/common/schemas/topic/topic-records.ts';
import { CLOCK_SKEW_MS } from '../../../../src/programs/restore/cut/transaction-cut.ts';
import type { Policy } from '../../../support/ledger/entries.ts';
import { problemsOf } from '../../../support/ledger/problems.ts';
import { SimRandom } from '../../../support/runtime/sim-random.ts';
import {
  awaitBackup,
  BACKUP_KEY,
  filesIn,
  RestoreSite,
  readCommitted,
} from '../../../support/tier/restore-site.ts';
import { framed, versionOf } from '../../../support/schemas/schema-records.ts';
import { freePorts } from '../../../support/processes/free-ports.ts';

/*
 * Every kind of topic goes through every operation. After each one, clients must find the topic's records and offsets,
 * and write more. The seed draws the records and the order of the operations, so each meets the results of the others.
 */

const random = new SimRandom(Number(process.env.SEED ?? 7), 'topic kinds');
const site = new RestoreSite();
const store = join(site.root, 'store');
const BROKERS = [1, 2];
let generation = 0;
let address: string;
let client: ClusterClient;

interface Entry {
  readonly offset: number;
  readonly key: string;
  readonly value: string;
  readonly timestamp: number;
}

/** A plain topic, with the records that its clients have sent. */
class Topic {
  readonly name: string;
  readonly settings: Record<string, string>;
  /** The committed records that are due. */
  records: Entry[] = [];
  readonly policy: Policy = {};
  startOffset = 0;
  endOffset = 0;
  private groupOffset = 0;

  constructor(name: string, settings: Record<string, string> = {}) {
    this.name = name;
    this.settings = { 'internal.segment.bytes': '1024', ...settings };
  }

  get place() {
    return { topic: this.name, partition: 0 };
  }

  async create(): Promise<void> {
    await createTopics(client, [
      { name: this.name, assignment: [BROKERS], configs: new Map(Object.entries(this.settings)) },
    ]);
    await awaitPropagation(client);
  }

  /** Writes more records, and moves a consumer group. */
  async use(): Promise<void> {
    for (let count = 0; count < 3; count++) await this.write();
    this.groupOffset = random.pick(this.records).offset;
    await commitOffsets(client, `readers-${this.name}`, [{ ...this.place, offset: this.groupOffset }]);
  }

  async check(): Promise<void> {
    const { name, place } = this;
    const offsetAt = async (timestamp: number) =>
      (await listOffsets(client, [{ ...place, timestamp }], { ignoresDelay: true })).get(`${name}-0`);
    await expect.poll(() => offsetAt(LATEST)).toMatchObject({ offset: this.endOffset });
    expect(await offsetAt(EARLIEST)).toMatchObject({ offset: this.startOffset });
    const read = (await readCommitted(client, name)).map(({ offset, key, value, timestamp }) => ({
      offset: Number(offset),
      key: String(key),
      value: String(value),
      timestamp,
    }));
    expect(problemsOf(this.records, read, this.policy)).toEqual([]);
    const timestamps = new Map(this.records.map(({ offset, timestamp }) => [offset, timestamp]));
    expect(read.map(({ timestamp }) => timestamp)).toEqual(read.map(({ offset }) => timestamps.get(offset)));
    expect((await committedOffsets(client, `readers-${name}`)).get(`${name}-0`)?.offset).toBe(
      this.groupOffset,
    );
    const own = (await describeConfigs(client, ConfigType.topic, [name]))
      .get(name)!
      .filter(each => isOwn(ConfigType.topic, name, each));
    expect(Object.fromEntries(own.map(each => [each.name, each.value]))).toEqual(this.settings);
  }

  /** The .log files of the topic in a directory. */
  logsIn(directory: string): string[] {
    return filesIn(directory).filter(path => path.includes(`/${this.name}-0/`) && path.endsWith('.log'));
  }

  protected async set(key: string, value: string): Promise<void> {
    await succeed(`topic alter ${this.name} -c ${key}=${value}`);
    this.settings[key] = value;
  }

  protected async write(): Promise<void> {
    this.records.push(...(await this.send(this.draw())));
  }

  /** The next batch. Three of them fill more than a segment. */
  protected draw(): Entry[] {
    return Array.from({ length: random.between(3, 5) }, () => ({
      offset: this.endOffset++,
      key: `key-${random.below(6)}`.padEnd(100, '.'),
      value: `value-${random.below(1e6)}`,
      timestamp: Date.now() - random.below(3_600_000),
    }));
  }

  protected async send(entries: Entry[]): Promise<Entry[]> {
    const records = entries.map(({ key, value, timestamp }) => ({
      key: Buffer.from(key),
      value: Buffer.from(value),
      timestamp,
    }));
    expect(await new RecordProducer(client, this.name).send(records)).toMatchObject([
      { firstOffset: entries[0]!.offset },
    ]);
    return entries;
  }
}

class Compacted extends Topic {
  override readonly policy = { isCompacted: true };

  override async use(): Promise<void> {
    await super.use();
    await super.use();
    await expect
      .poll(async () => (await readCommitted(client, this.name)).length)
      .toBeLessThan(this.records.length);
  }
}

class Transactional extends Topic {
  protected override async write(): Promise<void> {
    const kafka = new Kafka({
      brokers: [address],
      logLevel: logLevel.NOTHING,
      retry: { initialRetryTime: 50, retries: 20 },
    });
    const producer = kafka.producer({
      transactionalId: 'writer',
      createPartitioner: Partitioners.DefaultPartitioner,
    });
    await producer.connect();
    for (const outcome of ['commit', 'abort'] as const) {
      const [transaction, entries] = [await producer.transaction(), this.draw()];
      await transaction.send({
        topic: this.name,
        messages: entries.map(each => ({ ...each, timestamp: String(each.timestamp) })),
      });
      await transaction[outcome]();
      this.endOffset++;
      if (outcome === 'commit') this.records.push(...entries);
    }
    await producer.disconnect();
  }
}

class Tiered extends Topic {
  override async use(): Promise<void> {
    await super.use();
    await expect.poll(() => this.logsIn(dataOf(1)).length).toBe(1);
  }
}

/** Its first records are older than the delay. All others wait. */
class Delayed extends Topic {
  private readonly waiting: Entry[] = [];

  override async create(): Promise<void> {
    await super.create();
    for (let count = 0; count < 3; count++) await super.write();
    await this.set('delivery.delay.ms', '3600000');
  }

  async release(): Promise<void> {
    await this.set('delivery.delay.ms', '0');
    this.records.push(...this.waiting);
  }

  protected override async write(): Promise<void> {
    const [fromMs, entries, toMs] = [Date.now(), await this.send(this.draw()), Date.now()];
    const timestamp = expect.toSatisfy((timeMs: number) => timeMs >= fromMs && timeMs <= toMs);
    this.waiting.push(...entries.map(each => ({ ...each, timestamp })));
  }
}

/** Its first records are older than the check, and would not pass it. */
class SchemaChecked extends Topic {
  override async create(): Promise<void> {
    await new Topic(SCHEMAS_TOPIC, { 'cleanup.policy': 'compact' }).create();
    const schema = schemaRecord(versionOf(`${this.name}-value`, 1, { schema: '"boolean"' }));
    await new RecordProducer(client, SCHEMAS_TOPIC).send([
      { key: Buffer.from(schema.key), value: Buffer.from(schema.value!), timestamp: Date.now() },
    ]);
    await super.create();
    for (let count = 0; count < 3; count++) await super.write();
    await this.set('value.schema.bytes.validation', 'true');
  }

  override async check(): Promise<void> {
    await super.check();
    await expect(this.send([{ ...this.records[0]!, value: 'invalid' }])).rejects.toThrow('INVALID_RECORD');
  }

  protected override async write(): Promise<void> {
    const value = String(framed(1, Buffer.of(1)));
    this.records.push(...(await this.send(this.draw().map(each => ({ ...each, value })))));
  }
}

/** Some of its jobs are always unfinished, between accepted ones. */
class WorkQueue extends Topic {
  private readonly deliveries = new Map<number, number>();
  private readonly accepted = new Set<number>();

  override async create(): Promise<void> {
    await super.create();
    await succeed('config set group workers share.auto.offset.reset=earliest');
  }

  override async use(): Promise<void> {
    await super.use();
    const open = this.records.map(({ offset }) => offset).filter(offset => !this.accepted.has(offset));
    for (const offset of open) this.deliveries.set(offset, (this.deliveries.get(offset) ?? 0) + 1);
    const worker = new ShareConsumer(client, 'workers', this.name);
    const jobs: SharedRecord[] = [];
    await expect.poll(async () => jobs.push(...(await worker.poll(50)))).toBeGreaterThanOrEqual(open.length);
    // New jobs overtake those that wait for their back-off.
    jobs.sort((a, b) => Number(a.offset) - Number(b.offset));
    expect(jobs.map(each => [each.offset, each.deliveryCount])).toEqual(
      open.map(offset => [offset, this.deliveries.get(offset)]),
    );
    const done = jobs.filter(({ deliveryCount }, slot) => deliveryCount! > 1 || slot % 3 !== 1);
    await worker.acknowledge(done, AcknowledgeType.ACCEPT);
    await worker.acknowledge(
      jobs.filter(each => !done.includes(each)),
      AcknowledgeType.RELEASE,
    );
    await worker.close();
    for (const { offset } of done) this.accepted.add(Number(offset));
  }
}

const delayed = new Delayed('delayed');
const TOPICS = [
  new Compacted('compacted', { 'cleanup.policy': 'compact,delete', 'min.cleanable.dirty.ratio': '0.01' }),
  new Transactional('transactional'),
  new Tiered('tiered', { 'remote.storage.enable': 'true', 'local.retention.bytes': '1' }),
  delayed,
  new SchemaChecked('schema-checked'),
  new WorkQueue('work-queue'),
];

interface Operation {
  readonly ofCluster?: () => Promise<void>;
  readonly ofTopic?: (topic: Topic) => Promise<void>;
}

const OPERATIONS: Record<string, Operation> = {
  'topic restore': {
    ofCluster: backUp,
    async ofTopic({ name }) {
      await succeed(`topic delete ${name}`);
      await succeed(`topic restore ${name} nodes-${generation}/1.properties`);
    },
  },
  'cluster restore': {
    async ofCluster() {
      await backUp();
      await site.stop();
      await startCluster(async nodes => {
        const { exitCode, stderr } = await site.run(`odradek cluster restore ${nodes} --take-over`);
        expect(exitCode, stderr).toBe(0);
      });
    },
  },
  reassignment: {
    async ofTopic({ place }) {
      // In the end both replicas are new copies.
      for (const replicas of [[1], [2], BROKERS]) {
        await reassign(client, [{ ...place, replicas }]);
        await expect.poll(() => listReassignments(client)).toEqual([]);
        await awaitPropagation(client);
      }
    },
  },
  repair: {
    async ofTopic(topic) {
      const [state] = await describeTopics(client, [topic.name]);
      const paths = topic.logsIn(dataOf(state!.partitions[0]!.leader));
      const path = paths.findLast(each => readFileSync(each).length > 0)!;
      const [whole, corrupt] = [readFileSync(path), readFileSync(path)];
      corrupt[random.between(30, 60)]! ^= 1;
      writeFileSync(path, corrupt, { flag: 'r+' });
      await expect.poll(() => readFileSync(path).subarray(0, whole.length).equals(whole)).toBe(true);
    },
  },
  DeleteRecords: {
    async ofTopic(topic) {
      topic.records = topic.records.slice(random.between(1, 7));
      const { offset } = topic.records[0]!;
      topic.startOffset = offset;
      expect([...(await deleteRecords(client, [{ ...topic.place, offset }])).values()]).toEqual([offset]);
    },
  },
  search: {
    async ofTopic(topic) {
      const { key } = random.pick(topic.records);
      // A search that cannot read the waiting records is incomplete.
      const output = await succeed(
        `search ${topic.name} --key ${key} --committed --json`,
        topic === delayed ? 2 : 0,
      );
      const hitAt = (offset: number) => ({ offset, key, value: 'a hit' });
      const hits = output
        .trim()
        .split('\n')
        .map(line => hitAt(Number(JSON.parse(line).offset)));
      const due = topic.records.filter(each => each.key === key).map(({ offset }) => hitAt(offset));
      expect(problemsOf(due, hits, topic.policy)).toEqual([]);
    },
  },
};

const dataOf = (broker: number) => join(site.root, `data-${generation}`, String(broker));

async function succeed(line: string, expectedCode = 0): Promise<string> {
  const { exitCode, stdout, stderr } = await site.run(`odradek ${line} -b ${address}`);
  expect(exitCode, stdout + stderr).toBe(expectedCode);
  return stdout;
}

/** A restore may undo the commits and deletions of the last moments before a backup. */
async function backUp(): Promise<void> {
  await awaitBackup(store, BROKERS);
  await client.pause(2 * CLOCK_SKEW_MS);
  await awaitBackup(store, BROKERS);
}

async function startCluster(prepare: (nodes: string) => unknown): Promise<void> {
  const nodes = `nodes-${++generation}`;
  address = await site.configure([`${nodes}/1.properties`], `data-${generation}`, [
    'remote.log.storage.system.enable=true',
    `remote.log.storage.url=${store}`,
    `backup.key=${BACKUP_KEY}`,
    'backup.interval.ms=1000',
    'remote.log.manager.task.interval.ms=500',
    'broker.heartbeat.interval.ms=1000',
    ...[
      'offsets.topic',
      'transaction.state.log',
      'share.coordinator.state.topic',
      'rlmm.config.remote.log.metadata.topic',
    ].map(topic => `${topic}.replication.factor=2`),
    'auto.create.topics.enable=false',
    'log.initial.task.delay.ms=0',
    'log.retention.check.interval.ms=300',
    'log.cleaner.backoff.ms=300',
    'healing.scrub.interval.ms=1000',
  ]);
  const first = readFileSync(join(site.root, nodes, '1.properties'), 'utf8');
  const second = [
    'node.id=2',
    'process.roles=broker',
    `listeners=PLAINTEXT://127.0.0.1:${await freePorts(1)}`,
    `log.dirs=data-${generation}/2`,
  ];
  writeFileSync(join(site.root, nodes, '2.properties'), first + second.join('\n'));
  await prepare(nodes);
  await site.start(nodes);
  client = site.connect(address);
  await expect.poll(async () => (await client.brokers()).size).toBe(BROKERS.length);
}

test('each kind of topic gets its first records', async () => {
  mkdirSync(store);
  await startCluster(nodes => site.format(nodes));
  for (const topic of TOPICS) await topic.create();
  for (const topic of TOPICS) await topic.use();
});

afterAll(() => site.close());

const order: [string, Operation][] = [];
for (const entry of Object.entries(OPERATIONS)) order.splice(random.below(order.length + 1), 0, entry);

describe.each(order)('%s', (_, { ofCluster, ofTopic }) => {
  if (ofCluster !== undefined) test('the step for the whole cluster succeeds', ofCluster);

  test.each(TOPICS)('the $name topic has its records, offsets and settings', async topic => {
    await ofTopic?.(topic);
    await topic.check();
    await topic.use();
  });
});

test('the records that have waited through all operations have their offsets and times', async () => {
  await delayed.release();
  await delayed.check();
});
