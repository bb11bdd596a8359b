import { describe, expect, test } from 'vitest';
import type { DirectoryLanes } from '../../../../../src/broker/log/disk/directory-lanes.ts';
import type { UnifiedLog } from '../../../../../src/broker/log/unified-log.ts';
import { journalLimitsOf } from '../../../../../src/broker/log/journal/directory-journal.ts';
import { Errors } from '../../../../../src/common/protocol/errors.ts';
import { MemoryBudget } from '../../../../../src/common/runtime/memory-budget.ts';
import type { CrashMode, MemoryDisk } from '../../../../support/runtime/memory-disk.ts';
import { batchOf, closeManager, DIRECTORY, LOG_CONFIG, onDurable, readAll, TP } from '../log-fixture.ts';
import { DURABLE, partsOn, SMALL_JOURNAL, setAsideOn, startDurable } from './journal-fixture.ts';

const SEGMENT = `${DIRECTORY}/00000000000000000000.log`;
const isPart = (path: string): boolean => /\/journal-[^/]*$/.test(path);
const LARGE = SMALL_JOURNAL.appendBytes;

/** A process whose logs have one durable record each, so that the journal takes the next ones. */
async function withLogs(count = 1, ...given: Parameters<typeof startDurable>) {
  const process = await startDurable(...given);
  const { runtime, disk, manager } = process;
  const logs = Array.from({ length: count }, (_, partition) =>
    manager.getOrCreateLog({ ...TP, partition }, undefined, undefined, '/data'),
  );
  const write = async (text: string, valueBytes = 10, to: readonly UnifiedLog[] = logs): Promise<void> => {
    for (const log of to) log.appendAsLeader(batchOf({ text, valueBytes }), 0);
    await runtime.settle();
  };
  await write('first');
  /** The paths that are written or fsynced from now on, with the operation. */
  const watch = (): string[] => {
    const seen: string[] = [];
    disk.fault = (operation, path) => void seen.push(`${operation} ${isPart(path) ? 'journal' : path}`);
    return seen;
  };
  const crashed = (mode: CrashMode = 'lose'): MemoryDisk => {
    const copy = disk.fork();
    copy.crash(mode);
    return copy;
  };
  return { ...process, logs, log: logs[0]!, write, watch, crashed };
}

async function restart(...given: Parameters<typeof startDurable>) {
  const process = await startDurable(...given);
  const log = process.manager.getLog(TP)!;
  return { ...process, log, texts: async () => (await readAll(log)).map(({ text }) => text) };
}

const hasText = (disk: MemoryDisk, text: string): boolean =>
  partsOn(disk).some(path => disk.contentOf(path).includes(text));

describe('appends', () => {
  test('to many logs share one sync, and survive a power cut', async () => {
    const { logs, write, watch, crashed } = await withLogs(12, undefined, {
      journalLimits: { ...SMALL_JOURNAL, partBytes: 65_536 },
    });
    await write('second');
    const seen = watch();
    await write('third');
    expect(seen.filter(each => each.startsWith('sync'))).toEqual(['sync journal']);
    expect(logs.map(log => log.durableEndOffset)).toEqual(logs.map(() => 3));
    const { manager } = await restart(crashed());
    expect(Array.from(manager.allLogs, log => log.logEndOffset)).toEqual(logs.map(() => 3));
  });

  test('take room in the queue of their directory while the journal writes them', async () => {
    const { disk, manager, write } = await withLogs();
    const { bulk } = (manager as unknown as { disk: DirectoryLanes }).disk.laneOf('/data');
    const taken: number[] = [];
    disk.fault = (operation, path) =>
      void (operation === 'sync' && isPart(path) && taken.push(bulk.commitBytes));
    await write('second', 200);
    expect(taken[0]).toBeGreaterThan(200);
    expect([bulk.hasSyncs(), bulk.commitBytes]).toEqual([true, 0]);
  });

  test('that are large sync their own file, and are written once', async () => {
    const { disk, write, watch, crashed } = await withLogs();
    const seen = watch();
    await write('large', LARGE);
    expect(seen.filter(each => each.startsWith('sync '))).toEqual([`sync ${SEGMENT}`, 'sync journal']);
    expect(hasText(disk, 'large')).toBe(false);
    expect(await (await restart(crashed())).texts()).toEqual(['first', 'large']);
  });

  test('that are small return to the journal after a large one, although they never pause', async () => {
    const { disk, log, write, watch } = await withLogs();
    disk.hangs = path => path === SEGMENT;
    await write('large', LARGE);
    await write('held');
    expect(log.durableEndOffset).toBe(1);
    const seen = watch();
    disk.release();
    await write('later');
    expect([log.durableEndOffset, seen.filter(each => each === `sync ${SEGMENT}`).length]).toEqual([4, 1]);
  });

  test('are answered and readable for followers before their sync, and committed only after it', async () => {
    const { disk, log, runtime } = await withLogs();
    disk.hangs = isPart;
    const events: string[] = [];
    const append = log.appendAsLeader(batchOf(), 0);
    append.onWritten(() => events.push('written'));
    onDurable(log, append, () => events.push('durable'));
    await runtime.settle();
    expect([events, log.logEndOffset, log.updateHighWatermark(2)]).toEqual([['written'], 2, 1]);
    disk.release();
    await runtime.settle();
    expect([events, log.updateHighWatermark(2)]).toEqual([['written', 'durable'], 2]);
  });

  test('under flush.messages are answered only after their sync', async () => {
    const { disk, log, runtime } = await withLogs(1, undefined, {}, { ...DURABLE, flushMessages: 1 });
    disk.hangs = isPart;
    let answers = 0;
    log.appendAsLeader(batchOf(), 0).onWritten(() => answers++);
    await runtime.settle();
    expect(answers).toBe(0);
    disk.release();
    await runtime.settle();
    expect(answers).toBe(1);
  });
});

test('after a change to page-cache, no append is written while the manifest calls all of them synced', async () => {
  const process = await withLogs();
  await closeManager(process);
  const found = process.crashed();
  found.hangs = path => path.includes('.manifest');
  const { log, runtime } = await restart(found, {}, LOG_CONFIG);
  log.appendAsLeader(batchOf(), 0);
  await runtime.settle();
  expect(log.logEndOffset).toBe(1);
  found.release();
  await runtime.settle();
  expect(log.logEndOffset).toBe(2);
});

describe('the journal', () => {
  test('keeps to its size, however much passes through it', async () => {
    const { disk, log, write, crashed } = await withLogs(3);
    let most = 0;
    for (let round = 0; round < 100; round++) {
      await write(`${round}`, 100);
      most = Math.max(most, partsOn(disk).length);
    }
    expect([log.durableEndOffset, most <= SMALL_JOURNAL.parts + 2]).toEqual([101, true]);
    expect((await restart(crashed())).log.logEndOffset).toBe(101);
  });

  test('that is full lets each append wait for an fsync of its own file', async () => {
    const { disk, logs, write, watch } = await withLogs(2);
    await write('stuck');
    disk.hangs = path => path === SEGMENT;
    for (let round = 0; round < 40; round++) await write(`${round}`, 300, [logs[1]!]);
    const seen = watch();
    await write('slow', 10, [logs[1]!]);
    expect(seen).toContain(`sync ${logs[1]!.segments.active.log.path}`);
    expect([logs[1]!.durableEndOffset, hasText(disk, 'slow')]).toEqual([43, false]);
  });

  test('gives up every record after a while, and then does no more work', async () => {
    const { disk, runtime, write, watch, crashed } = await withLogs();
    await write('secret');
    expect(hasText(disk, 'secret')).toBe(true);
    await runtime.pass(SMALL_JOURNAL.keepMs);
    expect(hasText(disk, 'secret')).toBe(false);
    const { log, texts } = await restart(crashed());
    expect([await texts(), log.completeness.hasAllConfirmed]).toEqual([['first', 'secret'], true]);
    const seen = watch();
    for (let period = 0; period < 3; period++) await runtime.pass(SMALL_JOURNAL.keepMs);
    expect(seen.filter(each => each.endsWith('journal'))).toEqual([]);
  });

  test('gives up its records again and again on a disk that has no room for a new part', async () => {
    const { disk, runtime, write } = await withLogs();
    await write('second');
    const known = partsOn(disk);
    disk.fault = (_, path) => (isPart(path) && !known.includes(path) ? { code: 'ENOSPC' } : undefined);
    for (const text of ['secret', 'private', 'hidden']) {
      await write(text);
      expect(hasText(disk, text)).toBe(true);
      await runtime.pass(SMALL_JOURNAL.keepMs);
      expect(hasText(disk, text)).toBe(false);
    }
  });

  test('gives up old records under a steady load too', async () => {
    const { disk, runtime, write } = await withLogs();
    await write('secret');
    for (let tenth = 0; tenth < 21; tenth++) {
      await write('steady');
      await runtime.pass(SMALL_JOURNAL.keepMs / 10);
    }
    expect(hasText(disk, 'secret')).toBe(false);
  });

  test('has limits that follow the memory and the delay of deletions', () => {
    expect(journalLimitsOf(new MemoryBudget(), 60_000)).toMatchObject({ parts: 64, keepMs: 30_000 });
    expect(journalLimitsOf(new MemoryBudget(0), 0)).toMatchObject({ parts: 16, keepMs: 1_000 });
  });

  test('is gone after a clean stop', async () => {
    const process = await withLogs();
    await process.write('second');
    await closeManager(process);
    expect(process.disk.paths().filter(path => path.includes('journal-'))).toEqual([]);
    expect(await (await restart(process.crashed())).texts()).toEqual(['first', 'second']);
  });

  test('takes the directory offline when its sync fails, and confirms nothing more (S8)', async () => {
    const { disk, log, runtime, manager } = await withLogs();
    disk.fault = (operation, path) =>
      operation === 'sync' && isPart(path) ? { code: 'EIO', dropPages: true } : undefined;
    let code: number | undefined;
    onDurable(log, log.appendAsLeader(batchOf(), 0), error => (code = error?.code));
    await runtime.settle();
    expect([code, log.durableEndOffset, manager.hasOfflineLogDirs]).toEqual([
      Errors.KAFKA_STORAGE_ERROR,
      1,
      true,
    ]);
  });

  test('without room is bypassed, and is used again when there is room', async () => {
    const { disk, log, runtime, manager, write, crashed } = await withLogs();
    disk.fault = (operation, path) =>
      operation === 'write' && isPart(path) ? { code: 'ENOSPC', writtenBytes: 40 } : undefined;
    await write('second');
    await write('third');
    expect([log.durableEndOffset, manager.hasOfflineLogDirs]).toEqual([3, false]);
    const meanwhile = await restart(crashed());
    expect(await meanwhile.texts()).toEqual(['first', 'second', 'third']);
    expect(meanwhile.log.completeness.hasAllConfirmed).toBe(false);
    disk.fault = undefined;
    await runtime.pass(1_000);
    for (const text of ['fourth', 'fifth']) await write(text);
    expect(hasText(disk, 'fifth')).toBe(true);
    const { log: again, complaints } = await restart(crashed());
    expect([again.logEndOffset, again.completeness.hasAllConfirmed, complaints()]).toEqual([5, true, []]);
  });
});

describe('a start after a power cut', () => {
  test('cuts a torn write that was never confirmed, and sets nothing aside', async () => {
    const { disk, write, crashed } = await withLogs();
    await write('second');
    const confirmedBytes = disk.contentOf(SEGMENT).length;
    disk.hangs = isPart;
    for (const text of ['torn', 'behind the hole']) await write(text);
    const found = crashed('keep');
    found.corrupt(SEGMENT, confirmedBytes + 30, Buffer.alloc(30));
    const { log, texts, complaints } = await restart(found, { hasCopies: () => true });
    expect([await texts(), setAsideOn(found), complaints()]).toEqual([['first', 'second'], [], []]);
    expect([log.corruption.all, log.completeness.hasAllConfirmed]).toEqual([[], true]);
  });

  test('takes bad bytes of a confirmed write for corruption, also at the end of the log', async () => {
    const { disk, write, crashed } = await withLogs();
    await write('large', LARGE);
    const found = crashed();
    found.corrupt(SEGMENT, disk.contentOf(SEGMENT).length - 9, Buffer.from('rot'));
    const { log } = await restart(found);
    expect([
      log.completeness.hasAllConfirmed,
      found.paths().some(path => path.endsWith('.bytes')) || log.corruption.all.length > 0,
    ]).toEqual([false, true]);
  });

  test('takes a torn last frame for normal', async () => {
    const { write, crashed } = await withLogs();
    for (const text of ['second', 'torn']) await write(text);
    const found = crashed();
    const part = partsOn(found).find(path => found.contentOf(path).includes('torn'))!;
    found.corrupt(part, found.contentOf(part).indexOf('torn'), Buffer.alloc(4));
    const { texts, complaints } = await restart(found);
    expect([await texts(), complaints()]).toEqual([['first', 'second'], []]);
  });

  test('reports a corrupt frame in the middle, and keeps the records on both sides of it', async () => {
    const { write, crashed } = await withLogs();
    for (const text of ['second', 'rotten', 'fourth']) await write(text);
    const found = crashed();
    const part = partsOn(found).find(path => found.contentOf(path).includes('rotten'))!;
    found.corrupt(part, found.contentOf(part).indexOf('rotten'), Buffer.alloc(4));
    const { log, complaints } = await restart(found, { hasCopies: () => true });
    expect(complaints()).toContainEqual(expect.stringContaining('a journal is corrupt'));
    expect(log.corruption.all).toMatchObject([{ firstOffset: 2, endOffset: 3 }]);
    expect([log.logEndOffset, log.completeness.hasAllConfirmed]).toEqual([4, false]);
  });

  test('leaves a log alone that another broker has opened since, and so has removed its token', async () => {
    const { write, crashed } = await withLogs();
    await write('ours');
    const found = crashed();
    for (const path of found.paths()) if (path.endsWith('.deleted')) found.removeFileSync(path);
    const theirs = batchOf({ text: 'theirs' });
    theirs.writeBigInt64BE(1n);
    theirs.writeInt32BE(0, 12);
    found.setContent(SEGMENT, Buffer.concat([found.contentOf(SEGMENT), theirs]));
    const { log, texts } = await restart(found);
    expect([await texts(), log.completeness.hasAllConfirmed]).toEqual([['first', 'theirs'], false]);
  });

  test('finds a folder that was moved to another log directory', async () => {
    const options = { logDirs: ['/data', '/other'] };
    const { write, crashed } = await withLogs(1, undefined, options);
    await write('second');
    const found = crashed();
    found.makeDirectorySync('/other');
    found.renameSync(DIRECTORY, '/other/orders-0');
    expect(await (await restart(found, options)).texts()).toEqual(['first', 'second']);
  });

  test('replays and removes the journal also with log.durability=page-cache', async () => {
    const { write, crashed } = await withLogs();
    await write('second');
    const found = crashed();
    await restart(found, {}, LOG_CONFIG);
    expect(partsOn(found)).toEqual([]);
    found.crash('lose');
    const { log, texts } = await restart(found.fork());
    expect([await texts(), log.completeness.hasAllConfirmed]).toEqual([['first', 'second'], false]);
  });

  test.each([
    ['page-cache', [expect.stringContaining('may lack their newest records')]],
    ['fsync', []],
  ] as const)(
    'of an only replica with %s reports a possible loss, if there is one',
    async (durability, reports) => {
      const given = [{ isOnlyReplica: () => true }, { ...DURABLE, durability }] as const;
      const { crashed } = await withLogs(3, undefined, ...given);
      expect((await restart(crashed('keep'), ...given)).complaints()).toEqual(reports);
    },
  );

  test('fails without room for the records, and the next one has them all', async () => {
    const { write, crashed } = await withLogs(2);
    await write('second');
    const found = crashed();
    found.fault = (operation, path) =>
      operation === 'write' && path === SEGMENT ? { code: 'ENOSPC' } : undefined;
    await expect(restart(found)).rejects.toMatchObject({ code: 'ENOSPC' });
    found.crash('lose');
    expect(await (await restart(found.fork())).texts()).toEqual(['first', 'second']);
  });

  describe('with a folder whose log directory is gone', () => {
    const OTHER = { logDirs: ['/other'], directoryIds: new Map([['/other', 'other']]) };
    const ONLY = { ...OTHER, isOnlyReplica: () => true };

    async function moved(hasStoppedCleanly = false) {
      const process = await withLogs(1, undefined, { directoryIds: new Map([['/data', 'data']]) });
      await process.write('second');
      if (hasStoppedCleanly) await closeManager(process);
      const found = process.crashed(hasStoppedCleanly ? 'keep' : 'lose');
      found.makeDirectorySync('/other');
      found.renameSync(DIRECTORY, '/other/orders-0');
      return found;
    }

    test('serves no only replica until its journal is copied', async () => {
      const found = await moved();
      const errors: string[] = [];
      await restart(found.fork(), { ...ONLY, onLogDirFailure: (_, error) => errors.push(error.message) });
      expect(errors).toEqual([expect.stringMatching(/journal-\* from .*directory.id=data to \/other/)]);
      for (const path of partsOn(found)) found.renameSync(path, path.replace('/data', '/other'));
      expect(await (await restart(found, ONLY)).texts()).toEqual(['first', 'second']);
    });

    test('serves an only replica whose token the operator has removed', async () => {
      const found = await moved();
      for (const path of found.paths()) if (path.endsWith('-data.deleted')) found.removeFileSync(path);
      expect(await (await restart(found, ONLY)).texts()).toEqual(['first']);
    });

    test('opens a replica that has copies, and does not take it for complete', async () => {
      const { log } = await restart(await moved(), OTHER);
      expect([log.logEndOffset, log.completeness.hasAllConfirmed]).toEqual([1, false]);
    });

    test('needs no journal after a clean stop', async () => {
      expect(await (await restart(await moved(true), ONLY)).texts()).toEqual(['first', 'second']);
    });
  });

  test.each([
    [[DURABLE], true],
    [[DURABLE, DURABLE], true],
    [[LOG_CONFIG], false],
    [[DURABLE, LOG_CONFIG], false],
    [[LOG_CONFIG, DURABLE], false],
  ])('knows whether logs without a token lack nothing (%#)', async (configs, expected) => {
    let disk: MemoryDisk | undefined;
    for (const config of configs) disk = (await withLogs(1, disk, {}, config)).crashed('keep');
    expect((await restart(disk)).manager.hasAllConfirmed).toBe(expected);
  });

  test('knows after another power cut, too, that an idle log lacks nothing', async () => {
    const { crashed } = await withLogs();
    const found = crashed();
    await restart(found);
    found.crash('lose');
    expect((await restart(found.fork())).log.completeness.hasAllConfirmed).toBe(true);
  });
});
