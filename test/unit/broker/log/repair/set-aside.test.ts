import { expect, test } from 'vitest';
import {
  SET_ASIDE_BYTES_MAX,
  SET_ASIDE_FILES_MAX,
  setAside,
} from '../../../../../src/broker/log/repair/set-aside.ts';
import { MemoryDisk } from '../../../../support/memory-disk.ts';

function newDisk(): MemoryDisk {
  const disk = new MemoryDisk();
  let nowMs = 0;
  disk.nowMs = () => nowMs++;
  disk.makeDirectorySync('/orders-0');
  disk.setContent('/orders-0/partition.metadata', Buffer.of(1));
  return disk;
}

test('the oldest files go when there are too many, and no other file', async () => {
  const disk = newDisk();
  const paths: string[] = [];
  for (let offset = 0; offset < SET_ASIDE_FILES_MAX + 2; offset++)
    paths.push(await setAside(disk, '/orders-0', offset, Buffer.of(offset)));
  expect(disk.paths()).toEqual([...paths.slice(2), '/orders-0/partition.metadata'].sort());
});

test('the oldest files go when all together are too large', async () => {
  const disk = newDisk();
  await setAside(disk, '/orders-0', 1, Buffer.of(1));
  const second = await setAside(disk, '/orders-0', 2, Buffer.of(2));
  const { statSync } = disk;
  disk.statSync = path => ({
    ...statSync.call(disk, path)!,
    ...(path === second && { size: SET_ASIDE_BYTES_MAX - 1 }),
  });
  const third = await setAside(disk, '/orders-0', 3, Buffer.of(3));
  expect(disk.paths()).toEqual([second, third, '/orders-0/partition.metadata']);
});
