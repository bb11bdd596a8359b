import { BrokerMirrors } from '../../../mirror/broker-mirrors.ts';
import type { BrokerContext, LoadedBroker } from '../broker-context.ts';
import type { BrokerFeature } from './broker-feature.ts';

/** The mirrors of other clusters. */
export class MirrorFeature implements BrokerFeature {
  mirrors: BrokerMirrors | undefined;
  private readonly context: BrokerContext;

  constructor(context: BrokerContext) {
    this.context = context;
  }

  attach({ services }: LoadedBroker): void {
    const { clusterId, replicaManager, groupCoordinator, controllerChannel } = services;
    this.mirrors = new BrokerMirrors({
      ...this.context,
      logger: this.context.logger.child('mirror'),
      clusterId,
      replicaManager,
      groupCoordinator,
      controllerChannel,
      createTopics: names => services.autoCreateTopics(names),
    });
    services.logManager.holds.push(this.mirrors.hold);
  }

  get publisherAfterReplicas(): BrokerMirrors | undefined {
    return this.mirrors;
  }

  start(): void {
    this.mirrors?.start();
  }

  stop(): void {
    this.mirrors?.stop();
  }
}
