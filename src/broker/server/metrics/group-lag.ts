import { diff64, type Offset } from '../../../common/base/int64.ts';
import { type TopicPartition, topicPartitionKey } from '../../log/format/topic-partition.ts';
import { Errors } from '../../../common/protocol/errors.ts';
import type { Timer } from '../../../common/runtime/runtime.ts';
import { EndOffsetReader } from '../../channels/coordinators/end-offset-reader.ts';
import type { BrokerServices } from '../services/broker-services.ts';
import { EndOffsetHistory } from './end-offset-history.ts';

const PERIOD_MS = 5_000;
const ANSWER_TIMEOUT_MS = 4_000;
const ANSWER_MAX_BYTES = 16 * 1024 * 1024;
/** The most partitions to track end offsets for. No lag is reported for further partitions. */
const PARTITIONS_MAX = 50_000;

/** How far a group, or a share group, is behind in a partition. */
export interface Lag {
  readonly records: number;
  /** The age of the group's next record; 0 if there is none. */
  readonly seconds: number;
}

/**
 * Tracks the lag of this broker's groups. It follows the end offsets of all partitions with committed offsets: from
 * local replicas, or else by asking the leaders every few seconds.
 */
export class GroupLag {
  private readonly broker: BrokerServices;
  private readonly endOffsets: EndOffsetReader;
  private histories = new Map<string, EndOffsetHistory>();
  private timer: Timer | undefined;
  private isClosed = false;

  constructor(broker: BrokerServices) {
    this.broker = broker;
    const limits = { timeoutMs: ANSWER_TIMEOUT_MS, maxFrameBytes: ANSWER_MAX_BYTES };
    this.endOffsets = new EndOffsetReader(
      broker.openLeaderChannel('group-lag', limits),
      broker.replicaManager,
    );
  }

  start(): void {
    const again = (): void => {
      if (!this.isClosed) this.timer = this.broker.runtime.timers.after(PERIOD_MS, () => this.start());
    };
    this.sample().then(again, (error: unknown) => {
      this.broker.logger.warn('the lag of groups cannot be determined', { error: String(error) });
      again();
    });
  }

  close(): void {
    this.isClosed = true;
    this.timer?.cancel();
    this.endOffsets.close();
  }

  /** Returns the lag of a group that has committed `offset`; `undefined` if the end of the partition is not known. */
  lagOf(topicPartition: TopicPartition, offset: Offset): Lag | undefined {
    const history = this.histories.get(topicPartitionKey(topicPartition));
    const end = this.localEnd(topicPartition) ?? history?.latest;
    if (end === undefined) return undefined;
    const records = Math.max(0, diff64(end, offset));
    if (records === 0) return { records, seconds: 0 };
    const nowMs = this.broker.runtime.clock.monotonicMs();
    const appendedMs = history?.appendedMs(offset) ?? nowMs;
    return { records, seconds: (nowMs - appendedMs) / 1_000 };
  }

  private localEnd({ topic, partition }: TopicPartition): Offset | undefined {
    return this.broker.replicaManager.partition(topic, partition)?.log?.knownVisibleEnd;
  }

  /** Records the current end offsets. */
  async sample(): Promise<void> {
    const { runtime, metadata } = this.broker;
    const { topics } = metadata();
    const histories = new Map<string, EndOffsetHistory>();
    const elsewhere: TopicPartition[] = [];
    const isOver = runtime.turns.metrics.begin();
    for (const partitions of this.partitions()) {
      for (const { topic, partition } of partitions) {
        const topicPartition = { topic, partition };
        const key = topicPartitionKey(topicPartition);
        const exists = topics.partition(topic, partition) !== undefined;
        if (!exists || histories.has(key) || histories.size >= PARTITIONS_MAX) continue;
        const history = this.histories.get(key) ?? new EndOffsetHistory();
        histories.set(key, history);
        const end = this.localEnd(topicPartition);
        if (end !== undefined) history.add(end, runtime.clock.monotonicMs());
        else elsewhere.push(topicPartition);
      }
      if (isOver()) await runtime.turns.metrics.next();
    }
    this.histories = histories;
    // A leader that does not answer is asked again the next time.
    await this.endOffsets.read(elsewhere, (partition, { errorCode, offset }) => {
      if (errorCode === Errors.NONE)
        histories.get(topicPartitionKey(partition))?.add(offset, runtime.clock.monotonicMs());
    });
  }

  /** The partitions whose offsets are not overdue, one list per group; then those of share groups, one by one. */
  private *partitions(): Iterable<readonly TopicPartition[]> {
    const { groupCoordinator, shareCoordinator, metadata } = this.broker;
    for (const { offsets } of groupCoordinator.groupOffsets())
      yield offsets.filter(({ isOverdue }) => !isOverdue);
    for (const { topicId, partition } of shareCoordinator.startOffsets()) {
      const topic = metadata().topics.byId.get(topicId)?.name;
      if (topic !== undefined) yield [{ topic, partition }];
    }
  }
}
