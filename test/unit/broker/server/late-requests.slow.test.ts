import { Kafka, logLevel } from 'kafkajs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { ShareStateResponse } from '../../../../src/broker/coordinator/share-state/share-state-apis.ts';
import { ApiKeys } from '../../../../src/common/protocol/api-keys.ts';
import { Errors } from '../../../../src/common/protocol/errors.ts';
import { WriteTxnMarkersResponse } from '../../../../src/common/protocol/messages/27-write-txn-markers.ts';
import { EnvelopeResponse } from '../../../../src/common/protocol/messages/58-envelope.ts';
import { InitializeShareGroupStateResponse } from '../../../../src/common/protocol/messages/83-initialize-share-group-state.ts';
import { DeleteShareGroupStateResponse } from '../../../../src/common/protocol/messages/86-delete-share-group-state.ts';
import type { Message } from '../../../../src/common/protocol/schema.ts';
import { type HeldRequest, LateBytesProxy } from '../../../support/faults/late-bytes-proxy.ts';
import { TestCluster } from '../../../support/in-process/test-cluster.ts';
import { until } from '../../../support/runner/until.ts';

// Every connection to a node passes a proxy. The proxy cuts a connection between two nodes and keeps its last request,
// so the sender tries again. The first attempt arrives when the work has moved on.

let proxy: LateBytesProxy;
let cluster: TestCluster;
let kafka: Kafka;

beforeAll(async () => {
  proxy = await LateBytesProxy.open(3);
  const [controller, ...brokers] = proxy.ports.map(port => `127.0.0.1:${port}`);
  cluster = await TestCluster.create({
    roles: ['controller', 'broker', 'broker'],
    properties: {
      'controller.quorum.voters': `1@${controller}`,
      'transaction.state.log.num.partitions': '1',
      'share.coordinator.state.topic.num.partitions': '1',
    },
    propertiesOf: id => ({
      'advertised.listeners': id === 1 ? `CONTROLLER://${controller}` : `PLAINTEXT://${brokers[id - 2]}`,
    }),
  });
  await proxy.start(cluster.nodes.map(({ config }) => config.listeners[0]!.port));
  await Promise.all(cluster.nodes.map(node => node.server.start()));
  kafka = new Kafka({ brokers, logLevel: logLevel.NOTHING, retry: { retries: 20, initialRetryTime: 50 } });
});

afterAll(async () => {
  await cluster.close();
  await proxy.close();
});

const partitionOf = (topic: string, node = 2) =>
  cluster.node(node).server.metadata()!.topics.partition(topic, 0);
const otherBroker = (id: number) => 5 - id;

async function createTopic(topic: string, broker: number): Promise<void> {
  const admin = kafka.admin();
  await admin.connect();
  const replicaAssignment = [{ partition: 0, replicas: [broker] }];
  await admin.createTopics({ topics: [{ topic, replicaAssignment }], waitForLeaders: false });
  await admin.disconnect();
  await until('both brokers know the topic', () =>
    [2, 3].every(node => partitionOf(topic, node) !== undefined),
  );
}

/** Lets the request arrive. Resolves when its node has served it or closed its connection. */
async function arrive(held: HeldRequest, response: Message): Promise<void> {
  await held.release(response).catch(error => expect(String(error)).toContain('has closed the connection'));
}

test.each([
  ['abort', 'commit'],
  ['commit', 'abort'],
] as const)('the late marker of a transaction (%s) does not end the next one (%s)', async (first, second) => {
  const topic = `${first}-${second}`;
  // kafkajs keeps its epoch from one transaction to the next, as librdkafka does.
  const producer = kafka.producer({ transactionalId: topic, idempotent: true, maxInFlightRequests: 1 });
  await producer.connect();
  const begin = async (value: string) => {
    const transaction = await producer.transaction();
    await transaction.send({ topic, messages: [{ value }] });
    return transaction;
  };
  await (await producer.transaction()).abort();
  const leader = otherBroker(partitionOf('__transaction_state')!.leader);
  await createTopic(topic, leader);
  const holding = proxy.hold(ApiKeys.WRITE_TXN_MARKERS, 'transaction-markers');
  await (await begin('first'))[first]();
  const held = await holding;
  const transaction = await begin('second');
  const log = cluster.node(leader).server.services!.replicaManager.partition(topic, 0)!.leaderLog();
  expect([log.lastStableOffset, log.logEndOffset]).toEqual([2, 3]);

  await arrive(held, WriteTxnMarkersResponse);
  expect([log.lastStableOffset, log.logEndOffset]).toEqual([2, 3]);
  await transaction[second]();
  await expect.poll(() => [log.lastStableOffset, log.logEndOffset]).toEqual([4, 4]);
  await producer.disconnect();
});

test('the late deletion of a topic spares a new topic of the same name', async () => {
  await createTopic('again', 2);
  const admin = kafka.admin();
  await admin.connect();
  const holding = proxy.hold(ApiKeys.ENVELOPE, '');
  await admin.deleteTopics({ topics: ['again'] });
  await admin.disconnect();
  await createTopic('again', 2);

  await arrive(await holding, EnvelopeResponse);
  expect(partitionOf('again', 1)).toBeDefined();
});

test('the late initialization or deletion of share state does not undo what the group has done since', async () => {
  const servicesOf = (node: number) => cluster.node(node).server.services!;
  servicesOf(2).autoCreateTopics(['__share_group_state']);
  await until('the state has a coordinator', () => partitionOf('__share_group_state') !== undefined);
  const leader = otherBroker(partitionOf('__share_group_state')!.leader);
  await createTopic('queue', leader);
  const topicId = servicesOf(leader).metadata().topics.topic('queue')!.id;
  const persister = servicesOf(leader).shareStatePersister;
  const request = <T extends object>(data: T) => ({
    groupId: 'g',
    topics: [{ topicId, partitions: [{ partition: 0, ...data }] }],
  });
  const resultOf = async (answer: Promise<ShareStateResponse>) => (await answer).results[0]!.partitions[0];
  const write = (startOffset: number) =>
    resultOf(
      persister.write(
        request({ stateEpoch: 1, leaderEpoch: 0, startOffset, deliveryCompleteCount: 0, stateBatches: [] }),
      ),
    );
  const read = () => resultOf(persister.read(request({ leaderEpoch: 0 })));

  const deletion = proxy.hold(ApiKeys.DELETE_SHARE_GROUP_STATE, 'share-state');
  expect(await resultOf(persister.delete(request({})))).toMatchObject({ errorCode: Errors.NONE });
  const initialization = proxy.hold(ApiKeys.INITIALIZE_SHARE_GROUP_STATE, 'share-state');
  const initialize = () => resultOf(persister.initialize(request({ stateEpoch: 1, startOffset: 5 })));
  expect(await initialize()).toMatchObject({ errorCode: Errors.NONE });
  await read();
  expect(await write(70)).toMatchObject({ errorCode: Errors.NONE });

  await arrive(await initialization, InitializeShareGroupStateResponse);
  expect(await read()).toMatchObject({ errorCode: Errors.NONE, startOffset: 70 });
  await arrive(await deletion, DeleteShareGroupStateResponse);
  expect(await read()).toMatchObject({ errorCode: Errors.NONE, startOffset: 70 });

  // A reset keeps the state epoch. A write from before it must not skip the records from the new start offset on.
  await initialize();
  expect(await write(80)).toMatchObject({ errorCode: Errors.FENCED_STATE_EPOCH });
  expect(await read()).toMatchObject({ errorCode: Errors.NONE, startOffset: 5 });
});
