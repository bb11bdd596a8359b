import { setTimeout as sleep } from 'node:timers/promises';
import { OffsetCommitRequest, OffsetCommitResponse } from '../../src/protocol/messages/08-offset-commit.ts';
import { OffsetFetchRequest, OffsetFetchResponse } from '../../src/protocol/messages/09-offset-fetch.ts';
import { HeartbeatRequest, HeartbeatResponse } from '../../src/protocol/messages/12-heartbeat.ts';
import type { BenchCase } from './bench-case.ts';
import { createServingTopics } from './bench-client.ts';
import { BenchConnection, check, waitForCoordinators } from './bench-connection.ts';
import {
  classicGroup,
  consumerGroup,
  type GroupKind,
  type GroupShape,
  joinClassic,
  syncClassic,
} from './group-members.ts';
import { offsetsLoad } from './offsets-load-case.ts';
import { shareGroup } from './share-group-case.ts';

const MB = 1e6;
const TOPIC = 'read';

function rebalanceCase(name: string, protocol: string, group: GroupKind): BenchCase {
  return {
    name,
    about: `50 members of the ${protocol} protocol join a new group at once; 500 partitions`,
    // Without it both brokers wait a second between two assignments.
    properties: { 'group.consumer.assignment.interval.ms': '0' },
    figures: {
      'first join to stable': { unit: 'ms', better: 'less', barRatio: 0.7 },
      slowest: { unit: 'ms', better: 'less' },
      'broker CPU': { unit: 'ms each', better: 'less' },
    },
    async run({ broker, scale }) {
      const shape = { topic: TOPIC, partitions: 500, members: 50 };
      await createServingTopics(broker.port, [TOPIC], shape.partitions);
      const connections = await openConnections(broker.port, shape.members);
      await waitForCoordinators(connections[0]!);
      const form = async (groupId: string): Promise<number> => {
        const startedAt = performance.now();
        const leave = await group(connections, { ...shape, groupId });
        const tookMs = performance.now() - startedAt;
        await leave();
        return tookMs;
      };
      const count = scale.name === 'full' ? 30 : 2;
      for (let i = 0; i < count; i++) await form(`warm-up-${i}`);
      const times: number[] = [];
      const cpuBefore = broker.cpuSeconds();
      for (let i = 0; i < count; i++) times.push(await form(`group-${i}`));
      const cpu = broker.cpuSeconds() - cpuBefore;
      for (const connection of connections) connection.close();
      times.sort((a, b) => a - b);
      return {
        'first join to stable': times[Math.floor(count / 2)] ?? Number.NaN,
        slowest: times.at(-1) ?? Number.NaN,
        'broker CPU': (cpu * 1000) / count,
      };
    },
  };
}

const COMMITTED_PARTITIONS = 4;
const HEARTBEAT_EVERY = 3;

const commits: BenchCase = {
  name: 'commits',
  about: '1,000 groups of one member commit 4 partitions once a second, and beat every 3 s',
  figures: {
    'broker CPU': { unit: 's/s', better: 'less', barRatio: 0.4 },
    'latency p50': { unit: 'ms', better: 'less' },
    'latency p99': { unit: 'ms', better: 'less' },
    'resident memory': { unit: 'MB', better: 'less' },
  },
  async run({ broker, scale }) {
    await createServingTopics(broker.port, [TOPIC], COMMITTED_PARTITIONS);
    const connections = await openConnections(broker.port, 1_000);
    await waitForCoordinators(connections[0]!);
    const groups: CommittingGroup[] = [];
    for (const [index, connection] of connections.entries())
      groups.push(await CommittingGroup.join(connection, `commits-${index}`));
    // At this low rate the compilers need long for their work.
    await commitEverySecond(groups, 3 * scale.seconds);
    const cpuBefore = broker.cpuSeconds();
    const startedAt = performance.now();
    const latencies = await commitEverySecond(groups, scale.seconds);
    const cpu = broker.cpuSeconds() - cpuBefore;
    const seconds = (performance.now() - startedAt) / 1000;
    for (const group of groups) await group.verify();
    for (const connection of connections) connection.close();
    latencies.sort((a, b) => a - b);
    return {
      'broker CPU': cpu / seconds,
      'latency p50': latencies[Math.floor(latencies.length * 0.5)] ?? Number.NaN,
      'latency p99': latencies[Math.floor(latencies.length * 0.99)] ?? Number.NaN,
      'resident memory': broker.residentBytes() / MB,
    };
  },
};

/** A group with one member, which reads all partitions. */
class CommittingGroup {
  private readonly connection: BenchConnection;
  private readonly identity: Pick<GroupShape, 'groupId'> & { memberId: string; generationId: number };
  private committed = 0;

  private constructor(connection: BenchConnection, identity: CommittingGroup['identity']) {
    this.connection = connection;
    this.identity = identity;
  }

  static async join(connection: BenchConnection, groupId: string): Promise<CommittingGroup> {
    const shape = { groupId, topic: TOPIC, partitions: COMMITTED_PARTITIONS };
    const joined = await joinClassic(connection, shape);
    const partitions = await syncClassic(connection, shape, joined);
    if (partitions?.length !== COMMITTED_PARTITIONS)
      throw new Error('the only member has not all partitions');
    const { memberId, generationId } = joined;
    return new CommittingGroup(connection, { groupId, memberId, generationId });
  }

  async commit(): Promise<void> {
    this.committed++;
    const { groupId, memberId, generationId } = this.identity;
    const partitions = Array.from({ length: COMMITTED_PARTITIONS }, (_, partitionIndex) => ({
      partitionIndex,
      committedOffset: this.committed,
      committedMetadata: '',
    }));
    const answer = await this.connection.send(OffsetCommitRequest, OffsetCommitResponse, 8, {
      groupId,
      memberId,
      generationIdOrMemberEpoch: generationId,
      topics: [{ name: TOPIC, partitions }],
    });
    const codes = answer.topics.flatMap(topic => topic.partitions.map(({ errorCode }) => errorCode));
    if (codes.length !== COMMITTED_PARTITIONS)
      throw new Error('OffsetCommit was not answered for all partitions');
    for (const errorCode of codes) check('OffsetCommit', errorCode);
  }

  async heartbeat(): Promise<void> {
    const { errorCode } = await this.connection.send(HeartbeatRequest, HeartbeatResponse, 4, this.identity);
    check('Heartbeat', errorCode);
  }

  /** Throws if the group does not have what it has committed last. */
  async verify(): Promise<void> {
    const { groupId } = this.identity;
    const body = { groups: [{ groupId, topics: null }] };
    const answer = await this.connection.send(OffsetFetchRequest, OffsetFetchResponse, 8, body);
    const offsets = answer.groups[0]?.topics.flatMap(topic =>
      topic.partitions.map(({ committedOffset }) => committedOffset),
    );
    if (offsets?.length !== COMMITTED_PARTITIONS || offsets.some(offset => offset !== this.committed))
      throw new Error(`${groupId} has committed ${this.committed} and got ${offsets?.join()}`);
  }
}

/**
 * An open loop: the groups have their turns evenly over the second, whether or not others are answered. Returns the
 * latencies of the commits, ms.
 */
async function commitEverySecond(groups: readonly CommittingGroup[], seconds: number): Promise<number[]> {
  const latencies: number[] = [];
  const sent: Promise<void>[] = [];
  let failure: unknown;
  const send = (work: Promise<void>): void => {
    sent.push(
      work.catch(error => {
        failure ??= error;
      }),
    );
  };
  const commit = async (group: CommittingGroup): Promise<void> => {
    const sentAt = performance.now();
    await group.commit();
    latencies.push(performance.now() - sentAt);
  };
  const startedAt = performance.now();
  const total = groups.length * seconds;
  for (let turn = 0; turn < total; ) {
    const due = Math.min(total, Math.floor(((performance.now() - startedAt) / 1000) * groups.length));
    for (; turn < due; turn++) {
      send(commit(groups[turn % groups.length]!));
      // Others than those that commit now.
      if (turn % HEARTBEAT_EVERY === 0)
        send(groups[(turn / HEARTBEAT_EVERY + groups.length / 2) % groups.length]!.heartbeat());
    }
    if (failure !== undefined) throw failure;
    await sleep(1);
  }
  await Promise.all(sent);
  if (failure !== undefined) throw failure;
  return latencies;
}

async function openConnections(port: number, count: number): Promise<BenchConnection[]> {
  const connections: BenchConnection[] = [];
  for (let i = 0; i < count; i++) connections.push(await BenchConnection.open(port));
  return connections;
}

export const GROUP_CASES: readonly BenchCase[] = [
  rebalanceCase('classic-rebalance', 'classic', classicGroup),
  rebalanceCase('consumer-rebalance', 'consumer', consumerGroup),
  commits,
  offsetsLoad,
  shareGroup,
];
