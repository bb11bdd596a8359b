import { durationText, formatTime } from '../../../../common/base/text/time-text.ts';
import type { ClusterUsage, LastUse, TopicUsage } from '../../../../common/client/admin/topic-usage.ts';

export const USAGE_HEAD = ['last write', 'last commit', 'active groups'] as const;

export type UsageOrder = 'last-write' | 'last-commit' | 'last-use';

export function usageCells(usage: TopicUsage, nowMs: number): string[] {
  const ago = (timeMs: number): string => `${durationText(Math.max(0, nowMs - timeMs))} ago`;
  const textOf = ({ state, timeMs }: LastUse, none: string): string => {
    if (timeMs === undefined) return state === 'none' ? none : 'unknown';
    if (state === 'unknown') return `unknown (${ago(timeMs)} or later)`;
    return state === 'before' ? `over ${ago(timeMs)}` : ago(timeMs);
  };
  const { lastWrite, newestTimestampMs, lastCommit, activeGroups } = usage;
  const write =
    lastWrite.timeMs === undefined && newestTimestampMs !== undefined
      ? `unknown (newest timestamp ${formatTime(newestTimestampMs).replace(/:\d\d\.\d+Z$/, 'Z')})`
      : textOf(lastWrite, 'never');
  return [write, textOf(lastCommit, 'none stored'), String(activeGroups ?? 'unknown')];
}

export function usageJson({ lastWrite, newestTimestampMs, lastCommit, activeGroups }: TopicUsage) {
  const timeOf = (timeMs: number | undefined) => (timeMs === undefined ? null : formatTime(timeMs));
  return {
    lastWrite: {
      state: lastWrite.state,
      time: timeOf(lastWrite.timeMs),
      newestTimestamp: timeOf(newestTimestampMs),
    },
    lastCommit: { state: lastCommit.state, time: timeOf(lastCommit.timeMs) },
    activeGroups: activeGroups ?? null,
  };
}

/** Sorts the longest unused topics first. A topic with an unknown time comes after all others. */
export function compareUsage(order: UsageOrder, a: TopicUsage, b: TopicUsage): number {
  const [ofA, ofB] = [rankOf(order, a), rankOf(order, b)];
  return ofA.tier - ofB.tier || ofA.timeMs - ofB.timeMs;
}

function rankOf(order: UsageOrder, usage: TopicUsage): { readonly tier: number; readonly timeMs: number } {
  const uses = [
    ...(order === 'last-commit' ? [] : [usage.lastWrite]),
    ...(order === 'last-write' ? [] : [usage.lastCommit]),
  ];
  const hintMs = order === 'last-commit' ? undefined : usage.newestTimestampMs;
  const timeMs = Math.max(hintMs ?? 0, ...uses.map(each => each.timeMs ?? 0));
  if (uses.some(({ state }) => state === 'unknown')) return { tier: 2, timeMs };
  // Many consumers commit nothing while their topic is quiet.
  return { tier: order === 'last-use' && (usage.activeGroups ?? 0) > 0 ? 1 : 0, timeMs };
}

/** The sentences that say why times are unknown; none if all are known. */
export function unknownNotes({ topics, missingBrokers }: ClusterUsage): string[] {
  const usages = [...topics.values()];
  const writes = usages.filter(({ lastWrite }) => lastWrite.state === 'unknown').length;
  const lacksCommits = usages.some(({ lastCommit }) => lastCommit.state === 'unknown');
  if (writes === 0 && !lacksCommits) return [];
  const notes = missingBrokers.map(({ reason }) => reason);
  if (writes > 0) {
    const counted = writes === 1 ? '1 topic' : `${writes} topics`;
    notes.push(
      `The last write to ${counted} is unknown, because no leader has reported it for some partitions.`,
    );
  }
  if (lacksCommits)
    notes.push('The last commits are unknown, because no coordinator has reported them for some groups.');
  return notes;
}
