import type { NetworkClient } from '../../../../../src/common/client/connection/network-client.ts';
import type { MetadataImage } from '../../../../../src/broker/metadata/image/metadata-image.ts';
import type { Timers } from '../../../../../src/common/runtime/runtime.ts';
import { LeaderChannel } from '../../../../../src/broker/channels/leader/leader-channel.ts';

export const TIMEOUT_MS = 30_000;

/**
 * Metadata in which the test decides the leaders. A topic's id is its name, a leader epoch is ten times the leader's
 * id, and a broker's port is its id. `leaderOf` returns `undefined` for a partition that does not exist.
 */
export function imageOf(
  leaderOf: (topic: string, partition: number) => number | undefined,
  hasAddress = (brokerId: number) => brokerId > 0,
): MetadataImage {
  const partition = (topic: string, index: number) => {
    const leader = leaderOf(topic, index);
    return leader === undefined ? undefined : { leader, leaderEpoch: 10 * leader };
  };
  const topic = (id: string) => ({
    id,
    partitions: new Proxy([], { get: (_, at) => partition(id, Number(at)) }),
  });
  const broker = (id: number) =>
    hasAddress(id) ? { listeners: new Map([['INTERNAL', { host: `b${id}`, port: id }]]) } : undefined;
  return { topics: { partition, topic }, cluster: { broker } } as unknown as MetadataImage;
}

/** A channel of broker 1. */
export function channelOf(timers: Timers, image: MetadataImage, client: object): LeaderChannel {
  return new LeaderChannel({
    nodeId: 1,
    timers,
    metadata: () => image,
    listenerName: 'INTERNAL',
    timeoutMs: TIMEOUT_MS,
    client: client as NetworkClient,
  });
}
