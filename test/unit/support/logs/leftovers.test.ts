import { expect, test } from 'vitest';
import { type DiskListing, deletedBytes, tracer, unusedPaths } from '../../../support/logs/leftovers.ts';

const SEGMENT = '00000000000000000000';
const PLACEMENT = new Map([
  ['orders-0', [1]],
  ['orders-1', []],
]);
const TIDY = {
  'meta.properties': '',
  'replication-offset-checkpoint': '',
  [`__cluster_metadata-0/${SEGMENT}-0000000000.checkpoint`]: '',
  'orders-0/partition.metadata': '',
  [`orders-0/${SEGMENT}.log`]: `\0\xff${tracer('key 10')}\0`,
};

function disk(contents: Record<string, string>, root = 'a'): DiskListing {
  const paths = Object.keys(contents);
  return {
    broker: 1,
    root,
    directories: [...new Set(paths.filter(path => path.includes('/')).map(path => path.split('/')[0]!))],
    files: paths.map(path => ({ path, read: () => Buffer.from(contents[path]!, 'latin1') })),
  };
}

test('a disk with its replicas and nothing else passes', () => {
  expect(unusedPaths([disk(TIDY)], PLACEMENT)).toEqual([]);
  expect(deletedBytes([disk(TIDY)], new Set([tracer('key 1')]))).toEqual([]);
});

test.each(['orders-1', 'deleted-0', 'orders-0.1f-stray', 'orders-0.1f-delete', 'orders-0.1f-future'])(
  'the directory %s is unused',
  name => {
    expect(unusedPaths([disk({ ...TIDY, [`${name}/${SEGMENT}.log`]: '' })], PLACEMENT)).toEqual([
      `broker 1 does not use the directory a/${name}`,
    ]);
  },
);

test.each([
  'orders-0/set-aside-5-1.bytes',
  `orders-0/${SEGMENT}.log.deleted`,
  `orders-0/${SEGMENT}.log.swap`,
  `orders-0/old/${SEGMENT}.log`,
  'meta.properties.tmp',
])('the file %s is unused', path => {
  expect(unusedPaths([disk({ ...TIDY, [path]: '' })], PLACEMENT)).toEqual([
    `broker 1 does not use the file a/${path}`,
  ]);
});

test('a replica must be on exactly one disk of its broker', () => {
  expect(unusedPaths([disk(TIDY), disk(TIDY, 'b')], PLACEMENT)).toEqual([
    'broker 1 does not use the directory b/orders-0',
  ]);
  expect(unusedPaths([disk({})], PLACEMENT)).toEqual(['the replica orders-0 of broker 1 has no directory']);
});

test.each([`orders-0/${SEGMENT}.log`, 'orders-0/set-aside-5-1.bytes', `gone-0.1f-stray/${SEGMENT}.log`])(
  'deleted data is found in %s',
  path => {
    const disks = [disk({ ...TIDY, [path]: `~[\xfe${tracer('key 1')}${tracer('key 2')}` })];
    expect(deletedBytes(disks, new Set([tracer('key 1')]))).toEqual([
      `broker 1 has deleted data in a/${path}: ~[key 1]~`,
    ]);
  },
);
