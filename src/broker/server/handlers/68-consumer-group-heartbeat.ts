import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import {
  ConsumerGroupHeartbeatRequest,
  ConsumerGroupHeartbeatResponse,
} from '../../../common/protocol/messages/68-consumer-group-heartbeat.ts';
import { requireGroupProtocol } from './group-protocols.ts';
import { defineHandler } from './handler.ts';

/**
 * ConsumerGroupHeartbeat, v0 and v1 (KIP-848): members of consumer groups join, leave and get their assignments. v1
 * adds subscriptions by pattern, and member ids that the client generates.
 */
export const consumerGroupHeartbeat = defineHandler({
  request: ConsumerGroupHeartbeatRequest,
  response: ConsumerGroupHeartbeatResponse,
  authorize: ['Read Group', 'Describe Topic'],
  handle({ apiVersion, clientId, clientAddress }, request, broker, rights) {
    requireGroupProtocol('consumer', broker);
    rights.require('Read Group', request.groupId);
    const mayDescribe = rights.filter('Describe Topic');
    if (mayDescribe !== undefined && request.subscribedTopicNames?.every(mayDescribe) === false)
      throw new KafkaError(
        Errors.TOPIC_AUTHORIZATION_FAILED,
        'The subscription has topics that the client is not authorized to describe.',
      );
    const context = {
      apiVersion,
      clientId: clientId ?? '',
      clientHost: `/${clientAddress}`,
      // The client did not name these topics, so denials are not logged.
      mayDescribe: mayDescribe && ((topic: string) => rights.allowsQuietly('Describe Topic', topic)),
    };
    return broker.groupCoordinator.consumerGroupHeartbeat(context, request);
  },
});
