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

/** A right that some version of a request asks for, as `operation resource` in Kafka's nouns: `'Write Topic'`. */
export type Access = `${AclOperation} ${ResourceType}`;
