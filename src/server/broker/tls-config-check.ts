import type { DynamicBrokerConfig } from '../../config/dynamic-broker-config.ts';
import { ConfigResourceType } from '../../metadata/config-resource.ts';
import type { MetadataImage } from '../../metadata/metadata-image.ts';
import { ApiKeys } from '../../protocol/api-keys.ts';
import type { AlterConfigsRequest } from '../../protocol/messages/33-alter-configs.ts';
import type { IncrementalAlterConfigsRequest } from '../../protocol/messages/44-incremental-alter-configs.ts';
import type { TlsStores } from '../network/tls-stores.ts';

const TLS_KEY = /^listener\.name\.[^.]+\.ssl\./;
const SET = 0;
const DELETE = 1;

/**
 * Checks the files that a request would have this broker use for TLS. The controller cannot read them. Clients send a
 * request that changes a broker to that broker.
 */
export class TlsConfigCheck {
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
   * Returns the check that the request needs, or `undefined` if it changes no TLS key of this broker. The check rejects
   * with `KafkaError` INVALID_REQUEST if a key store or trust store could not be used after the change.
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
    return () => this.tls.check(this.config.staticConfig.withDynamic(configs.defaultBroker(), changed));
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
    if (!configs.some(({ name }) => TLS_KEY.test(name))) return undefined;
    const values = new Map(before);
    for (const { name, configOperation, value } of configs) {
      if (configOperation === SET && value !== null) values.set(name, value);
      if (configOperation === DELETE) values.delete(name);
    }
    return values;
  }

  /** AlterConfigs names all values that the broker has afterwards. */
  private replaced({ resources }: AlterConfigsRequest): Map<string, string> | undefined {
    const configs = resources.find(resource => this.isThisBroker(resource))?.configs ?? [];
    if (!configs.some(({ name }) => TLS_KEY.test(name))) return undefined;
    return new Map(configs.map(({ name, value }) => [name, value ?? '']));
  }
}
