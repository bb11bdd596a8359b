import { AclOperationCode, AclResourceType, nameIn } from '../../security/acl/acl.ts';

/** Turns `CLUSTER_ACTION` into `ClusterAction`. */
function pascalCase(name: string): string {
  return name
    .split('_')
    .map(word => word[0] + word.slice(1).toLowerCase())
    .join('');
}

/** The name of a type of resources: `Topic`, `TransactionalId`. */
export function resourceTypeName(code: number): string {
  return pascalCase(nameIn(AclResourceType, code));
}

/** The names of all operations, separated by commas. */
export function operationNames(): string {
  const codes = Object.values(AclOperationCode).filter(code => code > AclOperationCode.ALL);
  return [...codes, AclOperationCode.ALL].map(operationName).join(', ');
}

/** The name of an operation: `Read`, `DescribeConfigs`. */
export function operationName(code: number): string {
  return pascalCase(nameIn(AclOperationCode, code));
}

/** The code of an operation. Case and separators in the name are ignored: `Read`, `describe-configs`. */
export function operationNamed(name: string): number | undefined {
  const plain = (text: string): string => text.replace(/[-_ ]/g, '').toLowerCase();
  return Object.entries(AclOperationCode).find(([each]) => plain(each) === plain(name))?.[1];
}

const { READ, WRITE, CREATE, DELETE, ALTER, DESCRIBE, DESCRIBE_CONFIGS, ALTER_CONFIGS } = AclOperationCode;

/** The operations that `--producer` and `--consumer` of kafka-acls stand for, by type of resource. */
export const PRODUCER_OPERATIONS: ReadonlyMap<number, readonly number[]> = new Map([
  [AclResourceType.TOPIC, [WRITE, DESCRIBE, CREATE]],
  [AclResourceType.TRANSACTIONAL_ID, [WRITE, DESCRIBE]],
]);
export const CONSUMER_OPERATIONS: ReadonlyMap<number, readonly number[]> = new Map([
  [AclResourceType.TOPIC, [READ, DESCRIBE]],
  [AclResourceType.GROUP, [READ]],
]);

/** The operations that apply to each resource type. ALL applies to every type. */
export const OPERATIONS_OF: ReadonlyMap<number, readonly number[]> = new Map([
  [
    AclResourceType.TOPIC,
    [READ, WRITE, CREATE, DELETE, ALTER, DESCRIBE, DESCRIBE_CONFIGS, ALTER_CONFIGS] as readonly number[],
  ],
  [AclResourceType.GROUP, [READ, DELETE, DESCRIBE, DESCRIBE_CONFIGS, ALTER_CONFIGS]],
  [
    AclResourceType.CLUSTER,
    [
      ...[CREATE, ALTER, DESCRIBE, DESCRIBE_CONFIGS, ALTER_CONFIGS],
      ...[AclOperationCode.CLUSTER_ACTION, AclOperationCode.IDEMPOTENT_WRITE],
    ],
  ],
  [AclResourceType.TRANSACTIONAL_ID, [WRITE, DESCRIBE, AclOperationCode.TWO_PHASE_COMMIT]],
  [AclResourceType.DELEGATION_TOKEN, [DESCRIBE]],
  [AclResourceType.USER, [AclOperationCode.CREATE_TOKENS, AclOperationCode.DESCRIBE_TOKENS]],
]);
