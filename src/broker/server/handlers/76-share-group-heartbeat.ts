import { SHARE_GROUP_HEARTBEAT } from '../../../common/protocol/messages/76-share-group-heartbeat.ts';
import { defineHandler } from './handler.ts';
import {
  requireGroupProtocol,
  validMemberId,
  memberClientOf,
  requireDescribable,
} from './group-protocols.ts';

/** ShareGroupHeartbeat, v0 and v1 (KIP-932): members of share groups join, leave and get their assignments. */
export const shareGroupHeartbeat = defineHandler({
  ...SHARE_GROUP_HEARTBEAT,
  authorize: ['Read Group', 'Describe Topic'],
  handle(context, request, broker, rights) {
    requireGroupProtocol('share', broker);
    rights.require('Read Group', request.groupId);
    validMemberId(request.memberId);
    requireDescribable('subscription', request.subscribedTopicNames, rights.filter('Describe Topic'));
    return broker.groupCoordinator.shareGroups.heartbeat(memberClientOf(context), request);
  },
});
