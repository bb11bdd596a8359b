import { describe, expect, test } from 'vitest';
import { offsetPrefix } from '../../../../../src/broker/log/format/log-file-names.ts';
import { tierOf } from '../../../../../src/broker/tiered/local/log-tier.ts';
import { AbsentError } from '../../../../../src/broker/healing/repair/repair-source.ts';
import type { LogConfig } from '../../../../../src/common/config/topic/log-config.ts';
import { Errors } from '../../../../../src/common/protocol/errors.ts';
import { NOW_MS } from '../../../../support/runtime/manual-runtime.ts';
import { COMPACT, keyedBatch, readCommitted } from '../../log/cleaner/cleaner-fixture.ts';
import { batchOf, DIRECTORY, LOG_DIR, markerOf, readAll } from '../../log/log-fixture.ts';
import { Replica, SCRUBBED, uncheckedSource } from '../repair/repair-fixture.ts';
import { rangesOf } from './corruption-fixture.ts';

const SIZE = batchOf({ count: 2 }).length;
const fileOf = (offset: number, suffix = '.log'): string => `${DIRECTORY}/${offsetPrefix(offset)}${suffix}`;

/** Segments at the offsets 0, 10, 20 and 30, with five batches each. The recovery point is checkpointed. */
async function filled(): Promise<Replica> {
  const replica = await Replica.open({ segmentBytes: 5 * SIZE });
  replica.append(
    Array.from({ length: 20 }, (_, slot) => batchOf({ count: 2, text: `v${slot}` })),
    2,
  );
  await replica.until(replica.log.flush());
  await replica.runtime.pass(60_000);
  return replica;
}

function cut(replica: Replica, offset: number, batches: number): void {
  replica.runtime.disk.openSync(fileOf(offset), 'write').truncateSync(Math.floor(batches * SIZE));
}

function remove(replica: Replica, name: RegExp): void {
  const { disk } = replica.runtime;
  for (const path of disk.paths()) if (name.test(path)) disk.removeFileSync(path);
}

type Loss = [what: string, change: (replica: Replica) => void, first: number, end: number];
const LOSSES: Loss[] = [
  ['the end of a segment', own => cut(own, 10, 3), 16, 20],
  ['the end of a segment from inside a batch', own => cut(own, 10, 3.5), 16, 20],
  ['all batches of a segment', own => cut(own, 10, 0), 10, 20],
  ['a .log in the middle', own => remove(own, /010\.log/), 10, 20],
  ['all files of a segment in the middle', own => remove(own, /010\./), 10, 20],
];

describe.each(['running', 'stop', 'kill'] as const)('a broker (%s) that loses', state => {
  test.each(LOSSES)('%s names the offsets, serves no gap, and repairs it', async (_, change, first, end) => {
    const [before, other] = await Promise.all([filled(), filled()]);
    let own = await before.restart(state === 'kill' ? 'kill' : 'stop', () => {
      if (state !== 'running') change(before);
    });
    if (state === 'running') change(own);
    await expect(readAll(own.log)).rejects.toMatchObject({ code: Errors.CORRUPT_MESSAGE });
    await own.pass(200);
    expect(rangesOf(own.log)).toEqual([`missing ${first}..${end}`]);
    expect(own.log.corruption.overlapping(own.log.logStartOffset, own.log.logEndOffset)).toHaveLength(1);
    expect(own.acts('damage')).toMatchObject([{ firstOffset: `${first}`, lastOffset: `${end - 1}` }]);
    await own.pass(3_000);
    expect(rangesOf(own.log)).toHaveLength(1);
    await expect(readAll(own.log, first)).rejects.toMatchObject({ code: Errors.CORRUPT_MESSAGE });
    expect(await readAll(own.log, end)).toHaveLength(40 - end);

    if (state === 'stop') own = await own.restart('kill');
    await own.repairFrom(other.source);
    expect([own.bytes, rangesOf(own.log)]).toEqual([other.bytes, []]);
    expect(await readAll(own.log)).toEqual(await readAll(other.log));
  });
});

describe.each(['running', 'open', 'stop', 'kill'] as const)(
  'the removal of the oldest segments (%s)',
  state => {
    test.each([/0[01]0\.log/, /0[01]0\./])('%s moves the log start', async files => {
      const [before, other] = await Promise.all([filled(), filled()]);
      let own = state === 'running' ? await before.restart('stop') : before;
      if (state === 'stop' || state === 'kill') own = await own.restart(state, () => remove(before, files));
      else remove(own, files);
      if (state !== 'open')
        await expect(readAll(own.log, 0)).rejects.toMatchObject({ code: Errors.OFFSET_OUT_OF_RANGE });
      await own.repairFrom(other.source);
      expect([own.acts('damage'), own.acts('repair')]).toMatchObject([
        [],
        [{ firstOffset: '0', lastOffset: '19' }],
      ]);
      const { log } = await own.restart('kill');
      expect([log.logStartOffset, (await readAll(log)).length]).toEqual([20, 20]);
    });
  },
);

test.each([/0[01]0\.log/, /0[01]0\./])('a look-up by time passes the removed files %s', async files => {
  const own = await (await filled()).restart('stop');
  remove(own, files);
  const found = await own.until(Promise.resolve(own.log.fetchOffsetByTimestamp(0, 'logEnd')));
  expect([found?.offset, own.log.logStartOffset]).toEqual([20, 20]);
});

test.each(LOSSES)(
  'an only copy that has lost %s reports it, and serves the rest',
  async (_, change, first, end) => {
    const before = await filled();
    const own = await before.restart('stop', () => change(before), {}, { hasCopies: () => false });
    expect(own.acts('damage')).toMatchObject([{ firstOffset: `${first}`, lastOffset: `${end - 1}` }]);
    expect(await readAll(own.log)).toHaveLength(40 - end + first);
  },
);

test.each([
  [/0[23]0\./, '20'],
  [/0\.log/, '0'],
])('the loss of the newest segments is reported: %s', async (files, firstOffset) => {
  const before = await filled();
  const own = await before.restart('stop', () => remove(before, files));
  expect(own.acts('damage')).toMatchObject([{ firstOffset, lastOffset: '39' }]);
});

describe.each(['stop', 'kill'] as const)('an only replica with a tier or a backup, after a %s,', stop => {
  const ONLY = { isOnlyReplica: () => true };

  test.each([/0[23]0\./, /030\./, /0\.log/, /0\./])(
    'keeps its end without %s, and is repaired',
    async files => {
      const [before, other] = await Promise.all([filled(), filled()]);
      const first = await before.restart(stop, () => remove(before, files), undefined, ONLY);
      const own = await first.restart(stop, undefined, undefined, ONLY);
      expect(own.log.logEndOffset).toBe(40);
      await own.repairFrom(other.source);
      expect([own.bytes, rangesOf(own.log)]).toEqual([other.bytes, []]);
    },
  );

  test('ends where a restored snapshot of its directory ends', async () => {
    const before = await filled();
    const { disk } = before.runtime;
    const snapshot = before.filesLike(/./).map(path => [path, Buffer.from(disk.contentOf(path))] as const);
    before.append([batchOf()], 2);
    const restore = () => {
      remove(before, /orders-0\/./);
      for (const [path, bytes] of snapshot) disk.setContent(path, bytes);
    };
    const own = await before.restart(stop, restore, undefined, ONLY);
    expect([own.log.logEndOffset, rangesOf(own.log)]).toEqual([40, []]);
  });
});

describe('an unsynced segment that has gone with its roll mark', () => {
  async function crashed(isGone: boolean, options = {}): Promise<Replica> {
    const replica = await filled();
    for (let count = 0; count < 15; count++) replica.log.appendAsLeader(batchOf({ count: 2, text: 'v0' }), 2);
    replica.log.writes.writeStaged();
    return replica.restart('kill', () => isGone && remove(replica, /050\./), undefined, options);
  }

  test('is repaired, also after a second crash', async () => {
    const [first, other] = await Promise.all([crashed(true), crashed(false)]);
    await first.pass(200);
    const own = await first.restart('kill');
    expect(rangesOf(own.log)).toEqual(['missing 50..60']);
    await own.repairFrom(other.source);
    expect([own.bytes, rangesOf(own.log)], own.reasons).toEqual([other.bytes, []]);
  });

  test('leaves a gap in a log without copies, as in Apache Kafka', async () => {
    expect(await readAll((await crashed(true, { hasCopies: () => false })).log)).toHaveLength(60);
  });
});

test('lost offsets do not become a gap while a source is corrupt at both of their ends', async () => {
  const [before, other] = await Promise.all([filled(), filled()]);
  const own = await before.restart('stop', () => remove(before, /010\./));
  for (const offset of [10, 18]) other.flip(offset);
  await other.scrub();
  await own.repairFrom(other.source);
  expect(rangesOf(own.log)).toEqual(['missing 10..20']);
});

test('a source that has only the middle of the lost offsets repairs those', async () => {
  const [before, other] = await Promise.all([filled(), filled()]);
  const own = await before.restart('stop', () => remove(before, /010\./));
  const { name, read } = uncheckedSource(other.bytes.subarray(6 * SIZE, 8 * SIZE));
  await own.repairFrom({ name, read: at => (at < 12 ? Promise.reject(new AbsentError(at, 12)) : read(at)) });
  await own.pass(3_000);
  expect((await readAll(own.log, 10)).slice(0, 5).map(each => each.offset)).toEqual([12, 13, 14, 15, 20]);
});

test.each([12, 16])('a base offset that is raised to %i, into a gap, displaces no segment', async raised => {
  const before = await Replica.open({ ...COMPACT, segmentBytes: 2 * SIZE });
  for (const baseOffset of [0, 2, 10, 14])
    before.log.appendAsFollower(batchOf({ count: 2, baseOffset, partitionLeaderEpoch: 0 }));
  before.log.roll(20);
  const own = await before.restart('stop', () => {
    remove(before, /manifest/);
    before.runtime.disk.corrupt(fileOf(0), SIZE + 7, Buffer.of(raised));
  });
  expect(own.filesLike(/\.bytes$/)).toEqual([]);
  expect(await readAll(own.log, 10)).toHaveLength(4);
});

test.each(LOSSES)('the background check finds the loss of %s', async (_, change, first, end) => {
  const before = await filled();
  const own = await before.restart('stop', () => change(before), {}, SCRUBBED);
  await own.scrubInBackground();
  expect(rangesOf(own.log)).toEqual([`missing ${first}..${end}`]);
});

test.each([10, 30])('the removed file of segment %i is written anew if it is still open', async offset => {
  const own = await filled();
  const whole = own.bytes;
  own.runtime.disk.removeFileSync(fileOf(offset));
  await own.repairFrom();
  expect([own.bytes, rangesOf(own.log)]).toEqual([whole, []]);
});

test('a lost range is repaired in parts, and not from a replica with the same gap', async () => {
  const [before, other] = await Promise.all([filled(), filled()]);
  const own = await before.restart('stop', () => remove(before, /010\./));
  const away = { name: 'broker 2', read: () => Promise.reject(new Error('it is not running')) };
  await own.repairFrom(uncheckedSource(own.bytes), away);
  expect([rangesOf(own.log), own.acts('repair')]).toEqual([['missing 10..20'], []]);
  own.sources = [uncheckedSource(other.bytes.subarray(0, 7 * SIZE)), away];
  await own.pass(3_000);
  expect(rangesOf(own.log)).toEqual(['missing 14..20']);
  own.sources = [other.source];
  await own.pass(10_000);
  expect(own.bytes).toEqual(other.bytes);
});

test('a log without a manifest opens although an old segment is unreadable', async () => {
  const before = await filled();
  const own = await before.restart('stop', () => {
    remove(before, /manifest/);
    before.runtime.disk.fault = (operation, path) =>
      operation === 'read' && path === fileOf(10) ? { code: 'EIO' } : undefined;
  });
  // A check reads this file to tell a bad block from a failed disk.
  own.runtime.disk.setContent(`${DIRECTORY}/partition.metadata`, Buffer.alloc(1));
  await own.scrub();
  expect([rangesOf(own.log), own.log.isOffline]).toEqual([['unreadable 10..20'], false]);
});

test('a first segment is repaired from a log start inside a batch', async () => {
  const [before, other] = await Promise.all([filled(), filled()]);
  for (const { log } of [before, other]) log.maybeIncrementLogStartOffset(5, 'test');
  const own = await before.restart('stop', () => cut(before, 0, 0));
  await own.repairFrom(other.source);
  expect(await readAll(own.log)).toEqual(await readAll(other.log));
});

test('the repair of a lost segment brings back its aborted transactions', async () => {
  const [before, other] = await Promise.all([Replica.open(), Replica.open()]);
  const aborted = keyedBatch([['a', '1']], {
    producerId: 7,
    producerEpoch: 0,
    baseSequence: 0,
    isTransactional: true,
  });
  for (const replica of [before, other]) {
    for (const batch of [aborted, markerOf(7, 0, false), keyedBatch([['b', '1']])]) {
      replica.append([batch]);
      replica.log.roll();
    }
  }
  const own = await before.restart('stop', () => remove(before, /001\./));
  await own.repairFrom(other.source);
  expect(await readCommitted(own.log)).toEqual(await readCommitted(other.log));
});

test('an old manifest causes no replay across a gap that had a marker', async () => {
  const first = await Replica.open();
  first.append([
    keyedBatch([['a', '1']], { producerId: 7, producerEpoch: 0, baseSequence: 0, isTransactional: true }),
  ]);
  const before = await first.restart('stop');
  const [{ disk }, path] = [before.runtime, `${DIRECTORY}/.manifest.deleted`];
  const old = Buffer.from(disk.contentOf(path));
  for (const batch of [markerOf(7, 0, true), keyedBatch([['b', '1']])]) {
    before.log.roll();
    before.append([batch]);
  }
  const own = await before.restart('stop', () => {
    remove(before, /001\.log|recovery-point/);
    disk.setContent(path, old);
  });
  expect(own.log.lastStableOffset).toBe(3);
});

const MISLEADING_BITS = [
  ['a length', 1, 9, 0x08],
  ['the producer of a marker', 2, 50, 0x10],
] as const;

/** Two replicas with a committed and an open transaction. The first has a marker more, at offset 7. */
async function replicasWithTransactions(): Promise<[Replica, Replica]> {
  const [own, other] = await Promise.all([Replica.open(), Replica.open()]);
  const producer = { producerId: 7, producerEpoch: 0, isTransactional: true };
  for (const replica of [own, other]) {
    const [first, second] = [0, 1].map(baseSequence =>
      keyedBatch([['a', '1']], { ...producer, baseSequence }),
    );
    replica.append([first!, second!, markerOf(7, 0, true), ...[1, 2, 3].map(() => keyedBatch([['b', '1']]))]);
    replica.append([keyedBatch([['c', '1']], { ...producer, producerId: 8, baseSequence: 0 })]);
  }
  // A marker cannot be undone from memory.
  own.append([markerOf(8, 0, true)]);
  return [own, other];
}

test.each(MISLEADING_BITS)(
  'a truncation over unknown corruption in %s leaves no transaction open',
  async (_, offset, at, bits) => {
    const [own, other] = await replicasWithTransactions();
    own.flip(offset, at, bits);
    own.log.truncateTo(7);
    await own.repairFrom(other.source);
    expect([own.bytes, own.log.lastStableOffset]).toEqual([other.bytes, 6]);
    expect(await readCommitted(own.log)).toEqual(await readCommitted(other.log));
  },
);

test.each(MISLEADING_BITS)(
  'one wrong read of %s in a truncation leaves no transaction open',
  async (_, offset, at, bits) => {
    for (const wrongRead of [1, 2, 3]) {
      const [own] = await replicasWithTransactions();
      const { disk } = own.runtime;
      const right = Buffer.from(disk.contentOf(fileOf(0)));
      own.flip(offset, at, bits);
      const wrong = Buffer.from(disk.contentOf(fileOf(0)));
      const position = wrong.findIndex((byte, slot) => byte !== right[slot]);
      let reads = 0;
      disk.fault = (operation, path) => {
        if (operation !== 'read' || path !== fileOf(0)) return undefined;
        disk.corrupt(
          path,
          position,
          (++reads === wrongRead ? wrong : right).subarray(position, position + 1),
        );
        return undefined;
      };
      own.log.truncateTo(7);
      await own.runtime.settle();
      expect([own.log.logEndOffset, own.log.lastStableOffset], `read ${wrongRead}`).toEqual([7, 6]);
    }
  },
);

test('retention does not take lost records for as old as the segment before them', async () => {
  const before = await Replica.open({ retentionMs: 600_000 });
  for (const timestamp of [1, NOW_MS, NOW_MS]) {
    before.append([batchOf({ count: 10, timestamp })]);
    before.log.roll();
  }
  const own = await before.restart('stop', () => remove(before, /010\./));
  await own.scrub();
  expect([own.log.deleteOldSegments(), own.log.logStartOffset]).toEqual([0, 0]);
  await own.pass(700_000);
  expect([own.log.deleteOldSegments(), own.log.logStartOffset]).toEqual([2, 30]);
});

describe('corruption that nobody has found yet makes no segment older', () => {
  const config = { retentionMs: 600_000, segmentMs: Number.MAX_SAFE_INTEGER };
  /** Only the batch at `newSlot` of the first segment, and the second segment, are within the retention. */
  async function aged(newSlot: number): Promise<Replica> {
    const replica = await Replica.open(config);
    const timestamps = [0, 1, 2, 3, 4].map(slot => (slot === newSlot ? NOW_MS : 1 + slot));
    replica.append(timestamps.map(timestamp => batchOf({ count: 2, timestamp })));
    replica.log.roll();
    replica.append([batchOf({ count: 2, timestamp: NOW_MS })]);
    return replica;
  }
  const lowerTimestamp = (own: Replica, slot: number): void =>
    own.runtime.disk.corrupt(fileOf(0), slot * SIZE + 35, Buffer.alloc(8));
  const spoilLength = (own: Replica, slot: number): void =>
    own.runtime.disk.corrupt(fileOf(0), slot * SIZE + 9, Buffer.of(8));

  test.each<[string, number, (own: Replica) => void]>([
    ['the length of the last batch', 4, own => spoilLength(own, 4)],
    ['a length in the middle', 4, own => spoilLength(own, 1)],
    ['the timestamp of the last batch', 4, own => lowerTimestamp(own, 4)],
    ['a cut between two batches', 4, own => cut(own, 0, 3)],
    ['a cut between two batches without a manifest', 4, own => [cut(own, 0, 3), remove(own, /manifest/)]],
    ['a cut in a batch', 4, own => cut(own, 0, 3.2)],
  ])('%s, also without a time index', async (_, newSlot, change) => {
    for (const hasIndex of [true, false]) {
      const before = await aged(newSlot);
      let own = await before.restart('stop', () => {
        change(before);
        if (!hasIndex) remove(before, /000\.timeindex/);
      });
      // The second start finds the rebuilt indexes.
      for (let starts = 0; starts < 2; starts++, own = await own.restart('stop'))
        expect(own.log.deleteOldSegments()).toBe(0);
      await own.pass(700_000);
      expect([own.log.deleteOldSegments(), own.log.logStartOffset]).toEqual([2, 12]);
    }
  });

  test('the highest timestamp, in the middle', async () => {
    const before = await aged(1);
    let own = await before.restart('stop', () => lowerTimestamp(before, 1));
    for (let starts = 0; starts < 2; starts++, own = await own.restart('stop'))
      expect(own.log.deleteOldSegments()).toBe(0);
  });

  test('the last records of an idle log still expire', async () => {
    const before = await Replica.open(config);
    before.append([1, NOW_MS].map(timestamp => batchOf({ count: 2, timestamp })));
    before.log.roll();
    const own = await before.restart('stop', () => spoilLength(before, 1));
    expect(own.log.deleteOldSegments()).toBe(0);
    await own.pass(700_000);
    expect(own.log.deleteOldSegments()).toBe(1);
  });
});

test('lost records can be given up', async () => {
  const own = await (await filled()).restart('stop');
  remove(own, /010\./);
  await own.repairFrom();
  own.log.maybeIncrementLogStartOffset(20, 'test');
  expect([own.log.deleteOldSegments(), own.log.corruption.all, own.log.isOffline]).toEqual([2, [], false]);
});

test.each([16, 18])(
  'a truncation to offset %i in lost records ends the log in front of them',
  async offset => {
    const before = await filled();
    const own = await before.restart('stop', () => cut(before, 10, 3));
    await own.scrub();
    own.log.truncateTo(offset);
    expect([own.log.logEndOffset, own.log.corruption.all]).toEqual([16, []]);
  },
);

test('a truncation into lost records that nobody has missed yet leaves no gap', async () => {
  const before = await filled();
  const own = await before.restart('stop', () => cut(before, 10, 3));
  own.log.truncateTo(18);
  expect(own.log.logEndOffset).toBe(16);
});

test('a segment that has lost its end is not uploaded', async () => {
  const before = await filled();
  const own = await before.restart('stop', () => cut(before, 10, 3), before.log.config, { hasTier: true });
  await expect(tierOf(own.log).openUpload(10)).rejects.toMatchObject({ code: Errors.CORRUPT_MESSAGE });
});

test('a look-up by time does not skip lost records', async () => {
  const before = await filled();
  const own = await before.restart('stop', () => cut(before, 0, 0));
  await own.scrub();
  expect(() => own.log.fetchOffsetByTimestamp(0)).toThrow(/offsets 0 to 9/);
});

test.each([NOW_MS * 2, -3])('a look-up of %d does not ignore lost records at the end', async target => {
  const before = await filled();
  before.log.roll();
  const own = await before.restart('stop', () => cut(before, 30, 0));
  await expect(async () => own.log.fetchOffsetByTimestamp(target)).rejects.toThrow(/offsets 30 to 39/);
});

test('a recovery of the whole log keeps the records behind a lost first segment', async () => {
  const before = await filled();
  const first = await before.restart('stop', () => remove(before, /000\./));
  await first.repairFrom();
  const forget = () => first.runtime.disk.removeFileSync(`${LOG_DIR}/recovery-point-offset-checkpoint`);
  expect(await readAll((await first.restart('kill', forget)).log, 10)).toHaveLength(30);
});

describe('no loss is', () => {
  async function expectSound(own: Replica, records: number): Promise<void> {
    expect(await readAll(own.log)).toHaveLength(records);
    await own.scrub();
    expect(own.acts('damage')).toEqual([]);
  }

  test('a gap that another program has left, but a later one is', async () => {
    const before = await filled();
    const first = await before.restart('stop', () => {
      remove(before, /\.deleted$/);
      remove(before, /000\.log/);
      cut(before, 10, 3);
    });
    await expectSound(first, 26);
    const own = await first.restart('stop', () => cut(first, 20, 4));
    await own.scrub();
    expect(rangesOf(own.log)).toEqual(['missing 28..30']);
  });

  test.each<[string, (path: string, replica: Replica) => void]>([
    ['kept', () => {}],
    ['deleted', (path, { runtime }) => runtime.disk.removeFileSync(path)],
    ['corrupt', (path, { runtime }) => runtime.disk.setContent(path, Buffer.from('x'))],
  ])('a gap in a topic that was compacted once, with the cleaner checkpoint %s', async (_, change) => {
    const before = await Replica.open({ ...COMPACT, segmentBytes: 100 });
    before.append(['a', 'b', 'b', 'b', 'c'].map(key => keyedBatch([[key, 'v']])));
    before.opened.manager.startCleanup();
    await before.pass(40_000);
    const config: Partial<LogConfig> = { cleanupPolicy: new Set(['delete']) };
    before.log.updateConfig({ ...before.log.config, ...config });
    await expectSound(before, 3);
    const own = await before.restart('stop', () => change(`${LOG_DIR}/cleaner-offset-checkpoint`, before));
    await expectSound(await own.restart('stop'), 3);
  });

  /** A log whose first two segments are merged, and its files from before. */
  async function merged() {
    const own = await Replica.open(COMPACT);
    for (const keys of ['ab', 'cb', 'b']) {
      own.append([...keys].map(key => keyedBatch([[key, 'v']])));
      if (keys === 'b') own.append([keyedBatch([['d', 'v'.repeat(1800)]])]);
      own.log.roll();
    }
    const old = own
      .filesLike(/002\./)
      .map(path => [path, Buffer.from(own.runtime.disk.contentOf(path))] as const);
    own.opened.manager.startCleanup();
    await own.pass(40_000);
    expect(own.log.segments.all.map(each => each.baseOffset)).toEqual([0, 4, 6]);
    return { own, old };
  }

  test.each([/offset-checkpoint|cleanshutdown/, /checkpoint|cleanshutdown|manifest/])(
    'a gap of compaction in a directory that was moved without %s',
    async lost => {
      const { own } = await merged();
      await expectSound(await own.restart('stop', () => remove(own, lost), {}), 4);
    },
  );

  test.each([/^$/, /manifest/, /cleaner-offset|manifest/, /checkpoint|cleanshutdown|manifest/])(
    'an outdated segment inside a merged one, without %s',
    async lost => {
      const { own, old } = await merged();
      const bringBack = () => {
        remove(own, lost);
        for (const [path, bytes] of old) own.runtime.disk.setContent(path, bytes);
      };
      const again = await own.restart('stop', bringBack, {});
      await expectSound(again, 4);
      expect(again.acts('repair')).toMatchObject([{ setAside: [`${DIRECTORY}/aside-2-1.bytes`] }]);
    },
  );

  test('an outdated segment inside a merged one that startup could not read', async () => {
    const [{ own: before, old }, { own: other }] = await Promise.all([merged(), merged()]);
    const { disk } = before.runtime;
    const own = await before.restart('stop', () => {
      remove(before, /manifest/);
      for (const [path, bytes] of old) disk.setContent(path, bytes);
      disk.fault = (operation, path) => {
        if (operation !== 'read' || path !== fileOf(0)) return undefined;
        disk.fault = undefined;
        return { code: 'EIO' };
      };
    });
    own.opened.manager.startCleanup();
    await own.repairFrom(other.source);
    await own.pass(60_000);
    const offsets = (await readAll((await own.restart('stop')).log)).map(each => each.offset);
    // Offset 3 has a value that offset 4 replaces.
    expect(offsets.filter(offset => offset !== 3)).toEqual([0, 2, 4, 5]);
  });

  test("a gap of the leader's log, also after a truncation into it", async () => {
    const own = await Replica.open({ segmentBytes: SIZE });
    const append = (baseOffset: number) =>
      own.log.appendAsFollower(batchOf({ count: 2, baseOffset, partitionLeaderEpoch: 0 }));
    for (const baseOffset of [3, 10, 20]) append(baseOffset);
    await own.runtime.settle();
    own.log.truncateTo(20);
    await own.runtime.settle();
    for (const baseOffset of [20, 30, 2 ** 32]) append(baseOffset);
    await own.runtime.settle();
    await expectSound(own, 10);
  });

  test.each(['stop', 'kill'] as const)('a roll after a truncation into a gap, before a %s', async stop => {
    const own = await Replica.open();
    for (const baseOffset of [0, 10])
      own.log.appendAsFollower(batchOf({ count: 2, baseOffset, partitionLeaderEpoch: 0 }));
    await own.scrub();
    own.log.truncateTo(7);
    await own.runtime.settle();
    own.log.roll();
    own.append([batchOf({ count: 2 })]);
    await own.until(own.log.flush());
    await expectSound(own, 4);
    await own.runtime.pass(60_000);
    await expectSound(await own.restart(stop), 4);
  });

  test.each(['stop', 'kill'] as const)('a start that retention has moved, before a %s', async stop => {
    const before = await filled();
    before.log.updateConfig({ ...before.log.config, retentionBytes: 10 * SIZE });
    expect(before.log.deleteOldSegments()).toBe(2);
    const own = await before.restart(stop, () => {
      // The process has ended between the renames of a segment's files.
      if (stop === 'kill') before.runtime.disk.renameSync(fileOf(10, '.index.deleted'), fileOf(10, '.index'));
    });
    await expectSound(own, 20);
  });

  test('an index without a .log, for offsets that another segment has', async () => {
    const before = await filled();
    const change = () => before.runtime.disk.setContent(fileOf(14, '.index'), Buffer.alloc(0));
    await expectSound(await before.restart('stop', change), 40);
  });
});
