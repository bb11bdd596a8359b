import { crc32c } from '../../../common/base/bytes/crc32c.ts';
import { PRODUCER_MASK_MAX } from '../../../common/record/foreign-producer.ts';
import { restoredEnd, type TopicPlan } from './topic-plan.ts';

/** A run continues only a log of its own format. Logs without one have markers in their gaps, and no transactions. */
export const LOG_FORMAT = 2;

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
  /** See {@link LOG_FORMAT}. */
  readonly format: number | undefined;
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

/** The mask of a restore's producer ids. It is as random as the mark's id, and the same in every run. */
export function producerMaskOf(mark: string): number {
  return 1 + ((crc32c(Buffer.from(mark)) >>> 0) % PRODUCER_MASK_MAX);
}

/**
 * Tells whether two plans have the same offsets, and the same outcomes of transactions. It covers the format, so that
 * earlier releases refuse to continue.
 */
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
  return crc32c(Buffer.from([LOG_FORMAT, ...lines].join('\n')));
}
