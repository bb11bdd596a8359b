import { CLAIM_VOTER } from '../../../common/protocol/messages/30013-claim-voter.ts';
import { LATE_REQUEST_MS } from '../../membership/rival-claims.ts';
import { defineControllerHandler } from './handler.ts';

/** ClaimVoter, 0: tells an unconfirmed voter whether another process acts under its id. Any voter answers. */
export const claimVoter = defineControllerHandler({
  ...CLAIM_VOTER,
  authorize: ['ClusterAction Cluster'],
  handle({ clientAddress }, { clusterId, voterId, incarnationId }, { members, rivals, runtime, config }) {
    members.checkCluster(clusterId);
    const nowMs = runtime.clock.monotonicMs();
    const fetchTimeoutMs = config.int('controller.quorum.fetch.timeout.ms');
    // The claimant keeps its own broker back, and is not a known copy once a request has reached it.
    const claimant = {
      nodeId: voterId,
      incarnationId,
      role: 'voter',
      address: clientAddress,
      isCopy: false,
    } as const;
    const progress = { now: nowMs + LATE_REQUEST_MS, ofHolder: members.heardMs(voterId) };
    const { isRival, firstMs } = rivals.note(claimant, progress);
    // Followers exchange nothing with each other, so a follower of another leader would not notice the voter.
    const watchedMs = nowMs - Math.max(firstMs + LATE_REQUEST_MS, members.followedMs);
    return { isTaken: isRival, isFree: !isRival && watchedMs >= fetchTimeoutMs };
  },
});
