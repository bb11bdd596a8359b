import { UPDATE_MIRROR } from '../../../common/protocol/messages/30010-update-mirror.ts';
import { MirrorUpdate } from '../../mirror/control/update-mirror.ts';
import { defineControllerHandler } from './handler.ts';

/** UpdateMirror, 0-1: stores what a broker has found at the source of a mirror. Version 1 has partial checkpoints. */
export const updateMirror = defineControllerHandler({
  ...UPDATE_MIRROR,
  authorize: ['ClusterAction Cluster'],
  handle: async (_context, request, { controller, runtime }) => ({
    notes: await controller.decide('updateMirror', undefined, (image, managers) =>
      new MirrorUpdate(image, managers, request).decide(runtime.random),
    ),
  }),
});
