import { expect, test } from 'vitest';
import { Mounts } from '../../../../../src/programs/nodes/install/mounts.ts';

const MOUNTED = '/dev/a / ext4 rw 0 0\n/dev/b /var ext4 rw 0 0\n/dev/c /mnt/my\\040disk xfs rw 0 0\n';
const FSTAB = [
  '# /dev/x /var/lib ext4 defaults',
  '/dev/a / ext4 defaults',
  '/dev/s none swap sw',
  '/dev/b /var ext4 defaults',
  '  UUID=1\t/var/lib/odradek/ ext4 nofail\r',
].join('\n');
const mounts = new Mounts(MOUNTED, FSTAB);

test('a path is held by the longest mount point above it', () => {
  const paths = ['/var/lib/odradek', '/var', '/variant', '/mnt/my disk/a'];
  expect(paths.map(path => mounts.holding(path))).toEqual(['/var', '/var', '/', '/mnt/my disk']);
});

test('a mount point is missing if fstab or an earlier installation expects it', () => {
  expect(mounts.missingAbove('/var/lib/odradek/data')).toBe('/var/lib/odradek');
  expect(mounts.missingAbove('/var/lib/odradek-2')).toBeUndefined();
  expect(mounts.missingAbove('/data/a', ['/data'])).toBe('/data');
  expect(mounts.missingAbove('/mnt/my disk/a', ['/mnt/my disk'])).toBeUndefined();
});
