import type { LeaderEpoch, Offset, Timestamp } from '../../common/base/int64.ts';
import type { FetchDataInfo } from '../log/read/fetch-data-info.ts';
import type { FetchIsolation } from '../log/state/read-limit.ts';
import type { Partition } from '../replication/partition/partition.ts';
import type { PartitionProgress, PartitionWatcher } from '../replication/partition/partition-waits.ts';
import type { ReplicaManager } from '../replication/replica-manager.ts';
import type { ShareLog, ShareLogEvent, ShareLogs, ShareTopicPartition } from './share-log.ts';
import { isInOlderSegment } from '../replication/fetch/available-bytes.ts';

/** Gives share groups the logs of the partitions that this broker leads. */
export class ReplicaShareLogs implements ShareLogs {
  private readonly replicaManager: ReplicaManager;

  constructor(replicaManager: ReplicaManager) {
    this.replicaManager = replicaManager;
  }

  open({ topic, partition: index }: ShareTopicPartition): ShareLog {
    const partition = this.replicaManager.partitionOrThrow({ topic, partition: index });
    partition.leaderLog().readers.readLimit?.checkOpen?.();
    return new ReplicaShareLog(partition);
  }
}

class ReplicaShareLog implements ShareLog, PartitionWatcher {
  readonly unreadable: ShareLog['unreadable'];
  private readonly partition: Partition;
  private listener: ((event: ShareLogEvent) => void) | undefined;

  constructor(partition: Partition) {
    this.partition = partition;
    this.unreadable = partition.leaderLog().unreadable;
  }

  get leaderEpoch(): LeaderEpoch | undefined {
    const { partition } = this;
    return partition.isLeader && !partition.isOffline ? partition.leaderEpoch : undefined;
  }

  get logStartOffset(): Offset {
    return this.partition.leaderLog().logStartOffset;
  }

  get logEndOffset(): Offset {
    return this.partition.leaderLog().logEndOffset;
  }

  get epochs(): ShareLog['epochs'] {
    return this.partition.leaderLog().epochEntries;
  }

  get lossEpochs(): ShareLog['lossEpochs'] {
    return this.partition.leaderLog().completeness.lossEpochs;
  }

  endOffset(isolation: FetchIsolation): Offset {
    return this.partition.leaderLog().upperBound(isolation);
  }

  refreshEnd(): Promise<void> | undefined {
    return this.partition.leaderLog().readers.readLimit?.refresh();
  }

  read(offset: Offset, maxBytes: number, isolation: FetchIsolation, minOneMessage: boolean): FetchDataInfo {
    return this.partition.leaderLog().read(offset, maxBytes, isolation, minOneMessage);
  }

  isInOlderSegment(data: FetchDataInfo, isolation: FetchIsolation): boolean {
    return isInOlderSegment(this.partition.leaderLog(), data, this.endOffset(isolation));
  }

  async offsetForTimestamp(timestamp: Timestamp): Promise<Offset | undefined> {
    return (await this.partition.leaderLog().fetchOffsetByTimestamp(timestamp))?.offset;
  }

  listen(listener: (event: ShareLogEvent) => void): void {
    this.listener = listener;
    this.partition.watch(this, false);
  }

  onPartitionProgress(progress: PartitionProgress): void {
    if (progress === 'highWatermark') this.listener?.('records');
    else if (progress === 'role') this.listener?.('role');
  }

  close(): void {
    this.listener = undefined;
    this.partition.unwatch(this);
  }
}
