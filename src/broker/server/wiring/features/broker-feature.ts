import type { BrokerLogManagerOptions } from '../../services/broker-log-manager.ts';
import type { LoadedBroker } from '../broker-context.ts';
import type { MetadataPublisher } from '../../../metadata/loader/metadata-publisher.ts';

/**
 * An optional feature of a broker. It is created before the logs, and its steps run in the order below. A stop can
 * follow any step from {@link attach} on, and takes the features in reverse order.
 */
export interface BrokerFeature {
  readonly logOptions?: Partial<BrokerLogManagerOptions>;
  /** Imports the code that a broker without the feature does not need. The logs are loaded. */
  load?(): Promise<void>;
  /** The broker's parts exist, but it has not bound its listeners or registered yet. */
  attach?(parts: LoadedBroker): void;
  /** Each gets the metadata from the broker's registration on, before or after the replicas take their roles. */
  readonly publisherBeforeReplicas?: MetadataPublisher;
  readonly publisherAfterReplicas?: MetadataPublisher | undefined;
  /** The controller has unfenced the broker, which is about to serve requests. */
  start?(): void;
  /** The controlled shutdown is about to begin. */
  beginStop?(): void;
  /** The process has lost its registration and its replicas. {@link stop} follows, but requests are still answered. */
  onRegistrationLost?(): void;
  /** The listeners are closed. Coordinators and replicas run until all features have stopped. */
  stop?(): Promise<void> | void;
  /** All features have stopped. */
  close?(): void;
}
