import { LimitedLogger, type Logger } from '../../../common/base/logger.ts';
import type { KafkaConfig } from '../../../common/config/kafka-config.ts';
import { ClientQuotaKey, QuotaEntityType } from '../../../common/config/keys/quota-keys.ts';
import type { MetadataDelta } from '../../metadata/image/metadata-delta.ts';
import type { MetadataPublisher } from '../../metadata/loader/metadata-publisher.ts';
import type { Clock } from '../../../common/runtime/runtime.ts';
import { ConnectionRates, type ConnectionRateLimits } from './connection-rates.ts';
import { ClientQuotaManager, type QuotaClient, THROTTLE_MS_MAX } from './client-quota-manager.ts';
import { ControllerMutationQuota, MutationMeter } from './controller-mutation-quota.ts';
import type { QuotaUsage } from './quota-usage.ts';
import { RequestTimeQuota } from './request-time-quota.ts';

const LOG_PERIOD_MS = 10_000;

/** All client quotas of a node. They follow the metadata, so that changes apply without a restart. */
export class QuotaManagers implements MetadataPublisher {
  readonly name = 'client-quotas';
  readonly produce: ClientQuotaManager;
  readonly fetch: ClientQuotaManager;
  readonly request: RequestTimeQuota;
  readonly connections: ConnectionRates;
  private readonly clock: Clock;
  private readonly controllerMutation: ClientQuotaManager;
  private readonly managers: ReadonlyMap<string, ClientQuotaManager>;

  constructor(clock: Clock, logger: Logger, config: KafkaConfig, connections: ConnectionRateLimits) {
    this.clock = clock;
    const limited = new LimitedLogger(logger.child('quotas'), () => clock.monotonicMs(), LOG_PERIOD_MS);
    const window = {
      samples: config.int('quota.window.num'),
      sampleMs: config.int('quota.window.size.seconds') * 1_000,
    };
    this.connections = new ConnectionRates(clock, limited, window, connections);
    const divisor = config.int('quota.divisor');
    const managerOf = (quota: ClientQuotaKey, throttleMaxMs: number): ClientQuotaManager =>
      new ClientQuotaManager(clock, limited, { quota, window, throttleMaxMs, divisor });
    this.produce = managerOf(ClientQuotaKey.PRODUCER_BYTE_RATE, THROTTLE_MS_MAX);
    this.fetch = managerOf(ClientQuotaKey.CONSUMER_BYTE_RATE, THROTTLE_MS_MAX);
    const requestTime = managerOf(ClientQuotaKey.REQUEST_PERCENTAGE, window.sampleMs);
    this.request = new RequestTimeQuota(clock, requestTime);
    const mutationWindow = {
      samples: config.int('controller.quota.window.num'),
      sampleMs: config.int('controller.quota.window.size.seconds') * 1_000,
    };
    this.controllerMutation = new ClientQuotaManager(clock, limited, {
      quota: ClientQuotaKey.CONTROLLER_MUTATION_RATE,
      window: mutationWindow,
      throttleMaxMs: THROTTLE_MS_MAX,
      meter: () => new MutationMeter(mutationWindow),
    });
    this.managers = new Map<string, ClientQuotaManager>([
      [ClientQuotaKey.PRODUCER_BYTE_RATE, this.produce],
      [ClientQuotaKey.CONSUMER_BYTE_RATE, this.fetch],
      [ClientQuotaKey.REQUEST_PERCENTAGE, requestTime],
      [ClientQuotaKey.CONTROLLER_MUTATION_RATE, this.controllerMutation],
    ]);
  }

  /**
   * Creates the quota for one request of `client`. It is strict from the version on that supports
   * THROTTLING_QUOTA_EXCEEDED.
   */
  mutationQuota(
    client: QuotaClient & { readonly apiVersion: number },
    strictSinceVersion: number,
  ): ControllerMutationQuota {
    const isStrict = client.apiVersion >= strictSinceVersion;
    return new ControllerMutationQuota(this.clock, this.controllerMutation, client, isStrict);
  }

  onMetadataUpdate({ clientQuotas }: MetadataDelta): void {
    if (clientQuotas === undefined) return;
    for (const { entity, changes } of clientQuotas.changes.values()) {
      const ip = entity.find(part => part.entityType === QuotaEntityType.IP);
      for (const [key, value] of changes) {
        if (ip === undefined) this.managers.get(key)?.update(entity, value);
        else if (key === ClientQuotaKey.CONNECTION_CREATION_RATE)
          this.connections.update(ip.entityName, value);
      }
    }
  }

  /** The current usage of all recently used limits, by quota. */
  *usages(): Iterable<QuotaUsage> {
    for (const manager of this.managers.values()) yield* manager.usages();
    yield* this.connections.usages();
  }
}
