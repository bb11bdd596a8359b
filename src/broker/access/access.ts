export type ResourceType = 'Cluster' | 'DelegationToken' | 'Group' | 'Topic' | 'TransactionalId' | 'User';
export type AclOperation =
  | 'Alter'
  | 'AlterConfigs'
  | 'ClusterAction'
  | 'Create'
  | 'CreateTokens'
  | 'Delete'
  | 'Describe'
  | 'DescribeConfigs'
  | 'DescribeTokens'
  | 'IdempotentWrite'
  | 'Read'
  | 'TwoPhaseCommit'
  | 'Write';

/** A permission that some version of a request needs, as `operation resource` in Kafka's terms: `'Write Topic'`. */
export type Access = `${AclOperation} ${ResourceType}`;
