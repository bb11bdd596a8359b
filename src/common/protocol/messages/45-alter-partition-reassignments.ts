import { array, f, message, struct, type Infer } from '../schema.ts';

export const AlterPartitionReassignmentsRequest = message(
  'AlterPartitionReassignmentsRequest',
  { kind: 'request', apiKey: 45, versions: '0-1', flexible: '0+', listeners: ['broker', 'controller'] },
  {
    timeoutMs: f('int32', '0+', { default: 60000 }),
    allowReplicationFactorChange: f('bool', '1+', { default: true }),
    topics: f(
      array(
        struct('ReassignableTopic', {
          name: f('string', '0+', { entityType: 'topicName' }),
          partitions: f(
            array(
              struct('ReassignablePartition', {
                partitionIndex: f('int32', '0+'),
                replicas: f(array('int32'), '0+', { nullable: '0+', default: null, entityType: 'brokerId' }),
                /**
                 * Odradek only. The replicas from which a plan starts. The controller answers INVALID_UPDATE_VERSION
                 * if the partition has other replicas, is moving elsewhere, or would move to a broker that is leaving.
                 */
                plannedFrom: f(array('int32'), '0+', { tag: 30_000, tagged: '0+', ignorable: true }),
              }),
            ),
            '0+',
          ),
        }),
      ),
      '0+',
    ),
    /** Odradek only. A broker that is being decommissioned, for the next `leavingMs`. A time of 0 ends that. */
    leavingBroker: f('int32', '0+', { default: -1, tag: 30_000, tagged: '0+', ignorable: true }),
    leavingMs: f('int32', '0+', { tag: 30_001, tagged: '0+', ignorable: true }),
  },
);
export type AlterPartitionReassignmentsRequest = Infer<typeof AlterPartitionReassignmentsRequest>;

export const AlterPartitionReassignmentsResponse = message(
  'AlterPartitionReassignmentsResponse',
  { kind: 'response', apiKey: 45, versions: '0-1', flexible: '0+' },
  {
    throttleTimeMs: f('int32', '0+'),
    allowReplicationFactorChange: f('bool', '1+', { default: true, ignorable: true }),
    errorCode: f('int16', '0+'),
    errorMessage: f('string', '0+', { nullable: '0+' }),
    responses: f(
      array(
        struct('ReassignableTopicResponse', {
          name: f('string', '0+', { entityType: 'topicName' }),
          partitions: f(
            array(
              struct('ReassignablePartitionResponse', {
                partitionIndex: f('int32', '0+'),
                errorCode: f('int16', '0+'),
                errorMessage: f('string', '0+', { nullable: '0+' }),
              }),
            ),
            '0+',
          ),
        }),
      ),
      '0+',
    ),
  },
);
export type AlterPartitionReassignmentsResponse = Infer<typeof AlterPartitionReassignmentsResponse>;

export const ALTER_PARTITION_REASSIGNMENTS = {
  request: AlterPartitionReassignmentsRequest,
  response: AlterPartitionReassignmentsResponse,
};
