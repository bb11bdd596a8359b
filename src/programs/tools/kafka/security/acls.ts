import {
  type Acl,
  AclOperationCode,
  AclPermission,
  AclResourceType,
  CLUSTER_NAME,
  nameIn,
  PatternType,
  WILDCARD,
} from '../../../../common/security/acl/acl.ts';
import {
  CONSUMER_OPERATIONS,
  operationNamed,
  operationNames,
  OPERATIONS_OF,
  PRODUCER_OPERATIONS,
} from '../../../../common/client/admin/acl-names.ts';
import {
  ANY_ACL,
  type AclFilter,
  createAcls,
  deleteAcls,
  listAcls,
} from '../../../../common/client/admin/acls.ts';
import type { ClusterClient } from '../../../../common/client/cluster/cluster-client.ts';
import { withClient } from '../../frame/with-cluster.ts';
import { printLines } from '../../frame/output.ts';
import { linesOf } from '../../frame/input-lines.ts';
import { streamsOf } from '../../frame/process-streams.ts';
import type { ToolContext } from '../../frame/tool-context.ts';
import { RESOURCE_OPTIONS } from '../../frame/acl-options.ts';
import { NODE_OPTIONS, nodeConnectionOf } from '../common/common-options.ts';
import { kafkaTool } from '../common/kafka-tool.ts';
import { ArgumentError, type ParsedOptions, UsageError } from '../common/option-parser.ts';

const OPTIONS = {
  ...NODE_OPTIONS,
  add: { describe: 'Add ACLs.' },
  remove: { describe: 'Remove ACLs: those of the principals that are named, or all of the resource.' },
  list: { describe: 'List ACLs, of all resources or of those that are named.' },
  topic: { argument: 'name', describe: 'A topic; * for all. May be repeated, as the other resources.' },
  group: { argument: 'id', describe: 'A group; * for all.' },
  cluster: { describe: 'The cluster.' },
  'transactional-id': { argument: 'id', describe: 'A transactional id; * for all.' },
  'delegation-token': { argument: 'id', describe: 'A delegation token; * for all.' },
  'user-principal': { argument: 'principal', describe: 'A user, of whom delegation tokens may be made.' },
  'resource-pattern-type': {
    argument: 'type',
    describe:
      'How names are meant: literal (the default) or prefixed; with --list and --remove also match (all that concern ' +
      'the name) or any.',
  },
  operation: {
    argument: 'operation',
    describe: `One of ${operationNames()}; All if left out.`,
  },
  'allow-principal': { argument: 'type:name', describe: 'Who may, as User:alice. May be repeated.' },
  'deny-principal': { argument: 'type:name', describe: 'Who may not, whatever else is allowed.' },
  'allow-host': { argument: 'address', describe: 'From where --allow-principal may; * if left out.' },
  'deny-host': { argument: 'address', describe: 'From where --deny-principal may not; * if left out.' },
  principal: {
    argument: 'type:name',
    isOptional: true,
    describe: 'With --list: only ACLs of this principal.',
  },
  producer: { describe: 'What a producer needs: Write, Describe and Create on the topic.' },
  idempotent: { describe: 'With --producer: IdempotentWrite on the cluster too.' },
  consumer: { describe: 'What a consumer needs: Read and Describe on the topic, Read on the group.' },
  force: { describe: 'Ask nothing.' },
} as const;

type Options = ParsedOptions<keyof typeof OPTIONS>;

/** The part of an ACL that says who may do what. */
type AccessRule = Pick<Acl, 'principal' | 'host' | 'operation' | 'permissionType'>;
type Resource = Pick<Acl, 'resourceType' | 'resourceName' | 'patternType'>;

/** `kafka-acls.sh` */
export const aclsTool = kafkaTool({
  about: 'Adds, removes and lists ACLs',
  options: OPTIONS,
  async run(context, options) {
    const action = checkOptions(options);
    const connection = nodeConnectionOf(options);
    if (action === 'list') {
      await withClient(context, connection, client => list(context, client, options));
      return 0;
    }
    const rules = rulesOf(options);
    if (action === 'add') {
      const pattern = patternTypeOf(options);
      if (pattern !== PatternType.LITERAL && pattern !== PatternType.PREFIXED) {
        throw new UsageError(
          `A '--resource-pattern-type' value of '${nameIn(PatternType, pattern)}' is not valid when adding acls.`,
        );
      }
      if (rules.some(([, each]) => each.length === 0)) {
        throw new UsageError(
          'You must specify one of: --allow-principal, --deny-principal when trying to add ACLs.',
        );
      }
    }
    await withClient(context, connection, client =>
      action === 'add' ? add(context, client, rules) : remove(context, client, options, rules),
    );
    return 0;
  },
});

function checkOptions(options: Options): 'add' | 'remove' | 'list' {
  const servers = (['bootstrap-server', 'bootstrap-controller'] as const).filter(name => options.has(name));
  if (servers.length !== 1) {
    const which = servers.length === 0 ? 'One' : 'Only one';
    throw new UsageError(`${which} of --bootstrap-server or --bootstrap-controller must be specified`);
  }
  const action = options.action(
    ['add', 'remove', 'list'],
    'Command must include exactly one action: --list, --add, --remove. ',
  );
  const hosts = ['allow-host', 'allow-principal', 'deny-host', 'deny-principal'] as const;
  options.refuse('list', ['producer', 'consumer', ...hosts]);
  options.refuse('producer', ['operation', 'deny-principal', 'deny-host']);
  options.refuse('consumer', ['operation', 'deny-principal', 'deny-host']);
  if (options.has('principal') && action !== 'list') {
    throw new UsageError('The --principal option is only available if --list is set');
  }
  if (options.has('producer') && !options.has('topic')) {
    throw new UsageError('With --producer you must specify a --topic');
  }
  if (options.has('idempotent') && !options.has('producer')) {
    throw new UsageError('The --idempotent option is only available if --producer is set');
  }
  const isOfProducer = options.has('cluster') || options.has('transactional-id');
  const isConsumable =
    options.has('topic') && options.has('group') && (options.has('producer') || !isOfProducer);
  if (options.has('consumer') && !isConsumable) {
    throw new UsageError(
      'With --consumer you must specify a --topic and a --group and no --cluster or --transactional-id option should ' +
        'be specified.',
    );
  }
  return action;
}

function patternTypeOf(options: Options): number {
  const text = options.value('resource-pattern-type');
  if (text === undefined) return PatternType.LITERAL;
  const type = Object.entries(PatternType).find(([name]) => name === text.toUpperCase())?.[1];
  if (type === undefined) {
    throw new ArgumentError(`Cannot parse argument '${text}' of option resource-pattern-type`);
  }
  return type;
}

const CLUSTER: Resource = {
  resourceType: AclResourceType.CLUSTER,
  resourceName: CLUSTER_NAME,
  patternType: PatternType.LITERAL,
};

function resourcesOf(options: Options): Resource[] {
  const patternType = patternTypeOf(options);
  const named = RESOURCE_OPTIONS.flatMap(([option, resourceType]) =>
    options.values(option).map(name => ({ resourceType, resourceName: name.trim(), patternType })),
  );
  const hasCluster = options.has('cluster') || options.has('idempotent');
  return patternType === PatternType.LITERAL && hasCluster ? [...named, CLUSTER] : named;
}

/** The rules for each resource that the options name, or that a producer or a consumer needs. */
function rulesOf(options: Options): [Resource, AccessRule[]][] {
  const resources = resourcesOf(options);
  if (resources.length === 0) {
    throw new UsageError(
      'You must provide at least one resource: --topic <topic> or --cluster or --group <group> or ' +
        '--delegation-token <Delegation Token ID>',
    );
  }
  const isProducer = options.has('producer');
  const isConsumer = options.has('consumer');
  const given = options.values('operation').map(name => {
    const code = operationNamed(name.trim());
    return code === undefined || code === AclOperationCode.ANY ? 0 : code;
  });
  const operationsOn = (resourceType: number): readonly number[] => {
    if (!isProducer && !isConsumer) return given.length === 0 ? [AclOperationCode.ALL] : given;
    if (resourceType === AclResourceType.CLUSTER)
      return options.has('idempotent') ? [AclOperationCode.IDEMPOTENT_WRITE] : [];
    return [
      ...new Set([
        ...((isConsumer && CONSUMER_OPERATIONS.get(resourceType)) || []),
        ...((isProducer && PRODUCER_OPERATIONS.get(resourceType)) || []),
      ]),
    ];
  };
  return resources.flatMap(resource => {
    const operations = operationsOn(resource.resourceType);
    checkOperations(resource, operations);
    return operations.length === 0 ? [] : [[resource, accessRules(options, operations)]];
  });
}

function checkOperations({ resourceType }: Resource, operations: readonly number[]): void {
  const possible = [...OPERATIONS_OF.get(resourceType)!, AclOperationCode.ALL];
  if (operations.every(operation => possible.includes(operation))) return;
  const names = `[${possible.map(code => nameIn(AclOperationCode, code)).join(', ')}]`;
  throw new UsageError(
    `ResourceType ${nameIn(AclResourceType, resourceType)} only supports operations ${names}`,
  );
}

function accessRules(options: Options, operations: readonly number[]): AccessRule[] {
  return (['allow', 'deny'] as const).flatMap(kind => {
    const hosts = options.has(`${kind}-host`)
      ? options.values(`${kind}-host`).map(host => host.trim())
      : [WILDCARD];
    const permissionType = kind === 'allow' ? AclPermission.ALLOW : AclPermission.DENY;
    return principalsOf(options, `${kind}-principal`).flatMap(principal =>
      operations.flatMap(operation => hosts.map(host => ({ principal, host, operation, permissionType }))),
    );
  });
}

function principalsOf(options: Options, name: 'allow-principal' | 'deny-principal' | 'principal'): string[] {
  return options.values(name).map(text => {
    const principal = text.trim();
    if (!/^[^:]+:./s.test(principal)) {
      throw new ArgumentError(`expected a string in format principalType:principalName but got ${principal}`);
    }
    return principal;
  });
}

async function add(
  context: ToolContext,
  client: ClusterClient,
  rules: readonly (readonly [Resource, readonly AccessRule[]])[],
): Promise<void> {
  for (const [resource, entries] of rules) {
    const present = (await listAcls(client, { ...ANY_ACL, ...resource })).map(entryText);
    const pattern = resourceText(resource);
    for (const text of entries.map(entryText).filter(each => present.includes(each))) {
      context.print(`Acl (pattern=${pattern}, entry=${text}) already exists.`);
    }
    const missing = entries.filter(entry => !present.includes(entryText(entry)));
    if (missing.length === 0) continue;
    printLines(context, [`Adding ACLs for resource \`${pattern}\`: `, ...entryLines(missing), '']);
    await createAcls(
      client,
      missing.map(entry => ({ ...resource, ...entry })),
    );
  }
}

async function remove(
  context: ToolContext,
  client: ClusterClient,
  options: Options,
  rules: readonly (readonly [Resource, readonly AccessRule[]])[],
): Promise<void> {
  const answers = answersOf(context);
  for (const [resource, entries] of rules) {
    const which = `resource filter \`${resourceText(resource)}\`? (y/n)`;
    const question =
      entries.length === 0
        ? [`Are you sure you want to delete all ACLs for ${which}`]
        : ['Are you sure you want to remove ACLs: ', ...entryLines(entries), ` from ${which}`];
    if (!options.has('force')) {
      printLines(context, question);
      const { value = '' } = await answers.next();
      if (value.toLowerCase() !== 'y') continue;
    }
    const filters: AclFilter[] = (entries.length === 0 ? [{}] : entries).map(entry => ({
      ...ANY_ACL,
      ...resource,
      ...entry,
    }));
    await deleteAcls(client, filters);
  }
}

async function* answersOf(context: ToolContext): AsyncGenerator<string, void, undefined> {
  for await (const lines of linesOf(streamsOf(context).input)) yield* lines.map(String);
}

async function list(context: ToolContext, client: ClusterClient, options: Options): Promise<void> {
  const resources = resourcesOf(options);
  const filters =
    resources.length === 0 ? [ANY_ACL] : resources.map(resource => ({ ...ANY_ACL, ...resource }));
  const found = new Map<string, Set<string>>();
  const principals = options.has('principal') ? principalsOf(options, 'principal') : [];
  const acls: Acl[] = [];
  for (const filter of filters) acls.push(...(await listAcls(client, filter)));
  for (const principal of principals.length === 0 ? [undefined] : principals) {
    if (principal !== undefined) context.print(`ACLs for principal \`${principal}\``);
    found.clear();
    for (const acl of acls) {
      if (principal !== undefined && acl.principal !== principal) continue;
      const resource = resourceText(acl);
      found.set(resource, (found.get(resource) ?? new Set()).add(entryText(acl)));
    }
    for (const [resource, entries] of found) {
      context.print(`Current ACLs for resource \`${resource}\`:`);
      for (const entry of entries) context.print(`\t${entry}`);
      context.print('');
    }
  }
}

function resourceText({ resourceType, resourceName, patternType }: Resource): string {
  const type = nameIn(AclResourceType, resourceType);
  return `ResourcePattern(resourceType=${type}, name=${resourceName}, patternType=${nameIn(PatternType, patternType)})`;
}

function entryText({ principal, host, operation, permissionType }: AccessRule): string {
  const may = `operation=${nameIn(AclOperationCode, operation)}, permissionType=${nameIn(AclPermission, permissionType)}`;
  return `(principal=${principal}, host=${host}, ${may})`;
}

function entryLines(entries: readonly AccessRule[]): string[] {
  return entries.map((entry, index) => `${index === 0 ? ' ' : ''}\t${entryText(entry)}`);
}
