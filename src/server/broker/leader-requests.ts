import type { Api, HostAndPort, NetworkClient, SendOptions } from '../../client/connection/network-client.ts';
import type { TopicPartition } from '../../log/topic-partition.ts';
import type { MetadataImage } from '../../metadata/metadata-image.ts';
import { Errors, KafkaError } from '../../protocol/errors.ts';
import type { Leadership } from '../../protocol/request-stamp.ts';
import type { Infer, Input, Message } from '../../protocol/schema.ts';
import type { Timers } from '../../runtime/runtime.ts';
import { whileLeader } from './while-leader.ts';

/** Returns the current leadership of a partition, or `undefined` if `brokerId` does not lead it. */
export function leadershipOf(
  { topics }: MetadataImage,
  { topic, partition }: TopicPartition,
  brokerId: number,
): Leadership | undefined {
  const image = topics.topic(topic);
  const state = image?.partitions[partition];
  if (image === undefined || state?.leader !== brokerId) return undefined;
  return { topicId: image.id, partition, leaderEpoch: state.leaderEpoch };
}

export interface LeaderSendOptions extends SendOptions {
  readonly leaderships: readonly Leadership[];
  /** Whether the addressed broker still leads any partition of the request. */
  readonly isLeader: () => boolean;
}

/**
 * Sends a request whose late arrival would do harm to the leader of some partitions. Rejects with
 * NOT_LEADER_OR_FOLLOWER when that broker no longer leads, provided that it checks stamps. Apache Kafka and earlier
 * releases do not, so their answer is awaited for the whole timeout, as Apache Kafka awaits it.
 */
export function sendToLeader<Req extends Message, Res extends Message>(
  timers: Timers,
  client: NetworkClient,
  to: HostAndPort,
  api: Api<Req, Res>,
  body: Input<Req>,
  { isLeader, ...options }: LeaderSendOptions,
): Promise<Infer<Res>> {
  let isGivenUp = false;
  // A request that waits for its connection may be given up for any peer, because it is then never sent.
  const unlessGivenUp = (): Input<Req> => {
    if (isGivenUp) throw new KafkaError(Errors.NOT_LEADER_OR_FOLLOWER);
    return body;
  };
  return whileLeader(timers, client.send(to, api, unlessGivenUp, options), () => {
    isGivenUp = !isLeader() && !client.ignoresStamps(to);
    return !isGivenUp;
  });
}
