import {
  IP_QUOTA_KEYS,
  QuotaEntityType,
  USER_AND_CLIENT_QUOTA_KEYS,
} from '../../../../common/config/keys/quota-keys.ts';
import { alterQuotas, describeQuotas } from '../../../../common/client/admin/quotas.ts';
import { ADMIN_OPTIONS, READ_OPTIONS, withCluster } from '../../frame/with-cluster.ts';
import { type Command, command } from '../../frame/command.ts';
import { keyValues } from '../../frame/key-values.ts';
import { printJson, printTable } from '../../frame/output.ts';
import { ToolError } from '../../frame/tool-context.ts';

const KEYS = [...USER_AND_CLIENT_QUOTA_KEYS.keys(), ...IP_QUOTA_KEYS.keys()];

const ENTITY = {
  user: { alias: 'u', type: 'string', describe: 'A user; alone or with a client id' },
  client: { alias: 'c', type: 'string', describe: 'A client id' },
  ip: { type: 'string', describe: 'An IP address' },
  'other-users': { type: 'boolean', describe: 'The default quota for users' },
  'other-clients': { type: 'boolean', describe: 'The default quota for client ids' },
  'other-ips': { type: 'boolean', describe: 'The default quota for IP addresses' },
} as const;

interface EntityArguments {
  readonly user?: string | undefined;
  readonly client?: string | undefined;
  readonly ip?: string | undefined;
  readonly otherUsers?: boolean | undefined;
  readonly otherClients?: boolean | undefined;
  readonly otherIps?: boolean | undefined;
}

/** Returns the quota's entity: a name for each entity type, or `null` for the type's default. */
function entityOf(args: EntityArguments): Map<string, string | null> {
  const entity = new Map<string, string | null>();
  const add = (type: string, name: string | undefined, isDefault: boolean | undefined): void => {
    if (name !== undefined && isDefault === true) {
      throw new ToolError('name somebody, or mean all others, not both');
    }
    if (name !== undefined) entity.set(type, name);
    else if (isDefault === true) entity.set(type, null);
  };
  add(QuotaEntityType.USER, args.user, args.otherUsers);
  add(QuotaEntityType.CLIENT_ID, args.client, args.otherClients);
  add(QuotaEntityType.IP, args.ip, args.otherIps);
  if (entity.size === 0) throw new ToolError('say who: --user, --client, --ip, or --other-users and so on');
  return entity;
}

const list = command({
  usage: 'list',
  summary: 'show all quotas',
  options: READ_OPTIONS,
  async run(context, args) {
    const found = await withCluster(context, args, client => describeQuotas(client, []));
    const lines = found.map(({ entity, values }) => {
      // An absent field is not part of the entity. `null` means the default for all names without a quota of their own.
      const names = {
        user: entity.get(QuotaEntityType.USER),
        clientId: entity.get(QuotaEntityType.CLIENT_ID),
        ip: entity.get(QuotaEntityType.IP),
      };
      return { ...names, quotas: Object.fromEntries([...values].sort()) };
    });
    if (args.json) printJson(context, lines);
    else if (lines.length === 0) context.print('There are no quotas.');
    else {
      const text = (name: string | null | undefined): string => (name === null ? '(others)' : (name ?? ''));
      printTable(
        context,
        ['user', 'client id', 'ip', 'quota', 'value'],
        lines.flatMap(({ user, clientId, ip, quotas }) =>
          Object.entries(quotas).map(([key, value]) => [text(user), text(clientId), text(ip), key, value]),
        ),
      );
    }
    return 0;
  },
});

const set = command({
  usage: 'set <quotas..>',
  summary: 'set a quota: odradek quota set producer_byte_rate=1048576 --user shop',
  positionals: {
    quotas: { type: 'string', array: true, demandOption: true, describe: `key=value; of ${KEYS.join(', ')}` },
  },
  options: { ...ADMIN_OPTIONS, ...ENTITY },
  async run(context, args) {
    const entity = entityOf(args);
    const values = new Map(
      Array.from(keyValues('quota set', args.quotas), ([key, text]) => {
        const value = text === '' ? Number.NaN : Number(text);
        if (Number.isNaN(value)) throw new ToolError(`${key}: '${text}' is no number`);
        return [checkedKey(key), value];
      }),
    );
    await withCluster(context, args, client => alterQuotas(client, entity, values));
    context.print('Changed the quota');
    return 0;
  },
});

const unset = command({
  usage: 'unset <keys..>',
  summary: 'take a limit away',
  positionals: {
    keys: { type: 'string', array: true, demandOption: true, describe: `Of ${KEYS.join(', ')}` },
  },
  options: { ...ADMIN_OPTIONS, ...ENTITY },
  async run(context, args) {
    const values = new Map(args.keys.map(key => [checkedKey(key), null]));
    await withCluster(context, args, client => alterQuotas(client, entityOf(args), values));
    context.print('Changed the quota');
    return 0;
  },
});

function checkedKey(key: string): string {
  if (KEYS.includes(key as (typeof KEYS)[number])) return key;
  throw new ToolError(`${key}: a quota is one of ${KEYS.join(', ')}`);
}

export const QUOTA_COMMANDS: readonly Command[] = [list, set, unset];
