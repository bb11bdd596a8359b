import {
  type DynamicBrokerConfig,
  listenerChangeProblem,
  newProblem,
} from '../../../common/config/dynamic/dynamic-broker-config.ts';
import { hasReference } from '../../../common/config/properties/config-references.ts';
import { BAD_REFERENCED_VALUE } from '../../../common/config/dynamic/dynamic-values.ts';
import {
  ConfigurationControlManager,
  isTakeOver,
} from '../../controller/configs/configuration-control-manager.ts';
import { ConfigResourceType } from '../../metadata/config-resource.ts';
import type { MetadataImage } from '../../metadata/image/metadata-image.ts';
import { ApiKeys } from '../../../common/protocol/api-keys.ts';
import { Errors, KafkaError, invalidRequest } from '../../../common/protocol/errors.ts';
import type { AlterConfigsRequest } from '../../../common/protocol/messages/33-alter-configs.ts';
import type { IncrementalAlterConfigsRequest } from '../../../common/protocol/messages/44-incremental-alter-configs.ts';
import type { TlsStores } from '../network/tls-stores.ts';
import type { ResourceCheck } from './forwarding-manager.ts';

const LISTENER_KEY = /^(listeners$|listener\.security\.protocol\.map$|listener\.name\.[^.]+\.ssl\.)/;

/** A resource of AlterConfigs or IncrementalAlterConfigs. */
type Resource = AlterConfigsRequest['resources'][number];

interface CheckedBroker {
  readonly nodeId: number;
  readonly dynamicConfig: DynamicBrokerConfig;
  readonly metadata: () => MetadataImage;
}

/**
 * Checks changes of brokers' configurations against this broker's file, its log directories and its TLS stores, which
 * the controller does not know. Clients send a request that changes one broker to that broker.
 */
export class BrokerConfigCheck {
  private readonly nodeId: number;
  private readonly tls: TlsStores;
  private readonly config: DynamicBrokerConfig;
  private readonly metadata: () => MetadataImage;
  /** Whether the store names this cluster as its owner. */
  private readonly isStoreClaimed: () => Promise<boolean>;
  /** The controller's rules, with this broker's file. Its records are never written. */
  private readonly rules: ConfigurationControlManager;

  constructor(
    { nodeId, dynamicConfig: config, metadata }: CheckedBroker,
    tls: TlsStores,
    isStoreClaimed: () => Promise<boolean>,
  ) {
    this.isStoreClaimed = isStoreClaimed;
    this.nodeId = nodeId;
    this.tls = tls;
    this.config = config;
    this.metadata = metadata;
    this.rules = new ConfigurationControlManager(config.staticConfig, { checkAlterConfig() {} });
  }

  /** Returns the check for the resources of a request, or `undefined` if this broker has no objection to any. */
  of(apiKey: number, request: unknown): ResourceCheck | undefined {
    if (apiKey !== ApiKeys.INCREMENTAL_ALTER_CONFIGS && apiKey !== ApiKeys.ALTER_CONFIGS) return undefined;
    const brokers = (request as AlterConfigsRequest).resources.filter(isBroker);
    const isSettled = (resource: Resource): boolean =>
      !this.needsFiles(resource) && this.tryOut(apiKey, resource).response[0]!.errorCode === Errors.NONE;
    // Limit the work for a client whose rights are not known yet.
    const { brokers: registered, controllers } = this.metadata().cluster;
    const isShort = brokers.length <= registered.size + controllers.size + 1;
    if (isShort && brokers.every(isSettled)) return undefined;
    return resource => this.check(apiKey, resource);
  }

  /** Whether the check of `resource` reads files that the client names. The client's rights must be known before. */
  private needsFiles(resource: Resource): boolean {
    return this.changesListener(resource) || resource.configs.some(({ value }) => hasReference(value ?? ''));
  }

  private changesListener({ resourceName, configs }: Resource): boolean {
    return resourceName === String(this.nodeId) && configs.some(({ name }) => LISTENER_KEY.test(name));
  }

  private tryOut(apiKey: number, resource: Resource) {
    const request = { resources: [resource], validateOnly: false };
    return apiKey === ApiKeys.ALTER_CONFIGS
      ? this.rules.legacyAlterConfigs(this.metadata(), request)
      : this.rules.incrementalAlterConfigs(this.metadata(), request as IncrementalAlterConfigsRequest);
  }

  private async check(apiKey: number, resource: Resource): Promise<void> {
    if (!isBroker(resource)) return;
    const isClaimed = resource.configs.some(isTakeOver) && (await this.isStoreClaimed());
    const configs = resource.configs.filter(each => !(isClaimed && isTakeOver(each)));
    const { records, response } = this.tryOut(apiKey, { ...resource, configs });
    const { errorCode, errorMessage } = response[0]!;
    if (errorCode !== Errors.NONE) throw new KafkaError(errorCode, errorMessage ?? undefined);
    if (!this.changesListener(resource)) return;
    const values = new Map(this.metadata().configs.broker(this.nodeId));
    for (const record of records) {
      if (record.type !== 'ConfigRecord') continue;
      if (record.data.value === null) values.delete(record.data.name);
      else values.set(record.data.name, record.data.value);
    }
    await this.checkListeners(values);
  }

  /** Rejects with INVALID_REQUEST if a listener or one of its stores could not be used with this broker's `values`. */
  private async checkListeners(values: ReadonlyMap<string, string>): Promise<void> {
    const { current, staticConfig } = this.config;
    const after = staticConfig.withDynamic(this.metadata().configs.defaultBroker(), values);
    const problem = listenerChangeProblem(current, after) ?? newProblem(current, after);
    if (problem !== undefined) {
      // The error message may quote the content that a config reference resolves to.
      const referring = [...values].find(([name, value]) => hasReference(value) && problem.startsWith(name));
      throw invalidRequest(referring ? `${referring[0]}: ${BAD_REFERENCED_VALUE}` : problem);
    }
    await this.tls.check(after);
  }
}

function isBroker({ resourceType }: Resource): boolean {
  return resourceType === ConfigResourceType.BROKER;
}
