import { ZERO_UUID } from '../../../common/base/uuid.ts';
import type { HostAndPort, NetworkClient } from '../../../common/client/connection/network-client.ts';
import { Errors, errorCodeOf, errorName } from '../../../common/protocol/errors.ts';
import { FETCH } from '../../../common/protocol/messages/01-fetch.ts';
import {
  READ_REPLICA,
  type ReadReplicaRequest,
  type ReadReplicaResponse,
} from '../../../common/protocol/messages/30006-read-replica.ts';
import { sleep } from '../../../common/runtime/waits.ts';
import {
  AbsentError,
  type SourceRead,
  type RepairSource,
  CorruptSourceError,
  UnfitSourceError,
  RepairRefusedError,
} from './repair-source.ts';
import { LogRepairer } from './log-repairer.ts';
import { asFetch, FETCH_VERSION_MIN, fromFetchResponse } from './read-replica-as-fetch.ts';
import { THIS_BROKER } from './repair-attempt.ts';
import type { UnifiedLog } from '../../log/unified-log.ts';
import { isInternalTopic } from '../../metadata/topic-name.ts';
import { brokerEndPoint } from '../../replication/replication-options.ts';
import type { KafkaConfig } from '../../../common/config/kafka-config.ts';
import type { Runtime } from '../../../common/runtime/runtime.ts';
import type { MetadataImage } from '../../metadata/image/metadata-image.ts';
import type { ReplicaManager } from '../../replication/replica-manager.ts';
import type { WatchedLogs } from '../corruption/corruption-watch.ts';

/** The parts of a broker that its repairs use. */
export interface RepairingBroker {
  readonly runtime: Runtime;
  readonly nodeId: number;
  /** It can differ from call to call. */
  readonly config: KafkaConfig;
  metadata(): MetadataImage;
  readonly logManager: WatchedLogs;
  readonly replicaManager: ReplicaManager;
  /** The sources in the tier and the backup; `undefined` if the broker has no tiered storage. */
  readonly tier?: { repairSourcesOf(log: UnifiedLog): RepairSource[] } | undefined;
}

const READ_BYTES = 1024 * 1024;
const READ_TIMEOUT_MS = 10_000;
const RELEASE_MS = 50;
const WITHHELD_PAUSE_MS = 100;
/** A source that withholds its records this often in a row counts as unavailable. */
const WITHHELD_MAX = 5;

/** Joins the {@link LogRepairer} of a broker with its sources: the other replicas, then the tier and the backup. */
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
      corruption: logManager.corruption,
      replacements: logManager.replacements,
      onReplaced: log => replicaManager.onLogReplaced(log),
      leaderOf: log => this.leaderOf(log),
      patienceMs(isCommitted) {
        const { config } = services;
        const lossMs = isCommitted ? config.int('healing.election.loss.wait.ms') : 0;
        return Math.max(lossMs, config.int('healing.election.wait.ms'));
      },
      isEnabled: logManager.environment.corruption!.mayRepair,
      isOfCoordinator: log => isInternalTopic(log.topicPartition.topic),
      isCurrent: log =>
        replicaManager.partition(log.topicPartition.topic, log.topicPartition.partition)?.log === log,
      sourcesOf: log => [...this.replicasOf(log), ...(services.tier?.repairSourcesOf(log) ?? [])],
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
  private replicasOf(log: UnifiedLog): RepairSource[] {
    const { topic, partition } = log.topicPartition;
    const { topicId = ZERO_UUID } = log;
    const { isr = [], replicas = [] } = this.services.metadata().topics.partition(topic, partition) ?? {};
    return [...new Set([...isr, ...replicas])]
      .filter(id => id !== this.services.nodeId)
      .map(id => ({
        name: `broker ${id}`,
        read: offset => this.read(id, { topicId, partition, offset, maxBytes: READ_BYTES }),
      }));
  }

  /** Waits while the source withholds records that it has, because of a quota or a download from the tier. */
  private async read(brokerId: number, request: ReadReplicaRequest): Promise<SourceRead> {
    const { topicId, offset } = request;
    if (topicId === ZERO_UUID) throw new Error('the corrupt log has no topic id');
    for (let withheld = 1; ; withheld++) {
      const response = await this.send(this.addressOf(brokerId), request);
      const { errorCode, throttleTimeMs, startOffset, highWatermark, removals } = response;
      const refusal = `it answers ${errorName(errorCode)} at offset ${offset}`;
      if (errorCode === Errors.CORRUPT_MESSAGE) throw new CorruptSourceError(refusal, startOffset);
      if (errorCode === Errors.OFFSET_OUT_OF_RANGE) {
        throw startOffset < 0
          ? new UnfitSourceError(refusal)
          : new AbsentError(offset, startOffset > offset ? startOffset : undefined);
      }
      if (errorCode !== Errors.NONE) throw new RepairRefusedError(refusal);
      const records = response.records ?? Buffer.alloc(0);
      if (records.length > 0 || offset >= highWatermark)
        return { records, highWatermark, removals: removals ?? undefined };
      if (withheld === WITHHELD_MAX || throttleTimeMs > READ_TIMEOUT_MS)
        throw new Error(throttleTimeMs > 0 ? 'a consumer quota throttles it' : 'it sends no records in time');
      await sleep(this.services.runtime.timers, throttleTimeMs + WITHHELD_PAUSE_MS, this.stopping.signal);
    }
  }

  /** Apache Kafka does not advertise ReadReplica. The client then rejects it without sending it. */
  private async send(to: HostAndPort, request: ReadReplicaRequest): Promise<ReadReplicaResponse> {
    try {
      return await this.client.send(to, READ_REPLICA, request, { timeoutMs: READ_TIMEOUT_MS });
    } catch (error) {
      if (errorCodeOf(error) !== Errors.UNSUPPORTED_VERSION) throw error;
      const options = { timeoutMs: READ_TIMEOUT_MS, minVersion: FETCH_VERSION_MIN };
      return fromFetchResponse(await this.client.send(to, FETCH, asFetch(request), options));
    }
  }

  private addressOf(brokerId: number): HostAndPort {
    const { config, metadata } = this.services;
    const address = brokerEndPoint(metadata(), brokerId, config.interBrokerListenerName);
    if (address === undefined || metadata().cluster.broker(brokerId)?.fenced !== false)
      throw new Error('it is not running');
    return address;
  }
}
