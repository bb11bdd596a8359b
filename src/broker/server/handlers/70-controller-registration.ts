import { CONTROLLER_REGISTRATION } from '../../../common/protocol/messages/70-controller-registration.ts';
import { defineControllerHandler } from './handler.ts';

/** ControllerRegistration, 0: a controller registers its listeners and supported features. */
export const controllerRegistration = defineControllerHandler({
  ...CONTROLLER_REGISTRATION,
  authorize: ['ClusterAction Cluster'],
  async handle(_context, request, { controller }) {
    await controller.registerController(request);
    return { errorMessage: null };
  },
});
