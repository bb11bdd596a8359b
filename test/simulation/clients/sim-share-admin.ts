import { ConfigResourceType } from '../../../src/broker/metadata/config-resource.ts';
import { Errors } from '../../../src/common/protocol/errors.ts';
import { DESCRIBE_CONFIGS } from '../../../src/common/protocol/messages/32-describe-configs.ts';
import { INCREMENTAL_ALTER_CONFIGS } from '../../../src/common/protocol/messages/44-incremental-alter-configs.ts';
import type { History } from '../checkers/history.ts';
import { DELIVERY_LIMIT, LOCK_MS, SHARED_TOPIC } from '../checkers/share-groups.ts';
import { type ClusterClient, NO_BROKER } from './cluster-client.ts';
import { addPartition } from './group-requests.ts';
import { Unanswered } from './protocol-connection.ts';
import { SimWorker, type WorkerSettings } from './sim-worker.ts';

export interface ShareAdminSettings extends WorkerSettings {
  readonly group: string;
  /** Whether the group keeps the order of keys. */
  readonly ordersKeys: boolean;
  /** `share.release.backoff.mode` */
  readonly backoffMode: string;
  /** The topic is given partitions up to this number. */
  readonly partitionsMax: number;
}

const SET = 0;

/** Configures a share group before it begins, then adds partitions to its topic. */
export class SimShareAdmin extends SimWorker<ShareAdminSettings> {
  /** Resolves when all brokers know the configuration of the group. */
  readonly whenConfigured: Promise<void>;
  private onConfigured: () => void = () => {};

  constructor(cluster: ClusterClient, settings: ShareAdminSettings, history: History) {
    super(cluster, settings, history);
    this.whenConfigured = new Promise(resolve => {
      this.onConfigured = resolve;
    });
  }

  private get configs(): ReadonlyMap<string, string> {
    return new Map([
      ['share.key.order.enable', String(this.settings.ordersKeys)],
      ['share.release.backoff.mode', this.settings.backoffMode],
      ['share.release.backoff.ms', '20'],
      ['share.release.backoff.max.ms', '200'],
      ['share.auto.offset.reset', 'earliest'],
      ['share.record.lock.duration.ms', String(LOCK_MS)],
      ['share.delivery.count.limit', String(DELIVERY_LIMIT)],
    ]);
  }

  /** Goes on when all is whole: the members wait for it. */
  protected override async prepare(): Promise<void> {
    const { cluster } = this;
    for (;;) {
      await cluster.freshMetadata();
      try {
        if (await this.configure()) break;
      } catch (error) {
        if (!(error instanceof Unanswered)) throw error;
      }
      cluster.forgetMetadata();
      await cluster.sleep(100);
    }
    const { ordersKeys } = this.settings;
    this.history.record(this.name, { kind: 'shareGroup', ordersKeys });
    this.onConfigured();
  }

  /** A broker that does not know the configuration yet would begin at the end of a partition. */
  private async configure(): Promise<boolean> {
    const { cluster, settings, configs } = this;
    const resource = { resourceType: ConfigResourceType.GROUP, resourceName: settings.group };
    const altered = await cluster.ask(NO_BROKER, INCREMENTAL_ALTER_CONFIGS, () => ({
      resources: [
        {
          ...resource,
          configs: Array.from(configs, ([name, value]) => ({ name, configOperation: SET, value })),
        },
      ],
    }));
    if (altered.responses[0]?.errorCode !== Errors.NONE) return false;
    const brokers = cluster.knownBrokers();
    for (const broker of brokers) {
      const { results } = await cluster.ask(broker, DESCRIBE_CONFIGS, () => ({
        resources: [{ ...resource, configurationKeys: [...configs.keys()] }],
      }));
      const known = new Map(results[0]?.configs.map(({ name, value }) => [name, value]));
      if (Array.from(configs).some(([name, value]) => known.get(name) !== value)) return false;
    }
    return brokers.length > 0;
  }

  protected override work(): Promise<void> {
    return addPartition(this.cluster, SHARED_TOPIC, this.settings.partitionsMax);
  }
}
