import { canonicalAddress } from '../../../../common/base/text/ip-address.ts';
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
import { operationName, operationNamed, operationNames } from '../../../../common/client/admin/acl-names.ts';
import { problemOfAcl } from '../../../../common/client/admin/acl-problem.ts';
import {
  ANY_ACL,
  type AclFilter,
  createAcls,
  deleteAcls,
  listAcls,
} from '../../../../common/client/admin/acls.ts';
import { ADMIN_OPTIONS, READ_OPTIONS, withCluster } from '../../frame/with-cluster.ts';
import { camelCase, type Command, command } from '../../frame/command.ts';
import { printJson, printTable } from '../../frame/output.ts';
import { type ToolContext, ToolError } from '../../frame/tool-context.ts';
import { RESOURCE_OPTIONS } from '../../frame/acl-options.ts';
import { firstAclWarning } from './first-acl.ts';

const RESOURCES = {
  topic: { type: 'string', describe: 'The resource: a topic' },
  group: { type: 'string', describe: 'or a group' },
  'transactional-id': { type: 'string', describe: 'or a transactional id' },
  'delegation-token': { type: 'string', describe: 'or a delegation token' },
  'user-principal': { type: 'string', describe: 'or a user' },
  cluster: { type: 'boolean', describe: 'or the cluster' },
} as const;

const PREFIX = {
  type: 'boolean',
  default: false,
  describe: 'All resources whose names begin with the one given',
} as const;

type Names = {
  readonly [Name in 'topic' | 'group' | 'transactionalId' | 'delegationToken' | 'userPrincipal']?:
    | string
    | undefined;
};
type ResourceArguments = Names & { readonly cluster?: boolean | undefined };

/** The resource that options name; `undefined` if there is none. */
function resourceIn(args: ResourceArguments): Pick<Acl, 'resourceType' | 'resourceName'> | undefined {
  const named: (readonly [number, string | undefined])[] = [
    ...RESOURCE_OPTIONS.map(([name, type]) => [type, args[camelCase(name) as keyof Names]] as const),
    [AclResourceType.CLUSTER, args.cluster === true ? CLUSTER_NAME : undefined],
  ];
  const [first, second] = named.flatMap(([resourceType, resourceName]) =>
    resourceName === undefined ? [] : [{ resourceType, resourceName }],
  );
  if (second !== undefined) throw new ToolError('name one resource, not several');
  return first;
}

function neededResource(args: ResourceArguments): Pick<Acl, 'resourceType' | 'resourceName'> {
  const resource = resourceIn(args);
  if (resource !== undefined) return resource;
  throw new ToolError(
    `name one resource: ${Object.keys(RESOURCES)
      .map(name => `--${name}`)
      .join(', ')}`,
  );
}

function checkPrincipal(where: string, principal: string): void {
  if (!principal.includes(':')) throw new ToolError(`${where}: write it as User:${principal}`);
}

/** Brokers look up no names, so an ACL for any other text would apply to nobody. */
function checkedAddress(host: string): string {
  const address = canonicalAddress(host);
  if (address === undefined)
    throw new ToolError(`--host ${host}: write the client's IP address, as 10.0.0.7`);
  return address;
}

function operationOf(text: string, option = text): number {
  const code = operationNamed(text);
  if (code !== undefined && code !== AclOperationCode.ANY) return code;
  throw new ToolError(`${option}: it must be one of ${operationNames()}`);
}

const list = command({
  usage: 'list',
  summary: 'list the ACLs',
  options: {
    ...READ_OPTIONS,
    ...RESOURCES,
    principal: { alias: 'p', type: 'string', describe: 'Only the ACLs of this principal, as User:shop' },
  },
  async run(context, args) {
    const resource = resourceIn(args);
    // MATCH finds all patterns that apply to the name: the name itself, its prefixes, and *.
    const filter = {
      ...ANY_ACL,
      ...(resource && { ...resource, patternType: PatternType.MATCH }),
      principal: args.principal ?? null,
    };
    printAcls(context, await withCluster(context, args, client => listAcls(client, filter)), args.json);
    return 0;
  },
});

function printAcls(context: ToolContext, acls: readonly Acl[], json: boolean): void {
  const lines = acls.map(acl => ({
    resource: nameIn(AclResourceType, acl.resourceType).toLowerCase().replaceAll('_', '-'),
    name: acl.resourceName,
    pattern: nameIn(PatternType, acl.patternType).toLowerCase(),
    principal: acl.principal,
    host: acl.host,
    operation: operationName(acl.operation),
    permission: nameIn(AclPermission, acl.permissionType).toLowerCase(),
  }));
  const keyOf = (line: (typeof lines)[number]): string => Object.values(line).join('\0');
  lines.sort((a, b) => (keyOf(a) < keyOf(b) ? -1 : 1));
  if (json) printJson(context, lines);
  else if (lines.length === 0) context.print('There are no ACLs.');
  else {
    printTable(
      context,
      ['resource', 'name', 'principal', 'host', 'permission', 'operation'],
      lines.map(({ resource, name, pattern, principal, host, operation, permission }) => [
        ...[resource, pattern === 'prefixed' ? `${name}...` : name, principal, host, permission, operation],
      ]),
    );
  }
}

function rule(verb: 'allow' | 'deny'): Command {
  return command({
    usage: `${verb} <principal> <operations..>`,
    summary: `${verb} operations: odradek acl ${verb} User:shop read describe --topic orders`,
    positionals: {
      principal: { type: 'string', demandOption: true, describe: 'Type:name, as User:shop; User:* for all' },
      operations: {
        type: 'string',
        array: true,
        demandOption: true,
        describe: `Of ${operationNames()}`,
      },
    },
    options: {
      ...ADMIN_OPTIONS,
      ...RESOURCES,
      prefix: PREFIX,
      host: {
        type: 'string',
        default: WILDCARD,
        describe: 'The IP address of the client, or a range of them',
      },
    },
    async run(context, args) {
      checkPrincipal('principal', args.principal);
      const resource = neededResource(args);
      const operations = args.operations.map(each => operationOf(each));
      if (args.host !== WILDCARD && !args.host.includes('/')) checkedAddress(args.host);
      const acls = operations.map(operation => ({
        ...resource,
        patternType: args.prefix ? PatternType.PREFIXED : PatternType.LITERAL,
        principal: args.principal,
        host: args.host,
        operation,
        permissionType: verb === 'allow' ? AclPermission.ALLOW : AclPermission.DENY,
      }));
      const problem = acls.map(problemOfAcl).find(each => each !== undefined);
      if (problem !== undefined) throw new ToolError(problem);
      await withCluster(context, args, async client => {
        const warning = await firstAclWarning(client, acls[0]!);
        if (warning !== undefined) context.complain(warning);
        await createAcls(client, acls);
      });
      printAcls(context, acls, false);
      return 0;
    },
  });
}

const remove = command({
  usage: 'remove [operations..]',
  summary: 'remove ACLs of a principal or a resource; shows them unless --execute is given',
  positionals: { operations: { type: 'string', array: true, describe: 'Only of these operations' } },
  options: {
    ...READ_OPTIONS,
    ...RESOURCES,
    prefix: PREFIX,
    principal: { alias: 'p', type: 'string', describe: 'Type:name, as User:shop' },
    execute: { type: 'boolean', default: false, describe: 'Do it' },
  },
  async run(context, args) {
    const resource = resourceIn(args);
    if (resource === undefined && args.principal === undefined) {
      throw new ToolError('say which: give a resource, --principal or both');
    }
    const patternType = args.prefix ? PatternType.PREFIXED : PatternType.LITERAL;
    const filter: AclFilter = {
      ...ANY_ACL,
      ...(resource && { ...resource, patternType }),
      principal: args.principal ?? null,
    };
    const operations = (args.operations ?? []).map(each => operationOf(each));
    const filters =
      operations.length === 0 ? [filter] : operations.map(operation => ({ ...filter, operation }));
    const acls = await withCluster(context, args, async client => {
      if (args.execute) return deleteAcls(client, filters);
      return (await Promise.all(filters.map(each => listAcls(client, each)))).flat();
    });
    printAcls(context, acls, args.json);
    if (!args.json) {
      context.print(args.execute ? `Removed ${acls.length}` : 'Nothing has been changed: --execute does it.');
    }
    return 0;
  },
});

const why = command({
  usage: 'why',
  summary: 'print the rule that allows or denies an operation, and the command that would allow it',
  options: {
    ...ADMIN_OPTIONS,
    principal: { type: 'string', demandOption: true, describe: 'Type:name, as User:shop' },
    operation: { type: 'string', demandOption: true, describe: 'As Read or DescribeConfigs' },
    ...RESOURCES,
    host: {
      type: 'string',
      default: '',
      describe: 'The IP address of the client; without it only ACLs for every host count',
    },
    json: READ_OPTIONS.json,
  },
  async run(context, args) {
    const { principal, host } = args;
    const question = {
      principal,
      host: host === '' || host === WILDCARD ? '' : checkedAddress(host),
      operation: operationOf(args.operation, '--operation'),
      ...neededResource(args),
    };
    checkPrincipal('--principal', principal);
    const { explainAuthorization } = await import('./explain.ts');
    let isAllowed = false;
    await withCluster(context, args, async client => {
      isAllowed = await explainAuthorization(context, client, question, args);
    });
    return isAllowed ? 0 : 1;
  },
});

export const ACL_COMMANDS: readonly Command[] = [list, rule('allow'), rule('deny'), remove, why];
