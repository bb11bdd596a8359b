import { afterEach, describe, expect, it } from 'vitest';
import { type Cluster, createCluster, type Node } from '../../../../src/cluster/create-cluster.ts';
import { Errors, errorName } from '../../../../src/common/protocol/errors.ts';
import { METADATA } from '../../../../src/common/protocol/messages/03-metadata.ts';
import { OFFSET_COMMIT } from '../../../../src/common/protocol/messages/08-offset-commit.ts';
import { OFFSET_FETCH } from '../../../../src/common/protocol/messages/09-offset-fetch.ts';
import { FIND_COORDINATOR } from '../../../../src/common/protocol/messages/10-find-coordinator.ts';
import { DESCRIBE_GROUPS } from '../../../../src/common/protocol/messages/15-describe-groups.ts';
import { LIST_GROUPS } from '../../../../src/common/protocol/messages/16-list-groups.ts';
import { INIT_PRODUCER_ID } from '../../../../src/common/protocol/messages/22-init-producer-id.ts';
import { ADD_OFFSETS_TO_TXN } from '../../../../src/common/protocol/messages/25-add-offsets-to-txn.ts';
import { END_TXN } from '../../../../src/common/protocol/messages/26-end-txn.ts';
import { OFFSET_DELETE } from '../../../../src/common/protocol/messages/47-offset-delete.ts';
import { DESCRIBE_TRANSACTIONS } from '../../../../src/common/protocol/messages/65-describe-transactions.ts';
import { LIST_TRANSACTIONS } from '../../../../src/common/protocol/messages/66-list-transactions.ts';
import { CONSUMER_GROUP_DESCRIBE } from '../../../../src/common/protocol/messages/69-consumer-group-describe.ts';
import { untilPasses } from '../../../support/runner/until.ts';
import { sendOnce } from '../../../support/wire/wire-client.ts';

const OFFSETS = '__consumer_offsets';
const PATIENCE = { timeout: 20_000, interval: 50 };

let cluster: Cluster;

afterEach(() => cluster.close());

/** Starts three brokers and a controller, and commits offset 1. Returns the coordinator, then the other brokers. */
async function start(): Promise<[Node, Node, Node]> {
  const properties = {
    'offsets.topic.num.partitions': 1,
    'transaction.state.log.num.partitions': 1,
    'min.insync.replicas': 2,
    'offsets.commit.timeout.ms': 500,
    'broker.heartbeat.interval.ms': 200,
    'broker.session.timeout.ms': 2000,
    'replica.fetch.wait.max.ms': 50,
    // Otherwise a broker that is cut off may close a connection before its answer.
    'healing.handover.enable': false,
  };
  cluster = await createCluster({ brokers: 3, controllers: 1, topics: { t: 1 }, properties });
  await findCoordinator(0);
  await cluster.inSync();
  const leader = await cluster.leaderOf(OFFSETS);
  await untilPasses(async () => expect(await commit(leader, 1)).toBe('NONE'), PATIENCE);
  const [second, third] = cluster.brokers.filter(node => node !== leader);
  return [leader, second!, third!];
}

function findCoordinator(keyType: number): Promise<void> {
  return untilPasses(async () => {
    expect(
      (await sendOnce(cluster.brokers[0]!.port, FIND_COORDINATOR, 1, { key: 'g', keyType })).errorCode,
    ).toBe(0);
  }, PATIENCE);
}

async function commit({ port }: Node, committedOffset: number): Promise<string> {
  const topics = [{ name: 't', partitions: [{ partitionIndex: 0, committedOffset }] }];
  const answer = await sendOnce(port, OFFSET_COMMIT, 7, {
    groupId: 'g',
    topics,
  });
  return errorName(answer.topics[0]!.partitions[0]!.errorCode);
}

async function offset({ port }: Node, requireStable = false): Promise<unknown> {
  const body = { groupId: 'g', topics: null, requireStable };
  const { errorCode, topics } = await sendOnce(port, OFFSET_FETCH, 7, body);
  return errorCode === Errors.NONE ? topics[0]!.partitions[0]!.committedOffset : errorName(errorCode);
}

function untilIsr({ port }: Node, size: number): Promise<void> {
  return untilPasses(async () => {
    const { topics } = await sendOnce(port, METADATA, 4, {
      topics: [{ name: OFFSETS }],
    });
    expect(topics[0]!.partitions[0]!.isrNodes).toHaveLength(size);
  }, PATIENCE);
}

function cutOff(node: Node): void {
  cluster.partition(node, [...cluster.controllers, ...cluster.brokers.filter(other => other !== node)]);
}

describe('a coordinator that is cut off', () => {
  it('answers no read about groups from its old state', async () => {
    const [old, ...others] = await start();
    cutOff(old);
    await untilPasses(
      async () => expect(await Promise.all(others.map(node => commit(node, 2)))).toContain('NONE'),
      PATIENCE,
    );
    const { port } = old;
    const answers = await Promise.all([
      offset(old),
      offset(old, true),
      sendOnce(port, LIST_GROUPS, 4, {}).then(({ errorCode }) => errorName(errorCode)),
      ...[
        sendOnce(port, DESCRIBE_GROUPS, 5, { groups: ['g'] }),
        sendOnce(port, CONSUMER_GROUP_DESCRIBE, 0, { groupIds: ['g'] }),
      ].map(async answer => errorName((await answer).groups[0]!.errorCode)),
    ]);
    expect(answers).toEqual(answers.map(() => 'COORDINATOR_NOT_AVAILABLE'));
  });

  it("closes the connection of a consumer's OffsetFetch, which makes every client retry", async () => {
    const [old] = await start();
    const body = { groupId: 'g', topics: [{ name: 't', partitionIndexes: [0] }] };
    const ask = () => sendOnce(old.port, OFFSET_FETCH, 7, body);
    expect((await ask()).errorCode).toBe(Errors.NONE);
    cutOff(old);
    await expect(ask()).rejects.toMatchObject({ kind: 'closed' });
  });

  it('answers no read about transactions', async () => {
    await start();
    await findCoordinator(1);
    const old = await cluster.leaderOf('__transaction_state');
    const codes = async () => {
      const [listed, described] = await Promise.all([
        sendOnce(old.port, LIST_TRANSACTIONS, 0, {}),
        sendOnce(old.port, DESCRIBE_TRANSACTIONS, 0, {
          transactionalIds: ['x'],
        }),
      ]);
      return [listed.errorCode, described.transactionStates[0]!.errorCode].map(errorName);
    };
    await untilPasses(
      async () => expect(await codes()).toEqual(['NONE', 'TRANSACTIONAL_ID_NOT_FOUND']),
      PATIENCE,
    );
    cutOff(old);
    expect(await codes()).toEqual(['COORDINATOR_NOT_AVAILABLE', 'COORDINATOR_NOT_AVAILABLE']);
  });

  it('does not take the end of a later transaction for a repeated one, nor say that an offset is deleted', async () => {
    await start();
    await findCoordinator(1);
    const [groups, transactions] = [
      await cluster.leaderOf(OFFSETS),
      await cluster.leaderOf('__transaction_state'),
    ];
    const { port } = transactions;
    const transactionalId = 'x';
    const { producerId, producerEpoch } = await untilPasses(async () => {
      const body = { transactionalId, transactionTimeoutMs: 60_000 };
      const answer = await sendOnce(port, INIT_PRODUCER_ID, 1, body);
      expect(answer.errorCode).toBe(Errors.NONE);
      return answer;
    }, PATIENCE);
    const producer = { transactionalId, producerId, producerEpoch };
    await sendOnce(port, ADD_OFFSETS_TO_TXN, 1, { ...producer, groupId: 'g' });
    const end = async () =>
      errorName((await sendOnce(port, END_TXN, 1, { ...producer, committed: true })).errorCode);
    const deleteOffset = async () => {
      const body = { groupId: 'g', topics: [{ name: 't', partitions: [{ partitionIndex: 7 }] }] };
      return errorName((await sendOnce(groups.port, OFFSET_DELETE, 0, body)).errorCode);
    };
    expect(await end()).toBe('NONE');
    await untilPasses(
      async () => expect([await end(), await deleteOffset()]).toEqual(['NONE', 'NONE']),
      PATIENCE,
    );
    for (const node of new Set([groups, transactions])) cutOff(node);
    const answers = await Promise.all([end(), deleteOffset()]);
    expect(answers).toEqual(['COORDINATOR_NOT_AVAILABLE', 'COORDINATOR_NOT_AVAILABLE']);
  });

  it('from the controller alone answers, because its followers confirm it', async () => {
    const [leader] = await start();
    await cluster.controllers[0]!.kill();
    expect([await offset(leader), await offset(leader, true)]).toEqual([1, 1]);
  });
});

describe('a coordinator below min.insync.replicas', () => {
  it('shows the acknowledged commit after a clean restart, and neither commit after a crash', async () => {
    const [leader, second, third] = await start();
    await third.stop();
    await untilIsr(leader, 2);
    cutOff(second);
    expect(await commit(leader, 2)).toBe('COORDINATOR_NOT_AVAILABLE');
    await untilIsr(leader, 1);
    expect(await offset(leader)).toBe(1);
    for (let restarts = 0; restarts < 2; restarts++) {
      await leader.stop();
      await leader.restart();
      await untilPasses(async () => expect(await offset(leader)).toBeTypeOf('number'), PATIENCE);
      expect(await offset(leader)).toBe(1);
    }
    await leader.kill();
    await leader.restart();
    expect(await offset(leader)).toBeTypeOf('string');
  });
});
