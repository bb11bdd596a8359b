import { diff64 } from '../../common/base/int64.ts';
import { formatTime } from '../../common/base/text/time-text.ts';
import type { MirrorStatus } from '../../common/client/admin/mirrors.ts';
import { type CopyProgress, type MirrorNote, OTHER_GROUPS } from '../../common/protocol/mirror-structs.ts';
import { someOf } from './some-of.ts';

/** The state of a topic is the first of these that one of its partitions has. */
const STATES = ['stopped', 'waiting', 'paused', 'first copy', 'copying'] as const;
const LEVELS = ['problem', 'warning', 'info'];

export interface CopySummary {
  /** One of {@link STATES}, `promoting` or `promoted`. */
  readonly state: string;
  readonly partitions: number;
  /** The share of the source's offsets that is copied, from 0 to 100; `undefined` while no end is known. */
  readonly copiedPercent: number | undefined;
  /** The highest lag of the partitions that have not stopped; `undefined` during a first copy, or if one is unknown. */
  readonly lagMs: number | undefined;
}

export interface MirrorSummary extends CopySummary {
  /** The mirror is meant to copy, but all its partitions wait, as they do for a source that is down. */
  readonly isWaiting: boolean;
  readonly topics: readonly (CopySummary & { readonly name: string })[];
  /** The findings of the coordinator and of the partitions. Partitions with one reason share a note. */
  readonly notes: readonly MirrorNote[];
}

/** Condenses the partitions of a mirror into what people read. */
export function summarizeMirror(mirror: MirrorStatus): MirrorSummary {
  const byTopic = Map.groupBy(mirror.partitions, ({ topic }) => topic);
  const topics = mirror.topics.map(({ name, state, partitionCount }) => ({
    name,
    ...summaryOf(byTopic.get(name) ?? []),
    partitions: partitionCount,
    ...(state !== 'copying' && { state, lagMs: undefined }),
  }));
  const whole = summaryOf(mirror.partitions);
  const notes = [...byTopic].flatMap(([topic, partitions]) => notesOf(mirror.name, topic, partitions));
  const activity = mirror.state === 'copying' ? activityOf(mirror) : mirror.state;
  // People wait for the end of a first copy, so it keeps its name while it stands still.
  const isFirstCopy =
    mirror.state === 'copying' &&
    mirror.partitions.some(each => each.isFirstCopy && each.state !== 'stopped');
  return {
    ...whole,
    state: isFirstCopy ? 'first copy' : activity,
    isWaiting: activity === 'waiting',
    topics,
    notes: [...notes, ...leftOutNotes(mirror), ...mirror.notes],
  };
}

/** The state of a mirror that is meant to copy. It copies as long as one of its partitions does. */
function activityOf({ partitions, notes }: MirrorStatus): string {
  if (partitions.length === 0) return notes.some(({ level }) => level === 'problem') ? 'waiting' : 'copying';
  const running = partitions.filter(({ state }) => state !== 'stopped');
  if (running.length === 0) return 'stopped';
  return running.every(({ state }) => state === 'waiting') ? 'waiting' : 'copying';
}

/** Names the partitions and groups that the last checkpoint has left out, and what that means. It needs no source. */
export function leftOutNotes({ topics, leftOutGroups }: MirrorStatus): MirrorNote[] {
  const ofTopics = topics.flatMap(({ name: topic, leftOut, checkpointMs }) => {
    if (leftOut.length === 0) return [];
    const since =
      checkpointMs < 0 ? 'all checkpoints' : `the checkpoints after ${formatTime(Number(checkpointMs))}`;
    const text =
      `partition ${someOf(leftOut.map(String))} was skipped by ${since}. Its committed offsets may be outdated. ` +
      'After a forced promotion, an application may skip input whose output to this partition is missing or aborted';
    return [{ level: 'warning', topic, group: '', text }];
  });
  const ofGroups = leftOutGroups.map(group => {
    const text =
      group === OTHER_GROUPS
        ? 'the last checkpoint may have skipped groups that are not listed here. They have older offsets, or none'
        : 'the last checkpoint has skipped this group, so it has older offsets, or none';
    return { level: 'warning', topic: '', group, text };
  });
  return [...ofTopics, ...ofGroups];
}

/** Whether promoted copies lack records or group offsets that the source was known to have, or never learnt its end. */
export function isBehindSource(mirror: MirrorStatus): boolean {
  const lacksRecords = mirror.topics.some(({ ends }) =>
    ends.some(
      ({ endOffset, stableOffset, sourceEndOffset }) =>
        sourceEndOffset < 0 || endOffset < sourceEndOffset || stableOffset < endOffset,
    ),
  );
  return lacksRecords || leftOutNotes(mirror).length > 0;
}

/** The findings, the gravest first. Topics or groups with the same finding share a text, which names them. */
export function condensedNotes(notes: readonly MirrorNote[]): Pick<MirrorNote, 'level' | 'text'>[] {
  const sorted = notes.toSorted((a, b) => LEVELS.indexOf(a.level) - LEVELS.indexOf(b.level));
  return Array.from(Map.groupBy(sorted, ({ level, text }) => `${level} ${text}`).values(), own => {
    const subjects = (['group', 'topic'] as const).flatMap(kind => {
      const names = [...new Set(own.map(each => each[kind]))].filter(name => name !== '');
      return names.length === 0 ? [] : [`${kind} ${someOf(names)}`];
    });
    return { level: own[0]!.level, text: [...subjects, own[0]!.text].join(': ') };
  });
}

function summaryOf(partitions: readonly CopyProgress[]): CopySummary {
  const states = new Set(
    partitions.map(each => (each.state === 'copying' && each.isFirstCopy ? 'first copy' : each.state)),
  );
  const known = partitions.filter(({ sourceEndOffset }) => sourceEndOffset >= 0);
  const sum = (of: (each: CopyProgress) => number): number =>
    known.reduce((total, each) => total + Math.max(0, of(each)), 0);
  const copied = sum(each => diff64(each.endOffset, each.startOffset));
  const missing = sum(each => diff64(each.sourceEndOffset, each.endOffset));
  const running = partitions.filter(({ state }) => state !== 'stopped');
  const hasLag = running.length > 0 && running.every(each => !each.isFirstCopy && each.lagMs >= 0);
  return {
    state: STATES.find(state => states.has(state)) ?? 'copying',
    partitions: partitions.length,
    copiedPercent:
      known.length === 0 ? undefined : missing === 0 ? 100 : Math.floor((100 * copied) / (copied + missing)),
    lagMs: hasLag ? running.reduce((most, each) => Math.max(most, Number(each.lagMs)), 0) : undefined,
  };
}

function notesOf(mirror: string, topic: string, partitions: readonly CopyProgress[]): MirrorNote[] {
  const reasonOf = ({ reason, isUnverified }: CopyProgress): string =>
    reason ||
    (isUnverified
      ? 'unverified: compaction at the source has removed the last copied batch, so the two could not be compared'
      : '');
  const notes = [...Map.groupBy(partitions, reasonOf)].flatMap(([reason, own]) => {
    if (reason === '') return [];
    const numbers =
      own.length === partitions.length && own.length > 1
        ? 'all partitions'
        : `partition ${own.map(each => each.partition).join(', ')}`;
    const level = own[0]!.state === 'stopped' ? 'problem' : own[0]!.reason === '' ? 'info' : 'warning';
    return [{ level, topic, group: '', text: `${numbers}: ${reason}` }];
  });
  if (!notes.some(({ level }) => level === 'problem')) return notes;
  const text =
    `the copy is kept. 'odradek mirror recopy ${mirror} --topic ${topic}' deletes it, and copies the topic again. ` +
    `'odradek mirror promote ${mirror} --topic ${topic} --force' keeps it, and makes it writable`;
  return [...notes, { level: 'info', topic, group: '', text }];
}
