import { Errors, errorCodeOf } from '../../../common/protocol/errors.ts';
import { BrokerRegistrationResponse } from '../../../common/protocol/messages/62-broker-registration.ts';
import { RegistrationWithLogs } from '../../../common/protocol/moved-replicas.ts';
import { defineControllerHandler } from './handler.ts';

/**
 * BrokerRegistration, 0 to 4. v1 is for migrations from ZooKeeper; v2 the log directories; v3 the previous broker
 * epoch, which shows a clean shutdown; v4 features from level 0.
 */
export const brokerRegistration = defineControllerHandler({
  request: RegistrationWithLogs,
  response: BrokerRegistrationResponse,
  authorize: ['ClusterAction Cluster'],
  async handle({ clientAddress: address }, request, { controller, rivals }) {
    const { brokerId: nodeId, incarnationId } = request;
    try {
      const brokerEpoch = await controller.registerBroker(request);
      rivals.end(incarnationId);
      return { brokerEpoch };
    } catch (error) {
      if (errorCodeOf(error) === Errors.DUPLICATE_BROKER_REGISTRATION)
        rivals.note({ nodeId, incarnationId, address }, controller.brokerHeardMs(nodeId));
      throw error;
    }
  },
});
