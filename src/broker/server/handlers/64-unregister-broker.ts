import { UNREGISTER_BROKER } from '../../../common/protocol/messages/64-unregister-broker.ts';
import { defineControllerHandler } from './handler.ts';

/** UnregisterBroker, 0: forgets a broker that will not come back. */
export const unregisterBroker = defineControllerHandler({
  ...UNREGISTER_BROKER,
  authorize: ['Alter Cluster'],
  async handle(_context, { brokerId }, { controller }) {
    await controller.unregisterBroker(brokerId);
    return { errorMessage: null };
  },
});
