import { expect } from 'vitest';
import { Errors } from '../../../src/common/protocol/errors.ts';
import { OFFSET_FETCH } from '../../../src/common/protocol/messages/09-offset-fetch.ts';
import { JOIN_GROUP } from '../../../src/common/protocol/messages/11-join-group.ts';
import { LEAVE_GROUP } from '../../../src/common/protocol/messages/13-leave-group.ts';
import { SYNC_GROUP } from '../../../src/common/protocol/messages/14-sync-group.ts';
import { DELETE_TOPICS } from '../../../src/common/protocol/messages/20-delete-topics.ts';
import { DELETE_RECORDS } from '../../../src/common/protocol/messages/21-delete-records.ts';
import { INIT_PRODUCER_ID } from '../../../src/common/protocol/messages/22-init-producer-id.ts';
import { OFFSET_FOR_LEADER_EPOCH } from '../../../src/common/protocol/messages/23-offset-for-leader-epoch.ts';
import { END_TXN } from '../../../src/common/protocol/messages/26-end-txn.ts';
import { ELECT_LEADERS } from '../../../src/common/protocol/messages/43-elect-leaders.ts';
import { consumerMember } from '../../support/groups/large-groups.ts';
import { check } from '../../support/wire/pinged-client.ts';
import { BATCH_TIME, batch } from '../../support/wire/raw-batch.ts';
import type { CountedCluster } from './counted-cluster.ts';
import type { Costs } from './lock-step.ts';
import {
  atEachLeader,
  checkAll,
  commit,
  consume,
  coordinatorOf,
  createTopic,
  leaderOf,
  lookUp,
  produce,
  range,
  TIMEOUT_MS,
  whenLoaded,
} from './requests.ts';

export interface Operation {
  /** Work whose costs are not counted. */
  readonly prepare?: (cluster: CountedCluster) => Promise<unknown>;
  /** Rejects unless the operation has done its job. It may wait only for the cluster, or with `cluster.steps.sleep`. */
  readonly run: (cluster: CountedCluster) => Promise<unknown>;
  /** Costs that no build can avoid. A lower count means that the check no longer sees them. */
  readonly atLeast: Partial<Costs>;
}

const REPLICAS = 3;
const WIDE = 150;
/** A small operation is repeated this often, so that one more request or fsync in each is far more than the slack. */
const TIMES = 12;
const [EARLIEST, LATEST, GREATEST_TIMESTAMP] = [-2, -1, -3];
const TRANSACTIONAL = 0x10;

const kilobytes = (count: number) => range(count).map(() => ({ value: 'x'.repeat(1_000) }));
const SMALL = batch();
const [LOAD_BATCHES, LOAD_RECORDS] = [64, 250];
const LOAD_BYTES = LOAD_BATCHES * LOAD_RECORDS * 1_000;
const [TIMED_BATCHES, TIMED_RECORDS] = [60, 16];

async function inTurn(count: number, work: (index: number) => Promise<unknown>): Promise<void> {
  for (const index of range(count)) await work(index);
}

/** An operation of `TIMES` runs of `work`, each of which needs at least `roundTrips`. */
function repeated(roundTrips: number, work: (cluster: CountedCluster, index: number) => Promise<unknown>) {
  const atLeast = { roundTripsInARow: TIMES * roundTrips, clientRequests: TIMES };
  return { run: cluster => inTurn(TIMES, index => work(cluster, index)), atLeast } satisfies Operation;
}

/** A command as an operation with its own line for a name. It must succeed, and its output must contain `expected`. */
function command(line: string, expected = '', input?: string): Record<string, Operation> {
  const run = async (cluster: CountedCluster) =>
    expect(await cluster.command(line, input)).toContain(expected);
  return { [line]: { run, atLeast: { clientRequests: 1, roundTripsInARow: 1 } } };
}

const writeWide: Operation = {
  run: cluster => atEachLeader(cluster, WIDE, partitions => produce(cluster, 'wide', SMALL, partitions)),
  atLeast: { bytesWritten: REPLICAS * WIDE * SMALL.length, nodeRequests: 2, roundTripsInARow: 2 },
};

const lookUpWide = (timestamp: number) =>
  repeated(1, cluster =>
    atEachLeader(cluster, WIDE, partitions => lookUp(cluster, 'wide', timestamp, partitions)),
  );

const startNode: Operation = {
  run: cluster => cluster.start(leaderOf(cluster, 0)),
  atLeast: { bytesRead: WIDE, fileOperations: WIDE, nodeRequests: 3 },
};

/**
 * The operations run in this order on one cluster, and later ones use the topics and groups of earlier ones. Each must work
 * with the last release too.
 */
export const OPERATIONS: Readonly<Record<string, Operation>> = {
  'create a wide topic': {
    run: cluster => createTopic(cluster, 'wide', WIDE),
    atLeast: { fileOperations: REPLICAS * WIDE, fsyncs: 2, fsyncsInARow: 1 },
  },
  'write the first records of a wide topic': writeWide,
  'write to a wide topic again': writeWide,
  'write small batches, one at a time': {
    prepare: cluster => createTopic(cluster, 'timed', 1),
    run: cluster =>
      inTurn(TIMED_BATCHES, index =>
        produce(
          cluster,
          'timed',
          batch({ records: kilobytes(TIMED_RECORDS), baseTimestamp: BATCH_TIME + index }),
        ),
      ),
    atLeast: { nodeRequests: 2 * TIMED_BATCHES, roundTripsInARow: 2 * TIMED_BATCHES },
  },
  'write a load with one timestamp': {
    prepare: cluster => createTopic(cluster, 'load', 1),
    run: async cluster => {
      const records = batch({ records: kilobytes(LOAD_RECORDS) });
      await inTurn(LOAD_BATCHES, () => produce(cluster, 'load', records));
      await produce(cluster, 'load', batch({ records: kilobytes(1), baseTimestamp: BATCH_TIME + 1_000 }));
    },
    atLeast: { bytesWritten: REPLICAS * LOAD_BYTES },
  },
  'read new records': repeated(1, cluster => consume(cluster, 'timed', (TIMED_BATCHES - 1) * TIMED_RECORDS)),

  'look up the earliest offsets': lookUpWide(EARLIEST),
  'look up the latest offsets': lookUpWide(LATEST),
  'look up an offset by time': repeated(1, async (cluster, index) =>
    expect(await lookUp(cluster, 'timed', BATCH_TIME + 5 * index)).toBe(5 * index * TIMED_RECORDS),
  ),
  'look up the greatest timestamp after the load': {
    run: async cluster =>
      expect(await lookUp(cluster, 'load', GREATEST_TIMESTAMP)).toBe(LOAD_BATCHES * LOAD_RECORDS),
    atLeast: { clientRequests: 1 },
  },
  'look up the end of a leader epoch': repeated(1, async cluster => {
    const topics = [{ topic: 'load', partitions: [{ partition: 0, leaderEpoch: 0 }] }];
    const answer = await cluster.send(leaderOf(cluster, 0), OFFSET_FOR_LEADER_EPOCH, 4, { topics });
    checkAll('OffsetForLeaderEpoch', answer.topics[0]!.partitions);
  }),

  'commit offsets': {
    prepare: cluster => coordinatorOf(cluster, 'group', 'any'),
    ...repeated(2, (cluster, index) => commit(cluster, `group-${index}`, 'wide', 30)),
  },
  'fetch committed offsets': repeated(1, async (cluster, index) => {
    const groupId = `group-${index}`;
    const coordinator = await coordinatorOf(cluster, 'group', groupId);
    const { topics } = await cluster.send(coordinator, OFFSET_FETCH, 7, { groupId, topics: null });
    checkAll('OffsetFetch', topics[0]!.partitions);
  }),
  'join and leave a classic group': repeated(4, (cluster, index) =>
    joinAndLeave(cluster, `classic-${index}`),
  ),
  'join and leave a group of the consumer protocol': repeated(4, async (cluster, index) => {
    const groupId = `consumer-${index}`;
    const client = await cluster.client(await coordinatorOf(cluster, 'group', groupId));
    const member = consumerMember(client, groupId, ['timed'], 'uniform');
    while (member.owned.length === 0) await member.beat();
    await member.leave();
  }),
  'commit a transaction': {
    prepare: async cluster => {
      await createTopic(cluster, 'orders', REPLICAS);
      await coordinatorOf(cluster, 'transaction', 'any');
    },
    ...repeated(4, (cluster, index) => transact(cluster, `producer-${index}`)),
  },

  ...command('odradek topic create red green blue --partitions 6', 'blue'),
  ...command('odradek topic list', 'wide'),
  ...command('odradek topic describe wide', `${WIDE - 1}`),
  ...command('odradek config set topic wide retention.ms=864000000', 'wide'),
  ...command('odradek config show topic', 'retention.ms'),
  ...command('odradek group list', 'group-0'),
  ...command('odradek group describe group-0', 'wide'),
  ...command('odradek cluster status'),
  ...command('odradek produce orders --partition 0', '', 'line\n'.repeat(1_000)),
  ...command('odradek consume orders --exit', 'line'),
  ...command('kafka-topics.sh --describe', 'wide'),
  ...command('kafka-consumer-groups.sh --describe --all-groups', 'group-0'),

  'stop a node': {
    run: cluster => cluster.end(leaderOf(cluster, 0), 'stop'),
    atLeast: { fsyncs: 1, fsyncsInARow: 1 },
  },
  'start a node': startNode,
  'elect the preferred leaders': {
    run: async cluster => {
      const body = { electionType: 0, topicPartitions: null, timeoutMs: TIMEOUT_MS };
      const answer = await cluster.send(cluster.ids[1], ELECT_LEADERS, 2, body);
      checkAll(
        'ElectLeaders',
        answer.replicaElectionResults.flatMap(({ partitionResult }) => partitionResult),
      );
    },
    atLeast: { fsyncsInARow: 1 },
  },
  // The leader has just been started, so none of these records is in its memory.
  'read old records': {
    run: async cluster => expect(await consume(cluster, 'load', 0)).toBeGreaterThan(LOAD_BYTES),
    atLeast: { bytesRead: LOAD_BYTES },
  },
  'delete records': repeated(2, async (cluster, index) => {
    const topics = [
      { name: 'timed', partitions: [{ partitionIndex: 0, offset: (index + 1) * TIMED_RECORDS }] },
    ];
    const answer = await cluster.send(leaderOf(cluster, 0), DELETE_RECORDS, 2, {
      topics,
      timeoutMs: TIMEOUT_MS,
    });
    checkAll('DeleteRecords', answer.topics[0]!.partitions);
  }),
  'start a node after kill -9': {
    ...startNode,
    prepare: async cluster => {
      await writeWide.run(cluster);
      await cluster.end(leaderOf(cluster, 0), 'kill');
    },
  },
  'delete a wide topic': {
    run: async cluster => {
      const body = { topicNames: ['wide'], timeoutMs: TIMEOUT_MS };
      checkAll('DeleteTopics', (await cluster.send(cluster.ids[1], DELETE_TOPICS, 5, body)).responses);
    },
    atLeast: { fileOperations: REPLICAS * WIDE },
  },
};

async function joinAndLeave(cluster: CountedCluster, groupId: string): Promise<void> {
  const coordinator = await coordinatorOf(cluster, 'group', groupId);
  const protocols = [{ name: 'any', metadata: Buffer.alloc(100) }];
  const joining = {
    groupId,
    sessionTimeoutMs: TIMEOUT_MS,
    rebalanceTimeoutMs: TIMEOUT_MS,
    protocolType: 'other',
    protocols,
  };
  const { memberId, errorCode } = await cluster.send(coordinator, JOIN_GROUP, 7, joining);
  expect(errorCode).toBe(Errors.MEMBER_ID_REQUIRED);
  const { generationId } = await cluster.send(coordinator, JOIN_GROUP, 7, { ...joining, memberId });
  const assignments = [{ memberId, assignment: Buffer.alloc(100) }];
  const synced = await cluster.send(coordinator, SYNC_GROUP, 4, {
    groupId,
    generationId,
    memberId,
    assignments,
  });
  check('SyncGroup', synced.errorCode);
  const left = await cluster.send(coordinator, LEAVE_GROUP, 4, { groupId, members: [{ memberId }] });
  checkAll('LeaveGroup', left.members);
}

/** A new producer writes to a partition on each node, and commits. */
async function transact(cluster: CountedCluster, transactionalId: string): Promise<void> {
  const coordinator = await coordinatorOf(cluster, 'transaction', transactionalId);
  const { producerId, producerEpoch } = await whenLoaded(cluster, () =>
    cluster.send(coordinator, INIT_PRODUCER_ID, 4, { transactionalId, transactionTimeoutMs: TIMEOUT_MS }),
  );
  const producer = { producerId: Number(producerId), producerEpoch };
  const records = batch({ ...producer, attributes: TRANSACTIONAL, baseSequence: 0 });
  await inTurn(REPLICAS, partition => produce(cluster, 'orders', records, [partition], transactionalId));
  const ended = await cluster.send(coordinator, END_TXN, 5, {
    transactionalId,
    ...producer,
    committed: true,
  });
  check('EndTxn', ended.errorCode);
}
