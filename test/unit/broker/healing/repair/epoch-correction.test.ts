import { describe, expect, test } from 'vitest';
import { CorruptCheckpointError } from '../../../../../src/broker/log/disk/checkpoint-file.ts';
import {
  formatEpochs,
  LeaderEpochFileCache,
} from '../../../../../src/broker/log/state/leader-epoch-file-cache.ts';
import type { RepairSource } from '../../../../../src/broker/healing/repair/repair-source.ts';
import { RecordBatch } from '../../../../../src/common/record/record-batch.ts';
import { openUpload } from '../../../../../src/broker/tiered/local/segment-uploads.ts';
import { finished, rangesOf } from '../corruption/corruption-fixture.ts';
import { batchOf, DIRECTORY, readAll } from '../../log/log-fixture.ts';
import { Replica, uncheckedSource } from './repair-fixture.ts';

const FILE = `${DIRECTORY}/leader-epoch-checkpoint`;
const SIZE = batchOf({ count: 2 }).length;
/** Epoch 6 has one batch. */
const EPOCHS = [
  { epoch: 1, startOffset: 0 },
  { epoch: 4, startOffset: 12 },
  { epoch: 6, startOffset: 24 },
  { epoch: 9, startOffset: 26 },
];

/** Offsets 0 to 39 in batches of two. */
async function filled(segmentBytes = 5 * SIZE): Promise<Replica> {
  const replica = await Replica.open({ segmentBytes });
  for (let offset = 0; offset < 40; offset += 2)
    replica.append([batchOf({ count: 2 })], EPOCHS.findLast(each => each.startOffset <= offset)!.epoch);
  return replica;
}

/** The file has no checksum, as if Apache Kafka or an earlier release had written it. */
async function withEntry(right: string, wrong: string): Promise<Replica> {
  const before = await filled();
  const { disk } = before.runtime;
  return before.restart('stop', () =>
    disk.setContent(FILE, Buffer.from(`${formatEpochs(EPOCHS)}`.replace(`\n${right}\n`, `\n${wrong}\n`))),
  );
}

/** The batch at offset 16 is sound, but has other records and the given epoch. */
async function withStaleBatch(epoch: number): Promise<Replica> {
  const before = await filled();
  const { path, position } = before.placeOf(16);
  const stale = new RecordBatch(before.bytes.subarray(8 * SIZE, 9 * SIZE));
  stale.buffer[stale.end - 2]! ^= 1;
  stale.setPartitionLeaderEpoch(epoch);
  stale.updateCrc();
  return before.restart('stop', () => before.runtime.disk.corrupt(path, position, stale.bytes));
}

function uncommittedSource(bytes: Buffer): RepairSource {
  const { name, read } = uncheckedSource(bytes);
  return { name, read: async offset => ({ ...(await read(offset)), highWatermark: 12 }) };
}

test('no flipped bit in a leader-epoch-checkpoint gives other epochs', async () => {
  const { runtime } = await (await filled()).restart('stop');
  const content = runtime.disk.contentOf(FILE);
  for (let bit = 0; bit < content.length * 8; bit++) {
    const flipped = Buffer.from(content);
    flipped[bit >> 3]! ^= 1 << (bit & 7);
    runtime.disk.setContent(FILE, flipped);
    expect(() => new LeaderEpochFileCache(runtime.disk, FILE, true).load()).toThrow(CorruptCheckpointError);
  }
});

test('a start rebuilds a leader-epoch-checkpoint whose checksum is wrong', async () => {
  const before = await filled();
  const { disk } = before.runtime;
  const own = await before.restart('stop', () =>
    disk.corrupt(FILE, disk.contentOf(FILE).indexOf('4 12'), Buffer.from('4 13')),
  );
  expect(own.log.epochEntries).toEqual(EPOCHS);
});

test.each([
  ['alone', () => {}],
  ['behind a corrupt batch', (own: Replica) => own.flip(10)],
  ['before a corrupt length', (own: Replica) => own.flip(14, 9)],
])('a source that agrees with a wrong entry replaces no sound batch %s', async (_, corrupt) => {
  const [own, other] = await Promise.all([withEntry('4 12', '4 14'), filled()]);
  corrupt(own);
  const diverged = other.bytes;
  const batch = new RecordBatch(diverged, 6 * SIZE);
  diverged[batch.end - 2]! ^= 1;
  batch.setPartitionLeaderEpoch(1);
  batch.updateCrc();
  await own.repairFrom(uncommittedSource(diverged.subarray(0, 7 * SIZE)), other.source);
  expect([own.bytes, own.log.epochEntries, rangesOf(own.log)]).toEqual([other.bytes, EPOCHS, []]);
});

test.each([1, 7])('a batch with other records and the epoch %i, amid epoch 4, is replaced', async epoch => {
  const [own, other] = await Promise.all([withStaleBatch(epoch), filled()]);
  await own.repairFrom(other.source);
  expect([rangesOf(own.log), own.bytes, own.filesLike(/aside-16-/).length]).toEqual([[], other.bytes, 1]);
});

test('a recorded epoch that is too high lets no other history replace a sound batch', async () => {
  const [own, other] = await Promise.all([withEntry('4 12', '5 12'), filled()]);
  // The batch at offset 22 is the only sound one of its epoch, too few to correct the entry.
  for (let offset = 12; offset < 22; offset += 2) own.flip(offset);
  const [before, diverged] = [own.bytes, other.bytes];
  for (let slot = 6; slot < 20; slot++) {
    const batch = new RecordBatch(diverged, slot * SIZE);
    diverged[batch.end - 2]! ^= 1;
    batch.setPartitionLeaderEpoch(5);
    // The source cannot repair the segment before, so no batch confirms the entry.
    if (slot >= 10) batch.updateCrc();
  }
  await own.repairFrom(uncommittedSource(diverged));
  expect(own.bytes).toEqual(before);
  expect(own.reasons).toContain('it has another history');
});

/** A source whose batch at offset 16 has a flipped bit in byte `at`. */
function flippedAt16(replica: Replica, at: number): RepairSource {
  const { bytes } = replica;
  bytes[8 * SIZE + at]! ^= 0x10;
  return uncheckedSource(bytes, replica.bytes);
}

test.each<[string, (other: Replica) => RepairSource]>([
  ['is down', other => ({ ...other.source, read: () => Promise.reject(new Error('it is not running')) })],
  ['is corrupt there', other => flippedAt16(other, 70)],
  ['has a corrupt epoch there', other => flippedAt16(other, 15)],
])('a stale batch stays corrupt while the other copy %s', async (_, sourceOf) => {
  const other = await filled();
  const own = await withStaleBatch(1);
  await own.repairFrom(sourceOf(other));
  expect(rangesOf(own.log)).toEqual(['epoch 16..18']);
  own.sources = [other.source];
  await own.pass(3_000);
  expect([rangesOf(own.log), own.bytes]).toEqual([[], other.bytes]);
});

test('a batch whose epoch is corrupt in both replicas stays as it is', async () => {
  const [own, other] = await Promise.all([filled(), filled()]);
  own.flip(16, 15, 0x20);
  const corrupt = own.bytes;
  await own.repairFrom(flippedAt16(other, 15));
  expect([rangesOf(own.log), own.bytes]).toEqual([['epoch 16..18'], corrupt]);
});

describe.each([
  ['1 0', '3 0', 2],
  ['4 12', '5 12', 16],
  ['4 12', '2 12', 12],
  ['4 12', '4 13', 12],
  ['4 12', '4 10', 10],
  ['4 12', '4 16', 14],
  ['4 12', '4 02', 6],
  ['6 24', '7 24', 24],
  ['9 26', '9 36', 30],
])('a leader-epoch-checkpoint with %s changed to %s', (right, wrong, corrupt) => {
  test('costs no record, and blocks no repair once it is removed', async () => {
    const [before, other] = await Promise.all([withEntry(right, wrong), filled()]);
    before.flip(corrupt);
    await before.repairFrom(other.source);
    const own = await before.restart('stop', () => before.runtime.disk.removeFileSync(FILE));
    await own.repairFrom(other.source);
    await own.pass(3_000);
    expect([rangesOf(own.log), own.bytes]).toEqual([[], other.bytes]);
    expect((await own.restart('stop')).log.epochEntries).toEqual(EPOCHS);
  });

  test('costs the only replica no record', async () => {
    const own = await (await withEntry(right, wrong)).restart('stop', undefined, undefined, {
      hasCopies: () => false,
    });
    await own.repairFrom();
    await own.pass(3_000);
    expect([rangesOf(own.log), (await readAll(own.log)).length]).toEqual([[], 40]);
  });
});

test('a checkpoint that begins too late blocks no repair', async () => {
  const [own, other] = await Promise.all([withEntry('1 0', '1 4'), filled()]);
  own.flip(0);
  await own.repairFrom(other.source);
  expect([own.bytes, own.log.epochEntries]).toEqual([other.bytes, EPOCHS]);
});

test('corruption that hides the start of an epoch from a recovery is repaired', async () => {
  const [before, other] = await Promise.all([filled(1e6), filled(1e6)]);
  await before.until(before.opened.manager.checkpointHighWatermarks());
  const { path, position } = before.placeOf(24);
  const own = await before.restart('kill', () => {
    before.runtime.disk.corrupt(path, position, Buffer.alloc(2 * SIZE, 0x5a));
  });
  expect(own.log.epochEntries).not.toEqual(EPOCHS);
  await own.repairFrom(other.source);
  expect([own.bytes, own.log.epochEntries]).toEqual([other.bytes, EPOCHS]);
});

describe('the recorded epochs stay', () => {
  test.each([
    ['has another history', [5, 5, 5]],
    ['has a corrupt epoch', [4, 1, 4]],
  ])('if the source %s', async (_, epochs) => {
    const own = await filled();
    const copy = own.bytes;
    for (const [slot, epoch] of epochs.entries()) copy.writeInt32BE(epoch, (7 + slot) * SIZE + 12);
    own.flip(16);
    await own.repairFrom(uncheckedSource(copy));
    expect([rangesOf(own.log), own.log.epochEntries]).toEqual([['checksum 16..18'], EPOCHS]);
  });

  test('if the epoch of a batch of the only replica does not fit between its neighbours, and so does the batch', async () => {
    const own = await filled();
    own.flip(16, 15, 0x02);
    const corrupt = own.bytes;
    await own.repairFrom();
    expect([own.log.epochEntries, own.bytes]).toEqual([EPOCHS, corrupt]);
  });
});

test.each([
  [12, 3],
  [10, 4],
])(
  'a copy of offset %i with the wrong epoch %i does not overrule the recorded one',
  async (offset, epoch) => {
    const [own, other] = await Promise.all([filled(), filled()]);
    own.flip(offset);
    const wrong = other.bytes;
    new RecordBatch(wrong, (offset / 2) * SIZE).setPartitionLeaderEpoch(epoch);
    await own.repairFrom(uncheckedSource(wrong), other.source);
    expect([own.bytes, own.log.epochEntries]).toEqual([other.bytes, EPOCHS]);
  },
);

test('a recovery without a leader-epoch-checkpoint also learns the epochs below the recovery point', async () => {
  const before = await filled();
  await before.until(before.log.flush());
  await before.runtime.pass(60_000);
  const own = await before.restart('kill', () => before.runtime.disk.removeFileSync(FILE));
  expect(own.log.epochEntries).toEqual(EPOCHS);
});

test.each(['4 13', '4 16', '4 06'])(
  'a segment is not copied to the tier with the wrong entry %s',
  async wrong => {
    const own = await withEntry('4 12', wrong);
    await own.scrub();
    await expect(finished(own.runtime, openUpload(own.log, wrong === '4 06' ? 0 : 10))).rejects.toThrow(
      'remove that file',
    );
  },
);

test('the advice for a batch that contradicts the leader-epoch-checkpoint names that file', async () => {
  const own = await withEntry('6 24', '5 24');
  await own.repairFrom();
  expect(own.open[0]!.advice).toContain('leader-epoch-checkpoint');
});

describe.each(['stop', 'kill'] as const)(
  'an only replica that has lost its newest segments, after a %s,',
  stop => {
    async function without(files: RegExp): Promise<Replica> {
      const before = await (await filled()).restart('stop');
      const remove = () => {
        for (const path of before.filesLike(files)) before.runtime.disk.removeFileSync(path);
      };
      const own = await before.restart(stop, remove, undefined, { isOnlyReplica: () => true });
      own.append([], 11);
      return own;
    }

    test.each([/0[23]0\.|leader-epoch/, /0\.|leader-epoch/])(
      'learns their epochs from a copy, without %s',
      async files => {
        const [own, other] = await Promise.all([without(files), filled()]);
        await own.repairFrom(uncheckedSource(other.bytes));
        expect([rangesOf(own.log), own.log.epochEntries.slice(0, -1), own.bytes]).toEqual([
          [],
          EPOCHS,
          other.bytes,
        ]);
      },
    );

    test.each([
      ['that does not continue its log', /0[23]0\.|leader-epoch/, 9],
      ['that contradicts its leader-epoch-checkpoint', /0[23]0\./, 10],
    ])('refuses a copy %s', async (_, files, from) => {
      const [own, { bytes }] = await Promise.all([without(files), filled()]);
      for (let slot = from; slot < 20; slot++)
        new RecordBatch(bytes, slot * SIZE).setPartitionLeaderEpoch(10);
      await own.repairFrom(uncheckedSource(bytes));
      expect(rangesOf(own.log)).toEqual(['missing 20..40']);
    });
  },
);
