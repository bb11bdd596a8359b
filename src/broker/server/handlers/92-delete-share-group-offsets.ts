import { Errors } from '../../../common/protocol/errors.ts';
import { DELETE_SHARE_GROUP_OFFSETS } from '../../../common/protocol/messages/92-delete-share-group-offsets.ts';
import { defineHandler } from './handler.ts';
import { requireGroupProtocol } from './group-protocols.ts';

/** DeleteShareGroupOffsets, v0: deletes an empty share group's offsets for topics (KIP-932). */
export const deleteShareGroupOffsets = defineHandler({
  ...DELETE_SHARE_GROUP_OFFSETS,
  authorize: ['Delete Group', 'Read Topic'],
  async handle(_context, request, broker, rights) {
    requireGroupProtocol('share', broker);
    rights.require('Delete Group', request.groupId);
    const mayRead = rights.filter('Read Topic');
    const topics = request.topics.filter(({ topicName }) => mayRead?.(topicName) !== false);
    const deleted = await broker.groupCoordinator.shareGroups.deleteOffsets({ ...request, topics });
    const errorCode = Errors.TOPIC_AUTHORIZATION_FAILED;
    const refused = request.topics
      .filter(({ topicName }) => mayRead?.(topicName) === false)
      .map(({ topicName }) => ({ topicName, errorCode }));
    return { responses: [...deleted, ...refused] };
  },
});
