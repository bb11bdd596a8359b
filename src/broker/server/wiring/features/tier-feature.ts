import { type TierConfig, tierConfigOf } from '../../../../common/config/tier/tier-config.ts';
import type { RunningTier } from './running-tier.ts';
import type { BrokerFeature } from './broker-feature.ts';
import type { BrokerContext, LoadedBroker } from '../broker-context.ts';

/** Tiered storage and the backup. */
export class TierFeature implements BrokerFeature {
  readonly logOptions;
  /** `undefined` if the broker has no tiered storage. */
  running: RunningTier | undefined;
  private readonly context: BrokerContext;
  private readonly config: TierConfig | undefined;
  private Tier: typeof RunningTier | undefined;

  constructor(context: BrokerContext) {
    this.context = context;
    this.config = tierConfigOf(context.staticConfig);
    this.logOptions = {
      hasTier: this.config !== undefined,
      remoteOf: log => this.running?.remoteOf(log),
    } satisfies BrokerFeature['logOptions'];
  }

  async load(): Promise<void> {
    this.Tier = this.config && (await import('./running-tier.ts')).RunningTier;
  }

  attach({ services }: LoadedBroker): void {
    const { hasSession, identity } = this.context;
    this.running =
      this.Tier &&
      new this.Tier(services, this.config!, { hasSession, incarnationId: identity.incarnationId });
  }

  get publisherAfterReplicas(): RunningTier | undefined {
    return this.running;
  }

  start(): void {
    this.running?.start();
  }

  beginStop(): void {
    this.running?.beginStop();
  }

  onRegistrationLost(): void {
    this.running?.onRegistrationLost();
  }

  stop(): Promise<void> | undefined {
    return this.running?.stop();
  }
}
