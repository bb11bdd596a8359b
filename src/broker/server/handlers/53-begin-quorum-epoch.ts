import { BEGIN_QUORUM_EPOCH } from '../../../common/protocol/messages/53-begin-quorum-epoch.ts';
import { defineControllerHandler } from './handler.ts';

/**
 * BeginQuorumEpoch, 0 and 1: announces the new leader. v1 adds the addressed voter and the leader's endpoints
 * (KIP-853).
 */
export const beginQuorumEpoch = defineControllerHandler({
  ...BEGIN_QUORUM_EPOCH,
  authorize: ['ClusterAction Cluster'],
  handle: (context, request, { raft }) => raft.handleBeginQuorumEpoch(request, context),
});
