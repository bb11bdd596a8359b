import { Errors, invalidRequest, KafkaError } from '../../../../common/protocol/errors.ts';
import type { ConsumerGroupHeartbeatRequest } from '../../../../common/protocol/messages/68-consumer-group-heartbeat.ts';
import { refuseEmpty, refuseEmptyIds } from '../modern/heartbeat-validation.ts';
import { LEFT, LEFT_FOR_A_WHILE } from '../modern/modern-member.ts';

/** From ConsumerGroupHeartbeat v1 on, the client generates its member id. */
const OWN_MEMBER_ID_MIN_VERSION = 1;

/** Throws `INVALID_REQUEST` for a heartbeat that no member may send, and `UNSUPPORTED_ASSIGNOR`. */
export function validateHeartbeat(
  request: ConsumerGroupHeartbeatRequest,
  apiVersion: number,
  assignors: readonly string[],
): void {
  const { memberEpoch, serverAssignor, topicPartitions } = request;
  if (apiVersion >= OWN_MEMBER_ID_MIN_VERSION || memberEpoch > 0 || memberEpoch === LEFT)
    refuseEmpty(request.memberId, 'MemberId');
  refuseEmptyIds(request);
  if (memberEpoch === 0) {
    if (request.rebalanceTimeoutMs === -1)
      throw invalidRequest('RebalanceTimeoutMs must be provided in first request.');
    if (topicPartitions === null || topicPartitions.length > 0)
      throw invalidRequest('TopicPartitions must be empty when (re-)joining.');
    if (request.subscribedTopicNames === null && request.subscribedTopicRegex === null) {
      throw invalidRequest(
        'Either SubscribedTopicNames or SubscribedTopicRegex must be non-null when (re-)joining.',
      );
    }
  } else if (memberEpoch === LEFT_FOR_A_WHILE) {
    if (request.instanceId === null) throw invalidRequest("InstanceId can't be null.");
  } else if (memberEpoch < LEFT_FOR_A_WHILE) {
    throw invalidRequest('MemberEpoch is invalid.');
  }
  if (serverAssignor !== null && !assignors.includes(serverAssignor)) {
    throw new KafkaError(
      Errors.UNSUPPORTED_ASSIGNOR,
      `ServerAssignor ${serverAssignor} is not supported. Supported assignors: ${assignors.join(', ')}.`,
    );
  }
}
