import type { NetworkClient } from '../../../common/client/connection/network-client.ts';
import type { TopicPartition } from '../../log/format/topic-partition.ts';
import type { MetadataImage } from '../../metadata/image/metadata-image.ts';
import { NO_LEADER } from '../../metadata/image/partition-registration.ts';
import type { Api } from '../../../common/protocol/api.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import type { Leadership } from '../../../common/protocol/request-stamp.ts';
import type { Infer, Input, Message } from '../../../common/protocol/schema.ts';
import { brokerEndPoint } from '../../replication/replication-options.ts';
import type { Timers } from '../../../common/runtime/runtime.ts';
import type { ChannelPurpose } from './channel-purposes.ts';

/** How often an unanswered request is compared with the metadata, in ms. */
const LEADER_CHECK_MS = 500;

/** Opens a channel with its own connections, so that a slow request of one purpose delays no other purpose. */
export type OpenLeaderChannel = (
  purpose: ChannelPurpose,
  limits?: { readonly timeoutMs?: number; readonly maxFrameBytes?: number },
) => LeaderChannel;

export interface LeaderChannelOptions {
  readonly nodeId: number;
  readonly timers: Timers;
  readonly metadata: () => MetadataImage;
  /** The listener on which brokers reach each other. */
  readonly listenerName: string;
  readonly timeoutMs: number;
  /** The channel closes the client. Nothing else may use it. */
  readonly client: NetworkClient;
}

/**
 * Whether a request would do harm if it arrived after it was given up. If so, it is stamped with the leader epochs of
 * its partitions, and with the leaderships of this broker in which it was decided.
 */
export type IfLate = 'harmless' | { readonly decidedIn: () => readonly Leadership[] };

interface LeaderRequest<Req extends Message, Res extends Message, Result> {
  /** The partitions that the addressed broker is asked about as their leader. */
  readonly partitions: readonly TopicPartition[];
  readonly api: Api<Req, Res>;
  readonly minVersion?: number;
  readonly body: Input<Req>;
  readonly ifLate: IfLate;
  /** For a long poll: the time that the leader may hold it, and a signal that ends it by closing its connection. */
  readonly poll?: { readonly maxWaitMs: number; readonly signal: AbortSignal };
  /** Converts the answer of another broker. */
  readonly read: (answer: Infer<Res>) => Result;
  /** Serves the request if this broker is the leader. A broker may not reach its own advertised address. */
  readonly here: () => Result | Promise<Result>;
}

/**
 * Sends a broker's requests to the leaders of partitions, in order for each leader. It never retries.
 *
 * A request is given up when its connection fails, when its time is over, or when its broker leads none of its
 * partitions any more: a frozen broker never answers. It is then not sent if it still waits for its connection, and its
 * answer is ignored. But it may still arrive, so `RequestFence` must refuse a request that would then do harm (R13).
 * Apache Kafka checks no stamps, so a change of leader does not end a stamped request to it.
 */
export class LeaderChannel {
  readonly nodeId: number;
  /** The longest time that a request to another broker takes. */
  readonly timeoutMs: number;
  private readonly options: LeaderChannelOptions;

  constructor(options: LeaderChannelOptions) {
    this.options = options;
    this.nodeId = options.nodeId;
    this.timeoutMs = options.timeoutMs;
  }

  /** Returns the leader of a partition; NO_LEADER if it has none or does not exist. */
  leaderOf({ topic, partition }: TopicPartition): number {
    return this.options.metadata().topics.partition(topic, partition)?.leader ?? NO_LEADER;
  }

  /** Returns the current leadership of a partition; `undefined` unless `brokerId`, by default this broker, leads it. */
  leadershipOf({ topic, partition }: TopicPartition, brokerId = this.nodeId): Leadership | undefined {
    const image = this.options.metadata().topics.topic(topic);
    const state = image?.partitions[partition];
    if (image === undefined || state?.leader !== brokerId) return undefined;
    return { topicId: image.id, partition, leaderEpoch: state.leaderEpoch };
  }

  /**
   * Rejects with LEADER_NOT_AVAILABLE if `leader` is NO_LEADER or has no address, with NOT_LEADER_OR_FOLLOWER if it no
   * longer leads, and with the errors of {@link NetworkClient.send}.
   */
  async send<Req extends Message, Res extends Message, Result>(
    leader: number,
    request: LeaderRequest<Req, Res, Result>,
  ): Promise<Result> {
    const { nodeId, timers, metadata, listenerName, client } = this.options;
    if (leader === nodeId) return request.here();
    const { partitions, api, minVersion = 0, body, ifLate, poll } = request;
    const address = brokerEndPoint(metadata(), leader, listenerName);
    if (address === undefined) {
      const reason = leader === NO_LEADER ? undefined : `broker ${leader} has no listener ${listenerName}`;
      throw new KafkaError(Errors.LEADER_NOT_AVAILABLE, reason);
    }
    const leaderships =
      ifLate === 'harmless' ? undefined : this.stampOf(leader, partitions, ifLate.decidedIn());
    const isAwaited = (): boolean =>
      partitions.some(each => this.leaderOf(each) === leader) ||
      (leaderships !== undefined && client.ignoresStamps(address));
    const answer = await new Promise<Infer<Res>>((resolve, reject) => {
      let givenUp: KafkaError | undefined;
      const check = (): void => {
        if (isAwaited()) timer = timers.after(LEADER_CHECK_MS, check);
        else {
          givenUp = new KafkaError(Errors.NOT_LEADER_OR_FOLLOWER);
          reject(givenUp);
        }
      };
      let timer = timers.after(LEADER_CHECK_MS, check);
      const unlessGivenUp = (): Input<Req> => {
        if (givenUp !== undefined) throw givenUp;
        return body;
      };
      const disconnect = (): void => client.disconnect(address);
      poll?.signal.addEventListener('abort', disconnect);
      const timeoutMs = this.timeoutMs + (poll?.maxWaitMs ?? 0);
      client
        .send(address, api, unlessGivenUp, { timeoutMs, minVersion, leaderships })
        .then(resolve, reject)
        .finally(() => {
          timer.cancel();
          poll?.signal.removeEventListener('abort', disconnect);
        });
    });
    return request.read(answer);
  }

  /** Closes the connections. Pending and later requests to other brokers are rejected with NETWORK_EXCEPTION. */
  close(): void {
    this.options.client.close();
  }

  /** Lists each leadership once. Throws NOT_LEADER_OR_FOLLOWER if `leader` has lost one of the partitions. */
  private stampOf(
    leader: number,
    partitions: readonly TopicPartition[],
    decidedIn: readonly Leadership[],
  ): Leadership[] {
    const stamp = new Map<string, Leadership>();
    for (const each of [...partitions.map(partition => this.leadershipOf(partition, leader)), ...decidedIn]) {
      if (each === undefined) throw new KafkaError(Errors.NOT_LEADER_OR_FOLLOWER);
      stamp.set(`${each.topicId} ${each.partition} ${each.leaderEpoch}`, each);
    }
    return [...stamp.values()];
  }
}

/** Converts an error about a partition's leader for a caller that knows this leader as a coordinator. */
export function coordinatorCodeOf(code: number): number {
  if (code === Errors.LEADER_NOT_AVAILABLE) return Errors.COORDINATOR_NOT_AVAILABLE;
  return code === Errors.NOT_LEADER_OR_FOLLOWER ? Errors.NOT_COORDINATOR : code;
}
