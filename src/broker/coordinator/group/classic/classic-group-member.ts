import { ownCopy } from '../../../../common/base/bytes/own-copy.ts';
import type {
  JoinGroupRequest,
  JoinGroupResponse,
} from '../../../../common/protocol/messages/11-join-group.ts';
import type { SyncGroupResponse } from '../../../../common/protocol/messages/14-sync-group.ts';
import type { Input } from '../../../../common/protocol/schema.ts';
import type { TimerOperation } from '../../runtime/coordinator-shard.ts';
import type { GroupRecord } from '../records/group-records.ts';

export type JoinGroupAnswer = Input<typeof JoinGroupResponse>;
export type SyncGroupAnswer = Input<typeof SyncGroupResponse>;
export type Respond<Answer> = (answer: Answer) => void;

/** A protocol (assignment strategy) that a member supports, with its metadata for the leader. */
export type MemberProtocol = JoinGroupRequest['protocols'][number];

/** The fields of a member. Times are in ms. */
export interface ClassicGroupMemberFields {
  readonly memberId: string;
  /** `null` for a dynamic member. */
  readonly groupInstanceId: string | null;
  readonly clientId: string;
  readonly clientHost: string;
  readonly rebalanceTimeoutMs: number;
  readonly sessionTimeoutMs: number;
  readonly protocolType: string;
  /** In the member's order of preference. */
  readonly protocols: readonly MemberProtocol[];
  readonly assignment?: Buffer;
}

export const EMPTY_BYTES: Buffer = Buffer.alloc(0);

/**
 * A member of a classic group: a client that has joined, or is joining, under the member id that the coordinator gave
 * it. A static member also has a group instance id of its own choice, under which it comes back with a new member id.
 */
export class ClassicGroupMember {
  readonly memberId: string;
  readonly groupInstanceId: string | null;
  readonly clientId: string;
  readonly clientHost: string;
  readonly protocolType: string;
  rebalanceTimeoutMs: number;
  sessionTimeoutMs: number;
  protocols: readonly MemberProtocol[];
  assignment: Buffer;
  /** Whether the member has never finished a join. Its first join can expire even while it waits. */
  isNew = false;
  /** When it last sent a request; monotonic, ms. */
  heardAtMs = 0;
  /**
   * The session timer's key and operation. They are created once, because every heartbeat and commit reschedules it.
   */
  sessionTimer: { readonly key: string; readonly expire: TimerOperation<GroupRecord> } | undefined;
  /** Set while the member's JoinGroup waits. Only `ClassicGroup` may set it, because it counts the waiting members. */
  awaitingJoin: Respond<JoinGroupAnswer> | undefined;
  /** Set while the member's SyncGroup waits for the leader's. */
  awaitingSync: Respond<SyncGroupAnswer> | undefined;

  constructor(fields: ClassicGroupMemberFields) {
    this.memberId = fields.memberId;
    this.groupInstanceId = fields.groupInstanceId;
    this.clientId = fields.clientId;
    this.clientHost = fields.clientHost;
    this.rebalanceTimeoutMs = fields.rebalanceTimeoutMs;
    this.sessionTimeoutMs = fields.sessionTimeoutMs;
    this.protocolType = fields.protocolType;
    this.protocols = copyProtocols(fields.protocols);
    this.assignment = fields.assignment === undefined ? EMPTY_BYTES : ownCopy(fields.assignment);
  }

  get isStatic(): boolean {
    return this.groupInstanceId !== null;
  }

  /** Whether the member needs no heartbeat now, because its JoinGroup or SyncGroup is waiting. */
  get hasSatisfiedHeartbeat(): boolean {
    return !this.isNew && (this.awaitingJoin !== undefined || this.awaitingSync !== undefined);
  }

  /** Whether `protocols` equal the member's, in the same order and with the same metadata. */
  matches(protocols: readonly MemberProtocol[]): boolean {
    return sameProtocols(protocols, this.protocols);
  }

  /** The metadata of its protocol `name`; empty if it has none of that name. */
  metadata(name: string | undefined): Buffer {
    return this.protocols.find(protocol => protocol.name === name)?.metadata ?? EMPTY_BYTES;
  }

  /** The member's preferred protocol among `candidates`. */
  vote(candidates: ReadonlySet<string>): string | undefined {
    return this.protocols.find(protocol => candidates.has(protocol.name))?.name;
  }

  setProtocols(protocols: readonly MemberProtocol[]): void {
    this.protocols = copyProtocols(protocols);
  }
}

/** A request's buffers are views of the received frame. Without a copy, the member would keep the whole frame alive. */
export function copyProtocols(protocols: readonly MemberProtocol[]): MemberProtocol[] {
  return protocols.map(({ name, metadata }) => ({ name, metadata: ownCopy(metadata) }));
}

export function sameProtocols(a: readonly MemberProtocol[], b: readonly MemberProtocol[]): boolean {
  return (
    a.length === b.length &&
    a.every(({ name, metadata }, i) => name === b[i]!.name && metadata.equals(b[i]!.metadata))
  );
}
