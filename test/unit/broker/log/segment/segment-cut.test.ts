import { describe, expect, it } from 'vitest';
import { MemoryLogger } from '../../../../../src/common/base/logger.ts';
import { ManualRuntime } from '../../../../support/runtime/manual-runtime.ts';
import { batchOf, closeManager, DIRECTORY, type OpenedLog, openLog, readAll } from '../log-fixture.ts';

const SEGMENT = `${DIRECTORY}/00000000000000000000.log`;
const NO_TAIL = { tailCacheBytes: 0 };
const OLD = ['r0', 'r1', 'r2', 'r3', 'r4', 'r5', 'r6', 'r7'];
const NEW = ['r0', 'r1', 'r2', 'new'];
const BATCH_BYTES = batchOf({ valueBytes: 20_000 }).length;

/** A log with the records {@link OLD}, of which the first `sent` were given to a socket. */
async function sentLog(sent = OLD.length, logger = new MemoryLogger()): Promise<OpenedLog> {
  const opened = await openLog({}, new ManualRuntime(), NO_TAIL, logger);
  const { log, runtime } = opened;
  for (const text of OLD) log.appendAsLeader(batchOf({ text, valueBytes: 20_000 }), 0);
  await runtime.settle();
  await log.flush();
  log.updateHighWatermark(sent);
  runtime.disk.sendsFiles = true;
  const records = await log.read(0, 1_000_000, 'highWatermark', true).slices[0]!.loadForSocket!();
  expect(Buffer.isBuffer(records)).toBe(false);
  return opened;
}

/** Stands for a socket: returns a function that says whether the bytes of the present file are still the same. */
function holdPages({ disk }: ManualRuntime): () => boolean {
  const before = Buffer.from(disk.contentOf(SEGMENT));
  const file = disk.openSync(SEGMENT, 'read');
  return () => {
    const now = Buffer.alloc(before.length);
    file.readSync(now, 0, now.length, 0);
    return now.equals(before);
  };
}

async function diverge({ log, runtime }: OpenedLog, offset = 3): Promise<void> {
  log.truncateTo(offset);
  log.appendAsLeader(batchOf({ text: 'new' }), 1);
  await runtime.settle();
}

async function textsOf({ log }: OpenedLog): Promise<string[]> {
  return (await readAll(log)).map(({ text }) => text);
}

function copiesIn({ disk }: ManualRuntime): string[] {
  return disk.readDirectorySync(DIRECTORY).flatMap(({ name }) => (name.includes('.cut') ? [name] : []));
}

describe('a truncation of records that were sent from their file', () => {
  it('leaves the sent bytes as they are', async () => {
    const opened = await sentLog();
    const isUnchanged = holdPages(opened.runtime);
    await diverge(opened);
    expect(isUnchanged()).toBe(true);
    expect(await textsOf(opened)).toEqual(NEW);
    await closeManager(opened);
    expect(await textsOf(await openLog({}, opened.runtime, NO_TAIL))).toEqual(NEW);
  });

  it('leaves them as they are if an earlier process has sent them', async () => {
    const first = await sentLog();
    await closeManager(first);
    const isUnchanged = holdPages(first.runtime);
    const opened = await openLog({}, first.runtime, NO_TAIL);
    await diverge(opened);
    expect(isUnchanged()).toBe(true);
    expect(await textsOf(opened)).toEqual(NEW);
  });

  it('copies nothing if the cut is behind the sent bytes, or no socket has the page', async () => {
    const [behind, dropped] = [await sentLog(5), await sentLog()];
    Object.assign(dropped.runtime, { pageCache: { drop: () => true } });
    for (const opened of [behind, dropped]) {
      const isUnchanged = holdPages(opened.runtime);
      await diverge(opened, 5);
      expect(isUnchanged()).toBe(false);
      expect(await textsOf(opened)).toEqual([...OLD.slice(0, 5), 'new']);
    }
  });

  it('may be followed by a second one at once, and waits for a read of the old file', async () => {
    const opened = await sentLog();
    const isUnchanged = holdPages(opened.runtime);
    const file = opened.log.segments.active.log;
    file.pin();
    opened.log.truncateTo(6);
    await opened.runtime.settle();
    await diverge(opened);
    file.unpin();
    opened.runtime.advance(100);
    await opened.runtime.settle();
    expect(isUnchanged()).toBe(true);
    expect(opened.runtime.disk.contentOf(SEGMENT).length).toBe(3 * BATCH_BYTES + batchOf().length);
    expect(await textsOf(opened)).toEqual(NEW);
  });

  it('leaves the old or the new log, wherever the process ends', async () => {
    for (let steps = 0, isCutShort = true; isCutShort; steps++) {
      const opened = await sentLog();
      const { disk } = opened.runtime;
      let left = steps;
      disk.fault = () => (left-- > 0 ? undefined : { code: 'EIO' });
      try {
        await diverge(opened);
      } catch {}
      isCutShort = left < 0;
      disk.crash('keep');
      const again = await openLog({}, new ManualRuntime({ disk }), NO_TAIL);
      expect([OLD, NEW, NEW.slice(0, 3)]).toContainEqual(await textsOf(again));
      expect(copiesIn(again.runtime)).toEqual([]);
    }
  });

  it.each([3, 5])('is undone as a whole by a crash after a segment has begun at %i', async rolledAt => {
    const first = await sentLog();
    await closeManager(first);
    const { runtime, log } = await openLog({}, first.runtime, NO_TAIL);
    const { disk } = runtime;
    disk.capacityBytes = disk.usedBytes + BATCH_BYTES;
    log.truncateTo(3);
    for (let offset = 3; offset < 7; offset++) {
      if (offset >= rolledAt) log.roll();
      log.appendAsLeader(batchOf({ text: 'new' }), 1);
    }
    await runtime.settle();
    disk.crash('keep');
    disk.capacityBytes = Number.POSITIVE_INFINITY;
    const again = await openLog({}, new ManualRuntime({ disk }), NO_TAIL);
    expect(await textsOf(again)).toEqual(OLD);
    expect(again.log.epochEntries).toEqual([{ epoch: 0, startOffset: 0 }]);
    again.log.appendAsLeader(batchOf({ text: 'next' }), 2);
    await again.runtime.settle();
    expect(await textsOf(again)).toEqual([...OLD, 'next']);
  });

  it.each(['is known', 'shows in a write'])('waits for room if a full disk %s', async how => {
    const logger = new MemoryLogger();
    const opened = await sentLog(OLD.length, logger);
    const { runtime, log } = opened;
    const isUnchanged = holdPages(runtime);
    if (how === 'is known') runtime.disk.capacityBytes = runtime.disk.usedBytes + BATCH_BYTES;
    else
      runtime.disk.fault = (operation, path) =>
        operation === 'write' && path.includes('.cut') ? { code: 'ENOSPC' } : undefined;
    await diverge(opened);
    expect([log.isOffline, await textsOf(opened), copiesIn(runtime)]).toEqual([false, NEW.slice(0, 3), []]);
    expect(JSON.stringify(logger.entries)).toContain('free some space');
    runtime.disk.capacityBytes = Number.POSITIVE_INFINITY;
    runtime.disk.fault = undefined;
    runtime.advance(1_000);
    await runtime.settle();
    expect(isUnchanged()).toBe(true);
    expect(await textsOf(opened)).toEqual(NEW);
  });

  it('does not hold up a stop while it waits for room, and the stop is not clean', async () => {
    const opened = await sentLog();
    const { runtime, manager } = opened;
    runtime.disk.capacityBytes = runtime.disk.usedBytes + BATCH_BYTES;
    await diverge(opened);
    const stopped = manager.shutdown(7);
    runtime.advance(1_000);
    await runtime.settle();
    await stopped;
    expect(runtime.disk.statSync('/data/.kafka_cleanshutdown')).toBeUndefined();
  });
});
