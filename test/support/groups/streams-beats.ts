import {
  STREAMS_GROUP_HEARTBEAT,
  type StreamsGroupHeartbeatRequest,
} from '../../../src/common/protocol/messages/88-streams-group-heartbeat.ts';
import { STREAMS_GROUP_DESCRIBE } from '../../../src/common/protocol/messages/89-streams-group-describe.ts';
import { STREAMS_GROUP_TOPOLOGY_DESCRIPTION_UPDATE } from '../../../src/common/protocol/messages/93-streams-group-topology-description-update.ts';
import type { Input } from '../../../src/common/protocol/schema.ts';
import type { WireClient } from '../wire/wire-client.ts';
import { subtopology } from './subtopology.ts';

const TOPOLOGY = {
  epoch: 0,
  subtopologies: [
    subtopology('0', ['t'], { sinks: ['app-by-key-repartition'] }),
    subtopology('1', [], {
      repartition: { 'app-by-key-repartition': 0 },
      changelogs: ['app-counts-changelog'],
    }),
  ],
};
const NO_TASKS = { activeTasks: [], standbyTasks: [], warmupTasks: [] };
const READY_MS = 60_000;

type Topology = NonNullable<Input<typeof StreamsGroupHeartbeatRequest>['topology']>;
type Request = Partial<Input<typeof StreamsGroupHeartbeatRequest>>;

/** Heartbeats of one streams group over one connection: an application with the input topic `t`. */
export class StreamsBeats {
  private readonly client: WireClient;
  private readonly groupId: string;
  private readonly topology: Topology;

  /** `topology`: that of the members. */
  constructor(client: WireClient, groupId: string, topology: Topology = TOPOLOGY) {
    this.client = client;
    this.groupId = groupId;
    this.topology = topology;
  }

  /** Epoch 0 joins with the topology, as a process of its own. */
  async beat(memberId: string, memberEpoch: number, more: Request = {}, version = 1) {
    const join = {
      rebalanceTimeoutMs: 60_000,
      topology: this.topology,
      processId: `p-${memberId}`,
      ...NO_TASKS,
    };
    const body = {
      groupId: this.groupId,
      memberId,
      memberEpoch,
      ...(memberEpoch === 0 ? { ...join, clientTags: [] } : {}),
      ...more,
    };
    const answer = await this.client.send(STREAMS_GROUP_HEARTBEAT, version, body);
    const tasks = (ids: typeof answer.activeTasks) =>
      ids?.map(({ subtopologyId, partitions }) => `${subtopologyId}:${partitions.join(',')}`).sort();
    return {
      asked: `${memberId} ${memberEpoch}`,
      errorCode: answer.errorCode,
      epoch: answer.memberEpoch,
      statuses: answer.status?.map(({ statusCode }) => statusCode),
      active: tasks(answer.activeTasks),
      standby: tasks(answer.standbyTasks),
      intervals: [answer.heartbeatIntervalMs, answer.taskOffsetIntervalMs, `${answer.acceptableRecoveryLag}`],
    };
  }

  /** Waits until the internal topics are there and the member has its tasks. */
  async ready(): Promise<void> {
    const deadline = Date.now() + READY_MS;
    let { errorCode, epoch } = await this.beat('r', 0);
    for (;;) {
      const next = errorCode === 0 ? await this.beat('r', epoch) : await this.beat('r', 0);
      if (next.errorCode === 0 && next.statuses?.length === 0) break;
      if (Date.now() > deadline) throw new Error(`not ready: ${JSON.stringify(next)}`);
      ({ errorCode, epoch } = next);
      await new Promise(resolve => setTimeout(resolve, 100));
    }
  }

  async describe() {
    const { groups } = await this.client.send(STREAMS_GROUP_DESCRIBE, 1, {
      groupIds: [this.groupId],
      includeTopologyDescription: true,
    });
    const [group] = groups;
    return { ...group!, members: group!.members.toSorted((a, b) => (a.memberId < b.memberId ? -1 : 1)) };
  }

  /** Members that join, leave, restart and do what they may not. */
  async life(): Promise<unknown[]> {
    const said: unknown[] = [];
    const beat = async (...args: Parameters<StreamsBeats['beat']>) =>
      void said.push(await this.beat(...args));
    const owned = (active: readonly string[], standby: readonly string[] = []) => {
      const ids = (tasks: readonly string[]) =>
        tasks.map(text => {
          const [subtopologyId = '', partitions = ''] = text.split(':');
          return { subtopologyId, partitions: partitions.split(',').map(Number) };
        });
      return { activeTasks: ids(active), standbyTasks: ids(standby), warmupTasks: [] };
    };
    await beat('a', 1);
    await beat('a', -1);
    await beat('a', 0, { topology: null });
    await beat('a', 0, { activeTasks: null });
    await beat('a', 0, { rebalanceTimeoutMs: -1 });
    await beat('a', 0, { instanceId: '' });
    await beat('a', 0, { topology: { epoch: 0, subtopologies: [subtopology('0', ['__consumer_offsets'])] } });
    await beat('a', 0, { topology: { epoch: 0, subtopologies: [subtopology('0', ['a b'])] } });
    await beat('a', 0, { topology: { epoch: 0, subtopologies: [subtopology('0', [])] } });
    await beat('a', 0);
    await beat('a', 0, { topology: { ...TOPOLOGY, epoch: 1 } });
    await beat('b', 0);
    await beat('a', 3, owned(['0:0,1,2,3', '1:0,1,2,3']));
    await beat('a', 3, owned(['0:0,1', '1:0,1']));
    await beat('b', 3);
    await beat('a', 4);
    await beat('b', 4);
    await beat('a', 2, owned([]));
    await beat('a', 9);
    await beat('a', 3, { activeTasks: [] });
    await beat('a', 3, owned(['7:0']));
    await beat('a', 3, owned(['0:9']));
    await beat('a', -3);
    await beat('s', 0, { instanceId: 'i' });
    await beat('s2', 0, { instanceId: 'i' });
    await beat('s', -2, { instanceId: 'i' });
    await beat('s2', 0, { instanceId: 'i' });
    await beat('s', 4, { instanceId: 'i' });
    await beat('s2', -1, { instanceId: 'i' });
    await beat('c', 0, {}, 0);
    await beat('c', -1, {}, 0);
    await beat('x', -2);
    said.push(
      await this.client.send(STREAMS_GROUP_TOPOLOGY_DESCRIPTION_UPDATE, 0, {
        groupId: this.groupId,
        memberId: 'a',
        topologyEpoch: 0,
        topologyDescription: {},
      }),
    );
    return said;
  }
}
