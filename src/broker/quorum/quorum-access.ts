import type { HostAndPort } from '../../common/config/listeners.ts';
import type { LeaderAndEpoch } from '../raft/raft-client.ts';
import type { QuorumStatus } from '../raft/core/ready.ts';

/** The id and the controller listener of a node. */
export interface ControllerEndpoint extends HostAndPort {
  readonly id: number;
}

/** The state of the metadata quorum, for the other parts of a node. */
export interface QuorumAccess {
  leaderAndEpoch(): LeaderAndEpoch;
  /** The endpoint of the active controller for brokers; `undefined` if the leader or its address is unknown. */
  leaderEndpoint(): ControllerEndpoint | undefined;
  /** The known endpoints of the voters. */
  voterEndpoints(): readonly ControllerEndpoint[];
  /** Whether so many voters failed to answer the last request that the others cannot elect a leader. */
  isMajorityUnreachable(): boolean;
  /**
   * Calls `listener` when the leader, its epoch or its address has changed. Returns a function that removes the
   * listener.
   */
  onLeaderChange(listener: () => void): () => void;
  status(): QuorumStatus;
}
