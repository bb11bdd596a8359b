import type { ResourceResult } from '../../controller/configs/configuration-control-manager.ts';
import { configResourceKey } from '../../metadata/config-resource.ts';

/** A resource whose configuration a request asks for, by its type (`ConfigResourceType`) and name. */
export interface RequestedResource {
  readonly resourceType: number;
  readonly resourceName: string;
}

/** The per-resource results for a configuration request that failed as a whole. */
export function failedResources(
  resources: readonly RequestedResource[],
  errorCode: number,
  errorMessage: string | null,
): ResourceResult[] {
  return resources.map(({ resourceType, resourceName }) => ({
    resourceType,
    resourceName,
    errorCode,
    errorMessage,
  }));
}

export function resourceKeyOf({ resourceType, resourceName }: RequestedResource): string {
  return configResourceKey(resourceType, resourceName);
}
