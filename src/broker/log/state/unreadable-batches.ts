import type { Offset } from '../../../common/base/int64.ts';
import type { Logger } from '../../../common/base/logger.ts';
import type { LogConfig } from '../../../common/config/topic/log-config.ts';
import type { UnreadableBatch } from '../../../common/record/unreadable-batch.ts';
import type { TopicPartition } from '../format/topic-partition.ts';

/** A faulty producer may write nothing but such batches, so only this many are named for each log. */
const NAMED_MAX = 10;

interface OpenedLog {
  readonly environment: { readonly logger: Logger };
  readonly topicPartition: TopicPartition;
  readonly config: LogConfig;
  readonly logStartOffset: Offset;
}

/** Names the batches of one log whose records the broker cannot read, each once. See `UnreadableBatchError`. */
export class UnreadableBatches {
  private readonly log: OpenedLog;
  /** The last offsets of the batches that were named. */
  private named: Offset[] = [];

  constructor(log: OpenedLog) {
    this.log = log;
  }

  /** The most bytes to which a reader may decompress a batch. A batch that holds more is unreadable. */
  get maxBytes(): number {
    return this.log.config.maxDecompressedBatchBytes;
  }

  report({ firstOffset, lastOffset, reason }: UnreadableBatch): void {
    const { environment, topicPartition, logStartOffset } = this.log;
    this.named = this.named.filter(offset => offset >= logStartOffset);
    if (lastOffset < logStartOffset || this.named.length === NAMED_MAX || this.named.includes(lastOffset))
      return;
    this.named.push(lastOffset);
    environment.logger.warn(
      'a stored batch cannot be read, and consumers may stop at it. Its checksum is right, so its producer wrote it ' +
        'that way. Fix the producer, then move consumers past the batch or delete the records up to it',
      {
        ...topicPartition,
        firstOffset: String(firstOffset),
        lastOffset: String(lastOffset),
        reason,
        ...(this.named.length === NAMED_MAX && { further: 'not logged for this partition' }),
      },
    );
  }
}
