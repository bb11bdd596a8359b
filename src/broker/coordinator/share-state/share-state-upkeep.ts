import { diff64, min64, type Offset } from '../../../common/base/int64.ts';
import type { TimelineMap } from '../../../common/base/collections/timeline-map.ts';
import type { MetadataImage } from '../../metadata/image/metadata-image.ts';
import type { CoordinatorResult, CoordinatorShardContext } from '../runtime/coordinator-shard.ts';
import type { ShareCoordinatorConfig } from './share-coordinator-config.ts';
import type { SharePartitionState } from './share-partition-state.ts';
import type { ShareRecord } from './share-records.ts';

type Result = CoordinatorResult<void, ShareRecord>;

export interface ShareStateUpkeepOptions {
  readonly config: ShareCoordinatorConfig;
  readonly metadata: () => MetadataImage;
  /** Removes the records of this shard's partition below an offset. Throws `KafkaError`. */
  readonly deleteRecords: (offset: Offset) => void;
}

const PRUNE_KEY = 'prune';
const COLD_KEY = 'snapshot-cold-partitions';

/**
 * Keeps a partition of `__share_group_state` short. The topic is not compacted.
 *
 * The records below the last snapshots of all states are deleted from time to time. A state that does not change would
 * prevent that forever, so it gets a new snapshot once its last one is old. The states of deleted topics are removed.
 */
export class ShareStateUpkeep {
  private readonly context: CoordinatorShardContext<ShareRecord>;
  private readonly states: TimelineMap<string, SharePartitionState>;
  private readonly options: ShareStateUpkeepOptions;
  private prunedTo: Offset = 0;

  constructor(
    context: CoordinatorShardContext<ShareRecord>,
    states: TimelineMap<string, SharePartitionState>,
    options: ShareStateUpkeepOptions,
  ) {
    this.context = context;
    this.states = states;
    this.options = options;
  }

  /** Prunes at once, because topics may have been deleted while the partition had no leader. */
  onLoaded(): void {
    this.schedulePrune(0);
    this.scheduleSnapshots();
  }

  onTopicsDeleted(): void {
    this.schedulePrune(0);
  }

  private schedulePrune(delayMs: number): void {
    this.context.timer.schedule(PRUNE_KEY, delayMs, () => this.prune());
  }

  private scheduleSnapshots(): void {
    const { coldSnapshotIntervalMs } = this.options.config;
    this.context.timer.schedule(COLD_KEY, coldSnapshotIntervalMs, () => this.snapshotColdPartitions());
  }

  private prune(): Result {
    const { topics } = this.options.metadata();
    // Start at the end of the log, and lower this to the oldest snapshot that a state still needs.
    let needed: Offset = this.context.registry.latest?.epoch ?? 0;
    const visit = ({ key, snapshotOffset }: SharePartitionState): ShareRecord | undefined => {
      if (topics.topicById(key.topicId) === undefined) return { type: 'snapshot', key, value: null };
      needed = min64(needed, snapshotOffset);
      return undefined;
    };
    return this.walk(PRUNE_KEY, this.states.values(), visit, () => {
      this.deleteRecords(needed);
      this.schedulePrune(this.options.config.pruneIntervalMs);
    });
  }

  private deleteRecords(offset: Offset): void {
    if (offset <= this.prunedTo) return;
    const { logger, partition } = this.context;
    try {
      this.options.deleteRecords(offset);
      this.prunedTo = offset;
      logger.debug('deleted old records of share group state', { partition, offset });
    } catch (error) {
      logger.warn('old records of share group state are not deleted', { partition, error: String(error) });
    }
  }

  /** Writes new snapshots for states whose last one is old. Does nothing if all last snapshots were written by this. */
  private snapshotColdPartitions(): Result {
    const nowMs = this.context.runtime.clock.wallMs();
    const { coldSnapshotIntervalMs } = this.options.config;
    const visit = ({ key, value, progressMs }: SharePartitionState): ShareRecord | undefined => {
      if (diff64(nowMs, value.writeTimestamp) < coldSnapshotIntervalMs) return undefined;
      const snapshotEpoch = value.snapshotEpoch + 1;
      const times = { writeTimestamp: nowMs, progressTimestamp: progressMs };
      return { type: 'snapshot', key, value: { ...value, snapshotEpoch, ...times } };
    };
    const states = this.hasFreshState() ? this.states.values() : [][Symbol.iterator]();
    return this.walk(COLD_KEY, states, visit, () => this.scheduleSnapshots());
  }

  private hasFreshState(): boolean {
    for (const { value } of this.states.values())
      if (value.createTimestamp === value.writeTimestamp) return true;
    return false;
  }

  /**
   * Visits `states` over as many turns of the event loop as needed, and writes the records that `visit` returns. Calls
   * `onEnd` when all of them are committed.
   */
  private walk(
    timerKey: string,
    states: Iterator<SharePartitionState>,
    visit: (state: SharePartitionState) => ShareRecord | undefined,
    onEnd: () => void,
  ): Result {
    const records: ShareRecord[] = [];
    const isOver = this.context.runtime.turns.background.begin();
    do {
      const next = states.next();
      if (next.done === true) {
        const onCompleted = (code?: number): void => {
          if (code === undefined) onEnd();
        };
        return { records, response: undefined, atomic: false, onCompleted };
      }
      const record = visit(next.value);
      if (record !== undefined) records.push(record);
    } while (!isOver());
    this.context.timer.schedule(timerKey, 0, () => this.walk(timerKey, states, visit, onEnd));
    return { records, response: undefined, atomic: false };
  }
}
