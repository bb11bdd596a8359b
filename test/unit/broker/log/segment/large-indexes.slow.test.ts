import * as fc from 'fast-check';
import { beforeAll, describe, expect, it } from 'vitest';
import { checkerOf } from '../../../../../src/broker/healing/corruption/log-checker.ts';
import { READ_ALLOWANCE_BYTES } from '../../../../../src/broker/log/disk/read-allowance.ts';
import { MANIFEST } from '../../../../../src/broker/log/format/log-file-names.ts';
import { ListOffsetsTimestamp } from '../../../../../src/broker/log/read/log-offset-lookup.ts';
import { runInTurns } from '../../../../../src/broker/log/segment/read-steps.ts';
import { batchesOf, RECORD_BATCH_OVERHEAD } from '../../../../../src/common/record/record-batch.ts';
import { ManualRuntime, NOW_MS } from '../../../../support/runtime/manual-runtime.ts';
import type { MemoryDisk } from '../../../../support/runtime/memory-disk.ts';
import { TURN_READ_BYTES_MAX, turnReads } from '../../../../support/runtime/turn-reads.ts';
import * as fixture from '../../healing/corruption/corruption-fixture.ts';
import {
  batchOf,
  bytesOf,
  closeManager,
  DIRECTORY,
  markerOf,
  type OpenedLog,
  openLog,
} from '../log-fixture.ts';

/** Each is a batch at an even offset, and its marker. The segment is larger than one turn may read. */
const TRANSACTIONS = 6_000;
const END = 2 * TRANSACTIONS;
const CONFIG = { segmentBytes: 1 << 30, indexIntervalBytes: 0 };
const STEM = `${DIRECTORY}/${'0'.repeat(20)}`;
const ENTRY_BYTES = { '.index': 8, '.timeindex': 12, '.txnindex': 34 } as const;
const SUFFIXES = ['.index', '.timeindex', '.txnindex'] as const;

const isAborted = (offset: number) => offset % 6 !== 0;
/** Rises unevenly, with repeats and steps back. */
const timeOf = (offset: number) => NOW_MS + 100 + 10 * Math.floor(offset / 6) - (offset % 14 === 0 ? 35 : 0);

function transact({ log }: OpenedLog, count: number): void {
  for (let left = count; left > 0; left--) {
    const offset = Number(log.stagedEndOffset);
    const ids = { producerId: 7, producerEpoch: 0, baseSequence: offset / 2, isTransactional: true };
    log.appendAsLeader(batchOf({ ...ids, valueBytes: 700, timestamp: timeOf(offset) }), 0);
    log.appendAsLeader(markerOf(7, 0, !isAborted(offset)), 0, { origin: 'coordinator' });
  }
}

function commit({ log, runtime }: OpenedLog): void {
  runtime.turn();
  log.updateHighWatermark(log.logEndOffset);
}

let stored: MemoryDisk;
let tailBytesMax = 0;

beforeAll(async () => {
  const opened = await openLog(CONFIG);
  const { offsets, times, transactions } = opened.log.segments.active.indexes;
  while (opened.log.logEndOffset < END) {
    transact(opened, 10);
    commit(opened);
    for (const index of [offsets, times, transactions])
      tailBytesMax = Math.max(tailBytesMax, index.tailFrom().length);
  }
  await closeManager(opened);
  stored = opened.runtime.disk;
});

async function reopen(change: (disk: MemoryDisk) => void = () => {}, from = stored): Promise<OpenedLog> {
  const disk = from.clone();
  change(disk);
  const opened = await openLog(CONFIG, new ManualRuntime({ disk }), {
    tailCacheBytes: 0,
  });
  commit(opened);
  return opened;
}

async function finished<T>({ runtime }: OpenedLog, work: T | Promise<T>): Promise<T> {
  await runtime.pass(10);
  return work;
}

async function expectRightAt(opened: OpenedLog, offset: number): Promise<void> {
  const { log } = opened;
  const data = log.read(offset, 2_000, 'txnCommitted', true);
  const batches = [...batchesOf(await finished(opened, bytesOf(data)))].filter(each => !each.isControlBatch);
  const offsets = batches.map(({ baseOffset }) => Number(baseOffset));
  expect(offsets[0]).toBe(offset);
  expect(data.abortedTransactions!.map(({ firstOffset }) => firstOffset)).toEqual(offsets.filter(isAborted));
  for (const target of [timeOf(offset) - 1, timeOf(offset)]) {
    let first = 0;
    while (timeOf(first) < target) first += 2;
    expect((await log.fetchOffsetByTimestamp(target))?.offset).toBe(first);
  }
}

async function scrub({ log, runtime }: OpenedLog): Promise<void> {
  await fixture.finished(
    runtime,
    checkerOf(log).check(log.segments.first!, 'scrub', async () => true),
  );
}

/** Overwrites the middle third of a file. */
function garble(disk: MemoryDisk, suffix: string): void {
  const third = Math.floor(disk.contentOf(STEM + suffix).length / 3);
  disk.corrupt(STEM + suffix, third, Buffer.alloc(third, 0x55));
}

describe('a segment with long indexes', () => {
  it('has had only their tails in memory while it was written', () => {
    expect(stored.contentOf(`${STEM}.txnindex`).length).toBeGreaterThan(100_000);
    expect(tailBytesMax).toBeLessThan(5_000);
  });

  it('is opened, appended to, dated and searched by a few pages', async () => {
    let bytes = 0;
    const opened = await reopen(disk => {
      disk.fault = (operation, path, length) => {
        if (operation === 'read' && path.endsWith('index')) bytes += length;
        return undefined;
      };
    });
    transact(opened, 1);
    opened.log.updateConfig({ ...opened.log.config, retentionMs: 1_000_000 });
    expect(opened.log.deleteOldSegments()).toBe(0);
    expect(bytes).toBeLessThan(1_000);
    await finished(opened, bytesOf(opened.log.read(END / 2, 1, 'logEnd', true)));
    expect(bytes).toBeLessThan(10_000);
  });

  it('keeps a sound time index through a scrub', async () => {
    const opened = await reopen();
    await scrub(opened);
    const { times } = opened.log.segments.active.indexes;
    expect([times.isOpen, times.version]).toEqual([true, 0]);
  });

  it('takes no wrong entry of its time index for the highest timestamp after a truncation', async () => {
    const content = Buffer.from(stored.contentOf(`${STEM}.timeindex`));
    const at = 12 * Math.floor(content.length / 24);
    const cut = (content.readInt32BE(at + 8) & ~1) + 6;
    content.writeInt32BE(content.readInt32BE(at + 4) - 9, at + 4);
    const opened = await reopen(disk => disk.setContent(`${STEM}.timeindex`, content));
    await finished(opened, runInTurns(opened.log.truncationSteps(cut, () => true)));
    const { indexes } = opened.log.segments.active;
    await finished(opened, runInTurns(indexes.prepareSteps()));
    expect(indexes.maxTimestampSoFar().timestamp).toBe(
      Math.max(...[2, 4, 6].map(back => timeOf(cut - back))),
    );
  });

  it('is scanned without reading a byte twice', async () => {
    const { log, runtime } = await reopen();
    let bytes = 0;
    runtime.disk.fault = (_operation, _path, length) => void (bytes += length);
    const { active } = log.segments;
    const { outcome } = await runInTurns(active.scanSteps(0, active.writtenBytes, batch => batch.isValid()));
    expect([outcome, bytes]).toEqual(['end', active.writtenBytes]);
  });

  it('fails a turn that reads all of it', async () => {
    const { active } = (await reopen()).log.segments;
    expect(active.writtenBytes).toBeGreaterThan(TURN_READ_BYTES_MAX);
    expect(() => active.scan(0, active.writtenBytes, () => true)).toThrow('one turn');
    expect(() => turnReads.check()).toThrow('one turn');
  });

  it('moves look-ups off the event loop when many come in one turn', async () => {
    const opened = await reopen();
    const offsets = Array.from({ length: READ_ALLOWANCE_BYTES / 2_048 }, (_, slot) => 42 * (slot % 250) + 6);
    const found = offsets.map(offset => opened.log.fetchOffsetByTimestamp(timeOf(offset)));
    expect((await finished(opened, Promise.all(found))).map(each => each?.offset)).toEqual(offsets);
  });

  it('gives right answers with wrong entries that are in order, those of the time index after a scrub', async () => {
    const fields = [
      ['.index', 0],
      ['.index', 4],
      ['.timeindex', 4],
      ['.timeindex', 8],
    ] as const;
    const shifts = fc.tuple(
      fc.constantFrom(...fields),
      fc.integer({ min: 10, max: 90 }),
      fc.constantFrom(1, 1, 2, 700),
      fc.constantFrom(-850, -9, -2, -1, 1, 2, 4, 9, 78, 850),
    );
    await fc.assert(
      fc.property(shifts, async ([[suffix, field], percent, count, shift]) => {
        const size = ENTRY_BYTES[suffix];
        const content = Buffer.from(stored.contentOf(STEM + suffix));
        const first = Math.floor(((content.length / size - count) * percent) / 100);
        const middle =
          content.readInt32BE((first + (count >> 1)) * size + (suffix === '.index' ? 0 : 8)) & ~1;
        for (let at = first * size + field; at < (first + count) * size; at += size)
          content.writeInt32BE(content.readInt32BE(at) + shift, at);
        const opened = await reopen(disk => disk.setContent(STEM + suffix, content));
        if (suffix === '.timeindex') await scrub(opened);
        for (let offset = middle - 6; offset <= middle + 6; offset += 2) await expectRightAt(opened, offset);
        expect(opened.log.corruption.suspected).toEqual([]);
      }),
      // The example moves an entry to the next batch with the same timestamp.
      { numRuns: 40, examples: [[[['.timeindex', 8], 10, 1, 2]]] },
    );
  });

  it.each(SUFFIXES)(
    'rebuilds a %s with corrupt pages off the event loop, while appends go on',
    async suffix => {
      const opened = await reopen(disk => garble(disk, suffix));
      transact(opened, 200);
      const reading = expectRightAt(opened, END / 2);
      transact(opened, 200);
      await reading;
      commit(opened);
      for (const offset of [2, END + 2, END + 398, END + 796]) await expectRightAt(opened, offset);
      await closeManager(opened);
      expect(opened.runtime.disk.contentOf(STEM + suffix).includes('UUUUUUUU')).toBe(false);
      const again = await reopen(undefined, opened.runtime.disk);
      for (const offset of [END / 2, END + 2, END + 796]) await expectRightAt(again, offset);
    },
  );

  it('gives right answers if its last entry points behind the log', async () => {
    const path = `${STEM}.index`;
    const opened = await reopen(disk =>
      disk.corrupt(path, stored.contentOf(path).length - 4, Buffer.of(0x7f)),
    );
    expect(opened.log.logEndOffset).toBe(END);
    await expectRightAt(opened, END - 2);
  });

  it.each(SUFFIXES)('goes on when its %s is removed under it', async suffix => {
    const opened = await reopen();
    opened.runtime.disk.removeFileSync(STEM + suffix);
    transact(opened, 600);
    commit(opened);
    for (const offset of [END / 2, END + 2]) await expectRightAt(opened, offset);
  });

  it.each([undefined, ...SUFFIXES])('is truncated far below its tail (corrupt: %s)', async suffix => {
    const opened = await reopen(disk => suffix && garble(disk, suffix));
    await finished(opened, runInTurns(opened.log.truncationSteps(END / 2 + 2, () => true)));
    expect(opened.log.segments.active.indexes.maxTimestampSoFar().timestamp).toBe(timeOf(END / 2));
    transact(opened, 300);
    await closeManager(opened);
    const again = await reopen(undefined, opened.runtime.disk);
    for (const offset of [END / 2 + 500, END / 2 - 2, 100]) await expectRightAt(again, offset);
  });

  it('keeps its log directory if the batch of an entry lies in a bad block', async () => {
    const opened = await reopen();
    opened.runtime.disk.fault = (operation, path, bytes) =>
      operation === 'read' && path.endsWith('.log') && bytes === RECORD_BATCH_OVERHEAD
        ? { code: 'EIO' }
        : undefined;
    await expectRightAt(opened, 100);
  });

  it('undoes a write on a full disk without a rebuild on the event loop', async () => {
    const opened = await reopen(disk => garble(disk, '.index'));
    const { log, runtime } = opened;
    const reading = bytesOf(log.read(END / 2, 1, 'logEnd', true));
    transact(opened, 10);
    runtime.disk.fault = operation => (operation === 'write' ? { code: 'ENOSPC' } : undefined);
    await finished(opened, reading);
    expect(log.stagedEndOffset).toBe(END);
    await expectRightAt(opened, END / 2);
    expect(log.segments.active.indexes.maxTimestampSoFar().timestamp).toBe(timeOf(END - 6));
  });

  it.each([14, 15, 16, 17])(
    'notices zeros in its transaction index before the last %i entries',
    async left => {
      const path = `${STEM}.txnindex`;
      const at = stored.contentOf(path).length - (left + 1) * 34;
      await expectRightAt(await reopen(disk => disk.corrupt(path, at, Buffer.alloc(34))), END / 2);
    },
  );

  it('does not rebuild its transaction index from only the batches before corruption', async () => {
    const opened = await reopen(disk => {
      garble(disk, '.txnindex');
      disk.corrupt(`${STEM}.log`, 10_000, Buffer.alloc(2_000));
    });
    await expect(opened.log.queries.collectAbortedTxns(END / 2, END)).rejects.toThrow(
      'checked for corruption',
    );
    for (let step = 0; step < 20; step++) await opened.runtime.pass(100);
    await expectRightAt(opened, END / 2);
  });

  it('does not trust a lost transaction index after a stop that came before its rebuild', async () => {
    const opened = await reopen(disk => garble(disk, '.txnindex'));
    const { transactions } = opened.log.segments.active.indexes;
    await runInTurns(transactions.use(() => transactions.countBelow(END / 2)));
    transact(opened, 5);
    await closeManager(opened);
    await expectRightAt(await reopen(undefined, opened.runtime.disk), END + 2);
  });
});

describe('a transaction index that looks sound', () => {
  const path = `${STEM}.txnindex`;
  /** The entry with this number is that of the transaction at `END / 2 + 2`. */
  const slot = TRANSACTIONS / 3;
  const FAULTS: Record<string, (disk: MemoryDisk) => void> = {
    'is removed': disk => disk.removeFileSync(path),
    'is emptied': disk => disk.setContent(path, Buffer.alloc(0)),
    'is shortened': disk => disk.setContent(path, disk.contentOf(path).subarray(0, 34 * 100)),
    'has a lowered first offset': disk => disk.corrupt(path, 34 * slot + 17, Buffer.of(0)),
    'is removed with the other indexes and the manifest': disk => {
      for (const each of disk.paths())
        if (each.endsWith('index') || each.endsWith(MANIFEST)) disk.removeFileSync(each);
    },
  };

  it.each(Object.keys(FAULTS))(
    'gives right answers if it %s, also after appends and a restart',
    async fault => {
      await expectRightAt(await reopen(FAULTS[fault]), END / 2);
      const opened = await reopen(FAULTS[fault]);
      transact(opened, 3);
      await closeManager(opened);
      await expectRightAt(await reopen(undefined, opened.runtime.disk), END / 2);
    },
  );

  it('is not rebuilt after a truncation and a restart', async () => {
    const opened = await reopen();
    await runInTurns(opened.log.truncationSteps(END - 600, () => true));
    transact(opened, 300);
    await closeManager(opened);
    const again = await reopen(undefined, opened.runtime.disk);
    const { transactions } = again.log.segments.active.indexes;
    expect(await again.log.queries.collectAbortedTxns(0, END)).toHaveLength(4_000);
    expect([transactions.version, transactions.facts?.checksums.length]).toEqual([0, 16]);
  });
});

describe('a shortened time index of a segment that ends with late records', () => {
  /** The one new batch has `lateBefore` old ones in front of it. */
  async function shortened(lateBefore: number, modifiedMs = NOW_MS, hasManifest = false): Promise<OpenedLog> {
    const opened = await openLog({ ...CONFIG, segmentMs: 2 * NOW_MS });
    for (const timestamp of [5_000, ...Array(lateBefore).fill(1_000), NOW_MS, 1_000, 1_000])
      opened.log.appendAsLeader(batchOf({ timestamp, valueBytes: 10_000 }), 0);
    opened.log.roll();
    await closeManager(opened);
    const path = `${STEM}.timeindex`;
    return reopen(disk => {
      disk.setContent(path, disk.contentOf(path).subarray(0, 12));
      if (!hasManifest) disk.removeFileSync(`${DIRECTORY}/${MANIFEST}`);
      disk.nowMs = () => modifiedMs;
      for (const file of disk.paths())
        if (file.endsWith('.log')) disk.openSync(file, 'write').writeSync([], 0);
    }, opened.runtime.disk);
  }

  it('does not mislead a look-up', async () => {
    expect(await (await shortened(3)).log.fetchOffsetByTimestamp(6_000)).toMatchObject({ offset: 4 });
    const opened = await shortened(300, NOW_MS, true);
    expect(await finished(opened, opened.log.fetchOffsetByTimestamp(6_000))).toMatchObject({ offset: 301 });
  });

  it.each([
    ['its file has an old time', 1_000, 0],
    ['corruption hides the new record', NOW_MS, 20_000],
    ['corruption hides the new record of a file with an old time', 1_000, 20_000],
  ])('does not let retention delete the segment if %s', async (_name, modifiedMs, corruptBytes) => {
    const opened = await shortened(30, modifiedMs);
    const { log, manager, runtime } = opened;
    runtime.disk.corrupt(`${STEM}.log`, 200_000, Buffer.alloc(corruptBytes));
    log.updateConfig({ ...log.config, retentionMs: 60_000 });
    await finished(opened, manager.cleanupLogs());
    expect(log.logStartOffset).toBe(0);
  });

  it.each([3, 30, 300])('does not let retention delete a new record behind %i late ones', async late => {
    const opened = await shortened(late);
    const { log, manager } = opened;
    log.updateConfig({ ...log.config, retentionMs: 60_000 });
    await finished(opened, manager.cleanupLogs());
    expect(log.logStartOffset).toBe(0);
    expect(await log.fetchOffsetByTimestamp(6_000)).toMatchObject({ offset: late + 1 });
  });
});

it('finds the one record behind a load with one timestamp in a few pages', async () => {
  const filled = await openLog(CONFIG);
  for (const timestamp of [...Array(300).fill(NOW_MS), NOW_MS + 1])
    filled.log.appendAsLeader(batchOf({ timestamp, valueBytes: 10_000 }), 0);
  await closeManager(filled);
  const opened = await reopen(undefined, filled.runtime.disk);
  let bytes = 0;
  opened.runtime.disk.fault = (_operation, _path, length) => void (bytes += length);
  for (const target of [ListOffsetsTimestamp.MAX_TIMESTAMP, NOW_MS + 1])
    expect(await finished(opened, opened.log.fetchOffsetByTimestamp(target))).toMatchObject({ offset: 300 });
  expect(bytes).toBeLessThan(100_000);
});
