import { describe, expect, it } from 'vitest';
import { MemoryLogger } from '../../../../../src/common/base/logger.ts';
import { ZERO_UUID } from '../../../../../src/common/base/uuid.ts';
import { mostCompleteLog } from '../../../../../src/broker/controller/partitions/log-comparison.ts';
import type { LogEnd } from '../../../../../src/common/protocol/broker-health.ts';
import { ControllerHarness, heartbeat, partitionOf, withTopic } from '../support/controller-harness.ts';

type Log = Omit<LogEnd, 'topicId' | 'partition' | 'leaderEpoch'>;

/** `starts`: the start offset of each leader epoch. */
function log(endOffset: number, starts: Record<number, number> = { 0: 0 }, more: Partial<Log> = {}): Log {
  const epochs = Object.entries(starts).map(([epoch, startOffset]) => ({
    epoch: Number(epoch),
    startOffset,
  }));
  return { endOffset, highWatermark: 0, isCut: false, epochs, ...more };
}

const CUT = log(5, { 0: 0 }, { isCut: true });

describe('the most complete log', () => {
  it.each<[string, Log[], number]>([
    ["is the last leader's among equal ones", [log(9), log(9), log(7)], 0],
    ['is the longest that continues it', [log(5), log(7), log(9)], 2],
    ['is any with records if the last leader has none', [log(0, {}), log(9)], 1],
    ['is not a longer one that parts from it', [log(9, { 0: 0, 1: 5 }), log(20)], 0],
    ['is not one with a later epoch that parts from it', [log(9), log(20, { 0: 0, 1: 5 })], 0],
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

/** All three brokers of a partition have ended; broker 1 was the last leader, with broker 2 in the ISR. */
class Outage {
  readonly logger = new MemoryLogger();
  harness!: ControllerHarness;
  /** The logs of the running brokers; null for a broker that tells of none. */
  private readonly running = new Map<number, Log | null>();

  static async begin(config: Record<string, string> = {}): Promise<Outage> {
    const outage = new Outage();
    const options = { config: { 'min.insync.replicas': '2', ...config }, logger: outage.logger };
    outage.harness = await ControllerHarness.started([1, 2, 3], options);
    await withTopic(outage.harness, [1, 2, 3]);
    for (const id of [3, 2, 1]) await outage.stop(id);
    return outage;
  }

  get leader(): number {
    return partitionOf(this.harness)!.leader;
  }

  get acts() {
    return this.logger.entries.map(({ fields }) => fields).filter(({ healing }) => healing === 'election');
  }

  async start(logs: Record<number, Log | null>): Promise<void> {
    for (const [key, own] of Object.entries(logs)) {
      await this.harness.controller.registerBroker(this.harness.registration(Number(key)));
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

  private async beat(): Promise<void> {
    const { controller } = this.harness;
    for (const [id, own] of this.running) {
      const logEnds = own && controller.wantedLogsOf(id).map(wanted => ({ ...wanted, ...own }));
      await controller.processBrokerHeartbeat({ ...heartbeat(id, this.epochOf(id)), logEnds });
    }
  }

  private epochOf(id: number): number {
    return Number(this.harness.controller.image().cluster.broker(id)!.epoch);
  }
}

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
    await outage.harness.controller.electLeaders({
      electionType: 1,
      topicPartitions: null,
      timeoutMs: 1_000,
    });
    expect(outage.leader).toBe(2);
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
