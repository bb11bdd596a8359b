import type { Logger } from '../../common/base/logger.ts';
import type { Uuid } from '../../common/base/uuid.ts';
import type { KafkaConfig } from '../../common/config/kafka-config.ts';
import type { MetadataImage } from '../metadata/image/metadata-image.ts';
import type { Runtime } from '../../common/runtime/runtime.ts';
import type { Authorizer } from './authorizer.ts';
import type { SecurityModules } from './modules/security-modules.ts';
import type { ServedApi } from './network/served-api.ts';
import type { TlsStores } from './network/tls-stores.ts';
import type { QuorumAccess } from './quorum/quorum-access.ts';
import type { QuotaManagers } from './quotas/quota-managers.ts';
import type { RuntimeLoggerManager } from './runtime-logger-manager.ts';

/** The parts of a node that request handlers of both brokers and controllers use. */
export interface NodeServices {
  readonly runtime: Runtime;
  readonly logger: Logger;
  /** The log levels of this node, shared by broker and controller. */
  readonly loggers: RuntimeLoggerManager;
  /** The configuration, including the changes made while the cluster runs. It can differ from call to call. */
  readonly config: KafkaConfig;
  readonly nodeId: number;
  /** The cluster id from `meta.properties`: any text, and usually a UUID. */
  readonly clusterId: Uuid;
  /** The APIs that are served on this kind of listener, ordered by API key. */
  readonly apis: { all(): Iterable<ServedApi> };
  /** The latest committed metadata image of this node. It can differ from call to call, so call it once per request. */
  metadata(): MetadataImage;
  /** The level of the feature `kraft.version`, which is not part of the metadata image. */
  kraftVersion(): number;
  readonly quorum: QuorumAccess;
  readonly tls: Pick<TlsStores, 'certificates'>;
  /** Undefined if no authorizer is configured. Handlers ask it through their `Rights`. */
  readonly authorizer: Authorizer | undefined;
  /** Undefined if the node has no module for logins or rights. */
  readonly modules?: SecurityModules | undefined;
  /** The quotas of clients and their current usage. */
  readonly quotas: QuotaManagers;
}
