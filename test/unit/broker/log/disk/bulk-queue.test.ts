import { expect, test } from 'vitest';
import { readsFor } from '../../../../../src/broker/log/disk/file-in-lane.ts';
import { KIB, MIB, read, volume } from './paced-volume.ts';

test.for([
  [512 * KIB, false, 256 * KIB, 2],
  [512 * KIB, true, 64 * KIB, 2],
  [1_000_000, true, 64 * KIB, 3],
  [8 * MIB, true, MIB, 2],
  [16 * MIB, false, 4 * MIB, 4],
] as const)('a queue of %i bytes (syncs: %s) runs transfers of %i bytes, %i at a time', async row => {
  const [queueBytes, hasSyncs, transferBytes, count] = row;
  const { runtime, running, lane, paging, oldFile } = volume();
  Object.assign(lane.bulk, { sizeInBytes: () => queueBytes, hasSyncs: () => hasSyncs });
  for (const name of ['a', 'b', 'c', 'd', 'e']) {
    const file = oldFile(name, 2 * MIB);
    paging.cache(file.path, 0, 64 * KIB);
    void read(file, 64 * KIB, MIB);
  }
  await runtime.settle();
  expect(running.map(({ length }) => length)).toEqual(Array(count).fill(transferBytes));
});

test('a queue counts the transfers of each kind, and their waits', async () => {
  const { runtime, lane, open, oldFile, drain } = volume();
  open('live').writeSync([Buffer.alloc(2 * MIB)], 0);
  void read(readsFor({ kind: 'consumer', name: 'a' }, oldFile('old', MIB)), 0, MIB);
  await runtime.pass(30);
  const { live, consumer, copy } = lane.bulk.counts;
  expect(live).toEqual({ waitingBytes: 0, startedBytes: 2 * MIB, startedTransfers: 2, waitedMs: 0 });
  expect(consumer).toEqual({ waitingBytes: MIB, startedBytes: 0, startedTransfers: 0, waitedMs: 0 });
  await drain();
  expect(consumer).toEqual({ waitingBytes: 0, startedBytes: MIB, startedTransfers: 2, waitedMs: 60 });
  expect(copy.startedTransfers).toBe(0);
});

test.for([false, true])(
  'a full queue gives the backlog two fifths of the bytes (syncs: %s)',
  async hasSyncs => {
    const { lane, open, drain } = volume();
    lane.bulk.hasSyncs = () => hasSyncs;
    const copy = open('copy');
    copy.writeSync([Buffer.alloc(MIB)], 0);
    open('live').writeSync([Buffer.alloc(17 * MIB)], 0);
    void copy.writeBackRange({ kind: 'copy', name: '' }, 0, 32 * MIB);
    const transfers = await drain();
    const shared = transfers.slice(2, transfers.findLastIndex(({ path }) => path.includes('live')) + 1);
    const copied = shared
      .filter(({ path }) => path.includes('copy'))
      .reduce((sum, { length }) => sum + length, 0);
    expect(copied / (copied + 15 * MIB)).toBeCloseTo(0.4, 1);
  },
);

test.for([
  [4 * KIB, 2],
  [200 * KIB, 1],
  [4 * MIB, 1],
] as const)('beside commits of %i bytes the backlog runs %i transfers', async ([commitBytes, count]) => {
  const { runtime, running, lane, oldFile } = volume();
  Object.assign(lane.bulk, { commitBytes, hasSyncs: () => true });
  void read(oldFile('old', 2 * MIB), 0, MIB);
  await runtime.settle();
  expect(running).toHaveLength(count);
});
