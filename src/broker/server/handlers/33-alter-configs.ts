import { ALTER_CONFIGS } from '../../../common/protocol/messages/33-alter-configs.ts';
import { isForwarded } from '../network/request-context.ts';
import { failedResources } from './failed-resources.ts';
import { alterableResources } from './config-resource-rights.ts';
import { defineControllerHandler } from './handler.ts';

/**
 * AlterConfigs, 0 to 2: replaces the whole configuration of a resource. Current clients use IncrementalAlterConfigs.
 */
export const alterConfigs = defineControllerHandler({
  ...ALTER_CONFIGS,
  authorize: ['AlterConfigs Cluster', 'AlterConfigs Topic', 'AlterConfigs Group'],
  async handle(context, request, { controller }, rights) {
    const { allowed, refusals } = alterableResources(request.resources, rights);
    const responses = await controller.legacyAlterConfigs(
      { ...request, resources: allowed },
      isForwarded(context),
    );
    return { responses: [...responses, ...refusals] };
  },
  failure: ({ resources }, errorCode, errorMessage) => ({
    responses: failedResources(resources, errorCode, errorMessage),
  }),
});
