import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { LogFile } from '../../../../../src/broker/log/segment/log-file.ts';
import { CorruptIndexError } from '../../../../../src/broker/log/segment/index-file.ts';
import { IndexMemory } from '../../../../../src/broker/log/segment/index-memory.ts';
import { OffsetIndex } from '../../../../../src/broker/log/segment/offset-index.ts';
import { runNow } from '../../../../../src/broker/log/segment/read-steps.ts';
import { TimeIndex } from '../../../../../src/broker/log/segment/time-index.ts';
import {
  type AbortedTxn,
  TransactionIndex,
} from '../../../../../src/broker/log/segment/transaction-index.ts';
import { parseLogDirectoryName } from '../../../../../src/broker/log/format/log-file-names.ts';
import { MemoryDisk } from '../../../../support/runtime/memory-disk.ts';

const PATH = '/i/00000000000000000100.index';
const memory = new IndexMemory(100_000);

function diskWith(content?: Buffer): MemoryDisk {
  const disk = new MemoryDisk();
  disk.makeDirectorySync('/i');
  if (content !== undefined) disk.setContent(PATH, content);
  return disk;
}

const gaps = fc.array(fc.tuple(fc.integer({ min: 1, max: 50 }), fc.integer({ min: 1, max: 5000 })), {
  maxLength: 1_500,
  size: 'max',
});

describe('OffsetIndex', () => {
  it('finds the last entry below an offset, also from its file, padded or not', async () => {
    await fc.assert(
      fc.property(gaps, fc.nat(40), (steps, padding) => {
        const disk = diskWith();
        const index = new OffsetIndex(new LogFile(disk, PATH, false), memory, 100);
        const entries: { offset: number; position: number }[] = [];
        let offset = 100;
        let position = 0;
        for (const [offsets, bytes] of steps) {
          offset += offsets;
          position += bytes;
          index.append(offset, position);
          entries.push({ offset, position });
        }
        index.persist();
        disk.setContent(PATH, Buffer.concat([disk.contentOf(PATH), Buffer.alloc(padding * 8)]));
        const again = new OffsetIndex(new LogFile(disk, PATH, true), memory, 100);
        runNow(again.open());
        for (const one of [index, again]) {
          expect(one.entries).toBe(entries.length);
          for (let at = 95; at < offset + 5; at += 1 + (offset >> 5)) {
            const below = entries.filter(entry => entry.offset < at);
            expect(runNow(one.countBelow(at))).toBe(below.length);
            if (below.length > 0) expect(runNow(one.entry(below.length - 1))).toEqual(below.at(-1));
          }
        }
        runNow(again.truncateTo(offset >> 1));
        expect(again.entries).toBe(entries.filter(entry => entry.offset < offset >> 1).length);
        again.persist();
        expect(disk.contentOf(PATH).length).toBe(again.entries * 8);
      }),
      { numRuns: 60 },
    );
  });

  it('refuses a size that is no multiple, and entries out of order', () => {
    const entries = (...numbers: number[]) => {
      const bytes = Buffer.alloc(numbers.length * 4);
      for (const [i, number] of numbers.entries()) bytes.writeInt32BE(number, i * 4);
      return bytes;
    };
    for (const content of [
      Buffer.alloc(9, 1),
      entries(5, 10, 4, 20),
      entries(5, 10, 6, 10),
      entries(-1, 10),
    ]) {
      const disk = diskWith(content);
      const index = new OffsetIndex(new LogFile(disk, PATH, true), memory, 100);
      expect(() => runNow(index.open())).toThrow(CorruptIndexError);
    }
  });
});

describe('TimeIndex', () => {
  it('keeps only timestamps that go up, finds them again, and cuts them with the log', () => {
    const disk = diskWith();
    const index = new TimeIndex(new LogFile(disk, PATH, false), memory, 100);
    const huge = 2n ** 62n;
    for (const [timestamp, offset] of [
      [50, 101],
      [50, 105],
      [40, 106],
      [60, 107],
      [huge, 120],
    ] as const)
      index.maybeAppend({ timestamp, offset });
    index.persist();
    disk.setContent(PATH, Buffer.concat([disk.contentOf(PATH), Buffer.alloc(120)]));
    const again = new TimeIndex(new LogFile(disk, PATH, true), memory, 100);
    runNow(again.open());
    for (const one of [index, again]) {
      expect(one.entries).toBe(3);
      expect([49, 50, 59, 60, huge].map(target => runNow(one.countUntil(target)))).toEqual([0, 1, 1, 2, 3]);
      expect(one.highest).toEqual({ timestamp: huge, offset: 120 });
    }
    runNow(again.truncateTo(107));
    expect(again.highest).toEqual({ timestamp: 50, offset: 101 });
  });
});

describe('TransactionIndex', () => {
  it('collects what overlaps, and knows when no later segment can add to it', () => {
    const disk = diskWith();
    const index = new TransactionIndex(new LogFile(disk, PATH, false), memory);
    index.append({ producerId: 1, firstOffset: 100, lastOffset: 110, lastStableOffset: 105 });
    index.append({ producerId: 2n ** 60n, firstOffset: 105, lastOffset: 120, lastStableOffset: 121 });
    index.persist();
    const again = new TransactionIndex(new LogFile(disk, PATH, true), memory);
    runNow(again.open());
    const collect = (from: number, to: number) => {
      const found: { producerId: unknown }[] = [];
      return [runNow(again.collect(from, to, found as never)), found.map(txn => txn.producerId)];
    };
    expect(collect(100, 102)).toEqual([true, [1]]);
    expect(collect(108, 118)).toEqual([true, [1, 2n ** 60n]]);
    expect(collect(111, 200)).toEqual([false, [2n ** 60n]]);
  });

  it('finds by halves, and keeps, what a walk through all entries would', async () => {
    await fc.assert(
      fc.property(gaps, fc.nat(30_000), fc.nat(8_000), (steps, from, length) => {
        const disk = diskWith();
        const index = new TransactionIndex(new LogFile(disk, PATH, false), memory);
        const all: AbortedTxn[] = [];
        let end = 100;
        for (const [gap, back] of steps) {
          end += gap;
          const firstOffset = Math.max(0, end - back);
          // That of the next one that began before this ended would be lower; nothing here depends on it.
          const txn = { producerId: gap, firstOffset, lastOffset: end, lastStableOffset: end + 1 };
          index.append(txn);
          all.push(txn);
        }
        index.persist();
        const to = from + length;
        const found: AbortedTxn[] = [];
        const complete = runNow(index.collect(from, to, found));
        const inRange = all.filter(({ lastOffset }) => lastOffset >= from);
        const last = inRange.findIndex(({ lastStableOffset }) => lastStableOffset >= to);
        const walked = last < 0 ? inRange : inRange.slice(0, last + 1);
        expect(complete).toBe(last >= 0);
        expect(found).toEqual(walked.filter(({ firstOffset }) => firstOffset < to));
        runNow(index.truncateTo(from));
        expect(index.entries).toBe(all.filter(({ lastOffset }) => lastOffset < from).length);
      }),
    );
  });
});

describe('names of partition directories', () => {
  it('are told from others', () => {
    const kinds = [
      'a-0',
      'a-b-12',
      'a.b-1',
      'a-0.0123abcd-delete',
      'a-0.x-future',
      'a-0.x-stray',
      'a',
      'a-',
      '-0',
      'a-x',
      'a-99999999999',
      '__proto__-0',
    ];
    expect(kinds.map(name => parseLogDirectoryName(name)?.kind)).toEqual([
      'current',
      'current',
      'current',
      'delete',
      'future',
      'stray',
      undefined,
      undefined,
      undefined,
      undefined,
      undefined,
      'current',
    ]);
    expect(parseLogDirectoryName('a-b-12')?.topicPartition).toEqual({ topic: 'a-b', partition: 12 });
  });
});
