import { ADD_RAFT_VOTER } from '../../../common/protocol/messages/80-add-raft-voter.ts';
import { defineControllerHandler } from './handler.ts';

/** AddRaftVoter, 0 and 1 (KIP-853). v1 may ask for an answer before the change is committed. */
export const addRaftVoter = defineControllerHandler({
  ...ADD_RAFT_VOTER,
  authorize: ['Alter Cluster'],
  handle: (_context, request, { membership }) => membership.addRaftVoter(request),
});
