import { invariant } from '../../../common/base/assert.ts';
import { sameList } from '../../../common/base/collections/lists.ts';
import type { LeaderEpoch } from '../../../common/base/int64.ts';
import type { Uuid } from '../../../common/base/uuid.ts';
import { Condition } from '../../../common/protocol/broker-health.ts';
import {
  type MetadataRecordData,
  type MetadataRecordOf,
  metadataRecord,
} from '../../metadata/records/metadata-record.ts';
import { metadataVersionSupports } from '../../metadata/metadata-version.ts';
import {
  emptyPartitionChange,
  LeaderRecoveryState,
  NO_LEADER,
  NO_LEADER_CHANGE,
  type PartitionRegistration,
} from '../../metadata/image/partition-registration.ts';
import { recordVersionAt } from '../../metadata/records/record-levels.ts';
import { completedReassignment } from './partition-reassignment.ts';

/**
 * The election type. `ONLINE`: keep the leader if possible, else elect a replica with all acknowledged records.
 * `PREFERRED`: elect the first replica if it may lead and is not failing, else as `ONLINE`. `UNCLEAN`: as `ONLINE`,
 * falling back to any live replica.
 */
export type Election = 'ONLINE' | 'PREFERRED' | 'UNCLEAN';

/** An election in which no replica is known to have all acknowledged records. */
export interface LastResort {
  readonly partitionId: number;
  /** The epoch in which the partition has no leader. It is the next one if this change takes the leader away. */
  readonly leaderEpoch: LeaderEpoch;
  /** The last known leader, which is up. `undefined` in an unclean election among `candidates`. */
  readonly lastLeader: number | undefined;
  /** Whether the last leader is still in the ISR, so that it leads if it is the only candidate. */
  readonly isInSync: boolean;
  readonly replicas: readonly number[];
  /** The number of replicas that have each committed record, at least. */
  readonly minInSync: number;
  readonly isAcceptable: (brokerId: number) => boolean;
  readonly conditionOf: (brokerId: number) => number;
  /** The log directory of each of `replicas`. */
  readonly directories: readonly Uuid[];
  /** See {@link PartitionChangeBuilder.uncleanCandidates}. There are none in a clean election. */
  readonly candidates: readonly number[];
}

export interface PartitionChangeOptions {
  readonly metadataVersion: number;
  /** Whether `eligible.leader.replicas.version` is above 0. */
  readonly eligibleLeaderReplicas: boolean;
  /** `min.insync.replicas` of the topic. */
  readonly minInsyncReplicas: number;
  readonly election: Election;
  /** Whether a broker may lead: it is not fenced, not shutting down, and the directory of its replica is online. */
  readonly isAcceptableLeader: (brokerId: number, directory: Uuid | undefined) => boolean;
  /** The {@link Condition} of a replica. Default: healthy. */
  readonly conditionOf?: (brokerId: number, partitionId: number, directory: Uuid | undefined) => number;
  /** Whether automatic replacement is adding this replica. Default: it is not. */
  readonly isReplacement?: (brokerId: number, topicId: Uuid, partitionId: number) => boolean;
  /** Chooses the leader of a last resort; `undefined` for none yet. Default: the last leader or first candidate. */
  readonly chooseLastResort?: ((resort: LastResort) => number | undefined) | undefined;
  /** The log directory of a replica that is new on a broker. */
  readonly defaultDirectory: (brokerId: number) => Uuid;
}

/**
 * Makes the record that takes a partition from its present state to the one wanted, and elects a leader if the present
 * one cannot stay (KIP-966):
 *
 * ```
 * the leader stays             while it is in the ISR and acceptable
 * else from the ISR            the healthiest acceptable one; of equals, the first in the order of the replicas
 * else from the ELR            when the ISR is empty (eligible leader replicas hold all below the high watermark):
 *                              ISR = that one
 * else the last resort         when ISR and ELR are empty because their disks may have lost records: the last known
 *                              leader, or a replica that continues its log. ISR = that one, recovery state RECOVERING
 * else unclean, if allowed     the acceptable replica with the best log, once they have reported theirs: likewise
 * else nobody                  leader -1
 * ```
 *
 * A replica that leaves an ISR which goes below `min.insync.replicas` becomes eligible, as nothing is acknowledged from
 * then on. Without the feature the last member of an ISR never leaves it. A reassignment whose new replicas are in the
 * ISR is completed by the next partition change. The leader epoch grows with each election, and when a replica is
 * taken away from the partition, so that it is fenced.
 */
export class PartitionChangeBuilder {
  private readonly partition: PartitionRegistration;
  private readonly topicId: Uuid;
  private readonly partitionId: number;
  private readonly options: PartitionChangeOptions;
  private movedDirectories: ReadonlyMap<number, Uuid> = NOWHERE;
  private targetIsr: readonly number[];
  private targetElr: readonly number[];
  private targetReplicas: readonly number[];
  private targetAdding: readonly number[];
  private targetRemoving: readonly number[];
  private targetRecoveryState: number;
  private uncleanShutdown = NOBODY;
  private emptyReplica: number | undefined;
  private successors: readonly number[] = [];

  constructor(
    topicId: Uuid,
    partitionId: number,
    partition: PartitionRegistration,
    options: PartitionChangeOptions,
  ) {
    this.topicId = topicId;
    this.partitionId = partitionId;
    this.partition = partition;
    this.options = options;
    this.targetIsr = partition.isr;
    this.targetElr = partition.elr;
    this.targetReplicas = partition.replicas;
    this.targetAdding = partition.addingReplicas;
    this.targetRemoving = partition.removingReplicas;
    this.targetRecoveryState = partition.leaderRecoveryState;
  }

  withIsr(isr: readonly number[]): this {
    this.targetIsr = isr;
    return this;
  }

  /** The ISR without the brokers that must go. */
  removeFromIsr(gone: (brokerId: number) => boolean): this {
    this.targetIsr = this.targetIsr.filter(id => !gone(id));
    return this;
  }

  withRecoveryState(state: number): this {
    this.targetRecoveryState = state;
    return this;
  }

  /** Sets the replicas, and which of them are being added and removed. */
  withReplicas(replicas: readonly number[], adding: readonly number[], removing: readonly number[]): this {
    this.targetReplicas = replicas;
    this.targetAdding = adding;
    this.targetRemoving = removing;
    return this;
  }

  /** The replica of the broker is in this directory. */
  withDirectory(brokerId: number, directory: Uuid): this {
    this.movedDirectories = new Map([...this.movedDirectories, [brokerId, directory]]);
    return this;
  }

  /** Marks brokers that stopped without flushing. They may have lost records, so they are not eligible either. */
  withUncleanShutdown(brokerIds: Iterable<number>): this {
    this.uncleanShutdown = new Set(brokerIds);
    return this;
  }

  /** Marks a replica that restarts empty. It must not lead, unless it is the only replica. */
  withEmptyReplica(brokerId: number): this {
    this.emptyReplica = brokerId;
    return this.withUncleanShutdown([brokerId]);
  }

  /**
   * Replaces the leader by the first of `brokerIds` that has all acknowledged records and may lead, if there is one.
   */
  withSuccessors(brokerIds: readonly number[]): this {
    this.successors = brokerIds;
    return this;
  }

  /** The replica's directory after the change; `undefined` for a broker that had no replica before. */
  directoryOf(brokerId: number): Uuid | undefined {
    const { partition, movedDirectories } = this;
    return movedDirectories.get(brokerId) ?? partition.directories[partition.replicas.indexOf(brokerId)];
  }

  /** The replicas that an unclean election can choose from; none in another type of election. */
  uncleanCandidates(): number[] {
    if (this.options.election !== 'UNCLEAN') return [];
    return this.targetReplicas.filter(
      id => !this.uncleanShutdown.has(id) && this.isAcceptable(id) && !this.isUnfinishedCopy(id),
    );
  }

  /** `undefined` if nothing changes. */
  build(): MetadataRecordOf<'PartitionChangeRecord'> | undefined {
    const { partition, options } = this;
    this.completeReassignment();
    this.populateElr();
    const { leader, unclean } = this.elect();
    invariant(leader === NO_LEADER || this.targetIsr.includes(leader), 'R4', 'a leader is outside its ISR');
    const change = emptyPartitionChange(this.topicId, this.partitionId);
    let changed = false;
    const set = (fields: Partial<MetadataRecordData<'PartitionChangeRecord'>>): void => {
      Object.assign(change, fields);
      changed = true;
    };
    if (leader !== partition.leader) set({ leader });
    if (!sameList(this.targetIsr, partition.isr)) set({ isr: [...this.targetIsr] });
    if (change.leader === NO_LEADER_CHANGE && this.mustFenceReplicas()) set({ leader: partition.leader });
    if (metadataVersionSupports.eligibleLeaderReplicas(options.metadataVersion)) {
      const lastKnown = this.lastKnownLeader(leader);
      if (!sameList(this.targetElr, partition.elr)) set({ eligibleLeaderReplicas: [...this.targetElr] });
      if (!sameList(lastKnown, partition.lastKnownElr)) set({ lastKnownElr: [...lastKnown] });
    }
    const recoveryState = unclean ? LeaderRecoveryState.RECOVERING : this.targetRecoveryState;
    if (recoveryState !== partition.leaderRecoveryState) set({ leaderRecoveryState: recoveryState });
    if (!sameList(this.targetReplicas, partition.replicas)) set({ replicas: [...this.targetReplicas] });
    if (!sameList(this.targetAdding, partition.addingReplicas))
      set({ addingReplicas: [...this.targetAdding] });
    if (!sameList(this.targetRemoving, partition.removingReplicas)) {
      set({ removingReplicas: [...this.targetRemoving] });
    }
    if (metadataVersionSupports.directoryAssignment(options.metadataVersion)) {
      const directories = this.targetDirectories();
      if (!sameList(directories, partition.directories)) set({ directories: [...directories] });
    }
    if (!changed) return undefined;
    return metadataRecord(
      'PartitionChangeRecord',
      change,
      recordVersionAt('PartitionChangeRecord', options.metadataVersion),
    );
  }

  private completeReassignment(): void {
    const completed = completedReassignment({
      replicas: this.targetReplicas,
      adding: this.targetAdding,
      removing: this.targetRemoving,
      isr: this.targetIsr,
    });
    if (completed === undefined) return;
    this.withReplicas(completed.replicas, [], []);
    this.targetIsr = completed.isr;
  }

  /** Replicas that leave the ISR stay eligible while the ISR is below `min.insync.replicas`. */
  private populateElr(): void {
    const { partition } = this;
    if (!this.options.eligibleLeaderReplicas) {
      this.targetElr = [];
      if (this.targetIsr.length === 0) this.targetIsr = partition.isr;
      return;
    }
    if (this.hasEnoughInSync()) {
      this.targetElr = [];
      return;
    }
    const isEligible = (id: number): boolean =>
      !this.targetIsr.includes(id) && !this.uncleanShutdown.has(id) && this.targetReplicas.includes(id);
    if (partition.elr.length === 0 && sameList(this.targetIsr, partition.isr)) return;
    this.targetElr = [...new Set([...partition.elr, ...partition.isr])].filter(isEligible);
  }

  private hasEnoughInSync(): boolean {
    return this.targetIsr.length >= this.minInSync();
  }

  private minInSync(): number {
    return Math.min(this.options.minInsyncReplicas, this.targetReplicas.length);
  }

  private elect(): { readonly leader: number; readonly unclean: boolean } {
    const { partition, options } = this;
    const successor = this.successors.find(id => this.mayLead(id));
    if (successor !== undefined) return this.elected(successor);
    const preferred = this.targetReplicas[0];
    if (options.election === 'PREFERRED' && preferred !== undefined && this.mayLead(preferred)) {
      if (this.conditionOf(preferred) < Condition.FAILING) return this.electInSync(preferred);
    }
    if (partition.leader !== NO_LEADER && this.mayLead(partition.leader))
      return this.elected(partition.leader);
    const clean = this.healthiest(this.targetReplicas.filter(id => this.mayLead(id)));
    return this.electInSync(clean);
  }

  /** Elects `clean`, which counts as having all acknowledged records, or else the leader of a last resort. */
  private electInSync(clean: number | undefined): { readonly leader: number; readonly unclean: boolean } {
    if (clean !== undefined && !this.isLastInSyncInDoubt()) return this.elected(clean);
    const leader = this.lastResort(clean ?? this.returnedLastLeader());
    if (leader === undefined) return { leader: NO_LEADER, unclean: false };
    return leader === clean ? this.elected(leader) : this.electedUncleanly(leader);
  }

  /**
   * Without the ELR, the last member of the ISR stays in it even if it loses its disk. If it returns while an unclean
   * election waits for reports, its log is compared too.
   */
  private isLastInSyncInDoubt(): boolean {
    return !this.options.eligibleLeaderReplicas && this.partition.leader === NO_LEADER;
  }

  /** The last known leader, if it is up and both the ISR and the ELR are empty. */
  private returnedLastLeader(): number | undefined {
    const lastKnown = this.keptLastKnown();
    if (!this.options.eligibleLeaderReplicas || lastKnown.length !== 1) return undefined;
    if (this.targetIsr.length > 0 || this.targetElr.length > 0) return undefined;
    return lastKnown.find(id => this.targetReplicas.includes(id) && this.isAcceptable(id));
  }

  private lastResort(lastLeader: number | undefined): number | undefined {
    const { chooseLastResort } = this.options;
    const candidates = this.uncleanCandidates();
    const first = lastLeader ?? candidates[0];
    if (chooseLastResort === undefined || first === undefined) return first;
    return chooseLastResort({
      partitionId: this.partitionId,
      leaderEpoch: this.partition.leaderEpoch + (this.partition.leader === NO_LEADER ? 0 : 1),
      lastLeader,
      isInSync: this.targetIsr.includes(first),
      replicas: this.targetReplicas,
      minInSync: this.minInSync(),
      isAcceptable: id => this.isAcceptable(id),
      conditionOf: id => this.conditionOf(id),
      directories: this.targetDirectories(),
      candidates,
    });
  }

  /** Such a replica exists only because of healing, and may be empty. Its election would discard the real copies. */
  private isUnfinishedCopy(id: number): boolean {
    return (
      this.targetAdding.includes(id) &&
      this.options.isReplacement?.(id, this.topicId, this.partitionId) === true
    );
  }

  /** Whether the replica has all acknowledged records and may lead. */
  private mayLead(id: number): boolean {
    const { targetIsr } = this;
    const complete = targetIsr.length > 0 ? targetIsr.includes(id) : this.targetElr.includes(id);
    return complete && this.isAcceptable(id);
  }

  private healthiest(ids: readonly number[]): number | undefined {
    if (ids.length < 2) return ids[0];
    const conditions = ids.map(id => this.conditionOf(id));
    return ids[conditions.indexOf(Math.min(...conditions))];
  }

  private conditionOf(id: number): number {
    return this.options.conditionOf?.(id, this.partitionId, this.directoryOf(id)) ?? Condition.HEALTHY;
  }

  private isAcceptable(id: number): boolean {
    return this.options.isAcceptableLeader(id, this.directoryOf(id));
  }

  private elected(leader: number): { leader: number; unclean: false } {
    if (this.targetIsr.length === 0) {
      this.targetIsr = [leader];
      this.targetElr = this.hasEnoughInSync() ? [] : this.targetElr.filter(id => id !== leader);
    }
    return { leader, unclean: false };
  }

  /** Resets the ISR to the new leader alone, since that leader may lack records that others have. */
  private electedUncleanly(leader: number): { leader: number; unclean: true } {
    this.targetIsr = [leader];
    this.targetElr = [];
    return { leader, unclean: true };
  }

  /**
   * Whether the change needs a new leader epoch. The new epoch fences a removed replica. Before metadata.version 12,
   * brokers also relied on a new epoch for each ISR shrink.
   */
  private mustFenceReplicas(): boolean {
    const { partition } = this;
    if (!containsAll(this.targetReplicas, partition.replicas)) return true;
    const shrinks = !containsAll(this.targetIsr, partition.isr);
    return shrinks && metadataVersionSupports.leaderEpochBumpOnIsrShrink(this.options.metadataVersion);
  }

  /** The fallback leader for when ISR and ELR are empty. It is kept from when the ISR empties until the next leader. */
  private lastKnownLeader(newLeader: number): readonly number[] {
    const { partition } = this;
    if (newLeader !== NO_LEADER || !this.options.eligibleLeaderReplicas) return [];
    if (this.targetIsr.length > 0 || partition.isr.length === 0) return this.keptLastKnown();
    return [partition.leader !== NO_LEADER ? partition.leader : partition.isr[0]!];
  }

  private keptLastKnown(): readonly number[] {
    const { lastKnownElr } = this.partition;
    if (this.emptyReplica === undefined || this.targetReplicas.length === 1) return lastKnownElr;
    return lastKnownElr.filter(id => id !== this.emptyReplica);
  }

  private targetDirectories(): readonly Uuid[] {
    const { partition, movedDirectories } = this;
    if (this.targetReplicas === partition.replicas && movedDirectories.size === 0)
      return partition.directories;
    return this.targetReplicas.map(id => this.directoryOf(id) ?? this.options.defaultDirectory(id));
  }
}

const NOBODY: ReadonlySet<number> = new Set();
const NOWHERE: ReadonlyMap<number, Uuid> = new Map();

function containsAll(list: readonly number[], part: readonly number[]): boolean {
  return list === part || part.every(id => list.includes(id));
}
