import {
  type HealingOutputs,
  logHealing,
  type HealingAct,
  type HealingLevel,
} from '../../../common/base/healing.ts';
import { type Offset, sub64 } from '../../../common/base/int64.ts';
import type { TopicPartition } from '../format/topic-partition.ts';
import type { Logger, LogFields } from '../../../common/base/logger.ts';
import type { LogSegment } from './log-segment.ts';

/** Why segments are deleted. */
export interface DeletionCause {
  readonly reason: string;
  /** The setting that caused the deletion, as `key=value`. Absent if no setting did. */
  readonly setting?: string;
}

/** Logs that `segments` of the log in `directory` are deleted. They are in the order of their offsets. */
export function reportDeletion(
  logger: Logger,
  directory: string,
  segments: readonly LogSegment[],
  cause: DeletionCause,
): void {
  const bytes = segments.reduce((sum, segment) => sum + segment.writtenBytes, 0);
  if (bytes === 0) return;
  logger.info('deleting segments', {
    log: directory,
    ...cause,
    segments: segments.length,
    firstSegment: segments[0]!.baseOffset,
    lastSegment: segments.at(-1)!.baseOffset,
    bytes,
  });
}

/** Warns that another program has removed the segments with the offsets [`from`, `to`). */
export function reportRemovedStart(
  outputs: HealingOutputs,
  partition: TopicPartition,
  from: Offset,
  to: Offset,
): void {
  const message = 'the oldest segments of a log are missing: it starts later, and so will its followers';
  reportHealing(outputs, 'repair', message, { ...partition, ...offsetFields(from, to) }, 'routine');
}

/** As `logHealing`, for the topic of the partition in `evidence`. */
export function reportHealing(
  outputs: HealingOutputs,
  act: HealingAct,
  message: string,
  evidence: TopicPartition & LogFields,
  level?: HealingLevel,
): void {
  logHealing(outputs, act, { type: 'topic', name: evidence.topic }, message, evidence, level);
}

/** The offsets [`from`, `to`) as evidence. */
export function offsetFields(from: Offset, to: Offset): LogFields {
  return { firstOffset: String(from), lastOffset: String(sub64(to, 1)) };
}
