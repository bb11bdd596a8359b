import { existsSync, rmSync } from 'node:fs';
import { runCommand, startCommand } from '../support/processes/run-command.ts';
import type { WarmRound } from './bench-case.ts';
import type { WarmBrokers } from './warm-brokers.ts';

/** The first pattern that matches `file|symbol` names the part of a sample. Any other sample counts as "other". */
const PARTS: readonly (readonly [name: string, pattern: RegExp])[] = [
  ['kernel', /\[k\]/],
  ['JavaScript', /^\[JIT\]|Builtins_/],
  ['addons', /\.node\b/],
  ['garbage collection', /Scaveng|Marking|MarkCompact|Sweep|Heap::/],
  ["V8's compiler", /compiler::|maglev::/],
  ['C library', /^libc\b/],
  ['rest of Node', /^(node|odradek)/],
];
const FUNCTIONS_SHOWN = 5;

/** Runs a round, and returns the profile of its last measured part, if it has one. */
export async function profileOf(brokers: WarmBrokers, round: WarmRound): Promise<string | undefined> {
  const file = `${brokers.folder.path}/samples`;
  rmSync(file, { force: true });
  await brokers.observe(round, work => sampled(brokers.pids, file, work));
  return existsSync(file) ? profileIn(file) : undefined;
}

/** Runs `work` while Linux's `perf` writes samples of the processes to `file`. */
async function sampled<T>(pids: readonly number[], file: string, work: () => Promise<T>): Promise<T> {
  // perf stops when `cat` has read the end of its input.
  const args = [
    'record',
    '-BN',
    '--no-bpf-event',
    '-F',
    '999',
    '-o',
    file,
    '-p',
    pids.join(','),
    '--',
    'cat',
  ];
  const { child, result } = startCommand('perf', args, { keepInputOpen: true, timeoutMs: 600_000 });
  try {
    return await work();
  } finally {
    child.stdin!.end();
    await result;
  }
}

/** Two sentences about a file of {@link sampled}: the shares of its parts, and of its largest native functions. */
async function profileIn(file: string): Promise<string> {
  const { stdout } = await runCommand('perf', [
    'report',
    '-i',
    file,
    '--stdio',
    '--sort',
    'dso,sym',
    '-t',
    '|',
  ]);
  const parts = new Map<string, number>();
  const functions: string[] = [];
  for (const [, share, place, name] of stdout.matchAll(/^ *([\d.]+)% *\|(.*?\|\[.\] ([^\s<(|]*).*)/gm)) {
    const part = PARTS.find(([, pattern]) => pattern.test(place!))?.[0] ?? 'other';
    parts.set(part, (parts.get(part) ?? 0) + Number(share));
    if (/^[A-Z_]/i.test(name!)) functions.push(`\`${name}\` ${Number(share).toFixed(1)} %`);
  }
  if (parts.size === 0) return 'perf took no samples.';
  const shares = [...parts]
    .sort(([, a], [, b]) => b - a)
    .map(([part, share]) => `${part} ${Math.round(share)} %`);
  return `${shares.join(', ')}. The largest native functions are ${functions.slice(0, FUNCTIONS_SHOWN).join(', ')}.`;
}
