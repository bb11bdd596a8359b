import { describe, expect, it } from 'vitest';
import { MemoryLogger } from '../../../../../src/common/base/logger.ts';
import {
  CLEANER_CONFIG,
  COMPACT,
  keyedBatch,
  lastOf,
  readCommitted,
} from '../../log/cleaner/cleaner-fixture.ts';
import { markerOf } from '../../log/log-fixture.ts';
import { type TestBroker, TestCluster, TOPIC } from '../replication-fixture.ts';

const TP = { topic: TOPIC, partition: 0 };
const WAIT_MS = 10_000;
const MIB = 1024 * 1024;
const KEPT = Array.from({ length: 12 }, (_, index) => `kept-${index}`);

/** Three replicas of a compacted partition. Broker 1 leads, and broker 3 is the one that goes away. */
class Absence {
  readonly logger = new MemoryLogger();
  readonly cluster: TestCluster;
  /** The number of requests and answers that broker 3 may still exchange with its leader. */
  messages = Number.POSITIVE_INFINITY;

  constructor(lines = '', minInsyncReplicas = 1) {
    this.cluster = new TestCluster([1, 2, 3], {
      lines: `replica.lag.time.max.ms=1000\nreplica.fetch.max.bytes=100\nhealing.resync.wait.ms=${WAIT_MS}\n${lines}`,
      logConfig: {
        ...COMPACT,
        segmentBytes: 400,
        deleteRetentionMs: 100,
        fileDeleteDelayMs: 100,
        minInsyncReplicas,
      },
      logDirs: ['/data', '/other'],
      logger: this.logger,
    });
    this.cluster.cleanerConfig = id => ({ ...CLEANER_CONFIG, backoffMs: 100, threads: id === 3 ? 0 : 1 });
    this.cluster.storageLogger = this.logger;
    this.cluster.isLinked = from => from !== 3 || this.messages-- > 0;
  }

  get leader(): TestBroker {
    return this.cluster.broker(this.cluster.partitions[0]!.leader);
  }

  get away(): TestBroker {
    return this.cluster.broker(3);
  }

  get copy() {
    return this.away.logManager.replacements.of(this.away.log);
  }

  get isInSync(): boolean {
    return this.cluster.partitions[0]!.isr.includes(3);
  }

  get resyncs(): number {
    return this.logger.entries.filter(({ fields }) => fields['healing'] === 'resync').length;
  }

  put(key: string, value: string | null, producerId?: number, baseSequence = 0): void {
    const transaction =
      producerId === undefined ? {} : { producerId, producerEpoch: 0, baseSequence, isTransactional: true };
    this.leader.partition().appendAsLeader(keyedBatch([[key, value]], transaction), 1, {});
  }

  end(producerId: number, isCommit: boolean): void {
    this.leader.partition().appendAsLeader(markerOf(producerId, 0, isCommit), 1, { origin: 'coordinator' });
  }

  /** Writes until the cleaner has had its chance to remove all earlier tombstones and markers. */
  async compact(): Promise<void> {
    for (let round = 0; round < 4; round++) {
      for (let count = 0; count < 7; count++) this.put('filler', 'x');
      await this.cluster.run(400);
    }
  }

  /** Broker 3 gets a key and the beginnings of two transactions, and is cut off before their ends. */
  async leave(): Promise<this> {
    await this.cluster.start({ replicas: [1, 2, 3] });
    for (const key of [...KEPT, 'deleted']) this.put(key, 'v');
    this.put('aborted', 'v', 7);
    this.put('replaced', 'old', 8);
    await this.cluster.run(200);
    this.messages = 0;
    await this.cluster.run(600);
    this.put('deleted', null);
    this.end(7, false);
    this.end(8, true);
    this.put('replaced', 'new');
    this.put('committed', 'v', 7, 1);
    this.end(7, true);
    // The other follower learns of the smaller ISR before a tombstone expires.
    for (let step = 0; step < 20; step++) {
      await this.cluster.run(100);
      await this.cluster.publish();
    }
    return this;
  }

  async stayAway(): Promise<this> {
    await this.leave();
    await this.cluster.clock.pass(WAIT_MS);
    await this.compact();
    expect(this.leader.log.removals.endOffset).toBeGreaterThan(Number(this.away.log.logEndOffset));
    return this;
  }

  async comeBack(messages = Number.POSITIVE_INFINITY): Promise<void> {
    this.messages = messages;
    await this.cluster.run(2_500);
    await this.cluster.publish();
  }

  /** Comes back for a few fetches. */
  async beginCopy(): Promise<void> {
    await this.comeBack(12);
    expect(this.copy?.logEndOffset).toBeGreaterThan(0);
    expect(this.isInSync).toBe(false);
  }

  async restart(broker: TestBroker, mode: 'keep' | 'lose' = 'keep'): Promise<void> {
    await broker.crash(mode);
    await broker.start();
    await this.cluster.publish();
  }

  async expectHealed(): Promise<void> {
    await this.comeBack();
    expect(this.isInSync).toBe(true);
    const answers = await answersOf(this.away);
    expect(answers).toEqual(await answersOf(this.leader));
    expect(Object.keys(answers.values).sort()).toEqual([...KEPT, 'committed', 'filler', 'replaced'].sort());
  }

  leftovers(): string[] {
    return this.away.disk.paths().filter(path => /-(delete|stray)\//.test(path));
  }
}

async function answersOf({ log }: TestBroker) {
  return {
    values: Object.fromEntries(lastOf(await readCommitted(log))),
    isOpen: log.lastStableOffset < log.highWatermark,
  };
}

describe('a replica that was away', () => {
  it('is waited for, and goes on with its log', async () => {
    const absence = await new Absence().leave();
    await absence.compact();
    await absence.expectHealed();
    expect(absence.resyncs).toBe(0);
    await absence.compact();
    expect(absence.leader.log.removals.endOffset).toBeGreaterThan(0);
  });

  it.each<[string, (absence: Absence) => Promise<unknown>]>([
    ['a leader that it has never fetched from', absence => absence.cluster.elect(2)],
    ['a leader that has restarted', absence => absence.restart(absence.leader)],
    ['a follower that leads later', absence => absence.compact().then(() => absence.cluster.elect(2))],
  ])('is waited for by %s', async (_, change) => {
    const absence = await new Absence().leave();
    await change(absence);
    await absence.compact();
    await absence.expectHealed();
    expect(absence.resyncs).toBe(0);
  });

  it('is not waited for longer because of elections', async () => {
    const absence = await new Absence().leave();
    await absence.cluster.clock.pass(WAIT_MS);
    await absence.cluster.elect(2);
    await absence.compact();
    expect(absence.leader.log.removals.endOffset).toBeGreaterThan(0);
  });

  it('is copied anew if the leader has removed tombstones and markers', async () => {
    const absence = await new Absence().stayAway();
    await absence.expectHealed();
    expect([absence.resyncs, absence.leftovers().filter(path => path.includes('-delete'))]).toEqual([1, []]);
    await absence.restart(absence.away, 'lose');
    expect(absence.away.log.removals.endOffset).toBe(absence.leader.log.removals.endOffset);
  });

  it('serves a deleted key and an aborted record with healing.resync.enable=false', async () => {
    const absence = await new Absence('healing.resync.enable=false').stayAway();
    await absence.comeBack();
    expect([absence.isInSync, await answersOf(absence.away)]).toMatchObject([
      true,
      { values: { deleted: 'v', aborted: 'v' } },
    ]);
  });

  it('is copied from a new leader, which knows of its removals after a power failure', async () => {
    const absence = await new Absence().stayAway();
    await absence.cluster.broker(2).log.flush();
    await absence.restart(absence.cluster.broker(2), 'lose');
    await absence.cluster.elect(2);
    await absence.expectHealed();
  });

  it('is copied from a leader that has moved to another log directory', async () => {
    const absence = await new Absence().stayAway();
    absence.leader.replicaManager.alterReplicaLogDir(TP, '/other');
    await absence.cluster.run(500);
    expect(absence.leader.log.logDirectory).toBe('/other');
    await absence.expectHealed();
  });

  it.each([false, true])(
    'deletes its old log when the copy is in sync, and no sooner (restart: %s)',
    async restarts => {
      const absence = await new Absence().stayAway();
      const { away, cluster } = absence;
      const { log } = away;
      const { isLinked } = cluster;
      cluster.isLinked = from => from !== 3 || away.log === log;
      await absence.comeBack(0);
      cluster.isLinked = isLinked;
      if (restarts) await absence.restart(away);
      await cluster.run(2_000);
      expect([absence.isInSync, absence.leftovers().length > 0]).toEqual([false, true]);
      await absence.expectHealed();
      await cluster.run(1_000);
      expect(absence.leftovers()).toEqual([]);
    },
  );

  it('is copied if the file of removals is corrupt', async () => {
    const absence = await new Absence().stayAway();
    const two = absence.cluster.broker(2);
    two.disk.setContent(`${two.log.directory}/removal-checkpoint`, Buffer.from('0\n1\n'));
    await absence.restart(two);
    await absence.cluster.elect(2);
    await absence.expectHealed();
  });

  it('is copied if the file of removals is corrupt and the manifest is gone', async () => {
    const absence = await new Absence().stayAway();
    const two = absence.cluster.broker(2);
    two.disk.setContent(`${two.log.directory}/removal-checkpoint`, Buffer.from('0\n1\n'));
    await two.crash('keep');
    two.disk.removeFileSync(two.disk.paths().find(path => path.includes('.manifest'))!);
    await two.start();
    await absence.cluster.publish();
    await absence.cluster.elect(2);
    await absence.expectHealed();
  });
});

describe('the new copy of a replica', () => {
  it('keeps the leader from removing more, and so never begins again', async () => {
    const absence = await new Absence().stayAway();
    await absence.beginCopy();
    const { copy } = absence;
    absence.put('short-lived', null);
    await absence.compact();
    await absence.comeBack(4);
    expect(absence.copy).toBe(copy);
    await absence.expectHealed();
  });

  it('begins again if the leader has stopped waiting for it', async () => {
    const absence = await new Absence().stayAway();
    await absence.beginCopy();
    absence.put(KEPT[0]!, null);
    await absence.cluster.clock.pass(WAIT_MS);
    await absence.compact();
    await absence.comeBack();
    expect(await answersOf(absence.away)).toEqual(await answersOf(absence.leader));
  });

  it('goes on after an election', async () => {
    const absence = await new Absence().stayAway();
    await absence.beginCopy();
    const { copy } = absence;
    const { logEndOffset } = copy!;
    await absence.cluster.elect(2);
    await absence.comeBack(8);
    expect([absence.copy === copy, copy!.logEndOffset > logEndOffset]).toEqual([true, true]);
    await absence.expectHealed();
  });

  it('is given up in an unclean election, and the replica leads with all its records', async () => {
    const absence = await new Absence().stayAway();
    const before = absence.cluster.contentOf(3);
    await absence.beginCopy();
    await absence.cluster.elect(3, [3]);
    expect([absence.cluster.contentOf(3), absence.leftovers()]).toEqual([before, []]);
  });

  it.each([0, 1, 2])('leaves a whole log if the process ends after %i renames of the swap', async renames => {
    const absence = await new Absence().stayAway();
    const { away } = absence;
    const { logEndOffset } = away.log;
    let left = renames;
    away.disk.fault = (operation, path) =>
      operation === 'rename' && /^\/data\/t-0[^/]*$/.test(path) && left-- <= 0 ? { code: 'EIO' } : undefined;
    await absence.comeBack();
    expect(left).toBeLessThan(0);
    away.disk.fault = undefined;
    absence.messages = 0;
    await absence.restart(away);
    expect(Math.sign(Number(away.log.logEndOffset) - Number(logEndOffset))).toBe(renames === 2 ? 1 : 0);
    await absence.expectHealed();
    await absence.cluster.run(1_000);
    expect(absence.leftovers()).toEqual([]);
  });

  it('gives way when its disk runs short of space, and waits for room if too few others are in sync', async () => {
    const absence = new Absence();
    absence.cluster.minFreeBytes = MIB;
    await absence.stayAway();
    await absence.beginCopy();
    const { disk } = absence.away;
    const { log } = absence.away;
    log.updateConfig({ ...log.config, minInsyncReplicas: 3 });
    const before = absence.cluster.contentOf(3);
    disk.capacityBytes = MIB;
    await absence.comeBack(0);
    await absence.comeBack();
    expect([absence.copy, absence.leftovers(), absence.isInSync]).toEqual([undefined, [], false]);
    expect(absence.cluster.contentOf(3)).toEqual(before);
    disk.capacityBytes = 10 * MIB;
    await absence.cluster.run(5_000);
    await absence.expectHealed();
  });

  it.each(['keep', 'lose'] as const)(
    'is made in the place of the old log if there is no room, also after a crash at any step (page cache: %s)',
    { timeout: 120_000 },
    async mode => {
      for (let steps = 0; ; steps += 3) {
        const absence = await new Absence('', 2).stayAway();
        const { away, cluster } = absence;
        const { disk } = away;
        const flushed = away.log.flush();
        await cluster.run(100);
        await flushed;
        away.logManager.replacements['roomBeside'] = () => 0;
        let count = 0;
        disk.fault = (operation, path) => {
          const counts = count > 0 || (operation === 'remove' && path.startsWith('/data/t-0/'));
          return counts && count++ >= steps && steps < 45 ? { code: 'EIO' } : undefined;
        };
        await absence.comeBack();
        expect([count > steps, absence.leftovers()]).toEqual([true, []]);
        if (steps >= 45) return absence.expectHealed();
        await absence.restart(away, mode);
        await absence.expectHealed();
      }
    },
  );

  it('takes the place of the old log in a move between log directories too', async () => {
    const absence = await new Absence().stayAway();
    const { away } = absence;
    away.disk.hangs = path => path.includes('-future/');
    away.replicaManager.alterReplicaLogDir(TP, '/other');
    await absence.expectHealed();
    expect(away.log.logDirectory).toBe('/data');
    away.disk.hangs = undefined;
    away.disk.release();
    await absence.cluster.run(12_000);
    expect(away.log.logDirectory).toBe('/other');
    await absence.expectHealed();
  });
});
