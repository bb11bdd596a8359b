import { describe, expect, test } from 'vitest';
import { withinCgroups } from '../../../../../src/common/runtime/node/machine-limits.ts';

const GIB = 2 ** 30;
const MACHINE = { memoryBytes: 64 * GIB, cores: 32 };
const TOP = '/sys/fs/cgroup';

/** The limits of a process in the cgroups `own`. Paths of `files` are relative to {@link TOP} unless they are absolute. */
function limitsOf(own: string, mounts: string[], files: Record<string, string | number>) {
  const all = { '/proc/self/cgroup': own, '/proc/self/mountinfo': mounts.join('\n'), ...files };
  const texts = new Map(
    Object.entries(all).map(([path, text]) => [path.startsWith('/') ? path : `${TOP}/${path}`, `${text}\n`]),
  );
  return withinCgroups(MACHINE, path => texts.get(path) ?? '');
}

describe('cgroups of version 2', () => {
  const mount = (root = '/', point = TOP) => `30 24 0:26 ${root} ${point} rw shared:4 - cgroup2 cgroup2 rw`;

  test('limit a process by the smallest value of its cgroup and all parents', () => {
    const files = {
      'a/memory.max': GIB,
      'a/cpu.max': '800000 100000',
      'a/b/memory.max': 2 * GIB,
      'a/b/cpu.max': '125000 50000',
      'a/b/c/memory.max': 'max',
      'a/b/c/cpu.max': 'max 100000',
      'a/sibling/memory.max': 1000,
    };
    expect(limitsOf('0::/a/b/c', [mount()], files)).toEqual({ memoryBytes: GIB, cores: 2 });
    expect(limitsOf('0::/a/b/c', [], files)).toEqual({ memoryBytes: GIB, cores: 2 });
  });

  test('are found in a namespace, and leave one core to a small quota', () => {
    const files = { 'memory.max': 2 * GIB, 'memory.high': GIB, 'cpu.max': '10000 100000' };
    expect(limitsOf('0::/', [mount()], files)).toEqual({ memoryBytes: GIB, cores: 1 });
  });

  test('are found where a subtree is mounted at an unusual place', () => {
    const files = { '/my groups/a:b/memory.max': GIB };
    const mounts = [mount('/x\\134x2dy', '/my\\040groups')];
    expect(limitsOf('0::/x\\x2dy/a:b/c', mounts, files).memoryBytes).toBe(GIB);
  });

  test('do not limit a process outside of the mounted subtree', () => {
    expect(limitsOf('0::/../other', [mount()], { 'memory.max': GIB })).toEqual(MACHINE);
    expect(limitsOf('0::/other', [mount('/box')], { 'memory.max': GIB })).toEqual(MACHINE);
  });

  test.for(['', '0', '-1', 'max', 'many 100000', '100000 0', '-5 -1', '9223372036854771712'])(
    "leave the machine's values if their files have '%s'",
    text => {
      expect(limitsOf('0::/', [mount()], { 'memory.max': text, 'cpu.max': text })).toEqual(MACHINE);
      expect(limitsOf(text, [text], {})).toEqual(MACHINE);
    },
  );
});

describe('cgroups of version 1', () => {
  const own = (path: string) => `5:cpuset:/\n4:memory:${path}\n3:cpu,cpuacct:${path}\n0::/`;
  const mounts = (root: string) =>
    ['cpuset', 'memory', 'cpu,cpuacct'].map(
      names => `31 24 0:27 ${root} ${TOP}/${names} ro - cgroup cgroup rw,${names}`,
    );

  test('limit a process by its parents', () => {
    const files = {
      'memory/a/memory.limit_in_bytes': GIB,
      'memory/a/b/memory.limit_in_bytes': '9223372036854771712',
      'cpu,cpuacct/a/cpu.cfs_quota_us': 300_000,
      'cpu,cpuacct/a/cpu.cfs_period_us': 100_000,
      'cpu,cpuacct/a/b/cpu.cfs_quota_us': -1,
      'cpu,cpuacct/a/b/cpu.cfs_period_us': 100_000,
    };
    expect(limitsOf(own('/a/b'), mounts('/'), files)).toEqual({ memoryBytes: GIB, cores: 3 });
  });

  test('limit a container without a namespace, also by the memory of a parent that it cannot see', () => {
    const files = {
      'memory/memory.stat': `cache 0\nhierarchical_memory_limit ${GIB}\nhierarchical_memsw_limit 5`,
      'cpu,cpuacct/unit/cpu.cfs_quota_us': 400_000,
      'cpu,cpuacct/unit/cpu.cfs_period_us': 100_000,
    };
    expect(limitsOf(own('/task/box/unit'), mounts('/task/box'), files)).toEqual({
      memoryBytes: GIB,
      cores: 4,
    });
  });
});
