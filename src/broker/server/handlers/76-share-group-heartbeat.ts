import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import {
  ShareGroupHeartbeatRequest,
  ShareGroupHeartbeatResponse,
} from '../../../common/protocol/messages/76-share-group-heartbeat.ts';
import { defineHandler } from './handler.ts';
import { requireShareGroups, validMemberId } from './share-groups.ts';

/** ShareGroupHeartbeat, v0 and v1 (KIP-932): members of share groups join, leave and get their assignments. */
export const shareGroupHeartbeat = defineHandler({
  request: ShareGroupHeartbeatRequest,
  response: ShareGroupHeartbeatResponse,
  authorize: ['Read Group', 'Describe Topic'],
  handle({ apiVersion, clientId, clientAddress }, request, broker, rights) {
    requireShareGroups(broker);
    rights.require('Read Group', request.groupId);
    validMemberId(request.memberId);
    const mayDescribe = rights.filter('Describe Topic');
    if (mayDescribe !== undefined && request.subscribedTopicNames?.every(mayDescribe) === false)
      throw new KafkaError(
        Errors.TOPIC_AUTHORIZATION_FAILED,
        'The subscription has topics that the client is not authorized to describe.',
      );
    const context = { apiVersion, clientId: clientId ?? '', clientHost: `/${clientAddress}` };
    return broker.groupCoordinator.shareGroups.heartbeat(context, request);
  },
});
