import type { UnifiedLog } from '../../log/unified-log.ts';
import type { MetadataImage } from '../../metadata/image/metadata-image.ts';
import { InternalTopic } from '../../metadata/topic-name.ts';
import { surveyMs, type TierContext } from './tier-context.ts';

/**
 * An old checkpoint can let a log that is not tiered start below its first segment, where the tier has nothing. The
 * start of such a log rises, unless the store has older records: the metadata and the catalog may both be too old.
 */
export class UntieredStart {
  private readonly context: TierContext;
  /** The monotonic time before which the store is not asked again about a log. */
  private readonly nextLookMs = new WeakMap<UnifiedLog, number>();

  constructor(context: TierContext) {
    this.context = context;
  }

  /** Never rejects. */
  async look(log: UnifiedLog, image: MetadataImage): Promise<void> {
    const { context } = this;
    const { catalog, store, runtime, logger } = context;
    const { topicId, config, logStartOffset, localLogStartOffset, life } = log;
    if (topicId === undefined || log.isOffline || config.unreadableKeys.length > 0) return;
    const partition = { topicId, ...log.topicPartition };
    const hasCatalog = image.topics.topic(InternalTopic.REMOTE_LOG_METADATA) !== undefined;
    const listed = catalog.of(partition)?.segments ?? (hasCatalog ? undefined : []);
    if (listed === undefined || listed.some(({ startOffset }) => startOffset < localLogStartOffset)) return;
    if (runtime.clock.monotonicMs() < (this.nextLookMs.get(log) ?? 0)) return;
    this.nextLookMs.set(log, runtime.clock.monotonicMs() + surveyMs(context));
    try {
      let isCorrupt = false;
      const onCorrupt = (): void => {
        isCorrupt = true;
      };
      const stored = await store.list(partition, () => undefined, onCorrupt);
      const older = stored.filter(
        each => each.startOffset < localLogStartOffset && each.endOffset >= logStartOffset,
      );
      if (isCorrupt || (older.length > 0 && !older.every(await context.readDeletions()))) {
        logger.warn(
          'the store has older records of a topic that is not tiered: set remote.storage.enable=true to serve them',
          { ...log.topicPartition },
        );
      } else if (log.life === life && !log.config.remoteStorageEnable) {
        log.maybeIncrementLogStartOffset(localLogStartOffset, 'the tier has no older segment');
      }
    } catch {
      // A later look tries again. The store and the log directory report their own failures.
    }
  }
}
