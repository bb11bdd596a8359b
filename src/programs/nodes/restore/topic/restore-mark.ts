import { crc32c } from '../../../../common/base/bytes/crc32c.ts';
import { restoredEnd, type TopicPlan } from './topic-plan.ts';

/** The value of a topic's `backup.restore.in.progress`, as JSON. It lets a later run, on any machine, continue. */
export interface RestoreMark {
  /** The name of the topic in the backup. */
  readonly topic: string;
  readonly backup: string;
  /** The time that selects the restore point; `undefined` for the last state of a backup that has ended. */
  readonly untilMs: number | undefined;
  /** The time that the operator has asked for. */
  readonly askedMs: number | undefined;
  readonly skipsDamaged: boolean;
  /** See {@link checksumOf}. */
  readonly checksum: number;
  /** Random, so that a late request of an abandoned restore cannot touch the next one. */
  readonly id: string;
}

/** Returns `undefined` for a value that no restore has written. */
export function parseMark(text: string): RestoreMark | undefined {
  try {
    const mark: RestoreMark = JSON.parse(text);
    const hasNames = [mark.topic, mark.backup].every(each => typeof each === 'string');
    return hasNames && Number.isSafeInteger(mark.untilMs ?? 0) ? mark : undefined;
  } catch {
    return undefined;
  }
}

/** Tells whether two plans have the same offsets, and the same outcomes of transactions. */
export function checksumOf({ plans, cut }: TopicPlan): number {
  const lines = plans.map(plan => {
    const { aborts = [], commits = [] } = cut.partitions.get(plan.name) ?? {};
    const ranges = [
      plan.logStartOffset,
      restoredEnd(plan),
      ...plan.gaps.flatMap(({ from, to }) => [from, to]),
    ];
    return `${plan.partition.topicId} ${ranges} ${plan.epochs.at(-1)?.epoch} ${[...aborts].sort()} ${[...commits].sort()}`;
  });
  return crc32c(Buffer.from(lines.join('\n')));
}
