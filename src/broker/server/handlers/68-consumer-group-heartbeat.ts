import { CONSUMER_GROUP_HEARTBEAT } from '../../../common/protocol/messages/68-consumer-group-heartbeat.ts';
import { requireGroupProtocol, memberClientOf, requireDescribable } from './group-protocols.ts';
import { defineHandler } from './handler.ts';

/**
 * ConsumerGroupHeartbeat, v0 and v1 (KIP-848): members of consumer groups join, leave and get their assignments. v1
 * adds subscriptions by pattern, and member ids that the client generates.
 */
export const consumerGroupHeartbeat = defineHandler({
  ...CONSUMER_GROUP_HEARTBEAT,
  authorize: ['Read Group', 'Describe Topic'],
  handle(context, request, broker, rights) {
    requireGroupProtocol('consumer', broker);
    rights.require('Read Group', request.groupId);
    const mayDescribe = rights.filter('Describe Topic');
    requireDescribable('subscription', request.subscribedTopicNames, mayDescribe);
    const member = {
      ...memberClientOf(context),
      // The client did not name these topics, so denials are not logged.
      mayDescribe: mayDescribe && ((topic: string) => rights.allowsQuietly('Describe Topic', topic)),
    };
    return broker.groupCoordinator.consumerGroupHeartbeat(member, request);
  },
});
