import { expect, test } from 'vitest';
import type { NetworkClient } from '../../../../src/client/connection/network-client.ts';
import { Errors, errorCodeOf } from '../../../../src/protocol/errors.ts';
import { DeadLetterChannel } from '../../../../src/server/share-channels/dead-letter-channel.ts';
import { BrokerCatalogChannel } from '../../../../src/server/tier/broker-catalog-channel.ts';
import { ManualRuntime } from '../../../support/manual-runtime.ts';

/** Broker 1, whose only peer is the leader of every partition and never answers. */
function besideSilentLeader() {
  const runtime = new ManualRuntime();
  const partition = { leader: 2 };
  const registration = { listeners: new Map([['INTERNAL', { host: 'b2', port: 2 }]]) };
  const image = {
    topics: { topic: () => ({ id: 'id', partitions: [partition] }), partition: () => partition },
    cluster: { brokers: new Map([[2, registration]]), broker: () => registration },
  };
  const client = {
    send: () => new Promise(() => {}),
    ignoresStamps: () => false,
  } as unknown as NetworkClient;
  const config = { int: () => 30_000, interBrokerListenerName: 'INTERNAL' };
  const broker = { nodeId: 1, runtime, timers: runtime.timers, metadata: () => image, client };
  return {
    runtime,
    partition,
    letters: new DeadLetterChannel({ ...broker, config: () => config, addressOf: () => ({}) } as never),
    catalog: new BrokerCatalogChannel({ ...broker, config } as never, () => client),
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
