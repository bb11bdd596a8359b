import { principalsIn } from '../../../../common/config/keys/validators.ts';
import {
  type Acl,
  AclPermission,
  AclResourceType,
  describeAcl,
  nameIn,
  PatternType,
  WILDCARD,
} from '../../../../common/security/acl/acl.ts';
import {
  type AuthorizationRule,
  isAllowing,
  StandardAuthorizer,
} from '../../../../common/security/acl/standard-authorizer.ts';
import { operationName, resourceTypeName } from '../../../../common/client/admin/acl-names.ts';
import { listAcls } from '../../../../common/client/admin/acls.ts';
import { describeBrokerConfig } from '../../../../common/client/admin/broker-config.ts';
import type { ClusterClient } from '../../../../common/client/cluster/cluster-client.ts';
import { describeCluster } from '../../../../common/client/cluster/cluster-nodes.ts';
import { printJson, printLines } from '../../frame/output.ts';
import { shellWord } from '../../../../common/runtime/shell-word.ts';
import type { ToolContext } from '../../frame/tool-context.ts';
import { RESOURCE_OPTIONS } from '../../frame/acl-options.ts';

/** The operation whose authorization is to be explained. */
export interface Question {
  /** `Type:name` */
  readonly principal: string;
  /** The IP address of the client; '' if it is not known: then only ACLs for every host apply. */
  readonly host: string;
  /** {@link AclOperationCode} */
  readonly operation: number;
  /** {@link AclResourceType} */
  readonly resourceType: number;
  readonly resourceName: string;
}

interface Connection {
  readonly bootstrapServer: string;
  readonly commandConfig: string | undefined;
}

/**
 * Prints the rule that allows or denies an operation, and for a denial the command that would end it. Returns whether
 * the operation is allowed.
 */
export async function explainAuthorization(
  context: ToolContext,
  client: ClusterClient,
  question: Question,
  options: Connection & { readonly json: boolean },
): Promise<boolean> {
  const { rule, note } = await decide(client, question);
  const isAllowed = isAllowing(rule);
  const command = isAllowed ? undefined : remedy(question, rule, options);
  if (options.json) {
    const ruleText = typeof rule === 'string' ? rule : describeAcl(rule);
    const answer = {
      principal: question.principal,
      operation: operationName(question.operation),
      resourceType: resourceTypeName(question.resourceType),
      resourceName: question.resourceName,
      isAllowed,
      rule: ruleText,
      command,
      note,
    };
    printJson(context, answer);
    return isAllowed;
  }
  const { principal, operation, resourceType, resourceName } = question;
  const resource =
    resourceType === AclResourceType.CLUSTER ? 'the cluster' : `the ${wordFor(resourceType)} ${resourceName}`;
  context.print(
    `${principal} ${isAllowed ? 'may' : 'may not'} ${operationName(operation)} ${resource}: ${reasonOf(rule)}`,
  );
  if (command !== undefined) printLines(context, ['', 'To allow it:', `  ${command}`]);
  if (note !== undefined) printLines(context, ['', note]);
  return isAllowed;
}

async function decide(
  client: ClusterClient,
  question: Question,
): Promise<{ rule: AuthorizationRule; note?: string }> {
  const { brokers } = await describeCluster(client);
  const acls = await listAcls(client);
  const configuration = await describeBrokerConfig(client, brokers.find(({ fenced }) => !fenced)!);
  const configured = (key: string): string =>
    configuration.find(({ name }) => name === key)?.layers[0]?.value ?? '';
  const authorizer = new StandardAuthorizer({
    superUsers: new Set(principalsIn(configured('super.users'))),
    allowEveryoneIfNoAclFound: configured('allow.everyone.if.no.acl.found') === 'true',
  });
  for (const [index, acl] of acls.entries()) authorizer.acls.set(String(index), acl);
  const { principal, host, operation, resourceType, resourceName } = question;
  const rule = authorizer.authorize({ principal, host }, operation, resourceType, resourceName);
  const modules = ['principal.module', 'authorizer.module'].filter(key =>
    configuration.some(({ name }) => name.endsWith(key) && configured(name) !== ''),
  );
  if (modules.length === 0 || rule === 'SuperUser') return { rule };
  const note =
    `This answer has only the ACLs of this principal. With ${modules.join(' and ')}, the brokers may decide otherwise; ` +
    'their audit log has the rule of each denial.';
  return { rule, note };
}

function reasonOf(rule: AuthorizationRule): string {
  if (rule === 'SuperUser') return 'super.users names this principal';
  if (rule === 'DefaultAllow') return 'the resource has no ACL, and allow.everyone.if.no.acl.found is true';
  return rule === 'DefaultDeny' ? 'no ACL allows it' : describeAcl(rule);
}

/** The kafka-acls command that adds the missing ACL, or removes the one that denies. */
function remedy(
  question: Question,
  rule: AuthorizationRule,
  { bootstrapServer, commandConfig }: Connection,
): string {
  const words = ['kafka-acls.sh', '--bootstrap-server', bootstrapServer];
  if (commandConfig !== undefined) words.push('--command-config', commandConfig);
  if (typeof rule !== 'string') return [...words, '--remove', ...argumentsOf(rule)].map(shellWord).join(' ');
  const { principal, host, operation, resourceType, resourceName } = question;
  const missing: Acl = {
    resourceType,
    resourceName,
    patternType: PatternType.LITERAL,
    principal,
    host: host === '' ? WILDCARD : host,
    operation,
    permissionType: AclPermission.ALLOW,
  };
  return [...words, '--add', ...argumentsOf(missing)].map(shellWord).join(' ');
}

function argumentsOf(acl: Acl): string[] {
  const permission = acl.permissionType === AclPermission.ALLOW ? 'allow' : 'deny';
  const option = RESOURCE_OPTIONS.find(([, type]) => type === acl.resourceType);
  return [
    `--${permission}-principal`,
    acl.principal,
    ...(acl.host === WILDCARD ? [] : [`--${permission}-host`, acl.host]),
    '--operation',
    operationName(acl.operation),
    ...(option === undefined ? ['--cluster'] : [`--${option[0]}`, acl.resourceName]),
    ...(acl.patternType === PatternType.LITERAL
      ? []
      : ['--resource-pattern-type', nameIn(PatternType, acl.patternType).toLowerCase()]),
  ];
}

function wordFor(type: number): string {
  return nameIn(AclResourceType, type).toLowerCase().replaceAll('_', ' ');
}
