import { CLAIM_VOTER } from '../../../common/protocol/messages/30013-claim-voter.ts';
import { LATE_REQUEST_MS } from '../../membership/rival-claims.ts';
import { defineControllerHandler } from './handler.ts';

/** ClaimVoter, 0: tells an unconfirmed voter whether another process acts under its id. Any voter answers. */
export const claimVoter = defineControllerHandler({
  ...CLAIM_VOTER,
  authorize: ['ClusterAction Cluster'],
  handle({ clientAddress }, { clusterId, voterId, incarnationId }, { members, rivals, runtime, config }) {
    members.checkCluster(clusterId);
    const claimant = { nodeId: voterId, incarnationId, address: clientAddress };
    const { isRival, firstMs } = rivals.note(claimant, members.heardMs(voterId));
    // Followers exchange nothing with each other, so a follower of another leader would not notice the voter.
    const watchedSinceMs = Math.max(firstMs + LATE_REQUEST_MS, members.followedMs);
    const watchedMs = runtime.clock.monotonicMs() - watchedSinceMs;
    return {
      isTaken: isRival,
      isFree: !isRival && watchedMs >= config.int('controller.quorum.fetch.timeout.ms'),
    };
  },
});
