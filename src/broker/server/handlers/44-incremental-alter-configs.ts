import type { ResourceResult } from '../../controller/configs/configuration-control-manager.ts';
import { ConfigResourceType } from '../../metadata/config-resource.ts';
import { Errors, KafkaError, invalidRequest } from '../../../common/protocol/errors.ts';
import {
  INCREMENTAL_ALTER_CONFIGS,
  type IncrementalAlterConfigsRequest,
  type IncrementalAlterConfigsResponse,
} from '../../../common/protocol/messages/44-incremental-alter-configs.ts';
import type { BrokerServices } from '../services/broker-services.ts';
import { repeatedIn } from './allowed-topics.ts';
import { failedResources, type RequestedResource, resourceKeyOf } from './failed-resources.ts';
import { changesOf } from '../../access/administrative-changes.ts';
import { alterableResources } from './config-resource-rights.ts';
import { defineControllerHandler, forwarded } from './handler.ts';
import { rightsOf } from './rights.ts';
import { isForwarded } from '../network/request-context.ts';
import type { Handler } from '../network/served-api.ts';
import type { NodeServices } from '../services/node-services.ts';

/**
 * IncrementalAlterConfigs, 0 and 1 (flexible): sets, deletes, appends to and subtracts from single keys. Logger changes
 * apply to the node that receives the request. All other resources are metadata, which only the active controller
 * changes.
 */
export const incrementalAlterConfigs = defineControllerHandler({
  ...INCREMENTAL_ALTER_CONFIGS,
  authorize: ['AlterConfigs Cluster', 'AlterConfigs Topic', 'AlterConfigs Group', 'ClusterAction Cluster'],
  async handle(context, request, services, rights) {
    const { controller } = services;
    const checkLoggers = () => rights.require('ClusterAction Cluster');
    const responses = await alterLoggersFirst(services, request, checkLoggers, async rest => {
      const { allowed, refusals } = alterableResources(rest.resources, rights);
      const altered = await controller.incrementalAlterConfigs(
        { ...rest, resources: allowed },
        isForwarded(context),
      );
      return [...altered, ...refusals];
    });
    return { responses };
  },
  failure: ({ resources }, errorCode, errorMessage) => ({
    responses: failedResources(resources, errorCode, errorMessage),
  }),
});

/** On brokers: changes its loggers, and passes the rest of the request on to the active controller. */
export const incrementalAlterConfigsOfBroker: Handler<BrokerServices> = {
  ...forwarded(incrementalAlterConfigs),
  async handle(context, body, broker) {
    const request = body as IncrementalAlterConfigsRequest;
    if (!request.resources.some(isLogger)) {
      return broker.forwarding.forward(context, request, incrementalAlterConfigs);
    }
    // In Kafka, brokers and controllers require different rights for logger changes.
    const checkLoggers = () => rightsOf(context, broker.authorizer).require('AlterConfigs Cluster');
    const responses = await alterLoggersFirst(broker, request, checkLoggers, async rest => {
      try {
        const answer = await broker.forwarding.forwardPart(context, rest, incrementalAlterConfigs);
        return (answer as IncrementalAlterConfigsResponse).responses;
      } catch (error) {
        // The results of the loggers are returned even if the rest fails.
        if (!(error instanceof KafkaError)) throw error;
        return failedResources(rest.resources, error.code, error.message);
      }
    });
    // The controller logs the changes that it has made.
    for (const change of changesOf(context.apiKey, request, { responses: responses.filter(isLogger) })) {
      broker.authorizer?.logChange(context, change);
    }
    return { responses };
  },
};

const isLogger = ({ resourceType }: RequestedResource): boolean =>
  resourceType === ConfigResourceType.BROKER_LOGGER;

/**
 * Changes the loggers that `request` names, unless `checkLoggers` throws, then passes the other resources to
 * `alterRest`. Returns the results in request order. Each resource succeeds or fails by itself. Rejects if `alterRest`
 * rejects.
 */
async function alterLoggersFirst(
  { loggers }: NodeServices,
  request: IncrementalAlterConfigsRequest,
  checkLoggers: () => void,
  alterRest: (rest: IncrementalAlterConfigsRequest) => Promise<readonly ResourceResult[]>,
): Promise<readonly ResourceResult[]> {
  const altered = request.resources.filter(isLogger);
  if (altered.length === 0) return alterRest(request);
  const repeated = repeatedIn(altered.map(({ resourceName }) => resourceName));
  const results = new Map<string, ResourceResult>();
  for (const resource of altered) {
    const { resourceType, resourceName } = resource;
    let [errorCode, errorMessage]: [number, string | null] = [Errors.NONE, null];
    try {
      if (repeated.has(resourceName)) throw invalidRequest('a resource may be in a request only once');
      checkLoggers();
      loggers.alter(resource, request.validateOnly);
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error;
      errorCode = error.code;
      errorMessage = error.message;
    }
    results.set(resourceKeyOf(resource), { resourceType, resourceName, errorCode, errorMessage });
  }
  const rest = request.resources.filter(resource => !isLogger(resource));
  if (rest.length > 0) {
    // The order of the answers differs from that of Apache Kafka's controller.
    for (const result of await alterRest({ ...request, resources: rest }))
      results.set(resourceKeyOf(result), result);
  }
  return request.resources.map(
    resource =>
      results.get(resourceKeyOf(resource)) ??
      failedResources([resource], Errors.UNKNOWN_SERVER_ERROR, 'the controller did not answer for it')[0]!,
  );
}
