import type { Authorizer } from '../../access/authorizer.ts';
import type { LoginServices } from '../network/login-services.ts';
import type { ServedApi } from '../network/served-api.ts';
import type { TlsStores } from '../network/tls-stores.ts';
import type { QuorumAccess } from '../../quorum/quorum-access.ts';
import type { QuotaManagers } from '../quotas/quota-managers.ts';
import type { RuntimeLoggerManager } from './runtime-logger-manager.ts';

/** The parts of a node that request handlers of both brokers and controllers use. */
export interface NodeServices extends LoginServices {
  /** The log levels of this node, shared by broker and controller. */
  readonly loggers: RuntimeLoggerManager;
  readonly nodeId: number;
  /** The APIs that are served on this kind of listener, ordered by API key. */
  readonly apis: { all(): Iterable<ServedApi> };
  /** The level of the feature `kraft.version`, which is not part of the metadata image. */
  kraftVersion(): number;
  readonly quorum: QuorumAccess;
  readonly tls: Pick<TlsStores, 'certificates'>;
  /** Undefined if no authorizer is configured. Handlers ask it through their `Rights`. */
  readonly authorizer: Authorizer | undefined;
  /** The quotas of clients and their current usage. */
  readonly quotas: QuotaManagers;
}
