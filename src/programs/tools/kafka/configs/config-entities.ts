import { ConfigType } from '../../../../common/client/admin/configs.ts';
import { ArgumentError, type ParsedOptions } from '../common/option-parser.ts';

/** The entity types of `kafka-configs.sh`, by the names that `--entity-type` takes. */
export const ENTITY_TYPES = {
  'broker-loggers': ConfigType.brokerLogger,
  topics: ConfigType.topic,
  clients: undefined,
  users: undefined,
  brokers: ConfigType.broker,
  ips: undefined,
  'client-metrics': ConfigType.clientMetrics,
  groups: ConfigType.group,
} as const;
export type EntityType = keyof typeof ENTITY_TYPES;

/** An entity that has a configuration, such as a topic or a user. */
export interface Entity {
  readonly type: EntityType;
  /** '' for the type's default entity, `undefined` for all entities of the type. */
  readonly name: string | undefined;
}

export const ENTITY_OPTIONS = {
  'entity-type': { argument: 'type', describe: `One of ${Object.keys(ENTITY_TYPES).join(', ')}.` },
  'entity-name': { argument: 'name', describe: 'The name of the --entity-type before it.' },
  'entity-default': { describe: 'The default of the --entity-type before it, in place of a name.' },
  topic: { argument: 'name', describe: 'A topic.' },
  client: { argument: 'id', describe: 'The id of a client.' },
  'client-defaults': { describe: 'All clients that have nothing of their own.' },
  user: { argument: 'name', describe: 'A user.' },
  'user-defaults': { describe: 'All users that have nothing of their own.' },
  broker: { argument: 'id', describe: 'A broker.' },
  'broker-defaults': { describe: 'All brokers that have nothing of their own.' },
  'broker-logger': { argument: 'id', describe: 'The loggers of a broker.' },
  ip: { argument: 'address', describe: 'An IP address.' },
  'ip-defaults': { describe: 'All IP addresses that have nothing of their own.' },
  group: { argument: 'id', describe: 'A group.' },
  'client-metrics': { argument: 'name', describe: 'A subscription to metrics of clients.' },
} as const;

type Name = keyof typeof ENTITY_OPTIONS;

/** The flags that name entities, in the order in which Apache Kafka's tool reads them. */
const FLAGS: readonly (readonly [Name, EntityType])[] = [
  ['topic', 'topics'],
  ['client', 'clients'],
  ['user', 'users'],
  ['broker', 'brokers'],
  ['broker-logger', 'broker-loggers'],
  ['ip', 'ips'],
  ['client-metrics', 'client-metrics'],
  ['group', 'groups'],
];
const DEFAULT_FLAGS: readonly (readonly [Name, EntityType])[] = [
  ['client-defaults', 'clients'],
  ['user-defaults', 'users'],
  ['broker-defaults', 'brokers'],
  ['ip-defaults', 'ips'],
];
/** The entity types that have a default entity. */
const WITH_DEFAULT: readonly EntityType[] = ['users', 'clients', 'brokers', 'ips'];
const BY_BROKER_ID: readonly EntityType[] = ['brokers', 'broker-loggers'];

/** The entities that options name: one, or a user and a client. Throws {@link ArgumentError}. */
export function entitiesOf(options: ParsedOptions<Name>, isChange: boolean): readonly Entity[] {
  const flags = [...FLAGS, ...DEFAULT_FLAGS].filter(([flag]) => options.has(flag));
  const types = [...options.values('entity-type'), ...flags.map(([, type]) => type)];
  checkTypes(types);
  const isGeneric = (['entity-type', 'entity-name', 'entity-default'] as const).some(name =>
    options.has(name),
  );
  if (isGeneric && flags.length > 0) {
    refuse('--entity-{type,name,default} should not be used in conjunction with specific entity flags');
  }
  const given = options.values('entity-name').values();
  const names = [
    ...options.order
      .filter(name => name === 'entity-name' || name === 'entity-default')
      .map(name => (name === 'entity-name' ? given.next().value! : '')),
    ...flags.map(([flag]) => options.value(flag) ?? ''),
  ];
  checkNames(types as EntityType[], names, options.has('entity-default'), isChange);
  if (names.length > types.length) refuse('More entity names specified than entity types');
  return types.map((type, index) => ({ type: type as EntityType, name: names[index] }));
}

function checkTypes(types: readonly string[]): void {
  const twice = types.filter((type, index) => types.indexOf(type) !== index);
  if (twice.length > 0) refuse(`Duplicate entity type(s) specified: ${twice.join(',')}`);
  for (const type of types) {
    if (Object.hasOwn(ENTITY_TYPES, type)) continue;
    const known = Object.keys(ENTITY_TYPES).join(', ');
    refuse(
      `Invalid entity type ${type}, the entity type must be one of ${known} with a --bootstrap-server or ` +
        '--bootstrap-controller argument',
    );
  }
  if (types.length === 0) refuse('At least one entity type must be specified');
  if (types.length > 1 && !types.every(type => type === 'users' || type === 'clients')) {
    refuse("Only 'users' and 'clients' entity types may be specified together");
  }
}

function checkNames(
  types: readonly EntityType[],
  names: readonly string[],
  hasDefaultOption: boolean,
  isChange: boolean,
): void {
  const isNamed = names.some(name => name !== '');
  const [type] = types;
  if (BY_BROKER_ID.includes(type!)) {
    const wrong = names.find(name => name !== '' && !/^[+-]?\d{1,10}$/.test(name));
    if (wrong !== undefined) {
      refuse(`The entity name for ${type} must be a valid integer broker id, but it is: ${wrong}`);
    }
  }
  const canBeDefault = types.some(each => WITH_DEFAULT.includes(each));
  if (!isChange) {
    if (!canBeDefault && hasDefaultOption) {
      refuse(`--entity-default must not be specified with --describe of ${types.join(',')}`);
    }
    if (type === 'broker-loggers' && !isNamed) {
      refuse(`An entity name must be specified with --describe of ${types.join(',')}`);
    }
  } else if (canBeDefault && names.length === 0) {
    refuse(
      'An entity-name or default entity must be specified with --alter of users, clients, brokers or ips',
    );
  } else if (!canBeDefault && !isNamed) {
    refuse(`An entity name must be specified with --alter of ${types.join(',')}`);
  } else if (types.length !== names.length) {
    refuse('An entity name must be specified for every entity type');
  }
}

function refuse(message: string): never {
  throw new ArgumentError(message);
}
