import { ZERO_UUID } from '../../../common/base/uuid.ts';
import {
  FETCH,
  type FetchPosition,
  type FetchQuery,
  fetchRequestOf,
  partitionAnswersOf,
} from '../../../common/client/cluster/fetch.ts';
import type { HostAndPort, NetworkClient } from '../../../common/client/connection/network-client.ts';
import { Errors, errorName } from '../../../common/protocol/errors.ts';
import type { FetchResponse } from '../../../common/protocol/messages/01-fetch.ts';
import { sleep } from '../../../common/runtime/waits.ts';
import {
  AbsentError,
  type Copy,
  type CopySource,
  CorruptCopyError,
  NoCopyError,
  RepairRefusedError,
} from './copy-source.ts';
import { LogRepairer } from './log-repairer.ts';
import { THIS_BROKER } from './repair-attempt.ts';
import type { UnifiedLog } from '../../log/unified-log.ts';
import { isInternalTopic } from '../../metadata/topic-name.ts';
import { brokerEndPoint } from '../../replication/replication-options.ts';
import type { KafkaConfig } from '../../../common/config/kafka-config.ts';
import type { Runtime } from '../../../common/runtime/runtime.ts';
import type { MetadataImage } from '../../metadata/image/metadata-image.ts';
import type { ReplicaManager } from '../../replication/replica-manager.ts';
import type { WatchedLogs } from '../corruption/damage-watch.ts';

/** The parts of a broker that its repairs use. */
export interface RepairingBroker {
  readonly runtime: Runtime;
  readonly nodeId: number;
  /** It can differ from call to call. */
  readonly config: KafkaConfig;
  metadata(): MetadataImage;
  readonly logManager: WatchedLogs;
  readonly replicaManager: ReplicaManager;
  /** The copies in the tier and the backup; `undefined` if the broker has no tiered storage. */
  readonly tier?: { copiesOf(log: UnifiedLog): CopySource[] } | undefined;
}

/** From this version on, a Fetch names its topic by id. */
const FIRST_VERSION_OF_TOPIC_IDS = 13;
const FETCH_BYTES = 1024 * 1024;
const RELEASE_MS = 50;
const FETCH_WAIT_MS = 100;
const FETCH_TIMEOUT_MS = 10_000;
/** A source that withholds its records this often in a row counts as unavailable. */
const WITHHELD_MAX = 5;

/**
 * Joins the {@link LogRepairer} of a broker with its sources: the other replicas, then the tier and the backup.
 * Apache Kafka and earlier releases ignore `isRepair`, and respond as to a consumer.
 */
export class BrokerRepairer {
  private readonly services: RepairingBroker;
  private readonly client: NetworkClient;
  private readonly repairer: LogRepairer;
  private readonly stopping = new AbortController();

  /** The repairer closes `client`. */
  constructor(services: RepairingBroker, client: NetworkClient) {
    const { logManager, replicaManager } = services;
    this.services = services;
    this.client = client;
    this.repairer = new LogRepairer(logManager.environment, {
      damage: logManager.damage,
      replacements: logManager.replacements,
      onReplaced: log => replicaManager.onLogReplaced(log),
      leaderOf: log => this.leaderOf(log),
      patienceMs(isCommitted) {
        const { config } = services;
        const lossMs = isCommitted ? config.int('healing.election.loss.wait.ms') : 0;
        return Math.max(lossMs, config.int('healing.election.wait.ms'));
      },
      isEnabled: logManager.environment.damage!.mayRepair,
      isOfCoordinator: log => isInternalTopic(log.topicPartition.topic),
      isCurrent: log =>
        replicaManager.partition(log.topicPartition.topic, log.topicPartition.partition)?.log === log,
      sourcesOf: log => [...this.replicasOf(log), ...(services.tier?.copiesOf(log) ?? [])],
    });
  }

  start(): void {
    this.repairer.start();
    void this.releaseRepaired();
  }

  /** Only startup makes a replica wait. A repair, a truncation, retention or a second read can each end the reason. */
  private async releaseRepaired(): Promise<void> {
    const { replicaManager, runtime } = this.services;
    const { signal } = this.stopping;
    let waiting = [...replicaManager.partitions()];
    while (waiting.length > 0 && !signal.aborted) {
      waiting = waiting.filter(partition => replicaManager.stillAwaitsRepair(partition));
      if (waiting.length > 0) await sleep(runtime.timers, RELEASE_MS, signal);
    }
  }

  /** Call it before the logs are closed. A running read of the store ends when the tier stops. */
  async stop(): Promise<void> {
    const stopped = this.repairer.stop();
    this.stopping.abort();
    this.client.close();
    await stopped;
  }

  private leaderOf({ topicPartition: { topic, partition } }: UnifiedLog): string | undefined {
    const { leader = -1 } = this.services.metadata().topics.partition(topic, partition) ?? {};
    if (leader < 0) return undefined;
    return leader === this.services.nodeId ? THIS_BROKER : `broker ${leader}`;
  }

  /** The members of the ISR come first. */
  private replicasOf(log: UnifiedLog): CopySource[] {
    const { topic, partition } = log.topicPartition;
    const { topicId = ZERO_UUID } = log;
    const { isr = [], replicas = [] } = this.services.metadata().topics.partition(topic, partition) ?? {};
    return [...new Set([...isr, ...replicas])]
      .filter(id => id !== this.services.nodeId)
      .map(id => ({
        name: `broker ${id}`,
        read: offset => this.read(id, { ...log.topicPartition, topicId, offset }, FETCH_BYTES),
      }));
  }

  /** Waits while the source withholds records that it has, because of a quota or a download from the tier. */
  private async read(brokerId: number, position: FetchPosition, maxBytes: number): Promise<Copy> {
    const { topicId, offset } = position;
    if (topicId === ZERO_UUID) throw new Error('the corrupt log has no topic id');
    for (let withheld = 1; ; withheld++) {
      const response = await this.fetch(brokerId, {
        positions: [position],
        maxWaitMs: FETCH_WAIT_MS,
        maxBytes,
      });
      const { errorCode, throttleTimeMs } = response;
      const [partition] = partitionAnswersOf(response);
      const code = partition?.errorCode ?? errorCode;
      const refusal = `it answers ${errorName(code)} at offset ${offset}`;
      const start = partition?.logStartOffset ?? -1;
      if (code === Errors.CORRUPT_MESSAGE) throw new CorruptCopyError(refusal, start);
      if (code === Errors.OFFSET_OUT_OF_RANGE) {
        throw start < 0
          ? new NoCopyError(refusal)
          : new AbsentError(offset, start > offset ? start : undefined);
      }
      if (code !== Errors.NONE) throw new RepairRefusedError(refusal);
      const records = partition?.bytes ?? Buffer.alloc(0);
      if (partition !== undefined && (records.length > 0 || offset >= partition.highWatermark))
        return { records, highWatermark: partition.highWatermark, removals: partition.removals ?? undefined };
      if (withheld === WITHHELD_MAX || throttleTimeMs > FETCH_TIMEOUT_MS)
        throw new Error(throttleTimeMs > 0 ? 'a consumer quota throttles it' : 'it sends no records in time');
      await sleep(this.services.runtime.timers, throttleTimeMs + FETCH_WAIT_MS, this.stopping.signal);
    }
  }

  private async fetch(brokerId: number, query: FetchQuery): Promise<FetchResponse> {
    const request = fetchRequestOf({ ...query, ignoresDelay: true, isRepair: true });
    return this.client.send(this.addressOf(brokerId), FETCH, request, {
      timeoutMs: FETCH_TIMEOUT_MS,
      minVersion: FIRST_VERSION_OF_TOPIC_IDS,
    });
  }

  private addressOf(brokerId: number): HostAndPort {
    const { config, metadata } = this.services;
    const address = brokerEndPoint(metadata(), brokerId, config.interBrokerListenerName);
    if (address === undefined || metadata().cluster.broker(brokerId)?.fenced !== false)
      throw new Error('it is not running');
    return address;
  }
}
