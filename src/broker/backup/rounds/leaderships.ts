import { type LeaderEpoch, max64, min64, type Offset } from '../../../common/base/int64.ts';
import { logDirectoryName } from '../../log/format/log-file-names.ts';
import type { TopicsDelta } from '../../metadata/image/topics-delta.ts';
import { InternalTopic } from '../../metadata/topic-name.ts';
import type { Partition } from '../../replication/partition/partition.ts';
import type { Clock } from '../../../common/runtime/runtime.ts';
import type { BackupWriterOptions } from '../backup-context.ts';
import { entryKey } from '../format/backup-format.ts';
import type { LedPartition } from '../upload/partition-uploader.ts';
import { isRestoring } from '../../replication/partition/restoring-log.ts';
import { RESTORE_MARK_KEY } from '../../../common/config/dynamic/dynamic-broker-keys.ts';

export interface Capture {
  readonly led: readonly LedPartition[];
  /** The wall clock when the broker last knew that it leads. All records that were committed by then are captured. */
  readonly confirmedMs: number;
  /** Whether the broker is stopping. */
  readonly isLast: boolean;
}

interface Leadership extends Pick<LedPartition, 'leaderEpoch' | 'epochStartOffset' | 'log'> {
  readonly life: LedPartition['log']['life'];
  /** The last high watermark of a leadership that has ended during the stop of the broker. */
  readonly endedAt?: Offset;
}

/**
 * Tells a round which partitions to upload. A controlled shutdown ends all leaderships before the last round, and the
 * next leader may stop too, or not exist. So the last round also uploads the partitions that were just given away.
 */
export class Leaderships {
  private readonly clock: Clock;
  private readonly broker: BackupWriterOptions;
  /** The wall clock when the broker last had its session. Without one, another broker may lead and commit more. */
  private confirmedMs: number;
  /** The leaderships since the start of the broker's stop; `undefined` before that. */
  private closing: Map<Partition, Leadership> | undefined;

  constructor(clock: Clock, broker: BackupWriterOptions) {
    this.clock = clock;
    this.broker = broker;
    this.confirmedMs = clock.wallMs();
  }

  /** Whether another broker may lead the partitions by now. A stop ends the session on purpose. */
  get isInDoubt(): boolean {
    return this.closing === undefined && !this.broker.hasSession();
  }

  beginStop(): void {
    this.confirm();
    this.closing ??= new Map();
    this.onMetadataUpdate();
  }

  /** Call it in the turn in which the replicas have taken their roles. */
  onMetadataUpdate(): void {
    if (this.closing === undefined) return;
    const current = this.current();
    for (const [hosted, leadership] of this.closing) {
      if (leadership.endedAt === undefined && !current.has(hosted))
        this.closing.set(hosted, { ...leadership, endedAt: leadership.log.highWatermark });
    }
    for (const [hosted, leadership] of current) this.closing.set(hosted, leadership);
  }

  /** Whether the changes give this broker an existing partition that it did not lead before them. */
  becomesLeader(topics: TopicsDelta): boolean {
    const { brokerId } = this.broker;
    return topics.localChanges(brokerId).electedLeaders.some(({ topicId, partitionId }) => {
      const before = topics.image.partitionById(topicId, partitionId);
      return before !== undefined && before.leader !== brokerId;
    });
  }

  /** Reads all high watermarks at one moment. */
  capture(): Capture {
    const ended = [...(this.closing ?? [])].filter(
      ([hosted, { endedAt, log, life }]) => endedAt !== undefined && hosted.log === log && log.life === life,
    );
    const led = Array.from(
      new Map([...ended, ...this.current()]),
      ([hosted, { leaderEpoch, epochStartOffset, log, life, endedAt }]) => ({
        topicId: hosted.topicId,
        partition: hosted.topicPartition.partition,
        leaderEpoch,
        epochStartOffset,
        log,
        highWatermark: endedAt === undefined ? log.highWatermark : committedUntil(leaderEpoch, endedAt, log),
        isStillLed: () =>
          log.life === life &&
          (endedAt !== undefined || (hosted.isLeader && hosted.leaderEpoch === leaderEpoch)),
      }),
    );
    return { led, confirmedMs: this.confirm(), isLast: this.closing !== undefined };
  }

  /** The names of the partitions that the metadata gives to this broker, and that have no open log here. */
  withoutLog(captured: readonly LedPartition[]): string[] {
    const keys = new Set(captured.map(entryKey));
    const names: string[] = [];
    const { topics, configs } = this.broker.metadata();
    for (const { name: topic, id: topicId, partitions } of topics.topics()) {
      if (topic === InternalTopic.REMOTE_LOG_METADATA || configs.topic(topic).has(RESTORE_MARK_KEY)) continue;
      for (const [partition, { leader }] of partitions.entries()) {
        if (leader === this.broker.brokerId && !keys.has(entryKey({ topicId, partition })))
          names.push(logDirectoryName({ topic, partition }));
      }
    }
    return names;
  }

  private confirm(): number {
    if (this.broker.hasSession()) this.confirmedMs = this.clock.wallMs();
    return this.confirmedMs;
  }

  /** The catalog is left out: a restore writes it anew from the segments in the store. */
  private current(): Map<Partition, Leadership> {
    const led = new Map<Partition, Leadership>();
    for (const hosted of this.broker.partitions()) {
      const { log, leaderEpoch, topicPartition, leaderEpochStartOffset: epochStartOffset = -1 } = hosted;
      if (!hosted.isLeader || log === undefined || isRestoring(log)) continue;
      if (topicPartition.topic !== InternalTopic.REMOTE_LOG_METADATA)
        led.set(hosted, { leaderEpoch, epochStartOffset, log, life: log.life });
    }
    return led;
  }
}

/**
 * The end of the committed records of a leadership that has ended at the high watermark `endedAt`. The log follows its
 * next leader since then. That leader's high watermark can be lower at first, and its records belong in its own entry.
 */
function committedUntil(leaderEpoch: LeaderEpoch, endedAt: Offset, log: Leadership['log']): Offset {
  const next = log.epochEntries.find(({ epoch }) => epoch > leaderEpoch);
  return min64(max64(log.highWatermark, endedAt), next?.startOffset ?? log.logEndOffset);
}
