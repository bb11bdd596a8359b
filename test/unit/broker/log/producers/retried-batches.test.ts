import { describe, expect, it } from 'vitest';
import { appendCopied, startCopyAt } from '../../../../../src/broker/log/directories/log-copying.ts';
import { ProducerSnapshotFile } from '../../../../../src/broker/log/producers/producer-snapshot-file.ts';
import type { UnifiedLog } from '../../../../../src/broker/log/unified-log.ts';
import { MemoryLogger } from '../../../../../src/common/base/logger.ts';
import { ManualRuntime, NOW_MS } from '../../../../support/runtime/manual-runtime.ts';
import { type BatchOptions, batchOf, bytesOf, closeManager, DIRECTORY, openLog } from '../log-fixture.ts';

const SEQUENCES = [0, 1, 2, 3, 4];
const FIRST_OFFSETS = [0, 2, 4, 6, 8];
const OPTIONS = { logDirs: ['/data', '/other'] };

const batch = (index: number, options: BatchOptions = {}) =>
  batchOf({
    producerId: 7,
    producerEpoch: 0,
    baseSequence: 2 * index,
    count: 2,
    timestamp: NOW_MS,
    ...options,
  });

/** A log with five committed batches of one producer. */
class Scene {
  readonly runtime = new ManualRuntime();
  readonly logger = new MemoryLogger();
  opened!: Awaited<ReturnType<typeof openLog>>;
  log!: UnifiedLog;

  async fill(rollsAfter: readonly number[] = [], options: BatchOptions = {}): Promise<this> {
    await this.open();
    for (const index of SEQUENCES) {
      this.log.appendAsLeader(batch(index, options), 0);
      await this.runtime.settle();
      if (rollsAfter.includes(index)) this.log.roll();
    }
    await this.runtime.settle();
    this.log.updateHighWatermark(this.log.logEndOffset);
    return this;
  }

  async open(): Promise<void> {
    this.opened = await openLog({ durability: 'fsync' }, this.runtime, OPTIONS, this.logger);
    this.log = this.opened.log;
  }

  async deleteRecords(offset: number): Promise<void> {
    this.log.maybeIncrementLogStartOffset(offset, 'DeleteRecords');
    this.log.deleteOldSegments();
    await this.runtime.settle();
  }

  /** The checkpoints are written first, so that a recovery begins as late as it can. */
  async restart(how: (typeof RESTARTS)[number]): Promise<void> {
    await this.runtime.pass(60_000);
    if (how.startsWith('a stop')) await closeManager(this.opened);
    this.runtime.die();
    this.runtime.disk.crash(how.endsWith('power cut') ? 'lose' : 'keep');
    await this.open();
  }

  /** The offsets with which the retries are answered. */
  retries(options: BatchOptions = {}) {
    return SEQUENCES.map(index => this.log.appendAsLeader(batch(index, options), 1).firstOffset);
  }

  async copyInto(successor: UnifiedLog): Promise<void> {
    const { log, runtime } = this;
    while (successor.logEndOffset < log.logEndOffset) {
      const records = await bytesOf(log.read(successor.logEndOffset, 1_000, 'logEnd', true));
      await Promise.all([appendCopied(log, successor, [records]), runtime.settle()]);
    }
    await Promise.all([successor.flush(), runtime.settle()]);
  }
}

const RESTARTS = ['a stop', 'a stop and a power cut', 'a kill', 'a power cut'] as const;

describe.each(RESTARTS)('five retried batches are recognized after %s', how => {
  it.each([
    ['in one segment', [], 0],
    ['in two segments', [2], 0],
    ['before an empty segment', [4], 0],
    ['that are partly deleted', [], 5],
    ['that are deleted', [], 10],
    ['of which one segment is deleted', [1], 6],
    ['whose segments are all deleted', [1, 4], 10],
  ])('%s', async (_name, rollsAfter, start) => {
    const scene = await new Scene().fill(rollsAfter);
    await scene.deleteRecords(start);
    for (let round = 0; round < 2; round++) {
      await scene.restart(how);
      expect([scene.log.logStartOffset, scene.retries()]).toEqual([start, FIRST_OFFSETS]);
    }
    expect(scene.logger.entries.filter(({ level }) => level === 'warn')).toEqual([]);
  });

  it('with old timestamps', async () => {
    const scene = await new Scene().fill([2], { timestamp: 1_000 });
    await scene.restart(how);
    expect(scene.retries({ timestamp: 1_000 })).toEqual(FIRST_OFFSETS);
  });

  it.each([5, 10])('that follows a move without the records below %i', async start => {
    const scene = await new Scene().fill();
    await scene.deleteRecords(start);
    const { futures } = scene.opened.manager;
    const future = futures.create(scene.log, OPTIONS.logDirs.find(each => each !== scene.log.logDirectory)!);
    startCopyAt(scene.log, future, start);
    await scene.copyInto(future);
    futures.promote(scene.log, future, () => {});
    await scene.restart(how);
    expect(scene.retries()).toEqual(FIRST_OFFSETS);
  });

  it('that follows a new copy without the deleted records', async () => {
    const scene = await new Scene().fill();
    await scene.deleteRecords(6);
    const { replacements } = scene.opened.manager;
    await scene.copyInto(replacements.create(scene.log, 6));
    await Promise.all([replacements.prepare(scene.log), scene.runtime.settle()]);
    replacements.promote(scene.log);
    await scene.restart(how);
    expect(scene.retries()).toEqual(FIRST_OFFSETS);
  });

  it('and a truncation to their end', async () => {
    const scene = await new Scene().fill([2]);
    await scene.deleteRecords(8);
    for (const index of SEQUENCES) scene.log.appendAsLeader(batch(5 + index), 0);
    await scene.restart(how);
    scene.log.truncateTo(10);
    await scene.runtime.settle();
    expect(scene.retries()).toEqual(FIRST_OFFSETS);
  });

  it('and five further batches for a new leader', async () => {
    const scene = await new Scene().fill([4]);
    await scene.restart(how);
    for (const index of SEQUENCES) scene.log.appendAsLeader(batch(5 + index), 1);
    await scene.restart(how);
    expect(scene.retries()).toEqual(FIRST_OFFSETS);
  });
});

describe('the producers of a log', () => {
  it("have one entry each in Kafka's snapshot, which is enough when another program has removed our file", async () => {
    const scene = await new Scene().fill();
    await closeManager(scene.opened);
    const { disk } = scene.runtime;
    const stem = `${DIRECTORY}/00000000000000000010`;
    const content = disk.contentOf(`${stem}.snapshot`);
    expect([content.length, ProducerSnapshotFile.parse(content)[0]!.lastSequence]).toEqual([10 + 46, 9]);
    disk.removeFileSync(`${DIRECTORY}/.producers-10.deleted`);
    await scene.open();
    expect(scene.log.appendAsLeader(batch(4), 1).firstOffset).toBe(8);
  });

  it('are replayed without a warning if a power cut has torn the snapshot of a stop', async () => {
    const scene = await new Scene().fill();
    await closeManager(scene.opened);
    for (const path of scene.runtime.disk
      .paths()
      .filter(each => /\.(snapshot|producers-10\.deleted)$/.test(each)))
      scene.runtime.disk.setContent(path, Buffer.alloc(56));
    await scene.open();
    expect(scene.retries()).toEqual(FIRST_OFFSETS);
    expect(scene.logger.entries.filter(({ message }) => message.includes('snapshot'))).toMatchObject([
      { level: 'info' },
    ]);
  });

  it('keep no transaction open from deleted batches that are replayed', async () => {
    const scene = await new Scene().fill();
    scene.log.appendAsFollower(
      batchOf({
        baseOffset: 10,
        producerId: 8,
        producerEpoch: 0,
        baseSequence: 0,
        isTransactional: true,
        timestamp: NOW_MS,
        partitionLeaderEpoch: 0,
      }),
    );
    scene.log.roll();
    await scene.runtime.settle();
    scene.log.updateHighWatermark(11);
    await scene.deleteRecords(11);
    await scene.restart('a kill');
    expect([
      scene.log.producerState.activeProducers.size,
      scene.log.producerState.firstUnstableOffset,
    ]).toEqual([2, undefined]);
  });

  it('survive one check for expiry if they have just written with old timestamps', async () => {
    const { log, runtime } = await new Scene().fill([], { timestamp: 1_000 });
    const counts: number[] = [];
    for (let check = 0; check < 2; check++) {
      await runtime.pass(600_000);
      counts.push(log.producerState.activeProducers.size);
    }
    expect(counts).toEqual([1, 0]);
  });
});
