import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import {
  CONSUMER_GROUP_HEARTBEAT,
  type ConsumerGroupHeartbeatRequest,
} from '../../../src/common/protocol/messages/68-consumer-group-heartbeat.ts';
import {
  STREAMS_GROUP_HEARTBEAT,
  type StreamsGroupHeartbeatRequest,
} from '../../../src/common/protocol/messages/88-streams-group-heartbeat.ts';
import type { WireClient } from '../wire/wire-client.ts';
import { check, isComing } from '../wire/pinged-client.ts';

/** Between two rounds of heartbeats, ms. */
const ROUND_MS = 250;
const ROUNDS_MAX = 100;
const REBALANCE_MS = 300_000;

/** A member of a group of the consumer or the streams protocol. */
export interface Member {
  readonly memberId: string;
  /** 0 before it has joined. */
  readonly epoch: number;
  /** The names of its partitions or active tasks. */
  readonly owned: readonly string[];
  /** Sends a heartbeat; the first one joins. */
  beat(): Promise<void>;
  leave(): Promise<void>;
}

/** All members send heartbeats at the same moment, until they are in one epoch and share `count` partitions or tasks. */
export async function settle(members: readonly Member[], count: number): Promise<void> {
  for (let round = 0; round < ROUNDS_MAX; round++) {
    await Promise.all(members.map(member => member.beat()));
    const owned = members.flatMap(member => member.owned);
    const isOneEpoch = members.every(({ epoch }) => epoch === members[0]!.epoch);
    if (isOneEpoch && owned.length === count && new Set(owned).size === count) return;
    await sleep(ROUND_MS);
  }
  throw new Error(`the group is not stable after ${ROUNDS_MAX} rounds of heartbeats`);
}

/** Repeats a request while its coordinator is not available, as clients do. */
async function answered<T extends { errorCode: number }>(send: () => Promise<T>): Promise<T> {
  let answer = await send();
  while (isComing(answer.errorCode)) answer = await sleep(ROUND_MS).then(send);
  check('a heartbeat', answer.errorCode);
  return answer;
}

export function consumerMember(
  connection: WireClient,
  groupId: string,
  subscribedTopicNames: string[],
  serverAssignor: string,
): Member {
  const memberId = randomUUID();
  let memberEpoch = 0;
  let topicPartitions: NonNullable<ConsumerGroupHeartbeatRequest['topicPartitions']> = [];
  const send = (more: Partial<ConsumerGroupHeartbeatRequest>) =>
    answered(() =>
      connection.send(CONSUMER_GROUP_HEARTBEAT, 1, {
        groupId,
        memberId,
        memberEpoch,
        topicPartitions,
        ...more,
      }),
    );
  return {
    memberId,
    get epoch() {
      return memberEpoch;
    },
    get owned() {
      return topicPartitions.flatMap(({ topicId, partitions }) => partitions.map(id => `${topicId}-${id}`));
    },
    async beat() {
      const joining = { rebalanceTimeoutMs: REBALANCE_MS, subscribedTopicNames, serverAssignor };
      const answer = await send(memberEpoch === 0 ? joining : {});
      memberEpoch = answer.memberEpoch;
      topicPartitions = answer.assignment?.topicPartitions ?? topicPartitions;
    },
    leave: async () => void (await send({ memberEpoch: -1 })),
  };
}

type Topology = NonNullable<StreamsGroupHeartbeatRequest['topology']>;
type TaskIds = NonNullable<StreamsGroupHeartbeatRequest['activeTasks']>;

export interface StreamsThread extends Member {
  /** The active partitions of all endpoints in the last list that the thread has got. */
  readonly knownPartitions: number;
}

/** A thread of an application with `application.server`, whose client is too old for warm-up tasks. */
export function streamsThread(
  connection: WireClient,
  groupId: string,
  processId: string,
  topology: Topology,
): StreamsThread {
  const memberId = randomUUID();
  let state = {
    memberEpoch: 0,
    endpointInformationEpoch: -1,
    activeTasks: [] as TaskIds,
    standbyTasks: [] as TaskIds,
    warmupTasks: [] as TaskIds,
  };
  let knownPartitions = 0;
  const send = (more: Partial<StreamsGroupHeartbeatRequest>) =>
    answered(() =>
      connection.send(STREAMS_GROUP_HEARTBEAT, 0, {
        groupId,
        memberId,
        ...state,
        ...more,
      }),
    );
  return {
    memberId,
    get epoch() {
      return state.memberEpoch;
    },
    get owned() {
      return state.activeTasks.flatMap(({ subtopologyId, partitions }) =>
        partitions.map(id => `${subtopologyId}-${id}`),
      );
    },
    get knownPartitions() {
      return knownPartitions;
    },
    async beat() {
      const userEndpoint = { host: `${processId}.example.com`, port: 8080 };
      const joining = { rebalanceTimeoutMs: REBALANCE_MS, topology, processId, userEndpoint, clientTags: [] };
      const answer = await send(state.memberEpoch === 0 ? joining : {});
      state = {
        memberEpoch: answer.memberEpoch,
        endpointInformationEpoch: answer.endpointInformationEpoch,
        activeTasks: answer.activeTasks ?? state.activeTasks,
        standbyTasks: answer.standbyTasks ?? state.standbyTasks,
        warmupTasks: answer.warmupTasks ?? state.warmupTasks,
      };
      if (answer.partitionsByUserEndpoint === null) return;
      knownPartitions = 0;
      for (const { activePartitions } of answer.partitionsByUserEndpoint)
        for (const { partitions } of activePartitions) knownPartitions += partitions.length;
    },
    leave: async () => void (await send({ memberEpoch: -1 })),
  };
}
