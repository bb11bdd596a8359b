import { AclOperationCode } from '../../common/security/acl/acl.ts';
import type { AclOperation } from './access.ts';

/** The resource types for which responses have a field `authorizedOperations`. */
export type ResourceWithOperations = 'Topic' | 'Group' | 'Cluster';

/** The numbers of operations in the protocol. */
export const OPERATION_CODES: Readonly<Record<AclOperation, number>> = {
  Read: AclOperationCode.READ,
  Write: AclOperationCode.WRITE,
  Create: AclOperationCode.CREATE,
  Delete: AclOperationCode.DELETE,
  Alter: AclOperationCode.ALTER,
  Describe: AclOperationCode.DESCRIBE,
  ClusterAction: AclOperationCode.CLUSTER_ACTION,
  DescribeConfigs: AclOperationCode.DESCRIBE_CONFIGS,
  AlterConfigs: AclOperationCode.ALTER_CONFIGS,
  IdempotentWrite: AclOperationCode.IDEMPOTENT_WRITE,
  CreateTokens: AclOperationCode.CREATE_TOKENS,
  DescribeTokens: AclOperationCode.DESCRIBE_TOKENS,
  TwoPhaseCommit: AclOperationCode.TWO_PHASE_COMMIT,
};

/** The operations that exist for each resource type. */
export const OPERATIONS_ON: Readonly<Record<ResourceWithOperations, readonly AclOperation[]>> = {
  Topic: ['Read', 'Write', 'Create', 'Delete', 'Alter', 'Describe', 'DescribeConfigs', 'AlterConfigs'],
  Group: ['Read', 'Delete', 'Describe', 'DescribeConfigs', 'AlterConfigs'],
  Cluster: [
    'Create',
    'Alter',
    'Describe',
    'ClusterAction',
    'DescribeConfigs',
    'AlterConfigs',
    'IdempotentWrite',
  ],
};

/** The bits of `operations`: `1 << number` stands for an operation. */
export function operationSet(operations: readonly AclOperation[]): number {
  return operations.reduce((set, operation) => set | (1 << OPERATION_CODES[operation]), 0);
}
