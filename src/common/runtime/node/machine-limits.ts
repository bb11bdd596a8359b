import { readFileSync } from 'node:fs';
import { availableParallelism, totalmem } from 'node:os';

/** The resources that a process may use. */
export interface MachineLimits {
  readonly memoryBytes: number;
  /** Whole cores, at least 1. */
  readonly cores: number;
}

/** Returns the text of a file, or an empty text if it cannot be read. */
type ReadText = (path: string) => string;

/** The limits of this process: those of its machine, its cgroup and all parents of that cgroup. */
export function machineLimits(): MachineLimits {
  // Node itself sees only the process's own cgroup.
  return withinCgroups(
    { memoryBytes: least(totalmem(), process.constrainedMemory()), cores: availableParallelism() },
    process.platform === 'linux' ? readOrEmpty : () => '',
  );
}

/** Lowers the limits of `machine` to those of the process's cgroups, of version 1 and 2. Ignores odd files. */
export function withinCgroups(machine: MachineLimits, read: ReadText): MachineLimits {
  const [cgroups, mounts] = [read('/proc/self/cgroup'), read('/proc/self/mountinfo')];
  const each = (controller: string, limitsOf: (file: ReadText) => number[]): number[] =>
    foldersOf(controller, cgroups, mounts).flatMap(folder => limitsOf(name => read(`${folder}/${name}`)));
  const bytes = [
    ...each('', file => [Number(file('memory.max')), Number(file('memory.high'))]),
    ...each('memory', file => [
      Number(file('memory.limit_in_bytes')),
      // Version 1 also reports the limits of parents that a container cannot see.
      Number(/^hierarchical_memory_limit (\d+)$/m.exec(file('memory.stat'))?.[1]),
    ]),
  ];
  const cores = [
    ...each('', file => [ratio(...file('cpu.max').split(' '))]),
    ...each('cpu', file => [ratio(file('cpu.cfs_quota_us'), file('cpu.cfs_period_us'))]),
  ];
  return {
    memoryBytes: least(machine.memoryBytes, ...bytes),
    // Node rounds a quota down too.
    cores: Math.max(1, Math.floor(least(machine.cores, ...cores))),
  };
}

/** The folders of the process's cgroup and of its visible parents. `controller` is empty for version 2. */
function foldersOf(controller: string, cgroups: string, mounts: string): string[] {
  const own = [...cgroups.matchAll(/^\d+:([^:\n]*):(\/.*)$/gm)].find(([, names]) =>
    names!.split(',').includes(controller),
  )?.[2];
  if (own === undefined) return [];
  const listed = [...mounts.matchAll(/^\S+ \S+ \S+ (\S+) (\S+) .*? - (cgroup2?) \S+ (\S+)$/gm)]
    .filter(([, , , type, options]) =>
      controller === '' ? type === 'cgroup2' : options!.split(',').includes(controller),
    )
    .map(([, root, point]) => ({ root: unescaped(root!), point: unescaped(point!) }));
  // Some sandboxes have the files at the usual place without listing a mount for them.
  const usual = controller === '' ? '/sys/fs/cgroup' : `/sys/fs/cgroup/${controller}`;
  if (!listed.some(({ point }) => point === usual)) listed.push({ root: '/', point: usual });

  const path = stepsOf(own);
  return listed.flatMap(({ root, point }) => {
    // A container without a cgroup namespace sees its whole path, although only its own subtree is mounted.
    const top = stepsOf(root);
    const below = path.slice(top.length);
    if (top.some((step, index) => step !== path[index]) || below.includes('..')) return [];
    return [point, ...below.map((_, index) => [point, ...below.slice(0, index + 1)].join('/'))];
  });
}

function stepsOf(path: string): string[] {
  return path.split('/').filter(step => step !== '');
}

/** The table of mounts has octal codes for blanks and backslashes. */
function unescaped(path: string): string {
  return path.replace(/\\([0-7]{3})/g, (_, code: string) => String.fromCharCode(Number.parseInt(code, 8)));
}

function ratio(quota?: string, period?: string): number {
  return Number(period) > 0 ? Number(quota) / Number(period) : Number.NaN;
}

/** The smallest of the limits. `NaN`, 0 and negative numbers stand for no limit. */
function least(...limits: number[]): number {
  return Math.min(...limits.filter(limit => limit > 0));
}

function readOrEmpty(path: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    return '';
  }
}
