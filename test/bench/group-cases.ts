import { setTimeout as sleep } from 'node:timers/promises';
import {
  OffsetCommitRequest,
  OffsetCommitResponse,
} from '../../src/common/protocol/messages/08-offset-commit.ts';
import {
  OffsetFetchRequest,
  OffsetFetchResponse,
} from '../../src/common/protocol/messages/09-offset-fetch.ts';
import { HeartbeatRequest, HeartbeatResponse } from '../../src/common/protocol/messages/12-heartbeat.ts';
import { percentiles, type WarmCase } from './bench-case.ts';
import { BenchConnection, check, waitForCoordinators } from './bench-connection.ts';
import {
  classicGroup,
  consumerGroup,
  type GroupKind,
  type GroupShape,
  joinClassic,
  syncClassic,
} from './group-members.ts';
import type { Setup } from './warm-brokers.ts';

/** Without the property both brokers wait a second between two assignments. */
const SETUP: Setup = { nodes: 1, properties: { 'group.consumer.assignment.interval.ms': '0' } };

function rebalanceCase(name: string, protocol: string, group: GroupKind): WarmCase {
  return {
    name,
    about: `50 members of the ${protocol} protocol join a new group at once; 500 partitions`,
    setup: SETUP,
    figures: {
      'first join to stable': { unit: 'ms', better: 'less', barRatio: 0.7 },
      slowest: { unit: 'ms', better: 'less' },
      'broker CPU': { unit: 'ms each', better: 'less' },
    },
    async prepare(brokers, scale, atEnd) {
      const shape = { topic: await brokers.createTopic({ partitions: 500 }), partitions: 500, members: 50 };
      const connections = await openConnections(brokers.port, shape.members, atEnd);
      await waitForCoordinators(connections[0]!);
      const form = async (groupId: string): Promise<number> => {
        const startedAt = performance.now();
        const leave = await group(connections, { ...shape, groupId });
        const tookMs = performance.now() - startedAt;
        await leave();
        return tookMs;
      };
      const count = scale.name === 'full' ? 20 : 2;
      let formed = 0;
      return async () => {
        const times: number[] = [];
        const [, cpu] = await brokers.withCpu(async () => {
          for (let i = 0; i < count; i++) times.push(await form(`${name}-${formed++}`));
        });
        const [middle, slowest] = percentiles(times, [0.5, 1]);
        return { 'first join to stable': middle, slowest, 'broker CPU': (cpu * 1000) / count };
      };
    },
  };
}

const COMMITTED_PARTITIONS = 4;
const HEARTBEAT_EVERY = 3;

const commits: WarmCase = {
  name: 'commits',
  about: '1,000 groups of one member commit 4 partitions once a second, and beat every 3 s',
  setup: SETUP,
  warmUpSeconds: 40,
  figures: {
    'broker CPU': { unit: 's/s', better: 'less', barRatio: 0.55 },
    'latency p50': { unit: 'ms', better: 'less' },
    'latency p99': { unit: 'ms', better: 'less' },
  },
  async prepare(brokers, scale, atEnd) {
    const topic = await brokers.createTopic({ partitions: COMMITTED_PARTITIONS });
    const connections = await openConnections(brokers.port, 1_000, atEnd);
    await waitForCoordinators(connections[0]!);
    const groups: CommittingGroup[] = [];
    for (const [index, connection] of connections.entries())
      groups.push(await CommittingGroup.join(connection, `commits-${index}`, topic));
    const seconds = Math.ceil(2 * scale.roundSeconds);
    return async () => {
      const [latencies, cpu] = await brokers.withCpu(() => commitEverySecond(groups, seconds));
      for (const group of groups) await group.verify();
      const [p50, p99] = percentiles(latencies, [0.5, 0.99]);
      return { 'broker CPU': cpu / seconds, 'latency p50': p50, 'latency p99': p99 };
    };
  },
};

/** A group with one member, which reads all partitions. */
class CommittingGroup {
  private readonly connection: BenchConnection;
  private readonly identity: Pick<GroupShape, 'groupId'> & { memberId: string; generationId: number };
  private readonly topic: string;
  private committed = 0;

  private constructor(connection: BenchConnection, identity: CommittingGroup['identity'], topic: string) {
    this.topic = topic;
    this.connection = connection;
    this.identity = identity;
  }

  static async join(connection: BenchConnection, groupId: string, topic: string): Promise<CommittingGroup> {
    // The session must outlast the other broker's warm-up, during which this group is silent.
    const shape = { groupId, topic, partitions: COMMITTED_PARTITIONS, sessionMs: 600_000 };
    const joined = await joinClassic(connection, shape);
    const partitions = await syncClassic(connection, shape, joined);
    if (partitions?.length !== COMMITTED_PARTITIONS)
      throw new Error('the only member has not all partitions');
    const { memberId, generationId } = joined;
    return new CommittingGroup(connection, { groupId, memberId, generationId }, topic);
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
      topics: [{ name: this.topic, partitions }],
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

async function openConnections(
  port: number,
  count: number,
  atEnd: (close: () => void) => void,
): Promise<BenchConnection[]> {
  const connections: BenchConnection[] = [];
  for (let i = 0; i < count; i++) {
    const connection = await BenchConnection.open(port);
    atEnd(() => connection.close());
    connections.push(connection);
  }
  return connections;
}

export const GROUP_CASES: readonly WarmCase[] = [
  rebalanceCase('classic-rebalance', 'classic', classicGroup),
  rebalanceCase('consumer-rebalance', 'consumer', consumerGroup),
  commits,
];
