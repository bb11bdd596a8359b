import { expect, test } from 'vitest';
import { Errors, errorCodeOf, KafkaError } from '../../../../../src/common/protocol/errors.ts';
import { EndOffsetReader } from '../../../../../src/broker/channels/coordinators/end-offset-reader.ts';
import { DeadLetterChannel } from '../../../../../src/broker/share-delivery/dead-letter-channel.ts';
import { BrokerCatalogChannel } from '../../../../../src/broker/tiered/catalog/broker-catalog-channel.ts';
import { ManualRuntime } from '../../../../support/runtime/manual-runtime.ts';
import { channelOf, imageOf } from './fake-leaders.ts';

/** Broker 1, whose only peer is the leader of every partition and never answers. */
function besideSilentLeader() {
  const runtime = new ManualRuntime();
  const partition = { leader: 2 };
  const image = imageOf(() => partition.leader);
  const client = { send: () => new Promise(() => {}), ignoresStamps: () => false };
  const channel = channelOf(runtime.timers, image, client);
  return {
    runtime,
    partition,
    letters: new DeadLetterChannel({ channel, metadata: () => image } as never),
    catalog: new BrokerCatalogChannel({ openLeaderChannel: () => channel } as never),
    ends: new EndOffsetReader(channel, undefined as never),
  };
}

type Channels = ReturnType<typeof besideSilentLeader>;

test.each<[string, (channels: Channels) => Promise<unknown>]>([
  ['a dead letter', ({ letters }) => letters.append('dlq', 0, Buffer.alloc(0))],
  ['a record of the catalog', ({ catalog }) => catalog.append(2, 'id', 0, Buffer.alloc(0))],
  [
    'the end of the catalog',
    ({ catalog }) => catalog.listOffsets(2, [{ index: 0, leaderEpoch: 0 }], 'latest'),
  ],
  [
    'a fetch of the catalog',
    ({ catalog }) => {
      const positions = [{ index: 0, leaderEpoch: 0, offset: 0, lastEpoch: -1 }];
      const { signal } = new AbortController();
      return catalog.fetch({ leader: 2, topicId: 'id', positions, maxWaitMs: 0, signal });
    },
  ],
  [
    'the end of a partition',
    async ({ ends }) => {
      const [end] = await ends.read([{ topic: 'orders', partition: 0 }]);
      throw new KafkaError(end!.errorCode);
    },
  ],
])('%s waits for a silent broker only while it leads', async (_, ask) => {
  const channels = besideSilentLeader();
  const { runtime, partition } = channels;
  let code: number | undefined;
  ask(channels).catch(error => (code = errorCodeOf(error)));
  await runtime.pass(5_000);
  expect(code).toBeUndefined();
  partition.leader = 3;
  await runtime.pass(500);
  expect(code).toBe(Errors.NOT_LEADER_OR_FOLLOWER);
  expect(runtime.pendingTimers).toBe(0);
});
