import { UPDATE_FEATURES } from '../../../common/protocol/messages/57-update-features.ts';
import { defineControllerHandler } from './handler.ts';

/**
 * UpdateFeatures, 0 to 2. v1 safe and unsafe downgrades in place of `allowDowngrade`, and `validateOnly`; v2 one
 * top-level error in place of a result per feature, and no feature changes after an error.
 */
export const updateFeatures = defineControllerHandler({
  ...UPDATE_FEATURES,
  authorize: ['Alter Cluster'],
  handle: ({ apiVersion }, request, { controller }) => controller.updateFeatures(request, apiVersion),
});
