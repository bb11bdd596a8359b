import { Errors, errorCodeOf, KafkaError } from '../../../common/protocol/errors.ts';
import { BrokerRegistrationResponse } from '../../../common/protocol/messages/62-broker-registration.ts';
import { RegistrationWithLogs } from '../../../common/protocol/moved-replicas.ts';
import { isCopyOf } from '../../membership/registration-texts.ts';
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
      if (rivals.isKnownCopy(incarnationId))
        throw new KafkaError(
          Errors.DUPLICATE_BROKER_REGISTRATION,
          `a copy of broker ${nodeId} stays refused`,
        );
      const brokerEpoch = await controller.registerBroker(request);
      rivals.end(incarnationId);
      return { brokerEpoch };
    } catch (error) {
      if (errorCodeOf(error) !== Errors.DUPLICATE_BROKER_REGISTRATION) throw error;
      const holder = controller.image().cluster.broker(nodeId);
      const isCopy = holder !== undefined && isCopyOf(request, holder);
      rivals.note({ nodeId, incarnationId, role: 'broker', address, isCopy }, controller.progressOf(nodeId));
      throw error;
    }
  },
});
