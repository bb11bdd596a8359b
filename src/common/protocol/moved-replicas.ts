import type { Uuid } from '../base/uuid.ts';
import { BrokerRegistrationRequest } from './messages/62-broker-registration.ts';
import { AssignReplicasToDirsRequest } from './messages/73-assign-replicas-to-dirs.ts';
import { array, f, type Infer, message, struct } from './schema.ts';

/*
 * With these tagged fields a broker tells the controller which replicas it still has after a change of its disks.
 * Apache Kafka skips them, and then trusts none of these replicas.
 */

const REPLICAS = array(
  struct('TopicReplicas', { topicId: f('uuid', '0+'), partitions: f(array('int32'), '0+') }),
);

const OWN_FIELD = { tag: 10_030, tagged: '0+', nullable: '0+', default: null } as const;

const INTACT_LOGS = struct('IntactLogs', {
  /** The broker epoch of the process that has closed these logs. */
  brokerEpoch: f('int64', '0+'),
  topics: f(REPLICAS, '0+'),
});

export const RegistrationWithLogs = message(
  'BrokerRegistrationRequest',
  { kind: 'request', apiKey: 62, versions: '0-4', flexible: '0+', listeners: ['controller'] },
  {
    ...BrokerRegistrationRequest.fields,
    /** The logs that are as a clean stop has left them, if `previousBrokerEpoch` cannot say that of all. */
    intactLogs: f(INTACT_LOGS, '0+', OWN_FIELD),
  },
);

export const AssignmentWithLogs = message(
  'AssignReplicasToDirsRequest',
  { kind: 'request', apiKey: 73, versions: '0', flexible: '0+', listeners: ['controller'] },
  {
    ...AssignReplicasToDirsRequest.fields,
    /** The replicas of this request whose logs were on a disk at the broker's start. The others are new. */
    foundLogs: f(REPLICAS, '0+', OWN_FIELD),
  },
);

export type IntactLogs = Infer<typeof INTACT_LOGS>;
type TopicReplicas = IntactLogs['topics'][number];
export type RegistrationWithLogs = BrokerRegistrationRequest & {
  readonly intactLogs?: IntactLogs | null;
};
export type AssignmentWithLogs = AssignReplicasToDirsRequest & {
  readonly foundLogs?: readonly TopicReplicas[] | null;
};

interface Replica {
  readonly topicId: Uuid;
  readonly partition: number;
}

export function replicasByTopic(replicas: readonly Replica[]): TopicReplicas[] {
  return Array.from(
    Map.groupBy(replicas, each => each.topicId),
    ([topicId, own]) => ({
      topicId,
      partitions: own.map(each => each.partition),
    }),
  );
}

/** Returns the test of whether a replica is among `topics`. */
export function isAmong(topics: readonly TopicReplicas[]): (topicId: Uuid, partition: number) => boolean {
  const byId = new Map(topics.map(({ topicId, partitions }) => [topicId, new Set(partitions)]));
  return (topicId, partition) => byId.get(topicId)?.has(partition) === true;
}
