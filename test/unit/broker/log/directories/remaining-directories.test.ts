import { expect, test } from 'vitest';
import { remainingDirectories } from '../../../../../src/broker/log/directories/retired-directory.ts';
import { MemoryDisk } from '../../../../support/runtime/memory-disk.ts';

test('a lost+found counts only if the broker can read files in it', async () => {
  const disk = new MemoryDisk();
  disk.setContent('/data/lost+found/#12', Buffer.from('records'));
  expect(await remainingDirectories(disk, '/data')).toEqual(['/data/lost+found']);
  disk.fault = (_, path) => (path === '/data/lost+found' ? { code: 'EACCES' } : undefined);
  expect(await remainingDirectories(disk, '/data')).toEqual([]);
});
