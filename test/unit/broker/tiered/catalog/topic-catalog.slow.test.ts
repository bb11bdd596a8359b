import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import { MemoryLogger } from '../../../../../src/common/base/logger.ts';
import { MetadataDelta } from '../../../../../src/broker/metadata/image/metadata-delta.ts';
import { Errors, KafkaError } from '../../../../../src/common/protocol/errors.ts';
import { RecordBatchBuilder } from '../../../../../src/common/record/record-batch-builder.ts';
import type { BrokerServices } from '../../../../../src/broker/server/services/broker-services.ts';
import { BrokerCatalogChannel } from '../../../../../src/broker/tiered/catalog/broker-catalog-channel.ts';
import {
  catalogBatches,
  catalogPartitionOf,
  encodeCatalogRecord,
  finishedSegmentRecords,
} from '../../../../../src/broker/tiered/catalog/catalog-records.ts';
import { TopicCatalog } from '../../../../../src/broker/tiered/catalog/topic-catalog.ts';
import { SegmentState, type TopicIdPartition } from '../../../../../src/broker/tiered/remote-segment.ts';
import { TestBroker } from '../../../../support/in-process/test-broker.ts';
import { TestCluster } from '../../../../support/in-process/test-cluster.ts';
import { runTool } from '../../../../support/commands/tool-runner.ts';
import { until } from '../../../../support/runner/until.ts';
import { segmentOf } from '../../../../support/tier/catalog-fixture.ts';

/* Catalogs on real brokers that have no tier themselves, so that no manager changes the segments of a test. */

const TOPIC = '__remote_log_metadata';
const PARTITIONS = { 'rlmm.config.remote.log.metadata.topic.num.partitions': '3' };
const { COPY_STARTED, COPY_FINISHED, DELETE_STARTED, DELETE_FINISHED } = SegmentState;

const folder = mkdtempSync(join(tmpdir(), 'odradek-catalog-'));
const open = new Set<OpenCatalog>();
let snapshots = 0;

class OpenCatalog {
  readonly catalog: TopicCatalog;
  readonly channel: BrokerCatalogChannel;
  readonly logger = new MemoryLogger();
  readonly snapshotPath: string;
  /** The offsets of all fetches. */
  readonly fetches: number[][] = [];
  private readonly broker: BrokerServices;
  private readonly publishing: NodeJS.Timeout;

  constructor(
    broker: BrokerServices,
    { snapshotPath = join(folder, String(snapshots++)), timeoutMs = 20_000 } = {},
  ) {
    const { runtime, nodeId: brokerId } = broker;
    const channel = new BrokerCatalogChannel(broker);
    const fetch = channel.fetch.bind(channel);
    channel.fetch = request => {
      this.fetches.push(request.positions.map(({ offset }) => Number(offset)));
      return fetch(request);
    };
    const options = { brokerId, channel, snapshotPath, timeoutMs, isAlwaysNeeded: false };
    this.catalog = new TopicCatalog(runtime, this.logger, options);
    this.channel = channel;
    this.broker = broker;
    this.snapshotPath = snapshotPath;
    const publish = () =>
      this.catalog.onMetadataUpdate(new MetadataDelta(broker.metadata()), broker.metadata());
    publish();
    this.publishing = setInterval(publish, 5);
    this.catalog.start();
    open.add(this);
  }

  /** `number:state` of each segment. */
  states(partition: TopicIdPartition): string[] | undefined {
    return this.catalog
      .of(partition)
      ?.segments.map(({ startOffset, state }) => `${Number(startOffset) / 100}:${state}`);
  }

  async shows(partition: TopicIdPartition, states: string[] | undefined): Promise<void> {
    await expect.poll(() => this.states(partition), { timeout: 20_000, interval: 10 }).toEqual(states);
  }

  async copy(partition: TopicIdPartition, number: number): Promise<void> {
    const segment = segmentOf(partition, number);
    await this.catalog.add(segment);
    await this.catalog.update(partition, [segment.id], COPY_FINISHED);
  }

  /** Writes to the part of the topic that has the records of `partition`. Returns the offset after the batch. */
  async append(partition: TopicIdPartition, batch: Buffer): Promise<number> {
    const { id, partitions } = this.broker.metadata().topics.topic(TOPIC)!;
    const index = homeOf(partition);
    return (
      Number(await this.channel.append(partitions[index]!.leader, id, index, batch)) + batch.readInt32BE(57)
    );
  }

  async close(): Promise<void> {
    open.delete(this);
    clearInterval(this.publishing);
    await this.catalog.close();
  }
}

const homeOf = (partition: TopicIdPartition): number => catalogPartitionOf(partition, 3);

function batchOf(...records: { key?: Buffer; value: Buffer | null }[]): Buffer {
  const builder = new RecordBatchBuilder();
  for (const { key = null, value } of records) builder.append({ timestamp: Date.now(), key, value });
  return builder.build();
}

async function tool(bootstrap: string, ...words: string[]): Promise<void> {
  expect(await runTool([...words, '--bootstrap-server', bootstrap])).toMatchObject({ exitCode: 0 });
}

/** Creates a topic, and returns a function for its partitions. The catalog does not mind how many there are. */
async function newTopic(bootstrap: string, broker: BrokerServices, topic: string) {
  await tool(bootstrap, 'topic', 'create', topic, '--replicas', '1');
  await until('the topic', () => broker.metadata().topics.topic(topic) !== undefined);
  const topicId = broker.metadata().topics.topic(topic)!.id;
  return (partition: number): TopicIdPartition => ({ topicId, topic, partition });
}

/** The first partition, other than the one given, that shares its part of the catalog, or that does not. */
function neighbourOf(of: TopicIdPartition, isSameHome: boolean): TopicIdPartition {
  for (let partition = of.partition + 1; ; partition++)
    if ((homeOf({ ...of, partition }) === homeOf(of)) === isSameHome) return { ...of, partition };
}

afterEach(() => Promise.all([...open].map(each => each.close())));
afterAll(() => rmSync(folder, { recursive: true }));

describe('on one broker', () => {
  let broker: TestBroker;
  let topics = 0;
  const newPartition = async () =>
    (await newTopic(broker.bootstrap, broker.services, `topic-${topics++}`))(0);

  async function deleteBelow(partition: TopicIdPartition, offset: number): Promise<void> {
    const file = join(folder, 'offsets.json');
    writeFileSync(
      file,
      JSON.stringify({ version: 1, partitions: [{ topic: TOPIC, partition: homeOf(partition), offset }] }),
    );
    await tool(broker.bootstrap, 'kafka-delete-records', '--offset-json-file', file);
  }

  beforeAll(async () => {
    broker = await TestBroker.start({ properties: PARTITIONS });
  });
  afterAll(() => broker.close());

  test('the topic is created at the first need, with one replica, and a write shows when it resolves', async () => {
    const partition = await newPartition();
    const own = new OpenCatalog(broker.services);
    await until('the start', () => !own.catalog.isStarting);
    expect(own.catalog.problem).toBeUndefined();
    expect(own.catalog.of(partition)).toBeUndefined();
    expect(broker.services.metadata().topics.topic(TOPIC)).toBeUndefined();

    await own.catalog.add(segmentOf(partition, 0));
    expect(own.states(partition)).toEqual([`0:${COPY_STARTED}`]);
    const { topics, configs } = broker.services.metadata();
    expect(topics.topic(TOPIC)!.partitions.map(({ replicas }) => replicas)).toEqual([[1], [1], [1]]);
    expect(Object.fromEntries(configs.topic(TOPIC))).toMatchObject({
      'retention.ms': '-1',
      'cleanup.policy': 'delete',
    });
    for (const state of [COPY_FINISHED, DELETE_STARTED]) {
      await own.catalog.update(partition, [segmentOf(partition, 0).id], state);
      expect(own.states(partition)).toEqual([`0:${state}`]);
    }
    expect(own.catalog.partitions()).toEqual([partition]);
    await own.catalog.update(partition, [segmentOf(partition, 0).id], DELETE_FINISHED);
    expect(own.catalog.partitions()).toEqual([]);
  });

  test('a deletion is written only in the leader epoch in which it was decided', async () => {
    const partition = await newPartition();
    const own = new OpenCatalog(broker.services);
    await own.copy(partition, 0);
    const stamps: unknown[] = [];
    own.channel.append = async (...args) => {
      stamps.push(args[4]);
      throw new KafkaError(Errors.NETWORK_EXCEPTION);
    };
    const deletion = own.catalog.update(partition, [segmentOf(partition, 0).id], DELETE_STARTED);
    const refused = expect(deletion).rejects.toThrow('the leader epoch has ended');
    await until('an attempt', () => stamps.length > 0);
    await tool(broker.bootstrap, 'kafka-topics', '--delete', '--topic', partition.topic);
    await refused;
    expect(stamps.at(-1)).toEqual({ topicId: partition.topicId, partition: 0, leaderEpoch: 0 });
  });

  test('keys are accepted, and null values and the text of other producers are skipped', async () => {
    const partition = await newPartition();
    const own = new OpenCatalog(broker.services);
    const key = Buffer.from('key');
    const value = encodeCatalogRecord({ ...segmentOf(partition, 0), type: 'segment' });
    await own.append(
      partition,
      batchOf({ key, value: null }, { value: Buffer.from('hello') }, { key, value }),
    );
    await own.catalog.catchUp(partition);
    expect(own.states(partition)).toEqual(['0:0']);
  });

  test('a start goes on from the snapshot, and reads the topic if the snapshot is corrupt', async () => {
    const partition = await newPartition();
    const first = new OpenCatalog(broker.services);
    await first.copy(partition, 0);
    await first.close();
    await new OpenCatalog(broker.services).copy(partition, 1);
    const { snapshotPath } = first;
    const second = new OpenCatalog(broker.services, { snapshotPath });
    expect(second.catalog.of(partition)).toBeUndefined();
    await until('the load', () => second.catalog.of(partition) !== undefined);
    expect(second.states(partition)).toEqual(['0:1', '1:1']);
    expect(second.fetches[0]![homeOf(partition)]).toBeGreaterThan(0);
    await second.close();

    writeFileSync(snapshotPath, readFileSync(snapshotPath).subarray(0, -9));
    const third = new OpenCatalog(broker.services, { snapshotPath });
    await third.shows(partition, ['0:1', '1:1']);
    expect(third.fetches[0]).toEqual([0, 0, 0]);
    expect(third.logger.messages('warn')).toContainEqual(expect.stringContaining('is unusable'));
  });

  test('an unreadable record stops its partition alone, until the advice is followed', async () => {
    const partition = await newPartition();
    const neighbour = neighbourOf(partition, true);
    const own = new OpenCatalog(broker.services);
    await own.copy(partition, 0);
    await own.catalog.add(segmentOf(partition, 1));
    const value = encodeCatalogRecord(finishedSegmentRecords(segmentOf(partition, 1))[1]!);
    value[2] = 1;
    const end = await own.append(partition, batchOf({ value }));
    await own.copy(neighbour, 5);
    expect(own.states(partition)).toBeUndefined();
    expect(own.catalog.partitions()).not.toContainEqual(partition);
    await expect(own.catalog.add(segmentOf(partition, 2))).rejects.toMatchObject({
      code: Errors.INVALID_RECORD,
    });
    expect(own.catalog.problem).toContain(`stopped for ${partition.topic}-0`);
    expect(own.catalog.problem).toContain(`${TOPIC}-${homeOf(partition)} below offset ${end}`);

    // A restart does not get past the record.
    await own.close();
    const next = new OpenCatalog(broker.services, { snapshotPath: own.snapshotPath });
    await next.shows(neighbour, ['5:1']);
    expect(next.states(partition)).toBeUndefined();

    await deleteBelow(partition, end);
    await next.copy(neighbour, 6);
    // The unreadable record may have finished segment 1, so nobody must take it for a failed copy and delete it.
    expect(next.states(partition)).toEqual(['0:1']);
    await new OpenCatalog(broker.services).shows(partition, ['0:1']);
  });

  test('an unreadable record that names no partition stops its part of the catalog', async () => {
    const partition = await newPartition();
    const own = new OpenCatalog(broker.services);
    await own.catalog.catchUp(partition);
    const end = await own.append(partition, batchOf({ value: Buffer.from([2, 0, 0]) }));
    await own.shows(neighbourOf(partition, true), undefined);
    await own.copy(neighbourOf(partition, false), 0);
    await deleteBelow(partition, end);
    await own.append(partition, batchOf({ value: null }));
    await own.shows(partition, []);
  });

  test('finished segments are written again when the topic has lost its end', async () => {
    const partition = await newPartition();
    const first = new OpenCatalog(broker.services);
    await first.catalog.add(segmentOf(partition, 0));
    const file = join(broker.directory, `${TOPIC}-${homeOf(partition)}`);
    const segmentFile = readdirSync(file)
      .filter(name => name.endsWith('.log'))
      .sort()
      .at(-1)!;
    const before = readFileSync(join(file, segmentFile));
    await first.catalog.update(partition, [segmentOf(partition, 0).id], COPY_FINISHED);
    await first.copy(partition, 1);
    await first.close();
    await broker.stop();
    writeFileSync(join(file, segmentFile), before);
    await broker.restart();
    const unaware = new OpenCatalog(broker.services);
    await unaware.shows(partition, ['0:0']);
    // The log grows beyond the position of the snapshot: only the leader epochs show that it is another log.
    for (const number of [7, 8]) await unaware.copy(partition, number);

    const second = new OpenCatalog(broker.services, { snapshotPath: first.snapshotPath });
    await unaware.shows(partition, ['0:1', '1:1', '7:1', '8:1']);
    await second.shows(partition, ['0:1', '1:1', '7:1', '8:1']);
    expect(second.logger.messages('error')).toEqual([expect.stringContaining('has lost records')]);
  });

  test('finished segments are written again when the topic is deleted, or gets more partitions', async () => {
    const partition = await newPartition();
    const own = new OpenCatalog(broker.services);
    await own.copy(partition, 0);
    await own.catalog.add(segmentOf(partition, 1));
    const idOf = () => broker.services.metadata().topics.topic(TOPIC)?.id;
    const before = idOf();
    await tool(broker.bootstrap, 'topic', 'delete', TOPIC);
    await until('a new topic', () => idOf() !== undefined && idOf() !== before);
    const witness = new OpenCatalog(broker.services);
    await witness.shows(partition, ['0:1']);
    expect(own.logger.messages('error')).toEqual([expect.stringContaining('created again')]);

    await witness.close();
    await tool(broker.bootstrap, 'topic', 'alter', TOPIC, '--partitions', '11');
    await new OpenCatalog(broker.services).shows(partition, ['0:1']);
  });
});

describe('on three brokers', () => {
  let cluster: TestCluster;
  const servicesOf = (id: number) => cluster.node(id).server.services!;

  beforeAll(async () => {
    cluster = await TestCluster.start({
      roles: ['broker,controller', 'broker', 'broker'],
      properties: { ...PARTITIONS, 'rlmm.config.remote.log.metadata.topic.replication.factor': '1' },
    });
  });
  afterAll(() => cluster.close());

  /** A partition whose records are on the broker `leader`. */
  async function partitionOn(leader: number, topic: string): Promise<TopicIdPartition> {
    const partitionOf = await newTopic(cluster.node(1).bootstrap, servicesOf(1), topic);
    const { partitions } = servicesOf(1).metadata().topics.topic(TOPIC)!;
    for (let index = 0; ; index++)
      if (partitions[homeOf(partitionOf(index))]!.leader === leader) return partitionOf(index);
  }

  test("each broker sees the others' writes, and an idle one sends nothing", async () => {
    const catalogs = [1, 2, 3].map(id => new OpenCatalog(servicesOf(id)));
    const partition = (await newTopic(cluster.node(1).bootstrap, servicesOf(1), 'shared'))(0);
    for (const [number, own] of catalogs.entries()) await own.copy(partition, number);
    const many = Array.from({ length: 5000 }, (_, number) =>
      finishedSegmentRecords(segmentOf(partition, number)),
    );
    for (const batch of catalogBatches(many, Date.now())) await catalogs[0]!.append(partition, batch);
    await Promise.all(catalogs.map(({ catalog }) => catalog.catchUp(partition)));
    expect(catalogs.map(each => each.states(partition)?.length)).toEqual([5000, 5000, 5000]);

    await until('all parts', () => catalogs.every(({ catalog }) => catalog.problem === undefined));
    const fetches = () => catalogs.reduce((sum, each) => sum + each.fetches.length, 0);
    const before = fetches();
    await new Promise(resolve => setTimeout(resolve, 300));
    // Each of the nine long polls may start in this time.
    expect(fetches() - before).toBeLessThanOrEqual(9);
  });

  test('a part of the catalog that is away is named, delays only its partitions, and is retried', async () => {
    const [away, here] = [await partitionOn(3, 'away'), await partitionOn(2, 'here')];
    const writer = new OpenCatalog(servicesOf(2));
    await writer.copy(away, 0);
    await cluster.node(3).server.stop();
    const own = new OpenCatalog(servicesOf(1), { timeoutMs: 300 });
    await until('the start', () => !own.catalog.isStarting);
    await until('the problem', () => /cannot be read: it has no leader/.test(own.catalog.problem ?? ''));
    await own.shows(here, []);
    expect(own.states(away)).toBeUndefined();
    await expect(own.catalog.catchUp(away)).rejects.toThrow(`${TOPIC}-${homeOf(away)} cannot be read`);
    // A broker that has read the part keeps serving what it knows.
    expect(writer.states(away)).toEqual(['0:1']);
    const written = writer.copy(away, 1);
    expect(own.fetches.length).toBeLessThan(30);

    await cluster.node(3).restart();
    await written;
    await own.shows(away, ['0:1', '1:1']);
    await until('the end of the problem', () => own.catalog.problem === undefined);
    expect(own.logger.messages('warn').length).toBeLessThanOrEqual(1);
  });
});
