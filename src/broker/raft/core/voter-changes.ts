import type { Offset } from '../../../common/base/int64.ts';
import { Errors } from '../../../common/protocol/errors.ts';
import type { ControlRecord } from '../control-record.ts';
import type { LeaderState } from './leader-state.ts';
import type { VoterSetAtOffset } from './log-summary.ts';
import type { RaftEvent } from './ready.ts';
import { type ReplicaKey, sameReplica, type VoterNode, type VoterSet } from '../voter-set.ts';

/** An event that changes the voter set. */
export type VoterChange = Extract<
  RaftEvent,
  { type: 'addVoter' | 'removeVoter' | 'updateVoter' | 'upgradeVoters' }
>;

/** The state of the replica that plans a change. */
export interface VoterChangeContext {
  readonly self: ReplicaKey;
  /** `undefined` if this replica does not lead. */
  readonly leader: LeaderState | undefined;
  readonly highWatermark: Offset | undefined;
  /** The newest voter set in the log, committed or not. */
  readonly current: VoterSetAtOffset;
}

/**
 * Returns the records that make the change, or Kafka's error code if it cannot be made. REQUEST_TIMED_OUT: it may be
 * possible later. There is one change at a time, of one voter (M9).
 */
export function planVoterChange(
  change: VoterChange,
  context: VoterChangeContext,
): readonly ControlRecord[] | number {
  const { leader } = context;
  if (leader === undefined) return Errors.NOT_LEADER_OR_FOLLOWER;
  if (change.type === 'upgradeVoters')
    return planUpgrade(change.voters, change.kraftVersion, leader, context);
  if (context.current.kraftVersion < 1) return Errors.UNSUPPORTED_VERSION;
  if (!ownsItsEpoch(leader, context)) return Errors.REQUEST_TIMED_OUT;
  if (context.current.offset >= (context.highWatermark ?? -1)) return Errors.REQUEST_TIMED_OUT;
  switch (change.type) {
    case 'addVoter':
      return planAddition(change.voter, leader, context);
    case 'removeVoter':
      return planRemoval(change.voter, context);
    case 'updateVoter':
      return planUpdate(change.voter, context);
  }
}

/**
 * Whether the first record of the leader's epoch is committed. Before that, a change of the voters by an earlier leader
 * could be uncommitted and still take effect.
 */
function ownsItsEpoch(leader: LeaderState, { highWatermark }: VoterChangeContext): boolean {
  return (highWatermark ?? -1) > leader.epochStartOffset;
}

function planAddition(
  voter: VoterNode,
  leader: LeaderState,
  { current: { voters } }: VoterChangeContext,
): readonly ControlRecord[] | number {
  if (voters.get(voter.id) !== undefined) return Errors.DUPLICATE_VOTER;
  const progress = leader.progress(voter.id);
  // A voter that is far behind could delay every commit. It must have fetched up to this epoch first.
  if (progress === undefined || !sameReplica(progress.key, voter)) return Errors.REQUEST_TIMED_OUT;
  if (progress.fetchOffset <= leader.epochStartOffset) return Errors.REQUEST_TIMED_OUT;
  return [{ type: 'voters', voters: voters.with(voter) }];
}

function planRemoval(
  key: ReplicaKey,
  { current: { voters } }: VoterChangeContext,
): readonly ControlRecord[] | number {
  const voter = voters.get(key.id);
  if (voter === undefined || !sameReplica(voter, key)) return Errors.VOTER_NOT_FOUND;
  if (voters.size === 1) return Errors.INVALID_REQUEST;
  return [{ type: 'voters', voters: voters.without(key.id) }];
}

/** Replaces the endpoints and the supported versions of a voter. */
function planUpdate(
  voter: VoterNode,
  { current: { voters, kraftVersion } }: VoterChangeContext,
): readonly ControlRecord[] | number {
  if (!voters.has(voter)) return Errors.VOTER_NOT_FOUND;
  if (kraftVersion < voter.minKRaftVersion || kraftVersion > voter.maxKRaftVersion) {
    return Errors.INVALID_REQUEST;
  }
  return [{ type: 'voters', voters: voters.without(voter.id).with(voter) }];
}

/** Writes the voters of the configuration as records. They must have the same ids. */
function planUpgrade(
  voters: VoterSet,
  kraftVersion: number,
  leader: LeaderState,
  context: VoterChangeContext,
): readonly ControlRecord[] | number {
  const { current, self } = context;
  if (current.kraftVersion >= kraftVersion) return Errors.INVALID_UPDATE_VERSION;
  if (!ownsItsEpoch(leader, context)) return Errors.REQUEST_TIMED_OUT;
  if (voters.ids.join() !== current.voters.ids.join() || !voters.has(self)) return Errors.INVALID_REQUEST;
  return [
    { type: 'kraftVersion', level: kraftVersion },
    { type: 'voters', voters },
  ];
}
