import {
  type DynamicBrokerConfig,
  listenerChangeProblem,
  newProblem,
} from '../../config/dynamic-broker-config.ts';
import { hasReference } from '../../config/config-references.ts';
import { BAD_REFERENCED_VALUE } from '../../config/dynamic-values.ts';
import { ConfigResourceType } from '../../metadata/config-resource.ts';
import type { MetadataImage } from '../../metadata/metadata-image.ts';
import { ApiKeys } from '../../protocol/api-keys.ts';
import { Errors, KafkaError } from '../../protocol/errors.ts';
import type { AlterConfigsRequest } from '../../protocol/messages/33-alter-configs.ts';
import type { IncrementalAlterConfigsRequest } from '../../protocol/messages/44-incremental-alter-configs.ts';
import type { TlsStores } from '../network/tls-stores.ts';

const LISTENER_KEY = /^(listeners$|listener\.security\.protocol\.map$|listener\.name\.[^.]+\.ssl\.)/;
const SET = 0;
const DELETE = 1;

/**
 * Checks the listeners that a request would give this broker, and the files that they would use for TLS. The controller
 * knows neither those files nor the broker's own. Clients send a request that changes a broker to that broker.
 */
export class ListenerConfigCheck {
  private readonly nodeId: number;
  private readonly tls: TlsStores;
  private readonly config: DynamicBrokerConfig;
  private readonly metadata: () => MetadataImage;

  constructor(nodeId: number, tls: TlsStores, config: DynamicBrokerConfig, metadata: () => MetadataImage) {
    this.nodeId = nodeId;
    this.tls = tls;
    this.config = config;
    this.metadata = metadata;
  }

  /**
   * Returns the check that the request needs, or `undefined` if it changes no listener of this broker. The check rejects
   * with `KafkaError` INVALID_REQUEST if a listener or one of its stores could not be used after the change.
   */
  of(apiKey: number, request: unknown): (() => Promise<void>) | undefined {
    const { configs } = this.metadata();
    const changed =
      apiKey === ApiKeys.INCREMENTAL_ALTER_CONFIGS
        ? this.incrementallyChanged(request as IncrementalAlterConfigsRequest, configs.broker(this.nodeId))
        : apiKey === ApiKeys.ALTER_CONFIGS
          ? this.replaced(request as AlterConfigsRequest)
          : undefined;
    if (changed === undefined) return undefined;
    return async () => {
      const { current, staticConfig } = this.config;
      const after = staticConfig.withDynamic(configs.defaultBroker(), changed);
      const problem = listenerChangeProblem(current, after) ?? newProblem(current, after);
      if (problem !== undefined) {
        // The error message may quote the content that a config reference resolves to.
        const referring = [...changed].find(
          ([name, value]) => hasReference(value) && problem.startsWith(name),
        );
        throw new KafkaError(
          Errors.INVALID_REQUEST,
          referring ? `${referring[0]}: ${BAD_REFERENCED_VALUE}` : problem,
        );
      }
      await this.tls.check(after);
    };
  }

  private isThisBroker(resource: { readonly resourceType: number; readonly resourceName: string }): boolean {
    return (
      resource.resourceType === ConfigResourceType.BROKER && resource.resourceName === String(this.nodeId)
    );
  }

  private incrementallyChanged(
    { resources }: IncrementalAlterConfigsRequest,
    before: ReadonlyMap<string, string>,
  ): Map<string, string> | undefined {
    const configs = resources.find(resource => this.isThisBroker(resource))?.configs ?? [];
    if (!configs.some(({ name }) => LISTENER_KEY.test(name))) return undefined;
    const values = new Map(before);
    for (const { name, configOperation, value } of configs) {
      if (configOperation === SET && value !== null) values.set(name, value);
      if (configOperation === DELETE) values.delete(name);
    }
    return values;
  }

  /** AlterConfigs replaces the broker's whole dynamic configuration. */
  private replaced({ resources }: AlterConfigsRequest): Map<string, string> | undefined {
    const configs = resources.find(resource => this.isThisBroker(resource))?.configs ?? [];
    if (!configs.some(({ name }) => LISTENER_KEY.test(name))) return undefined;
    return new Map(configs.map(({ name, value }) => [name, value ?? '']));
  }
}
