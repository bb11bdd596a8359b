import type { Offset } from '../../../common/base/int64.ts';
import type { NetworkClient } from '../../../common/client/connection/network-client.ts';
import { Errors, errorName } from '../../../common/protocol/errors.ts';
import { FetchRequest, FetchResponse } from '../../../common/protocol/messages/01-fetch.ts';
import type { CopySource } from '../../log/repair/copy-source.ts';
import { LogRepairer } from '../../log/repair/log-repairer.ts';
import type { UnifiedLog } from '../../log/unified-log.ts';
import { isInternalTopic } from '../../metadata/topic-name.ts';
import { brokerEndPoint } from '../../replication/replication-options.ts';
import type { BrokerServices } from '../broker-services.ts';

const FETCH = { request: FetchRequest, response: FetchResponse };
/** From this version on, a Fetch names its topic by id. */
const FIRST_VERSION_OF_TOPIC_IDS = 13;
const FETCH_BYTES = 1024 * 1024;
const FETCH_WAIT_MS = 100;
const FETCH_TIMEOUT_MS = 10_000;

/**
 * Joins the {@link LogRepairer} of a broker with its sources: the other replicas, then the tier and the backup. It
 * reads a replica as a consumer does, so that any leader or follower answers, and only with committed records.
 */
export class BrokerRepairer {
  private readonly services: BrokerServices;
  private readonly client: NetworkClient;
  private readonly repairer: LogRepairer;

  /** The repairer closes `client`. */
  constructor(services: BrokerServices, client: NetworkClient) {
    const { logManager, replicaManager } = services;
    this.services = services;
    this.client = client;
    this.repairer = new LogRepairer(logManager.environment, {
      damage: logManager.damage,
      isEnabled: logManager.damage.mayRepair,
      isOfCoordinator: log => isInternalTopic(log.topicPartition.topic),
      isCurrent: log =>
        replicaManager.partition(log.topicPartition.topic, log.topicPartition.partition)?.log === log,
      sourcesOf: log => [...this.replicasOf(log), ...(services.tier?.copiesOf(log) ?? [])],
    });
  }

  start(): void {
    this.repairer.start();
  }

  /** Call it before the logs are closed. A running read of the store ends when the tier stops. */
  stop(): Promise<void> {
    const stopped = this.repairer.stop();
    this.client.close();
    return stopped;
  }

  /** The members of the ISR come first. */
  private replicasOf(log: UnifiedLog): CopySource[] {
    const { topic, partition } = log.topicPartition;
    const { isr = [], replicas = [] } = this.services.metadata().topics.partition(topic, partition) ?? {};
    return [...new Set([...isr, ...replicas])]
      .filter(id => id !== this.services.nodeId)
      .map(id => ({ name: `broker ${id}`, isReplica: true, read: offset => this.fetch(id, log, offset) }));
  }

  private async fetch(brokerId: number, log: UnifiedLog, fetchOffset: Offset): Promise<Buffer> {
    const { config, metadata } = this.services;
    const { topicId } = log;
    const { partition } = log.topicPartition;
    const address = brokerEndPoint(metadata(), brokerId, config.interBrokerListenerName);
    if (address === undefined || metadata().cluster.broker(brokerId)?.fenced !== false)
      throw new Error('it is not running');
    if (topicId === undefined) throw new Error('the damaged log has no topic id');
    const topics = [{ topicId, partitions: [{ partition, fetchOffset, partitionMaxBytes: FETCH_BYTES }] }];
    const { errorCode, responses } = await this.client.send(
      address,
      FETCH,
      { maxWaitMs: FETCH_WAIT_MS, minBytes: 1, maxBytes: FETCH_BYTES, topics, ignoresDelay: true },
      { timeoutMs: FETCH_TIMEOUT_MS, minVersion: FIRST_VERSION_OF_TOPIC_IDS },
    );
    const answer = responses
      .find(each => each.topicId === topicId)
      ?.partitions.find(each => each.partitionIndex === partition);
    const code = answer?.errorCode ?? errorCode;
    if (code !== Errors.NONE) throw new Error(`it answers ${errorName(code)} at offset ${fetchOffset}`);
    return answer?.records ?? Buffer.alloc(0);
  }
}
