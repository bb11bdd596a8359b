import type { LogEnd, WantedLog } from '../../../common/protocol/broker-health.ts';
import type { UnifiedLog } from '../../log/unified-log.ts';
import type { TopicsImage } from '../../metadata/image/topics-image.ts';

/** The most leader epochs that are told of one log. */
const EPOCHS_MAX = 16;
const OFFLINE = { endOffset: -1, highWatermark: -1, isCut: false, epochs: [], hasAllConfirmed: false };

/**
 * Answers the controller's question for the logs of partitions without a leader. A partition is left out until this
 * broker has applied the leader epoch of the question, because its log can change until then.
 */
export function logEndsOf(
  wanted: readonly WantedLog[],
  topics: TopicsImage,
  logOf: (topic: string, partition: number) => UnifiedLog | undefined,
  areEmptyLogsComplete: boolean,
): LogEnd[] {
  return wanted.flatMap((each): LogEnd[] => {
    const topic = topics.topicById(each.topicId);
    if (topic?.partitions[each.partition]?.leaderEpoch !== each.leaderEpoch) return [];
    const log = logOf(topic.name, each.partition);
    if (log === undefined || log.isOffline) return [{ ...each, ...OFFLINE }];
    const { stagedEndOffset: endOffset, highWatermark } = log;
    const isCut = log.completeness.lacksCommittedRecords;
    // The log of a new partition has no token yet, or even no folder.
    const hasAllConfirmed = log.completeness.hasAllConfirmed || (endOffset === 0 && areEmptyLogsComplete);
    // A leader notes its epoch before it has a record of it.
    const epochs = log.epochEntries.filter(({ startOffset }) => startOffset < endOffset).slice(-EPOCHS_MAX);
    return [{ ...each, endOffset, highWatermark, isCut, epochs, hasAllConfirmed }];
  });
}
