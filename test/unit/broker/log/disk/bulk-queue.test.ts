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
