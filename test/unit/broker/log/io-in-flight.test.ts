import { describe, expect, it } from 'vitest';
import type { LogConfig } from '../../../../src/common/config/topic/log-config.ts';
import type { UnifiedLog } from '../../../../src/broker/log/unified-log.ts';
import { Errors } from '../../../../src/common/protocol/errors.ts';
import { ManualRuntime } from '../../../support/runtime/manual-runtime.ts';
import { batchOf, bytesOf, DIRECTORY, LOG_DIR, openLog, readAll, TP } from './log-fixture.ts';

const NOT_LEADER = { code: Errors.NOT_LEADER_OR_FOLLOWER };

/** A log whose segments hold one batch each, with pooled writes and without a tail cache. */
async function smallSegments(config: Partial<LogConfig> = {}) {
  const options = { writeMode: 'pooled', tailCacheBytes: 0, logDirs: [LOG_DIR, '/other'] } as const;
  const opened = await openLog({ segmentBytes: 100, ...config }, new ManualRuntime(), options);
  const { runtime, manager } = opened;
  const append = (log: UnifiedLog, text: string, epoch = 0): Promise<unknown> =>
    new Promise(resolve => log.appendAsLeader(batchOf({ text }), epoch).onWritten(resolve));
  const fill = async (log: UnifiedLog, ...texts: string[]): Promise<void> => {
    for (const text of texts) void append(log, text);
    await runtime.settle();
  };
  const createAgain = (): UnifiedLog => manager.getOrCreateLog(TP, undefined, undefined, LOG_DIR);
  return { ...opened, disk: runtime.disk, append, fill, createAgain };
}

describe('a partition that is deleted', () => {
  it.each(['page-cache', 'fsync'] as const)(
    'fails a write that spans a segment roll, and its log directory stays online (%s)',
    async durability => {
      const { runtime, manager, log, disk, append } = await smallSegments({ durability });
      disk.hangs = () => true;
      const answers = [append(log, 'a'), append(log, 'b')];
      await runtime.settle();
      manager.asyncDelete(TP);
      disk.release();
      await runtime.pass(120_000);
      expect(manager.isOffline(LOG_DIR)).toBe(false);
      expect(await Promise.all(answers)).toMatchObject([NOT_LEADER, NOT_LEADER]);
      expect(disk.openHandles).toBe(0);
    },
  );

  it('writes nothing into the files of a new partition with its name', async () => {
    const { runtime, manager, log, disk, append, fill, createAgain } = await smallSegments();
    disk.hangs = () => true;
    void Promise.all([append(log, 'old'), append(log, 'old')]);
    await runtime.settle();
    manager.asyncDelete(TP);
    const again = createAgain();
    disk.release();
    await fill(again, 'new');
    expect(manager.isOffline(LOG_DIR)).toBe(false);
    expect(await readAll(again)).toEqual([{ offset: 0, text: 'new' }]);
  });

  it('leaves its log directory online if the write in flight finds no room', async () => {
    const { runtime, manager, log, disk, append } = await smallSegments();
    disk.hangs = () => true;
    const answer = append(log, 'a');
    await runtime.settle();
    manager.asyncDelete(TP);
    disk.capacityBytes = 0;
    disk.release();
    expect(await answer).toMatchObject(NOT_LEADER);
    expect(manager.isOffline(LOG_DIR)).toBe(false);
  });

  it('takes its log directory offline if the write in flight meets a broken disk', async () => {
    const { runtime, manager, log, disk, append } = await smallSegments();
    disk.hangs = () => true;
    const answer = append(log, 'a');
    await runtime.settle();
    manager.asyncDelete(TP);
    disk.fault = operation => (operation === 'write' ? { code: 'EIO' } : undefined);
    disk.release();
    await answer;
    expect(manager.isOffline(LOG_DIR)).toBe(true);
  });

  it('gives a planned read neither the records of its successor nor a reason to reset offsets', async () => {
    const { manager, log, fill, createAgain } = await smallSegments();
    await fill(log, 'old', 'old');
    const [before, after] = [0, 0].map(offset => log.read(offset, 1_000, 'logEnd', true));
    manager.asyncDelete(TP);
    const early = await bytesOf(before!).catch(error => error);
    await fill(createAgain(), 'new', 'new');
    await expect(bytesOf(after!)).rejects.toMatchObject(NOT_LEADER);
    expect(early).toMatchObject(NOT_LEADER);
  });

  it('does not rename the leader epoch checkpoint that its successor is writing', async () => {
    const { runtime, manager, log, disk, append, fill, createAgain } = await smallSegments();
    await fill(log, 'old');
    disk.hangs = path => path.endsWith('leader-epoch-checkpoint.next');
    const flushes = [log.flush()];
    await runtime.settle();
    manager.asyncDelete(TP);
    const again = createAgain();
    void append(again, 'new', 5);
    flushes.push(again.repairs.persistEpochs());
    await runtime.settle();
    disk.release();
    await Promise.all(flushes);
    expect(disk.contentOf(`${DIRECTORY}/leader-epoch-checkpoint`).toString()).toMatch(
      /^0\n1\n5 0[ \t]{32}\n$/,
    );
  });
});

describe('a read that was planned', () => {
  it('before a truncation does not create the removed segment again', async () => {
    const { runtime, log, disk, fill } = await smallSegments();
    await fill(log, 'a', 'b', 'c');
    const read = log.read(2, 1_000, 'logEnd', true);
    log.truncateTo(1);
    await runtime.settle();
    await bytesOf(read).catch(() => {});
    expect(disk.paths().filter(path => path.endsWith('2.log'))).toEqual([]);
  });

  it('before a move does not take the old log directory offline when the old files are gone', async () => {
    const { runtime, manager, log, fill } = await smallSegments({ fileDeleteDelayMs: 0 });
    await fill(log, 'a');
    const future = manager.futures.create(log, '/other');
    future.appendAsFollower(await bytesOf(log.read(0, 1_000, 'logEnd', true)));
    await runtime.settle();
    const read = log.read(0, 1_000, 'logEnd', true);
    manager.futures.promote(log, future, () => {});
    await runtime.pass(1);
    await expect(bytesOf(read)).rejects.toMatchObject(NOT_LEADER);
    expect(manager.isOffline(LOG_DIR)).toBe(false);
  });
});

describe('a segment that is rolled while a write to it is in flight', () => {
  it('gives the records of that write to later reads, though it was read meanwhile', async () => {
    const segmentBytes = 2 * batchOf({ text: 'a' }).length;
    const { runtime, log, disk, fill } = await smallSegments({ segmentBytes });
    await fill(log, 'a');
    disk.hangs = () => true;
    await fill(log, 'b', 'c');
    const meanwhile = readAll(log);
    disk.release();
    await runtime.settle();
    await meanwhile;
    expect((await readAll(log, 1)).map(({ text }) => text)).toEqual(['b', 'c']);
  });
});
