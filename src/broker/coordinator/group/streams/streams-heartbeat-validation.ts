import { invalidRequest } from '../../../../common/protocol/errors.ts';
import type { StreamsGroupHeartbeatRequest } from '../../../../common/protocol/messages/88-streams-group-heartbeat.ts';
import { refuseEmpty, refuseEmptyIds } from '../modern/heartbeat-validation.ts';
import { LEFT_FOR_A_WHILE } from '../modern/modern-member.ts';
import { invalidTopology } from './topology-record.ts';

/** Throws `INVALID_REQUEST` or `STREAMS_INVALID_TOPOLOGY` for a heartbeat that no member may send. */
export function validateStreamsHeartbeat(request: StreamsGroupHeartbeatRequest): void {
  const { memberEpoch, topology, activeTasks, standbyTasks, warmupTasks } = request;
  if (topology?.subtopologies.some(({ sourceTopicRegex }) => sourceTopicRegex.length > 0) === true)
    throw invalidRequest('Regular expressions for source topics are not supported yet.');
  refuseEmpty(request.memberId, 'MemberId');
  refuseEmptyIds(request);
  if (memberEpoch === 0) {
    if (request.rebalanceTimeoutMs === -1)
      throw invalidRequest('RebalanceTimeoutMs must be provided in first request.');
    if (activeTasks?.length !== 0) throw invalidRequest('ActiveTasks must be empty when (re-)joining.');
    if (standbyTasks?.length !== 0) throw invalidRequest('StandbyTasks must be empty when (re-)joining.');
    if (warmupTasks?.length !== 0) throw invalidRequest('WarmupTasks must be empty when (re-)joining.');
    if (topology === null) throw invalidRequest('Topology must be non-null when (re-)joining.');
    refuseSizedChangelogs(topology);
  } else if (memberEpoch === LEFT_FOR_A_WHILE) {
    if (request.instanceId === null) throw invalidRequest("InstanceId can't be null.");
  } else if (memberEpoch < LEFT_FOR_A_WHILE) {
    throw invalidRequest(`MemberEpoch is ${memberEpoch}, but must be greater than or equal to -2.`);
  }
  const tasks = [activeTasks, standbyTasks, warmupTasks];
  if (tasks.includes(null) && tasks.some(each => each !== null))
    throw invalidRequest('If one task-type is non-null, all must be non-null.');
  if (memberEpoch !== 0 && topology !== null)
    throw invalidRequest('Topology can only be provided when (re-)joining.');
}

function refuseSizedChangelogs({
  epoch,
  subtopologies,
}: NonNullable<StreamsGroupHeartbeatRequest['topology']>): void {
  if (epoch < 0) throw invalidTopology('The epoch of the topology must not be negative.');
  for (const { stateChangelogTopics } of subtopologies) {
    for (const { name, partitions } of stateChangelogTopics) {
      if (partitions === 0) continue;
      throw invalidTopology(
        `Changelog topic ${name} must have an undefined partition count, but it is set to ${partitions}.`,
      );
    }
  }
}
