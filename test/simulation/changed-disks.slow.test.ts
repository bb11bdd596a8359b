import { describe, expect, test } from 'vitest';
import { loadKafkaConfig } from '../../src/common/config/loader/config-loader.ts';
import { RecordBatchBuilder } from '../../src/common/record/record-batch-builder.ts';
import { localLogOf } from '../support/logs/local-log-of.ts';
import { History } from './checkers/history.ts';
import { Probe } from './checkers/probe.ts';
import { testNode, testWorld } from './test-world.ts';
import { World } from './world.ts';

const SEED = Number(process.env['SEED'] ?? 7);
const RECORDS = 10;
const DELETED = 4;
/** The topics `t0` to `t2` have one partition each. The second has no records, and the third only one replica. */
const REPLICAS = [[1, 2], [1, 2], [1]];
const WHOLE = [
  [DELETED, RECORDS],
  [0, 0],
  [0, RECORDS],
];

interface Setup {
  readonly logDirs?: readonly string[];
  readonly metadataLogDir?: string;
  readonly isCombined?: boolean;
  readonly hasElr?: boolean;
  /** Whether the probe lets an operator elect a replica that is not in sync. */
  readonly lossAllowed?: boolean;
  readonly minInsyncReplicas?: number;
}

/** Broker 2 has stopped, so broker 1 has the last replicas in sync. Its disks change while it is stopped. */
class StoppedPair {
  readonly world: World;

  private constructor({
    logDirs = ['/a'],
    metadataLogDir = '/meta',
    isCombined = false,
    lossAllowed = false,
    minInsyncReplicas = 1,
  }: Setup) {
    const nodes = [
      { ...testNode(1, { isBroker: true, isController: isCombined }), logDirs, metadataLogDir },
      testNode(2, { isBroker: true, isController: false }),
      ...(isCombined ? [] : [testNode(3, { isBroker: false, isController: true })]),
    ];
    const options = testWorld(
      { nodes, replicationFactor: 2, minInsyncReplicas, lossAllowed, latencyMaxMs: 2, partialReads: 0 },
      {},
    );
    const own = { 'min.insync.replicas': `${minInsyncReplicas}`, 'log.retention.ms': '-1' };
    this.world = new World(SEED, { ...options, properties: new Map(Object.entries(own)) });
    this.world.restartDelayMs = () => undefined;
    new Probe(this.world, new History(() => this.world.nowMs));
  }

  static async begin(setup: Setup = {}): Promise<StoppedPair> {
    const pair = new StoppedPair(setup);
    const { world } = pair;
    for (const node of world.nodes) world.start(node);
    await pair.until(() => world.lack() === undefined);
    if (setup.hasElr === false) await pair.switchElrOff();
    const topics = REPLICAS.map((brokerIds, index) => ({
      name: `t${index}`,
      numPartitions: -1,
      replicationFactor: -1,
      assignments: [{ partitionIndex: 0, brokerIds }],
      configs: [],
    }));
    void pair.controller.createTopics({ topics, timeoutMs: 10_000, validateOnly: false });
    await pair.until(() => pair.isLed(0, 1, 2));
    for (let count = 0; count < RECORDS; count++) for (const index of [0, 2]) await pair.write(index);
    await pair.stop(2);
    pair.act(() => pair.replica(0)!.deleteRecordsOnLeader(DELETED));
    await pair.pass(100);
    return pair;
  }

  get controller() {
    return this.world.activeController()!.server!.controllerServices!.controller;
  }

  get storage() {
    return this.world.node(1).disk.storage;
  }

  get leaders(): number[] {
    return REPLICAS.map((_, index) => this.world.metadata()!.topics.partition(`t${index}`, 0)!.leader);
  }

  replica(index: number) {
    return this.world.node(1).server?.services?.replicaManager.partition(`t${index}`, 0);
  }

  /** The offsets that a consumer can read. */
  bounds(index: number) {
    const { logStartOffset, highWatermark } = this.replica(index)!.log!;
    return [logStartOffset, highWatermark];
  }

  isLed(...indexes: number[]): boolean {
    return indexes.every(index => this.replica(index)?.isLeader === true);
  }

  async stop(id = 1): Promise<void> {
    const node = this.world.node(id);
    node.process.schedule(node.process.incarnation, 0, 'stop', () => node.stop());
    await this.until(() => !node.process.isAlive);
  }

  /** Copies the files of `from` whose paths match `pattern`. */
  copy(from: string, to: string, pattern: RegExp): void {
    const { storage } = this;
    const { disk } = this.world.node(1);
    for (const path of disk.paths().filter(each => each.startsWith(`${from}/`) && pattern.test(each))) {
      const target = to + path.slice(from.length);
      storage.makeDirectorySync(target.slice(0, target.lastIndexOf('/')));
      storage.replaceFileSync(target, disk.contentOf(path));
    }
  }

  /** Replaces the disk `from` by `to`, which gets the files that match `pattern`. */
  replace(from: string, to: string, pattern: RegExp): void {
    this.copy(from, '/spare', pattern);
    this.storage.removeTreeSync(from);
    this.copy('/spare', to, /./);
    this.storage.removeTreeSync('/spare');
  }

  async start(logDirs: string): Promise<void> {
    const node = this.world.node(1);
    const overrides = [...new Map([...node.properties, ['log.dirs', logDirs]])];
    const { config } = loadKafkaConfig({
      file: undefined,
      overrides,
      workingDirectory: '/',
      hostName: node.host,
    });
    this.world.start(Object.assign(node, { config }));
    await this.until(() => node.isUp);
  }

  /** As {@link start}. It tells the probe that the test has taken records from broker 1. */
  startWithLoss(logDirs: string): Promise<void> {
    this.world['changed'](this.world.node(1), 'corrupt');
    return this.start(logDirs);
  }

  async expectWhole(): Promise<void> {
    await this.until(() => this.isLed(0, 1, 2), 1_000);
    expect(REPLICAS.map((_, index) => this.bounds(index))).toEqual(WHOLE);
    expect(this.controller.activity.uncleanElections).toBe(0);
  }

  act(action: () => void): void {
    const { process } = this.world.node(1);
    process.schedule(process.incarnation, 0, 'act', action);
  }

  async moveOnline(index: number, logDir: string): Promise<void> {
    const { replicaManager } = this.world.node(1).server!.services!;
    this.act(() => replicaManager.alterReplicaLogDir({ topic: `t${index}`, partition: 0 }, logDir));
    await this.until(() => this.replica(index)!.log!.logDirectory === logDir);
  }

  async pass(ms: number): Promise<void> {
    const endMs = this.world.nowMs + ms;
    await this.until(() => this.world.nowMs >= endMs, Infinity);
  }

  async until(isReached: () => boolean, limitMs = 20_000): Promise<void> {
    const { world } = this;
    const endMs = world.nowMs + limitMs;
    while (!isReached()) {
      await world.scheduler.run(world.nowMs + 10, () => false);
      const problem = world.failure?.message ?? (world.nowMs > endMs && `not reached: ${isReached}`);
      if (problem) throw new Error([problem, ...world.scheduler.trace.timeline(30)].join('\n'));
    }
  }

  private async switchElrOff(): Promise<void> {
    const feature = 'eligible.leader.replicas.version';
    const featureUpdates = [{ feature, maxVersionLevel: 0, allowDowngrade: true, upgradeType: 2 }];
    void this.controller.updateFeatures({ timeoutMs: 10_000, featureUpdates, validateOnly: false }, 1);
    await this.until(() => this.world.metadata()!.features.level(feature) === 0);
  }

  async write(index: number): Promise<void> {
    const { replicaManager } = this.world.node(1).server!.services!;
    let errorCode: number | undefined;
    this.act(() => {
      const builder = new RecordBatchBuilder({}).append({
        timestamp: 0,
        key: null,
        value: Buffer.from('value'),
      });
      const entries = [{ topicPartition: { topic: `t${index}`, partition: 0 }, records: builder.build() }];
      replicaManager.appendRecords(entries, -1, 5_000, { origin: 'client' }, ([result]) => {
        errorCode = result!.errorCode;
      });
    });
    await this.until(() => errorCode !== undefined);
    expect(errorCode).toBe(0);
  }
}

const FOLDERS = /\/t\d-0\//;
/** After a crash, a broker demands the journal of an only replica. */
const FOLDERS_AND_JOURNAL = /\/(t\d-0\/|journal-)/;

/** Each changes the disk `/a` of the stopped broker, and returns its new `log.dirs`. */
const CHANGES: Record<string, (pair: StoppedPair) => string> = {
  'an empty disk is added': () => '/a,/b',
  'the folders are copied to a disk that replaces the old one': pair => {
    pair.replace('/a', '/b', FOLDERS);
    return '/b';
  },
  'the folders are copied to a new disk at the same path': pair => {
    pair.replace('/a', '/a', FOLDERS);
    return '/a';
  },
  'all but meta.properties is copied': pair => {
    pair.replace('/a', '/b', /^(?!.*meta\.properties)/);
    return '/b';
  },
  'all but the hidden files is copied': pair => {
    pair.replace('/a', '/b', /^(?!.*\/\.)/);
    return '/b';
  },
  'one folder moves to an added disk': pair => {
    pair.copy('/a', '/b', /\/t0-0\//);
    pair.storage.removeTreeSync('/a/t0-0');
    return '/a,/b';
  },
};

describe('the last replicas in sync lead at once, with their records,', { timeout: 120_000 }, () => {
  describe.each<[string, Setup]>([
    ['with a separate controller', {}],
    ['with the controller in the same process', { isCombined: true }],
    ['without the ELR', { hasElr: false }],
    ['below min.insync.replicas', { minInsyncReplicas: 2 }],
  ])('%s,', (_, setup) => {
    test.each(Object.keys(CHANGES))('after %s', async change => {
      const pair = await StoppedPair.begin(setup);
      await pair.stop();
      await pair.start(CHANGES[change]!(pair));
      await pair.expectWhole();
    });
  });

  test('after the disk with the metadata log is replaced, and the folders are copied', async () => {
    const pair = await StoppedPair.begin({ logDirs: ['/a', '/b'], metadataLogDir: '/a' });
    await pair.stop();
    pair.replace('/a', '/a', FOLDERS);
    await pair.start('/a,/b');
    await pair.expectWhole();
  });

  test('after they have moved online, and their old disk is removed', async () => {
    const pair = await StoppedPair.begin({ logDirs: ['/a', '/b'] });
    for (const index of REPLICAS.keys()) await pair.moveOnline(index, '/b');
    await pair.stop();
    await pair.start('/b');
    await pair.expectWhole();
  });

  test('and deleted records stay deleted if the broker is killed right after the move', async () => {
    const pair = await StoppedPair.begin();
    await pair.stop();
    pair.replace('/a', '/b', FOLDERS);
    await pair.start('/b');
    pair.world.kill(pair.world.node(1));
    await pair.start('/b');
    expect(pair.bounds(0)[0]).toBe(DELETED);
  });

  test('and also if it was killed before the move', async () => {
    const pair = await StoppedPair.begin();
    const { replicaManager } = pair.world.node(1).server!.services!;
    const entries = ['t0', 't2'].map(topic => ({
      topicPartition: { topic, partition: 0 },
      offset: DELETED + 1,
    }));
    let isAnswered = false;
    const onAnswer = () => {
      isAnswered = true;
    };
    pair.act(() => replicaManager.deleteRecords(entries, 5_000, onAnswer));
    await pair.until(() => isAnswered);
    pair.world.kill(pair.world.node(1));
    pair.replace('/a', '/b', FOLDERS_AND_JOURNAL);
    await pair.start('/b');
    expect([pair.bounds(0)[0], pair.bounds(2)[0]]).toEqual([DELETED + 1, DELETED + 1]);
  });
});

describe('a replica that may lack records is not elected as complete', { timeout: 120_000 }, () => {
  async function spread(): Promise<StoppedPair> {
    const pair = await StoppedPair.begin({ logDirs: ['/a', '/b'], minInsyncReplicas: 2 });
    for (const index of REPLICAS.keys()) await pair.moveOnline(index, index === 0 ? '/a' : '/b');
    await pair.pass(1_000);
    return pair;
  }

  /** Only the other partitions get a leader. When broker 2 returns, it leads the first one with all records. */
  async function expectWaitForBroker2(pair: StoppedPair): Promise<void> {
    await pair.pass(40_000);
    expect(pair.leaders).toEqual([-1, 1, 1]);
    pair.world.start(pair.world.node(2));
    await pair.until(() => pair.replica(0)!.log!.highWatermark === RECORDS);
    expect([pair.leaders[0], pair.controller.activity.uncleanElections]).toEqual([2, 0]);
  }

  test.each<[string, string, (pair: StoppedPair) => void]>([
    ['its disk is replaced by an empty one', '/a,/b', pair => pair.storage.removeTreeSync('/a')],
    ['its disk is removed', '/b', () => {}],
    ['its folder is removed', '/a,/b', pair => pair.storage.removeTreeSync('/a/t0-0')],
    ['its segment is not copied', '/b,/c', pair => pair.replace('/a', '/c', /t0-0\/partition\.metadata/)],
  ])('if %s', async (_, logDirs, change) => {
    const pair = await spread();
    await pair.stop();
    change(pair);
    await pair.startWithLoss(logDirs);
    await expectWaitForBroker2(pair);
  });

  test.each(['/a,/b', '/b'])('if its disk has failed, and the next start has %s', async logDirs => {
    const pair = await spread();
    pair.act(() => localLogOf(pair.replica(0)!.log!).dir.fail(new Error('EIO')));
    await pair.until(() => pair.leaders[0] === -1);
    await pair.stop();
    pair.storage.removeTreeSync('/a');
    await pair.startWithLoss(logDirs);
    await expectWaitForBroker2(pair);
  });

  test('without the ELR, also after a restart; it follows when the other replica is elected', async () => {
    const pair = await StoppedPair.begin({ hasElr: false, lossAllowed: true });
    await pair.stop();
    await pair.startWithLoss('/b');
    await pair.stop();
    await pair.start('/b');
    pair.world.start(pair.world.node(2));
    await pair.pass(40_000);
    expect(pair.leaders).toEqual([-1, -1, 1]);
    const topicPartitions = [{ topic: 't0', partitions: [0] }];
    void pair.controller.electLeaders({ electionType: 1, topicPartitions, timeoutMs: 10_000 });
    await pair.until(() => pair.replica(0)!.registration.isr.length === 2);
    expect(pair.replica(0)!.log!.logEndOffset).toBe(RECORDS);
  });

  test('if its folder is a copy from an earlier stop', async () => {
    const pair = await StoppedPair.begin();
    await pair.stop();
    pair.copy('/a', '/b', FOLDERS);
    await pair.start('/a');
    await pair.until(() => pair.isLed(0));
    await pair.write(0);
    await pair.stop();
    await pair.startWithLoss('/b');
    await pair.pass(10_000);
    expect(pair.leaders).toEqual([-1, 1, 1]);
  });

  test('if the broker was killed before its folder moved; it leads when the logs are compared', async () => {
    const pair = await StoppedPair.begin();
    await pair.stop();
    await pair.start('/a');
    await pair.until(() => pair.isLed(0, 1, 2));
    pair.world.kill(pair.world.node(1));
    pair.replace('/a', '/b', FOLDERS_AND_JOURNAL);
    await pair.start('/b');
    await pair.pass(10_000);
    expect(pair.leaders).toEqual([-1, -1, 1]);
    pair.world.start(pair.world.node(2));
    await pair.until(() => pair.isLed(0, 1, 2), 2_000);
    expect(pair.bounds(2)).toEqual([0, RECORDS]);
  });

  test('and an only replica on an empty disk counts as an unclean election', async () => {
    const pair = await StoppedPair.begin();
    await pair.stop();
    await pair.startWithLoss('/b');
    await pair.pass(40_000);
    expect([pair.leaders, pair.controller.activity.uncleanElections]).toEqual([[-1, -1, 1], 1]);
  });
});
