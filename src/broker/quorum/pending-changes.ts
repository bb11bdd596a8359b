import { max64, type Offset, sub64 } from '../../common/base/int64.ts';
import type { Uuid } from '../../common/base/uuid.ts';
import { NO_LEADER_CHANGE } from '../metadata/image/partition-registration.ts';
import type { MetadataLoader } from '../metadata/loader/metadata-loader.ts';
import { decodeIfOfType } from '../metadata/records/metadata-record-serde.ts';
import type { RaftDriver } from '../raft/driver/raft-driver.ts';

/** The changes of leaders and replicas that are in this node's metadata log, and not applied yet. */
export class PendingChanges {
  private readonly raft: Pick<RaftDriver, 'undeliveredBatches'>;
  private readonly loader: Pick<MetadataLoader, 'lastReadOffset'>;
  /** The last offset of the batch with the change, by topic id and partition. */
  private readonly offsets = new Map<string, Offset>();
  private readonly scanned = new WeakSet<object>();

  constructor(raft: PendingChanges['raft'], loader: PendingChanges['loader']) {
    this.raft = raft;
    this.loader = loader;
  }

  /**
   * The offset of the partition's latest pending change. Each batch is decoded once, when it is first needed. If the
   * node is so far behind that some pending batches are not in memory, these count as a change of every partition.
   */
  offsetOf(topicId: Uuid, partition: number): Offset | undefined {
    const batches = this.raft.undeliveredBatches;
    const { lastReadOffset } = this.loader;
    if (batches.length === 0 && this.offsets.size > 0) this.offsets.clear();
    for (let at = batches.length - 1; at >= 0 && !this.scanned.has(batches[at]!); at--) {
      const batch = batches[at]!;
      this.scanned.add(batch);
      if (batch.lastOffset > lastReadOffset)
        for (const value of batch.records) this.note(value, batch.lastOffset);
    }
    const offset = this.offsets.size === 0 ? undefined : this.offsets.get(`${topicId}-${partition}`);
    const lastUnseen = batches.length === 0 ? -1 : sub64(batches[0]!.baseOffset, 1);
    const latest = max64(offset ?? -1, lastUnseen);
    return latest > lastReadOffset ? latest : undefined;
  }

  private note(value: Buffer, offset: Offset): void {
    const change = decodeIfOfType(value, 'PartitionChangeRecord');
    if (change === undefined || (change.leader === NO_LEADER_CHANGE && change.replicas === null)) return;
    const key = `${change.topicId}-${change.partitionId}`;
    if (offset > (this.offsets.get(key) ?? -1)) this.offsets.set(key, offset);
  }
}
