import { Errors, KafkaError } from '../../protocol/errors.ts';
import {
  ConsumerGroupHeartbeatRequest,
  ConsumerGroupHeartbeatResponse,
} from '../../protocol/messages/68-consumer-group-heartbeat.ts';
import { requireGroupProtocol } from './group-protocols.ts';
import { defineHandler } from './handler.ts';

/**
 * ConsumerGroupHeartbeat, v0 and v1 (KIP-848): members of consumer groups join, leave and are assigned by it. v1 adds
 * subscriptions by a pattern, and member ids that the client makes.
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
      throw new KafkaError(Errors.TOPIC_AUTHORIZATION_FAILED);
    const context = {
      apiVersion,
      clientId: clientId ?? '',
      clientHost: `/${clientAddress}`,
      // Topics that a pattern matches by chance are not logged as denials.
      mayDescribe: mayDescribe && ((topic: string) => rights.allowsQuietly('Describe Topic', topic)),
    };
    return broker.groupCoordinator.consumerGroupHeartbeat(context, request);
  },
});
