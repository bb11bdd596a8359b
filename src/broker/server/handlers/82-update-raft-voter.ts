import { UPDATE_RAFT_VOTER } from '../../../common/protocol/messages/82-update-raft-voter.ts';
import { defineControllerHandler } from './handler.ts';

/** UpdateRaftVoter, 0: a voter reports its endpoints and supported versions (KIP-853). */
export const updateRaftVoter = defineControllerHandler({
  ...UPDATE_RAFT_VOTER,
  authorize: ['ClusterAction Cluster'],
  handle: (_context, request, { membership }) => membership.updateRaftVoter(request),
});
