import { describe, expect, it } from 'vitest';
import { MemoryLogger } from '../../../../../src/common/base/logger.ts';
import { ZERO_UUID } from '../../../../../src/common/base/uuid.ts';
import { mostCompleteLog } from '../../../../../src/broker/controller/partitions/log-comparison.ts';
import type { LogEnd } from '../../../../../src/common/protocol/broker-health.ts';
import { defaultBootstrapRecords } from '../../../../../src/broker/metadata/records/bootstrap-metadata.ts';
import { METADATA_VERSION_LATEST } from '../../../../../src/broker/metadata/metadata-version.ts';
import {
  ControllerHarness,
  errorOf,
  heartbeat,
  partitionOf,
  withTopic,
} from '../support/controller-harness.ts';

type Log = Omit<LogEnd, 'topicId' | 'partition' | 'leaderEpoch'>;

/** `starts`: the start offset of each leader epoch. */
function log(endOffset: number, starts: Record<number, number> = { 0: 0 }, more: Partial<Log> = {}): Log {
  const epochs = Object.entries(starts).map(([epoch, startOffset]) => ({
    epoch: Number(epoch),
    startOffset,
  }));
  return { endOffset, highWatermark: 0, isCut: false, hasAllConfirmed: false, epochs, ...more };
}

const CUT = log(5, { 0: 0 }, { isCut: true });

describe('the most complete log', () => {
  it.each<[string, Log[], number]>([
    ["is the last leader's among equal ones", [log(9), log(9), log(7)], 0],
    ['is the longest that continues it', [log(5), log(7), log(9)], 2],
    ['is any with records if the last leader has none', [log(0, {}), log(9)], 1],
    ['is not a longer one that parts from it', [log(9, { 0: 0, 1: 5 }), log(20)], 0],
    ['is not one with a later epoch that parts from it', [log(9), log(20, { 0: 0, 1: 5 })], 0],
    [
      "is one with committed records of a later epoch in place of the last leader's end, after a copy of it has led",
      [log(16, { 0: 0 }, { highWatermark: 11 }), log(37, { 0: 0, 4: 11 }, { highWatermark: 35 })],
      1,
    ],
    [
      'is not such a one if the last leader has committed its end, as after an unclean election',
      [log(16, { 0: 0 }, { highWatermark: 16 }), log(37, { 0: 0, 4: 11 }, { highWatermark: 35 })],
      0,
    ],
    [
      'is not one whose committed records an unclean election has replaced',
      [log(16, { 0: 0, 7: 11 }, { highWatermark: 11 }), log(37, { 0: 0, 4: 11 }, { highWatermark: 35 })],
      0,
    ],
    ['is the one with the later epoch of two that continue it', [log(5), log(20), log(9, { 0: 0, 1: 7 })], 2],
    [
      'has the records that another one knows to be committed',
      [log(5), log(9, { 0: 0, 1: 7 }), log(8, { 0: 0 }, { highWatermark: 8 })],
      2,
    ],
    ['may begin behind the end of the last leader', [log(5), log(9, { 0: 0 }), log(20, { 3: 10 })], 2],
    ['may have deleted all its records', [log(5), log(9), log(20, {}, { highWatermark: 20 })], 2],
    ['has no uncommitted records in place of deleted ones', [log(5, {}), log(20)], 0],
    [
      'may have committed records that were deleted',
      [log(5, {}), log(20, { 0: 0 }, { highWatermark: 5 })],
      1,
    ],
    ['is not an offline one', [log(0, {}), log(-1, {})], 0],
  ])('%s', (_, logs, expected) => {
    const [last, ...others] = logs.map((each, partition) => ({
      ...each,
      topicId: ZERO_UUID,
      partition,
      leaderEpoch: 0,
    }));
    expect(mostCompleteLog(last!, others).partition).toBe(expected);
  });
});

/** A log directory of broker 1 that does not have the replica. */
const SECOND_DISK = 8;

/** All three brokers of a partition have ended; broker 1 was the last leader, with broker 2 in the ISR. */
class Outage {
  readonly logger = new MemoryLogger();
  harness!: ControllerHarness;
  /** The logs of the running brokers; null for a broker that tells of none. */
  private readonly running = new Map<number, Log | null>();
  /** The brokers whose heartbeats do not have the wanted logs yet. */
  readonly late = new Set<number>();

  static async begin(config: Record<string, string> = {}): Promise<Outage> {
    const outage = new Outage();
    const options = { config: { 'min.insync.replicas': '2', ...config }, logger: outage.logger };
    outage.harness = await ControllerHarness.started([1, 2, 3], options);
    await withTopic(outage.harness, [1, 2, 3]);
    for (const id of [3, 2, 1]) await outage.stop(id);
    return outage;
  }

  /** Broker 1 leads and is alone in the ISR. Brokers 2 and 3 run, and have not been asked for their logs. */
  static async ahead(
    hasElr: boolean,
    logs: Record<number, Log | null>,
    config: Record<string, string> = {},
  ): Promise<Outage> {
    const outage = new Outage();
    const bootstrap = defaultBootstrapRecords(METADATA_VERSION_LATEST).filter(
      ({ data }) => hasElr || !('name' in data) || data.name !== 'eligible.leader.replicas.version',
    );
    const harness = await ControllerHarness.started([2, 3], { config, bootstrap });
    outage.harness = harness;
    await harness.join(1, { logDirs: [harness.directoryOf(1), harness.directoryOf(SECOND_DISK)] });
    await withTopic(harness, [1, 2, 3]);
    await outage.assignTo(1);
    for (const id of [3, 2]) await outage.stop(id);
    await outage.start(logs);
    return outage;
  }

  /** Reports the replica of broker 1 in the directory `disk`. */
  async assignTo(disk: number): Promise<void> {
    const { controller } = this.harness;
    const topics = [
      { topicId: controller.image().topics.topic('t')!.id, partitions: [{ partitionIndex: 0 }] },
    ];
    const directories = [{ id: this.harness.directoryOf(disk), topics }];
    await controller.assignReplicasToDirs({ brokerId: 1, brokerEpoch: this.epochOf(1), directories });
  }

  /** Requests an unclean election, and resolves to the error code of the partition. */
  async request(timeoutMs = 60_000): Promise<number | undefined> {
    const answer = await this.harness.controller.electLeaders({
      electionType: 1,
      topicPartitions: null,
      timeoutMs,
    });
    return answer.replicaElectionResults?.[0]?.partitionResult?.[0]?.errorCode;
  }

  get leader(): number {
    return partitionOf(this.harness)!.leader;
  }

  get acts() {
    return this.logger.entries.map(({ fields }) => fields).filter(({ healing }) => healing === 'election');
  }

  async start(logs: Record<number, Log | null>, registration = {}): Promise<void> {
    for (const [key, own] of Object.entries(logs)) {
      await this.harness.controller.registerBroker(this.harness.registration(Number(key), registration));
      this.running.set(Number(key), own);
    }
    await this.beat();
    await this.beat();
  }

  async stop(id: number): Promise<void> {
    this.running.delete(id);
    await this.harness.controller.processBrokerHeartbeat(
      heartbeat(id, this.epochOf(id), { wantFence: true }),
    );
  }

  async pass(seconds: number): Promise<void> {
    for (let second = 0; second < seconds; second++) {
      this.harness.clock.advance(1_000);
      await this.beat();
    }
  }

  async beat(): Promise<void> {
    const { controller } = this.harness;
    for (const [id, own] of this.running) {
      const asked = this.late.has(id) ? [] : controller.wantedLogsOf(id);
      const logEnds = own && asked.map(wanted => ({ ...wanted, ...own }));
      await controller.processBrokerHeartbeat({ ...heartbeat(id, this.epochOf(id)), logEnds });
    }
  }

  private epochOf(id: number): number {
    return Number(this.harness.controller.image().cluster.broker(id)!.epoch);
  }
}

describe('an election after a crash of all replicas', () => {
  /** Broker 1 has led, and tells of `own` after its crash. */
  async function countOf(own: Log, others: Record<number, Log>): Promise<number> {
    const outage = await Outage.begin();
    const { harness } = outage;
    await outage.start({ 1: log(9) });
    await outage.start({ 2: log(9), 3: log(9) });
    expect(outage.leader).toBe(1);
    const before = harness.controller.activity.uncleanElections;
    for (const id of [3, 2, 1]) await outage.stop(id);
    await outage.start({ 1: own });
    await outage.start(others);
    await outage.pass(40);
    expect(outage.leader).toBeGreaterThan(0);
    return harness.controller.activity.uncleanElections - before;
  }
  const ALL = { 2: log(9), 3: log(7) };

  const DURABLE = { ...log(9), hasAllConfirmed: true };

  it.each<[string, number, Log, Record<number, Log>]>([
    ["the last leader's journal shows that it has lost nothing", 0, DURABLE, ALL],
    ['a follower has more than such a leader', 0, DURABLE, { 2: log(11), 3: log(9) }],
    ['a replica of such a leader stays away', 0, DURABLE, { 2: log(9) }],
    ['the last leader has no such evidence, as with the page cache', 1, log(9), ALL],
    ['only its followers have such evidence', 1, log(9), { 2: DURABLE, 3: DURABLE }],
    ['the log has lost committed records', 1, { ...CUT, hasAllConfirmed: true }, ALL],
  ])('if %s, counts as %i unclean elections', async (_, count, own, others) => {
    expect(await countOf(own, others)).toBe(count);
  });
});

describe('an election of last resort', () => {
  it('takes the longest log as soon as all replicas have told theirs, and logs them', async () => {
    const outage = await Outage.begin();
    await outage.start({ 1: log(5), 2: log(7) });
    expect(outage.leader).toBe(-1);
    await outage.start({ 3: log(9) });
    expect(partitionOf(outage.harness)).toMatchObject({ leader: 3, isr: [3], leaderRecoveryState: 1 });
    const logs = [5, 7, 9].map((end, at) => `broker ${at + 1}: end ${end}, epoch 0, high watermark 0`);
    expect(outage.acts).toMatchObject([{ topic: 't', leader: 3, lastLeader: 1, logs, missing: [] }]);
  });

  it('is no act of healing if the last leader has lost nothing', async () => {
    const outage = await Outage.begin();
    await outage.start({ 1: log(9), 2: log(9), 3: log(7) });
    expect([outage.leader, outage.acts]).toEqual([1, []]);
  });

  it.each([
    [30, log(5)],
    [300, CUT],
  ])('waits %i s for a replica that stays away', async (seconds, own) => {
    const outage = await Outage.begin();
    await outage.start({ 1: own, 2: log(7) });
    await outage.pass(seconds - 1);
    expect(outage.leader).toBe(-1);
    await outage.pass(2);
    expect(outage.acts).toMatchObject([{ leader: 2, missing: [3] }]);
  });

  it('waits long for a replica that has told of a longer log and has ended', async () => {
    const outage = await Outage.begin();
    await outage.start({ 3: log(9) });
    await outage.stop(3);
    await outage.start({ 1: log(5), 2: log(7) });
    await outage.pass(200);
    expect(outage.leader).toBe(-1);
    await outage.start({ 3: log(6) });
    expect(outage.leader).toBe(2);
  });

  it('waits without a limit for the last leader, and counts the time from its latest return', async () => {
    const outage = await Outage.begin();
    await outage.start({ 1: log(5), 2: log(7) });
    await outage.stop(1);
    await outage.pass(400);
    await outage.start({ 1: log(5) });
    await outage.pass(29);
    expect(outage.leader).toBe(-1);
  });

  it('is taken up by a new controller', async () => {
    const outage = await Outage.begin();
    await outage.start({ 1: log(5), 2: log(7) });
    outage.harness.restartController();
    await outage.pass(32);
    expect(outage.leader).toBe(2);
  });

  it('takes the best known log at once when an operator asks for an unclean election', async () => {
    const outage = await Outage.begin();
    await outage.start({ 1: CUT, 2: log(7) });
    await outage.request();
    expect(outage.leader).toBe(2);
  });

  it('holds an unclean election for a replica that has just started, however long it has waited', async () => {
    const outage = await Outage.begin();
    await outage.start({ 1: CUT, 2: log(7) });
    await outage.pass(100);
    outage.late.add(3);
    await outage.start({ 3: log(9) });
    const answer = outage.request();
    outage.late.clear();
    await outage.pass(2);
    expect([await answer, outage.leader]).toEqual([0, 3]);
  });

  it('does not wait for an unregistered broker', async () => {
    const outage = await Outage.begin();
    await outage.harness.controller.unregisterBroker(3);
    await outage.start({ 1: CUT, 2: log(7) });
    expect(outage.leader).toBe(2);
  });

  it.each<[string, Record<number, Log | null>, number]>([
    ['the last leader tells of no logs', { 1: null, 2: log(7) }, 1],
    ['another broker tells of no logs', { 1: CUT, 2: log(7), 3: null }, 2],
    ['the log of the last leader is offline', { 1: log(-1, {}), 2: log(7), 3: log(7) }, 1],
  ])('does not wait if %s', async (_, logs, leader) => {
    const outage = await Outage.begin();
    await outage.start(logs);
    await outage.pass(1);
    expect(outage.leader).toBe(leader);
  });

  it('takes the last leader at once with healing.election.enable=false', async () => {
    const outage = await Outage.begin({ 'healing.election.enable': 'false' });
    await outage.start({ 1: CUT, 2: log(7) });
    expect(outage.leader).toBe(1);
  });
});

describe.each([true, false])('an unclean election (eligible leader replicas: %s)', hasElr => {
  const EMPTY = log(0, {});
  const OFFLINE = log(-1, {});
  const AUTOMATIC = { 'unclean.leader.election.enable': 'true' };

  async function leaderless(config = {}, second: Log | null = EMPTY, third: Log | null = log(9)) {
    const outage = await Outage.ahead(hasElr, { 2: second, 3: third }, config);
    await outage.stop(1);
    return outage;
  }

  it.each<[string, Log | null, Log | null, number]>([
    ['records to an empty log', EMPTY, log(9), 3],
    ['an empty log to an offline one', OFFLINE, EMPTY, 3],
    ['an unknown log to an empty one', EMPTY, null, 3],
    ['committed records to a longer stale log', log(20), log(9, { 0: 0, 1: 5 }, { highWatermark: 9 }), 3],
    ['the first of equal logs', log(9), log(9), 2],
    ['a first replica that cannot report', null, log(9), 2],
  ])('on request prefers %s', async (_, second, third, leader) => {
    const outage = await leaderless({}, second, third);
    expect(partitionOf(outage.harness)!.isr).toEqual(hasElr ? [] : [1]);
    const answer = outage.request();
    await outage.pass(2);
    expect([await answer, outage.leader]).toEqual([0, leader]);
  });

  it('does not trust the report of a broker that has restarted since', async () => {
    const outage = await leaderless({}, log(20));
    await outage.beat();
    await outage.stop(2);
    outage.late.add(2);
    await outage.start({ 2: EMPTY });
    const answer = outage.request();
    outage.late.clear();
    await outage.pass(2);
    expect([await answer, outage.leader]).toEqual([0, 3]);
  });

  it('does not take place after its request has timed out', async () => {
    const outage = await leaderless();
    const error = errorOf(outage.request(500));
    await outage.pass(3);
    expect([await error, outage.leader]).toEqual(['REQUEST_TIMED_OUT', -1]);
  });

  it('sends a held request on to the next controller', async () => {
    const outage = await leaderless();
    const error = errorOf(outage.request());
    outage.harness.restartController();
    await outage.pass(1);
    expect(await error).toBe('NOT_CONTROLLER');
  });

  it.each([false, true])('follows the last report at once (new controller: %s)', async isNew => {
    const outage = await leaderless(AUTOMATIC);
    if (isNew) outage.harness.restartController();
    await outage.beat();
    expect(partitionOf(outage.harness)).toMatchObject({ leader: 3, isr: [3], leaderRecoveryState: 1 });
  });

  it('waits for the reports when the topic begins to allow it', async () => {
    const outage = await leaderless();
    const configs = [{ name: 'unclean.leader.election.enable', configOperation: 0, value: 'true' }];
    const resources = [{ resourceType: 2, resourceName: 't', configs }];
    await outage.harness.controller.incrementalAlterConfigs({ resources, validateOnly: false });
    await outage.beat();
    expect(outage.leader).toBe(3);
  });

  it.each([EMPTY, OFFLINE])('passes over a last leader that returns meanwhile with the log %j', async own => {
    const outage = await leaderless(AUTOMATIC);
    outage.late.add(3);
    await outage.start({ 1: own });
    outage.late.clear();
    await outage.beat();
    expect(outage.leader).toBe(3);
  });

  it.each([true, false])(
    'waits for the best candidate if it restarts (has reported: %s)',
    async hasReported => {
      const outage = await leaderless(AUTOMATIC, log(9), log(5));
      outage.late.add(3);
      if (hasReported) await outage.beat();
      await outage.stop(2);
      outage.late.clear();
      await outage.pass(20);
      await outage.start({ 2: log(9) });
      expect(outage.leader).toBe(2);
    },
  );

  it.each([EMPTY, OFFLINE])(
    'on request passes over a last leader that returns with the log %j',
    async own => {
      const outage = await leaderless();
      outage.late.add(3);
      const answer = outage.request();
      await outage.start({ 1: own });
      outage.late.clear();
      await outage.pass(2);
      expect([await answer, outage.leader]).toEqual([0, 3]);
    },
  );

  it.each([
    ['both of its disks', [1, SECOND_DISK], 1],
    ["only the replica's disk", [1], 1],
    ['only its other disk', [SECOND_DISK], 3],
    ["a new disk in place of the replica's", [9, SECOND_DISK], 3],
  ])('judges a last leader that cannot report and returns with %s', async (_, disks, leader) => {
    const outage = await leaderless(AUTOMATIC);
    outage.late.add(3);
    await outage.start({ 1: null }, { logDirs: disks.map(disk => outage.harness.directoryOf(disk)) });
    await outage.assignTo(disks[0]!);
    outage.late.clear();
    await outage.pass(2);
    expect(outage.leader).toBe(leader);
  });

  it('leaves the partition to the returned last leader after its request has timed out', async () => {
    const outage = await leaderless();
    const error = errorOf(outage.request(500));
    await outage.pass(1);
    await outage.start({ 1: log(20) });
    await outage.pass(7);
    expect([await error, outage.leader]).toEqual(['REQUEST_TIMED_OUT', 1]);
  });

  it('waits for a restarting last leader whose log parts from one with a later epoch', async () => {
    const outage = await leaderless(AUTOMATIC, EMPTY, log(6, { 0: 0, 1: 5 }));
    outage.late.add(2);
    await outage.start({ 1: log(9) });
    await outage.stop(1);
    outage.late.clear();
    await outage.pass(2);
    await outage.start({ 1: log(9) });
    expect(outage.leader).toBe(1);
  });

  it('gives a candidate that returns late the time to report', async () => {
    const outage = await leaderless(AUTOMATIC, log(9), log(5));
    await outage.stop(2);
    await outage.pass(29);
    outage.late.add(2);
    await outage.start({ 2: log(9) });
    await outage.pass(3);
    outage.late.clear();
    await outage.beat();
    expect(outage.leader).toBe(2);
  });

  it('is not prevented by a candidate that keeps restarting', async () => {
    const outage = await leaderless(AUTOMATIC);
    outage.late.add(2);
    for (let round = 0; round < 4; round++) {
      await outage.stop(2);
      await outage.start({ 2: EMPTY });
      await outage.pass(10);
    }
    expect(outage.leader).toBe(3);
  });

  it('waits for its candidates if only an empty last leader runs', async () => {
    const outage = await leaderless(AUTOMATIC);
    for (const id of [2, 3]) await outage.stop(id);
    await outage.start({ 1: EMPTY });
    await outage.start({ 2: EMPTY, 3: log(9) });
    expect(outage.leader).toBe(3);
  });

  it.each([
    [1, EMPTY],
    [32, log(20)],
  ])('goes on after %i s without a candidate that has reported and ended', async (seconds, own) => {
    const outage = await leaderless(AUTOMATIC, own);
    outage.late.add(3);
    await outage.beat();
    await outage.stop(2);
    outage.late.clear();
    await outage.pass(seconds);
    expect(outage.leader).toBe(3);
  });

  it('waits 30 s for candidates that run and never report', async () => {
    const outage = await leaderless(AUTOMATIC);
    outage.late.add(2).add(3);
    await outage.pass(29);
    expect(outage.leader).toBe(-1);
    await outage.pass(3);
    expect(outage.leader).toBe(2);
  });

  it('takes the first replica at once with healing.election.enable=false', async () => {
    const outage = await leaderless({ ...AUTOMATIC, 'healing.election.enable': 'false' });
    expect(outage.leader).toBe(2);
  });
});
