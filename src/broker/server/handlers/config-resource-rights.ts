import { ConfigResourceType } from '../../metadata/config-resource.ts';
import { KafkaError } from '../../../common/protocol/errors.ts';
import { repeatedIn } from './allowed-topics.ts';
import { failedResources, type RequestedResource, resourceKeyOf } from './failed-resources.ts';
import type { Rights } from './rights.ts';

const ACL_RESOURCE_TYPES: ReadonlyMap<number, 'Cluster' | 'Topic' | 'Group'> = new Map([
  [ConfigResourceType.TOPIC, 'Topic'],
  [ConfigResourceType.GROUP, 'Group'],
  [ConfigResourceType.BROKER, 'Cluster'],
  [ConfigResourceType.BROKER_LOGGER, 'Cluster'],
  [ConfigResourceType.CLIENT_METRICS, 'Cluster'],
]);

/** The resource type whose ACLs protect a configuration; undefined for an unknown type of configuration. */
export function aclResourceTypeOf(configResourceType: number): 'Cluster' | 'Topic' | 'Group' | undefined {
  return ACL_RESOURCE_TYPES.get(configResourceType);
}

/**
 * Splits the resources of a request into alterable and refused resources. A resource that is named twice counts as
 * allowed: the controller refuses it as a duplicate, as in Kafka.
 */
export function alterableResources<T extends RequestedResource>(
  resources: readonly T[],
  rights: Rights<'AlterConfigs Cluster' | 'AlterConfigs Topic' | 'AlterConfigs Group'>,
): { allowed: T[]; refusals: ReturnType<typeof failedResources> } {
  const repeated = repeatedIn(resources.map(resourceKeyOf));
  const refusals: ReturnType<typeof failedResources> = [];
  const allowed = resources.filter(resource => {
    const type = aclResourceTypeOf(resource.resourceType);
    if (type === undefined || repeated.has(resourceKeyOf(resource))) return true;
    try {
      rights.require(`AlterConfigs ${type}`, resource.resourceName);
      return true;
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error;
      refusals.push(...failedResources([resource], error.code, error.message));
      return false;
    }
  });
  return { allowed, refusals };
}
