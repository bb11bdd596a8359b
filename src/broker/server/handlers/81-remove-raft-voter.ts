import { REMOVE_RAFT_VOTER } from '../../../common/protocol/messages/81-remove-raft-voter.ts';
import { defineControllerHandler } from './handler.ts';

/** RemoveRaftVoter, 0 (KIP-853). */
export const removeRaftVoter = defineControllerHandler({
  ...REMOVE_RAFT_VOTER,
  authorize: ['Alter Cluster'],
  handle: (_context, request, { membership }) => membership.removeRaftVoter(request),
});
