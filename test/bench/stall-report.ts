import type { Profiler } from 'node:inspector';

export const STALL_MS = 10;
const STALLS_SHOWN = 15;
const PLACES_SHOWN = 2;
const CALLERS_SHOWN = 5;

/** A time of more than {@link STALL_MS} in which an event loop has run no timers. */
export interface Stall {
  readonly fromUs: number;
  readonly toUs: number;
  /** Linux updates it at each tick of the scheduler, so it can be wrong by a few milliseconds. */
  readonly cpuMs: number;
  /** The time that the thread has waited for a core. */
  readonly queuedMs: number;
}

export interface Recording {
  readonly stalls: readonly Stall[];
  readonly profile: Profiler.Profile;
}

const lengthMs = ({ fromUs, toUs }: Stall): number => (toUs - fromUs) / 1000;
/** Other processes cause the waits for a core, so these do not count for the order of stalls. */
const ownMs = (stall: Stall): number => lengthMs(stall) - stall.queuedMs;

function timesOf(stalls: readonly Stall[]): string {
  const sum = (of: (stall: Stall) => number) => Math.round(stalls.reduce((all, stall) => all + of(stall), 0));
  const [all, cpu, queued] = [sum(lengthMs), sum(stall => stall.cpuMs), sum(stall => stall.queuedMs)];
  return `${all} ms (${cpu} running, ${queued} waiting for a core, ${Math.max(0, all - cpu - queued)} blocked or idle)`;
}

/** The time and the innermost functions of each sample. */
function samplesOf({ nodes, samples = [], timeDeltas = [], startTime }: Profiler.Profile) {
  const parents = new Map(nodes.flatMap(node => (node.children ?? []).map(child => [child, node] as const)));
  const stackOf = ({ id, callFrame }: Profiler.ProfileNode, callers: number): string[] => {
    const parent = parents.get(id);
    return parent && callers >= 0
      ? [callFrame.functionName || '(anonymous)', ...stackOf(parent, callers - 1)]
      : [];
  };
  const places = new Map(nodes.map(node => [node.id, stackOf(node, CALLERS_SHOWN).join(' < ')]));
  let atUs = startTime;
  return samples.map((id, index) => ({ atUs: (atUs += timeDeltas[index]!), place: places.get(id)! }));
}

/** A line with the totals, and then the longest stalls, each with the stacks that have most of its samples. */
export function stallReport({ stalls, profile }: Recording): string {
  const samples = samplesOf(profile);
  const secondsAt = (us: number) => ((us - profile.startTime) / 1e6).toFixed(2);
  const longest = [...stalls].sort((a, b) => ownMs(b) - ownMs(a)).slice(0, STALLS_SHOWN);
  const lines = longest.flatMap(stall => {
    const inside = samples.filter(({ atUs }) => atUs >= stall.fromUs && atUs <= stall.toUs);
    const counts = new Map<string, number>();
    for (const { place } of inside) counts.set(place, (counts.get(place) ?? 0) + 1);
    const most = [...counts].sort(([, a], [, b]) => b - a).slice(0, PLACES_SHOWN);
    return [
      `  at ${secondsAt(stall.fromUs)} s: ${timesOf([stall])}`,
      ...most.map(([place, count]) => `    ${count} of ${inside.length} samples: ${place}`),
    ];
  });
  return [
    `${stalls.length} stalls in ${secondsAt(profile.endTime)} s, together ${timesOf(stalls)}`,
    ...lines,
  ].join('\n');
}
