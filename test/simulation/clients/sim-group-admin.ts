import { CREATE_TOPICS } from '../../../src/common/protocol/messages/19-create-topics.ts';
import { GROUPED_TOPIC, LATE_TOPIC } from '../checkers/consumer-groups.ts';
import { NO_BROKER } from './cluster-client.ts';
import { addPartition } from './group-requests.ts';
import { Unanswered } from './protocol-connection.ts';
import { SimWorker, type WorkerSettings } from './sim-worker.ts';

export interface GroupAdminSettings extends WorkerSettings {
  /** The first topic is given partitions up to this number. */
  readonly partitionsMax: number;
  readonly replicationFactor: number;
}

/** Changes what a consumer group subscribes to: adds partitions, and creates a second topic while the group runs. */
export class SimGroupAdmin extends SimWorker<GroupAdminSettings> {
  protected override async work(): Promise<void> {
    const { cluster, settings } = this;
    if (cluster.partitionsOf(LATE_TOPIC).length > 0 || cluster.random.chance(0.5)) {
      return addPartition(cluster, GROUPED_TOPIC, settings.partitionsMax);
    }
    const topics = [{ name: LATE_TOPIC, numPartitions: 1, replicationFactor: settings.replicationFactor }];
    try {
      await cluster.ask(NO_BROKER, CREATE_TOPICS, () => ({ topics, timeoutMs: 1_000 }));
    } catch (error) {
      if (!(error instanceof Unanswered)) throw error;
    }
    cluster.forgetMetadata();
  }
}
