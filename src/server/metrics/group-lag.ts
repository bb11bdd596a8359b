import { diff64, type Offset } from '../../base/int64.ts';
import type { NetworkClient } from '../../client/connection/network-client.ts';
import { interBrokerClient } from '../../client/connection/inter-broker-client.ts';
import { askEndOffsets } from '../../client/cluster/end-offsets.ts';
import { type TopicPartition, topicPartitionKey } from '../../log/topic-partition.ts';
import { NO_LEADER } from '../../metadata/partition-registration.ts';
import { Errors } from '../../protocol/errors.ts';
import { brokerEndPoint } from '../../replication/replication-options.ts';
import type { Timer, TlsSettings } from '../../runtime/runtime.ts';
import { nextTurn } from '../../runtime/waits.ts';
import type { BrokerServices } from '../broker-services.ts';
import { EndOffsetHistory } from './end-offset-history.ts';

const PERIOD_MS = 5_000;
const ANSWER_TIMEOUT_MS = 4_000;
const ANSWER_MAX_BYTES = 16 * 1024 * 1024;
/** The most partitions to track end offsets for. No lag is reported for further partitions. */
const PARTITIONS_MAX = 50_000;
/** The number of groups to check before yielding to the event loop. */
const GROUPS_PER_TURN = 50;

/** How far a group, or a share group, is behind in a partition. */
export interface Lag {
  readonly records: number;
  /** The age of the group's next record; 0 if there is none. */
  readonly seconds: number;
}

/**
 * Tracks the lag of this broker's groups. It follows the end offsets of all partitions with committed offsets: from
 * local replicas, or else by asking the leaders every few seconds.
 */
export class GroupLag {
  private readonly broker: BrokerServices;
  private readonly client: NetworkClient;
  private histories = new Map<string, EndOffsetHistory>();
  private timer: Timer | undefined;
  private isClosed = false;

  /** `tls` gives the TLS settings for connections between brokers, if these use TLS. */
  constructor(broker: BrokerServices, tls: (() => TlsSettings) | undefined) {
    const { runtime, logger, config } = broker;
    this.broker = broker;
    this.client = interBrokerClient(runtime, logger, config, {
      purpose: 'group-lag',
      maxFrameBytes: ANSWER_MAX_BYTES,
      tls,
    });
  }

  start(): void {
    const again = (): void => {
      if (!this.isClosed) this.timer = this.broker.runtime.timers.after(PERIOD_MS, () => this.start());
    };
    this.sample().then(again, (error: unknown) => {
      this.broker.logger.warn('the lag of groups cannot be determined', { error: String(error) });
      again();
    });
  }

  close(): void {
    this.isClosed = true;
    this.timer?.cancel();
    this.client.close();
  }

  /** Returns the lag of a group that has committed `offset`; `undefined` if the end of the partition is not known. */
  lagOf(topicPartition: TopicPartition, offset: Offset): Lag | undefined {
    const history = this.histories.get(topicPartitionKey(topicPartition));
    const end = this.localEnd(topicPartition) ?? history?.latest;
    if (end === undefined) return undefined;
    const records = Math.max(0, diff64(end, offset));
    if (records === 0) return { records, seconds: 0 };
    const nowMs = this.broker.runtime.clock.monotonicMs();
    const appendedMs = history?.appendedMs(offset) ?? nowMs;
    return { records, seconds: (nowMs - appendedMs) / 1_000 };
  }

  private localEnd({ topic, partition }: TopicPartition): Offset | undefined {
    return this.broker.replicaManager.partition(topic, partition)?.log?.highWatermark;
  }

  /** Records the current end offsets. */
  async sample(): Promise<void> {
    const { runtime, metadata } = this.broker;
    const { topics } = metadata();
    const histories = new Map<string, EndOffsetHistory>();
    const elsewhere = new Map<number, TopicPartition[]>();
    let looked = 0;
    for (const partitions of this.partitions()) {
      for (const { topic, partition } of partitions) {
        const topicPartition = { topic, partition };
        const key = topicPartitionKey(topicPartition);
        const leader = topics.partition(topic, partition)?.leader;
        if (leader === undefined || histories.has(key) || histories.size >= PARTITIONS_MAX) continue;
        const history = this.histories.get(key) ?? new EndOffsetHistory();
        histories.set(key, history);
        const end = this.localEnd(topicPartition);
        if (end !== undefined) history.add(end, runtime.clock.monotonicMs());
        else if (leader !== NO_LEADER) {
          const ofLeader = elsewhere.get(leader);
          if (ofLeader === undefined) elsewhere.set(leader, [topicPartition]);
          else ofLeader.push(topicPartition);
        }
      }
      if (++looked % GROUPS_PER_TURN === 0) {
        await nextTurn(runtime.timers);
      }
    }
    this.histories = histories;
    await Promise.all(Array.from(elsewhere, ([leader, partitions]) => this.ask(leader, partitions)));
  }

  /** The partitions with committed offsets, one list per group; then the partitions of share groups, one by one. */
  private *partitions(): Iterable<readonly TopicPartition[]> {
    const { groupCoordinator, shareCoordinator, metadata } = this.broker;
    for (const { offsets } of groupCoordinator.groupOffsets()) yield offsets;
    for (const { topicId, partition } of shareCoordinator.startOffsets()) {
      const topic = metadata().topics.byId.get(topicId)?.name;
      if (topic !== undefined) yield [{ topic, partition }];
    }
  }

  /** A leader that does not answer is asked again the next time. */
  private async ask(leader: number, partitions: readonly TopicPartition[]): Promise<void> {
    const { metadata, config, runtime, logger } = this.broker;
    const address = brokerEndPoint(metadata(), leader, config.interBrokerListenerName);
    if (address === undefined) return;
    try {
      const ends = await askEndOffsets(this.client, address, partitions, ANSWER_TIMEOUT_MS);
      const nowMs = runtime.clock.monotonicMs();
      for (const [index, { errorCode, offset }] of ends.entries()) {
        if (errorCode === Errors.NONE)
          this.histories.get(topicPartitionKey(partitions[index]!))?.add(offset, nowMs);
      }
    } catch (error) {
      logger.debug('a leader does not say where its partitions end', { leader, error: String(error) });
    }
  }
}
