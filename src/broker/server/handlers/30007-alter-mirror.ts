import { ALTER_MIRROR } from '../../../common/protocol/messages/30007-alter-mirror.ts';
import { alterMirror as decide } from '../../mirror/control/alter-mirror.ts';
import { defineControllerHandler } from './handler.ts';

/** AlterMirror, 0: creates, pauses, promotes or deletes a mirror, or discards copies. */
export const alterMirror = defineControllerHandler({
  ...ALTER_MIRROR,
  authorize: ['Alter Cluster'],
  async handle(_context, request, { controller, clusterId }) {
    await controller.decide('alterMirror', request.timeoutMs, image => decide(image, clusterId, request));
    return {};
  },
});
