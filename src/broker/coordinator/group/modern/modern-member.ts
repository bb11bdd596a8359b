/**
 * How far a member has followed the target assignment.
 *
 * | state      | the member                                             | leaves it when                          |
 * |------------|--------------------------------------------------------|-----------------------------------------|
 * | STABLE     | has what the target of its epoch gives it              | there is a later target                 |
 * | UNREVOKED  | has been told to give partitions up; its epoch stays   | it no longer reports them, or is fenced |
 * | UNRELEASED | is in the target's epoch, waits for partitions         | they are free, or there is a new target |
 * | UNKNOWN    | has been written by a later version of Kafka           | it rejoins without partitions           |
 */
export const MemberState = { STABLE: 0, UNREVOKED: 1, UNRELEASED: 2, UNKNOWN: 127 } as const;
export type MemberState = (typeof MemberState)[keyof typeof MemberState];

/** The state for the number in a stored record. */
export function memberStateOf(stored: number): MemberState {
  return stored >= 0 && stored <= MemberState.UNRELEASED ? (stored as MemberState) : MemberState.UNKNOWN;
}

/** The member epoch of a request that leaves the group, and of a member that is being removed. */
export const LEFT = -1;
/** The member epoch of a static member that leaves and will be back within its session timeout. */
export const LEFT_FOR_A_WHILE = -2;

/** The fields that members of consumer, share and streams groups have in common. */
export interface ModernMember {
  readonly memberId: string;
  /** Set for a static member. Share groups have no static members. */
  readonly instanceId?: string | null;
  readonly rackId: string | null;
  readonly clientId: string;
  /** `/` and the IP address. */
  readonly clientHost: string;
  /** {@link LEFT_FOR_A_WHILE} for a static member that is away. */
  readonly memberEpoch: number;
  readonly previousMemberEpoch: number;
}

/** A member of a consumer or streams group. It must revoke partitions or tasks before another member gets them. */
export interface RevokingMember extends ModernMember {
  readonly instanceId: string | null;
  readonly state: MemberState;
  /** How long the member may take to revoke partitions or tasks, ms. */
  readonly rebalanceTimeoutMs: number;
}
