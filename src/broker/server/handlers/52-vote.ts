import { VOTE } from '../../../common/protocol/messages/52-vote.ts';
import { defineControllerHandler } from './handler.ts';

/**
 * Vote, 0 to 2. v1 the directory ids of candidate and voter (KIP-853) and where the leader is; v2 pre-votes (KIP-996).
 */
export const vote = defineControllerHandler({
  ...VOTE,
  authorize: ['ClusterAction Cluster'],
  handle: (context, request, { raft }) => raft.handleVote(request, context),
});
