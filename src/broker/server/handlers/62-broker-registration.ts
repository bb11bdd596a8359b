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
  async handle(_context, request, { controller }) {
    return { brokerEpoch: await controller.registerBroker(request) };
  },
});
