import type { StreamsGroupConfig } from '../../../../../../src/broker/coordinator/group/streams/streams-group-config.ts';
import type { StreamsGroupHeartbeatAnswer } from '../../../../../../src/broker/coordinator/group/streams/streams-group-manager.ts';
import { errorName, KafkaError } from '../../../../../../src/common/protocol/errors.ts';
import type { StreamsGroupHeartbeatRequest } from '../../../../../../src/common/protocol/messages/88-streams-group-heartbeat.ts';
import { subtopology, type Topology } from '../../../../../support/groups/subtopology.ts';
import { ConsumerMembers } from '../consumer/consumer-members.ts';

type TaskIds = NonNullable<StreamsGroupHeartbeatRequest['activeTasks']>;

/** Tasks as `subtopology:partition,partition`, by role. */
export interface Tasks {
  readonly active?: readonly string[];
  readonly standby?: readonly string[];
  readonly warmup?: readonly string[];
}

export interface StreamsBeat extends Partial<StreamsGroupHeartbeatRequest> {
  readonly epoch?: number;
  readonly version?: number;
  /** What the member says it has; not given, it says nothing, or nothing at all when it joins. */
  readonly owned?: Tasks;
}

export interface StreamsBeaten {
  readonly error: string;
  readonly epoch?: number | undefined;
  /** Not given where the answer has none. */
  readonly tasks?: Tasks | undefined;
  readonly statuses?: readonly number[];
  /** Internal topics to create, with their numbers of partitions. */
  readonly missing?: Readonly<Record<string, number>>;
  readonly answer?: StreamsGroupHeartbeatAnswer;
}

function taskIds(tasks: readonly string[] = []): TaskIds {
  return tasks.map(text => {
    const [subtopologyId = '', partitions = ''] = text.split(':');
    return { subtopologyId, partitions: partitions.split(',').map(Number) };
  });
}

function tasksOf(ids: StreamsGroupHeartbeatAnswer['activeTasks']): string[] {
  return (ids ?? [])
    .map(({ subtopologyId, partitions }) => `${subtopologyId}:${partitions!.join(',')}`)
    .sort();
}

/** A coordinator whose members send StreamsGroupHeartbeat. */
export class StreamsMembers {
  readonly m: ConsumerMembers;
  topology: Topology = { epoch: 0, subtopologies: [subtopology('0', ['t'], { changelogs: ['log'] })] };

  private constructor(members: ConsumerMembers) {
    this.m = members;
  }

  /** Tasks are given out at once, unless `config` says otherwise. */
  static async started(config: Partial<StreamsGroupConfig> = {}): Promise<StreamsMembers> {
    const members = new StreamsMembers(await ConsumerMembers.started());
    const none = { value: 0, min: 0, max: 0 };
    members.configure({ assignmentIntervalMs: none, initialRebalanceDelayMs: none, ...config });
    return members;
  }

  configure(config: Partial<StreamsGroupConfig>): void {
    this.m.h.streamsConfig = { ...this.m.h.streamsConfig, ...config };
  }

  /** A heartbeat; epoch 0 joins with the topology, as the process `memberId`. */
  async beat(
    memberId: string,
    { epoch = 0, version = 1, owned, ...more }: StreamsBeat = {},
  ): Promise<StreamsBeaten> {
    const isJoin = epoch === 0;
    const says = owned ?? (isJoin ? {} : undefined);
    const request: StreamsGroupHeartbeatRequest = {
      groupId: 'g',
      memberId,
      memberEpoch: epoch,
      endpointInformationEpoch: -1,
      instanceId: null,
      rackId: null,
      rebalanceTimeoutMs: isJoin ? 60_000 : -1,
      topology: isJoin ? this.topology : null,
      activeTasks: says ? taskIds(says.active) : null,
      standbyTasks: says ? taskIds(says.standby) : null,
      warmupTasks: says ? taskIds(says.warmup) : null,
      processId: isJoin ? memberId : null,
      userEndpoint: null,
      clientTags: isJoin ? [] : null,
      taskOffsets: null,
      taskEndOffsets: null,
      shutdownApplication: false,
      ...more,
    };
    const context = { apiVersion: version, clientId: 'c', clientHost: '/127.0.0.1' };
    const beating = this.m.h.coordinator.streamsGroupHeartbeat(context, request).then(
      ({ answer, topicsToCreate }): StreamsBeaten => ({
        error: 'NONE',
        epoch: answer.memberEpoch,
        tasks: answer.activeTasks
          ? {
              active: tasksOf(answer.activeTasks),
              standby: tasksOf(answer.standbyTasks),
              warmup: tasksOf(answer.warmupTasks),
            }
          : undefined,
        statuses: (answer.status ?? []).map(({ statusCode }) => statusCode!),
        missing: Object.fromEntries(topicsToCreate.map(({ name, partitions }) => [name, partitions])),
        answer,
      }),
      (error): StreamsBeaten => ({ error: errorName(error instanceof KafkaError ? error.code : -1) }),
    );
    await this.m.h.clock.settle();
    return beating;
  }

  /** The state of the group, and of each member its epoch and active tasks. */
  describe(group = 'g') {
    const [described] = this.m.h.coordinator.describeStreamsGroups([group], false);
    const { errorCode, groupState, groupEpoch, assignmentEpoch, members } = described!;
    if (errorCode) return errorName(errorCode);
    return {
      state: groupState,
      epoch: groupEpoch,
      assignmentEpoch,
      members: Object.fromEntries(
        (members ?? []).map(({ memberId, memberEpoch, assignment }) => [
          memberId,
          [memberEpoch, ...tasksOf(assignment?.activeTasks)].join(' '),
        ]),
      ),
    };
  }
}
