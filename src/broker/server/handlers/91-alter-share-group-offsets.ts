import { Errors } from '../../../common/protocol/errors.ts';
import { ALTER_SHARE_GROUP_OFFSETS } from '../../../common/protocol/messages/91-alter-share-group-offsets.ts';
import { awaitCurrentMetadata } from './55-describe-quorum.ts';
import { defineHandler } from './handler.ts';
import { requireGroupProtocol } from './group-protocols.ts';

/** AlterShareGroupOffsets, v0: sets the start offsets of an empty share group (KIP-932). */
export const alterShareGroupOffsets = defineHandler({
  ...ALTER_SHARE_GROUP_OFFSETS,
  authorize: ['Read Group', 'Read Topic'],
  async handle(context, request, broker, rights) {
    requireGroupProtocol('share', broker);
    rights.require('Read Group', request.groupId);
    if (request.restoreMark !== '') await awaitCurrentMetadata(context, broker);
    const mayRead = rights.filter('Read Topic');
    const topics = request.topics.filter(({ topicName }) => mayRead?.(topicName) !== false);
    const altered = await broker.groupCoordinator.shareGroups.alterOffsets({ ...request, topics });
    const errorCode = Errors.TOPIC_AUTHORIZATION_FAILED;
    const refused = request.topics
      .filter(({ topicName }) => mayRead?.(topicName) === false)
      .map(({ topicName, partitions }) => ({
        topicName,
        partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, errorCode })),
      }));
    return { responses: [...altered, ...refused] };
  },
});
