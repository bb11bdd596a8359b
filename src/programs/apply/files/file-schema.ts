import { operationName } from '../../../common/client/admin/acl-names.ts';
import { INT_MAX, type KeyType } from '../../../common/config/keys/key-definition.ts';
import {
  IP_QUOTA_KEYS,
  QuotaEntityType,
  USER_AND_CLIENT_QUOTA_KEYS,
} from '../../../common/config/keys/quota-keys.ts';
import { TOPIC_KEYS } from '../../../common/config/keys/topic-keys.ts';
import { AclOperationCode, AclResourceType } from '../../../common/security/acl/acl.ts';
import { SCRAM_MECHANISMS } from '../../../common/security/sasl/scram-credential.ts';
import { MANAGED_KEYS } from '../topic-settings.ts';

/*
 * The format of the files. `FILE_SCHEMA` validates them, and `npm run docs` prints it as config/apply.schema.json. The
 * fields have the names of the options of `odradek topic`, `acl` and `quota`.
 */

/** The fields that name the resource of an ACL, besides `cluster`. */
export const RESOURCE_FIELDS = {
  topic: AclResourceType.TOPIC,
  group: AclResourceType.GROUP,
  transactionalId: AclResourceType.TRANSACTIONAL_ID,
  delegationToken: AclResourceType.DELEGATION_TOKEN,
  userPrincipal: AclResourceType.USER,
} as const;

/** For each entity type of quotas, the field that gives a name and the field that stands for the default. */
export const ENTITY_FIELDS = [
  { type: QuotaEntityType.USER, named: 'user', others: 'otherUsers' },
  { type: QuotaEntityType.CLIENT_ID, named: 'client', others: 'otherClients' },
  { type: QuotaEntityType.IP, named: 'ip', others: 'otherIps' },
] as const;

export type ResourceFields = { [Field in keyof typeof RESOURCE_FIELDS]?: string } & { cluster?: true };
export type EntityFields = { [Field in (typeof ENTITY_FIELDS)[number]['named']]?: string } & {
  [Field in (typeof ENTITY_FIELDS)[number]['others']]?: true;
};

export type ConfigFieldValue = string | number | boolean | string[];

export interface TopicFields {
  name: string;
  partitions?: number;
  replicas?: number;
  config?: Record<string, ConfigFieldValue>;
}

export interface UserFields {
  name: string;
  password?: { env?: string; file?: string };
  mechanisms?: string[];
}

export interface AclFields extends ResourceFields {
  principal: string;
  prefix?: boolean;
  host?: string;
  allow?: string[];
  deny?: string[];
}

export interface QuotaFields extends EntityFields {
  limits: Record<string, number>;
}

/** One YAML document or JSON file that is valid by {@link FILE_SCHEMA}. */
export interface FileFields {
  owns?: {
    topics?: string[];
    users?: string[];
    acls?: (ResourceFields & { principal?: string })[];
    quotas?: EntityFields[];
  };
  topics?: TopicFields[];
  users?: UserFields[];
  acls?: AclFields[];
  quotas?: QuotaFields[];
}

type Schema = Readonly<Record<string, unknown>>;

/** Old versions of the protocol give a string at most 32,767 bytes, and a character takes up to four. */
const TEXT = { type: 'string', minLength: 1, maxLength: 8_000 };

/** The `title` of a schema completes the error message "... must be". */
const PATTERN = { ...TEXT, pattern: '^[^*]*\\*?$', title: 'a name, or a prefix with * at its end' };

const TYPES: Readonly<Partial<Record<KeyType, Schema>>> = {
  BOOLEAN: { type: ['boolean', 'string'], title: 'true or false' },
  INT: { type: ['integer', 'string'], title: 'a whole number' },
  LONG: { type: ['integer', 'string'], title: 'a whole number' },
  DOUBLE: { type: ['number', 'string'], title: 'a number' },
  LIST: { type: ['array', 'string'], items: { type: 'string' } },
};

function fields(properties: Readonly<Record<string, Schema>>, more: Schema = {}): Schema {
  return { type: 'object', properties, additionalProperties: false, ...more };
}

function listOf(items: Schema, description: string): Schema {
  return { description, type: 'array', items };
}

function resourceFields(name: Schema): Record<string, Schema> {
  return {
    ...Object.fromEntries(Object.keys(RESOURCE_FIELDS).map(field => [field, name])),
    cluster: { const: true },
  };
}

function operations(description: string): Schema {
  const codes = Object.values(AclOperationCode).filter(code => code !== AclOperationCode.ANY);
  return { ...listOf({ enum: codes.map(operationName) }, description), minItems: 1 };
}

const OWNS = fields(
  {
    topics: listOf(PATTERN, 'Topic names, as orders or shop.*'),
    users: listOf(PATTERN, 'Names of SCRAM users, as shop or shop-*'),
    acls: listOf(
      fields({ principal: PATTERN, ...resourceFields(PATTERN) }, { minProperties: 1 }),
      'Each entry selects ACLs by their principal, their resource or both.',
    ),
    quotas: listOf(
      fields(Object.fromEntries(ENTITY_FIELDS.map(({ named }) => [named, PATTERN])), { minProperties: 1 }),
      'Each entry selects quotas by their user, client id or IP address.',
    ),
  },
  { description: 'The names that --prune may delete if no file lists them.' },
);

const TOPIC = fields(
  {
    name: TEXT,
    partitions: {
      description: 'The number of partitions. It can only grow.',
      type: 'integer',
      minimum: 1,
      maximum: INT_MAX,
    },
    replicas: { description: 'The replication factor.', type: 'integer', minimum: 1, maximum: 32_767 },
    config: {
      description: 'All keys that are set on the topic. Any other key is reset to its default.',
      type: 'object',
      properties: Object.fromEntries(
        [...TOPIC_KEYS.values()]
          .filter(({ name, internal }) => !internal && !MANAGED_KEYS.has(name))
          .map(({ name, type, documentation }) => [
            name,
            { description: documentation, ...(TYPES[type] ?? { type: 'string' }) },
          ]),
      ),
      // The cluster may know keys that this version does not.
      additionalProperties: { type: ['string', 'number', 'boolean', 'array'], items: { type: 'string' } },
    },
  },
  { required: ['name'] },
);

const USER = fields(
  {
    name: TEXT,
    password: fields(
      {
        env: { ...TEXT, description: 'The name of an environment variable.' },
        file: { ...TEXT, description: 'The path of a file, relative to this file.' },
      },
      { title: 'either {env: VARIABLE} or {file: PATH}', minProperties: 1, maxProperties: 1 },
    ),
    mechanisms: {
      ...listOf(
        { enum: SCRAM_MECHANISMS.map(({ name }) => name) },
        'By default, a new user gets both mechanisms.',
      ),
      minItems: 1,
    },
  },
  { required: ['name'] },
);

const ACL = fields(
  {
    principal: { ...TEXT, pattern: ':', title: 'a type and a name, as User:shop' },
    ...resourceFields(TEXT),
    prefix: { description: 'Whether the name of the resource is a prefix.', type: 'boolean' },
    host: { ...TEXT, description: 'The IP address of the client, or a range of them. By default, any host.' },
    allow: operations('The operations that are allowed.'),
    deny: operations('The operations that are denied.'),
  },
  { required: ['principal'] },
);

const QUOTA = fields(
  {
    ...Object.fromEntries(
      ENTITY_FIELDS.flatMap(({ type, named, others }) => [
        [named, TEXT],
        [
          others,
          { description: `The default quota for each ${type} without a quota of its own.`, const: true },
        ],
      ]),
    ),
    limits: fields(
      Object.fromEntries(
        [...USER_AND_CLIENT_QUOTA_KEYS, ...IP_QUOTA_KEYS].map(([key, type]) => [
          key,
          { type: type === 'DOUBLE' ? 'number' : 'integer', exclusiveMinimum: 0 },
        ]),
      ),
      {
        description: 'All limits of this user, client id or address. Any other limit is removed.',
        minProperties: 1,
      },
    ),
  },
  { required: ['limits'] },
);

export const FILE_SCHEMA: Schema = fields(
  {
    $schema: { type: 'string' },
    owns: OWNS,
    topics: listOf(TOPIC, 'Topics and their configurations.'),
    users: listOf(USER, 'SCRAM users. The file names the source of a password, never the password itself.'),
    acls: listOf(ACL, 'Each entry has a principal, one resource, and operations to allow or deny.'),
    quotas: listOf(
      QUOTA,
      'Each entry has the limits of a user, a client id, both together, or an IP address.',
    ),
  },
  {
    $schema: 'http://json-schema.org/draft-07/schema#',
    description: "The topics, users, ACLs and quotas for 'odradek apply'.",
  },
);
