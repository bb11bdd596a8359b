import { SHARE_ACKNOWLEDGE } from '../../../common/protocol/messages/79-share-acknowledge.ts';
import { FINAL_EPOCH } from '../../share-delivery/share-session.ts';
import { defineHandler } from './handler.ts';
import { acknowledgeAll, byTopic, LeaderHints, shareMember } from './share-acknowledgements.ts';

/**
 * ShareAcknowledge, v1 and v2 (KIP-932): members of share groups accept, release or reject their records. v2 adds
 * renewals of acquisition locks (KIP-1222). Version 0 was for early access in Kafka 4.0 only.
 */
export const shareAcknowledge = defineHandler({
  ...SHARE_ACKNOWLEDGE,
  minVersion: 1,
  authorize: ['Read Group', 'Read Topic'],
  async handle(context, request, broker, rights) {
    const member = shareMember(broker, request, rights);
    const { sharePartitions } = broker;
    const session = sharePartitions.acknowledgeSession(
      member.groupId,
      member.memberId,
      request.shareSessionEpoch,
    );
    const mayRead = rights.filter('Read Topic');
    const results = await acknowledgeAll(
      context,
      member,
      request.topics,
      request.isRenewAck,
      broker,
      mayRead,
    );
    if (request.shareSessionEpoch === FINAL_EPOCH) void sharePartitions.endSession(session);
    const hints = new LeaderHints(context, broker);
    const responses = byTopic(results, ({ topicId, partition, error }) => ({
      partitionIndex: partition,
      errorCode: error?.code ?? 0,
      errorMessage: error?.message ?? null,
      ...hints.for(topicId, partition, error),
    }));
    return {
      acquisitionLockTimeoutMs: sharePartitions.recordLockDurationMs(member.groupId),
      responses,
      nodeEndpoints: [...hints.nodes.values()],
    };
  },
});
