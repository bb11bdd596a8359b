import { END_QUORUM_EPOCH } from '../../../common/protocol/messages/54-end-quorum-epoch.ts';
import { defineControllerHandler } from './handler.ts';

/**
 * EndQuorumEpoch, 0 and 1: the leader resigns and names its preferred successors. v1 adds their directory ids and the
 * leader's endpoints (KIP-853).
 */
export const endQuorumEpoch = defineControllerHandler({
  ...END_QUORUM_EPOCH,
  authorize: ['ClusterAction Cluster'],
  handle: (context, request, { raft }) => raft.handleEndQuorumEpoch(request, context),
});
