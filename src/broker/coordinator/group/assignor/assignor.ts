import type { Uuid } from '../../../../common/base/uuid.ts';
import type { Steps } from '../../runtime/coordinator-shard.ts';
import type { Assignment } from './assignment.ts';

/** A member as input for an assignor. */
export interface AssignorMember {
  readonly memberId: string;
  readonly instanceId: string | null;
  /** Topics that exist, and to which the member subscribes. */
  readonly topicIds: ReadonlySet<Uuid>;
  /** The member's part of the last target assignment. */
  readonly assignment: Assignment;
}

export interface AssignorInput {
  /** In the order of `hashOrder`. */
  readonly members: readonly AssignorMember[];
  /** Whether all members subscribe to the same topics. */
  readonly isHomogeneous: boolean;
  /** The partition count of each topic that a member subscribes to. */
  readonly partitionCounts: ReadonlyMap<Uuid, number>;
  /** Absent if no member has a rack. */
  readonly racks?: Racks | undefined;
}

/** The racks of members (`client.rack`) and of replicas (`broker.rack`). */
export interface Racks {
  /** By member id, for the members that have a rack. */
  readonly ofMembers: ReadonlyMap<string, string>;
  ofReplicas(topicId: Uuid, partition: number): readonly string[];
}

/**
 * Decides which member gets which partition: a pure function. Without racks it is the same as the assignor of that
 * name in Apache Kafka 4.4. A member that is missing in the result gets nothing.
 */
export type Assignor = (input: AssignorInput) => Steps<ReadonlyMap<string, Assignment>>;
