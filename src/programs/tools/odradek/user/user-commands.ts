import { deleteUsers, listUsers, setPasswords, type User } from '../../../../common/client/admin/users.ts';
import type { ClusterClient } from '../../../../common/client/cluster/cluster-client.ts';
import { SCRAM_MECHANISMS, scramMechanism } from '../../../../common/security/sasl/scram-credential.ts';
import { suggestFor } from '../../../diagnosis/suggest.ts';
import { vitalUsers } from '../../../diagnosis/vital-users.ts';
import { type Command, command } from '../../frame/command.ts';
import { printJson, printTable } from '../../frame/output.ts';
import { type ToolContext, ToolError } from '../../frame/tool-context.ts';
import { ADMIN_OPTIONS, READ_OPTIONS, withCluster } from '../../frame/with-cluster.ts';
import { PASSWORD_OPTIONS, passwordOf } from './password-source.ts';

const NAME = { name: { type: 'string', demandOption: true, describe: 'The name, without User:' } } as const;

const MECHANISM_OPTION = { type: 'string', choices: SCRAM_MECHANISMS.map(({ name }) => name) } as const;

const FORCE_OPTION = {
  type: 'boolean',
  default: false,
  describe: 'Do it also to your own user, or to a super user',
} as const;

const list = command({
  usage: 'list',
  summary: 'show the SCRAM users and their mechanisms',
  options: READ_OPTIONS,
  async run(context, args) {
    const lines = (await withCluster(context, args, listUsers)).map(plainUser);
    if (args.json) printJson(context, lines);
    else if (lines.length === 0)
      context.print("There are no SCRAM users. 'odradek user create NAME --generate' makes one.");
    else {
      printTable(
        context,
        ['user', 'mechanisms'],
        lines.map(({ name, mechanisms }) => [name, mechanisms.join(', ')]),
      );
    }
    return 0;
  },
});

function plainUser({ name, mechanisms }: User): { name: string; mechanisms: string[] } {
  return { name, mechanisms: mechanisms.map(each => each.name) };
}

const create = command({
  usage: 'create <name>',
  summary: 'create a SCRAM user',
  positionals: NAME,
  options: {
    ...READ_OPTIONS,
    ...PASSWORD_OPTIONS,
    mechanism: { ...MECHANISM_OPTION, default: 'SCRAM-SHA-512', describe: 'The mechanism of its clients' },
    'if-not-exists': {
      type: 'boolean',
      default: false,
      describe: 'Leave a user that exists as it is, with its password',
    },
  },
  async run(context, args) {
    const { name } = args;
    if (name.startsWith('User:'))
      throw new ToolError(`${name} is a principal. The name of that user is ${name.slice('User:'.length)}`);
    const password = await passwordOf(context, args);
    const wanted = { name, mechanisms: [scramMechanism(args.mechanism)!] };
    await withCluster(context, args, async client => {
      const [present] = await listUsers(client, [name]);
      if (present === undefined) {
        await setPassword(client, wanted, password);
        return report(context, args, wanted, password, `Created user ${name}`);
      }
      if (!args.ifNotExists) {
        throw new ToolError(
          `user ${name} exists. 'odradek user password' changes its password, and --if-not-exists leaves it as it is`,
        );
      }
      if (!present.mechanisms.includes(wanted.mechanisms[0]!))
        context.complain(`Warning: ${name} has no password for ${args.mechanism}.`);
      report(context, args, present, undefined, `Kept the password of the existing user ${name}`);
    });
    return 0;
  },
});

const changePassword = command({
  usage: 'password <name>',
  summary: "replace a user's password, for all of its mechanisms",
  positionals: NAME,
  options: {
    ...READ_OPTIONS,
    ...PASSWORD_OPTIONS,
    mechanism: { ...MECHANISM_OPTION, describe: 'A further mechanism for the user' },
    force: FORCE_OPTION,
  },
  async run(context, args) {
    const { name, mechanism = '' } = args;
    const password = await passwordOf(context, args);
    await withCluster(context, args, async client => {
      const [present] = await listUsers(client, [name]);
      if (present === undefined)
        throw new ToolError(`there is no user ${name}. 'odradek user create' makes one`);
      if (!args.force) await refuseVital(client, [name]);
      const mechanisms = new Set([...present.mechanisms, scramMechanism(mechanism) ?? []].flat());
      const user = { name, mechanisms: [...mechanisms] };
      await setPassword(client, user, password);
      report(context, args, user, password, `Changed the password of ${name}`);
    });
    return 0;
  },
});

function setPassword(client: ClusterClient, { name, mechanisms }: User, password: string): Promise<void> {
  return setPasswords(client, [{ user: name, password, mechanisms }], size =>
    client.runtime.random.bytes(size),
  );
}

/** `password` is the password that was set, if any. It is printed only if this command has made it. */
function report(
  context: ToolContext,
  { json, generate }: { readonly json: boolean; readonly generate: boolean },
  user: User,
  password: string | undefined,
  message: string,
): void {
  const line = {
    ...plainUser(user),
    changed: password !== undefined,
    password: generate ? password : undefined,
  };
  if (json) {
    printJson(context, line);
    return;
  }
  context.print(`${message} (${line.mechanisms.join(', ')})`);
  if (line.password !== undefined) context.print(`Password, shown only once: ${line.password}`);
}

async function refuseVital(client: ClusterClient, names: readonly string[]): Promise<void> {
  const reasons = [...(await vitalUsers(client, names)).values()];
  if (reasons.length > 0)
    throw new ToolError(
      [...reasons, 'Nothing has been changed. To do it all the same, add --force.'].join('\n'),
    );
}

const remove = command({
  usage: 'delete <names..>',
  summary: 'delete SCRAM users. Their ACLs and quotas stay',
  positionals: {
    names: { type: 'string', array: true, demandOption: true, describe: 'Names, without User:' },
  },
  options: { ...ADMIN_OPTIONS, force: FORCE_OPTION },
  async run(context, args) {
    const names = [...new Set(args.names)];
    await withCluster(context, args, async client => {
      const users = await listUsers(client, names);
      const present = users.map(({ name }) => name);
      if (!args.force) await refuseVital(client, present);
      await deleteUsers(client, users);
      for (const name of names) {
        if (!present.includes(name)) {
          context.print(`There is no user ${name}`);
          continue;
        }
        const acls = suggestFor(args)('odradek acl list', [], { principal: `User:${name}` });
        context.print(`Deleted user ${name}. A new user of that name would get its ACLs: ${acls}`);
      }
    });
    return 0;
  },
});

export const USER_COMMANDS: readonly Command[] = [list, create, changePassword, remove];
