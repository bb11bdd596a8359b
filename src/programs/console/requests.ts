import type {
  Change,
  Formats,
  Login,
  NamePattern,
  NewTopic,
  Paging,
  Produce,
  Question,
  QuotaRow,
  RecordFilter,
  RecordPlace,
  Resend,
  SearchRequest,
} from './api.ts';
import {
  type Fields,
  fieldOf,
  flag,
  ifPresent,
  inputBytes,
  integer,
  list,
  nullable,
  object,
  offset,
  oneOf,
  optional,
  type Reader,
  text,
  textUpTo,
  topicName,
  variants,
  wrong,
} from './input.ts';

/* The readers of the API's larger requests. */

const ROWS_MAX = 500;
const PARTITIONS_MAX = 100_000;
const CONFIGS_MAX = 200;
const PATTERNS_MAX = 100;

const partition = integer(0);
const partitions = optional(list(partition, 1, PARTITIONS_MAX));
const time = optional(integer(0, Number.MAX_SAFE_INTEGER));
/** A cursor has an entry for each partition. */
export const cursor = optional(textUpTo(4_000_000));

export function paging<const Sort extends string>(...sorts: Sort[]): Fields<Paging<Sort>> {
  return {
    filter: optional(text),
    sort: optional(oneOf(...sorts)),
    descending: optional(flag),
    skip: optional(integer(0)),
    limit: optional(integer(1, ROWS_MAX)),
  };
}

export const PLACE: Fields<RecordPlace> = { topic: topicName, partition, offset };

export const FORMATS: Fields<Formats> = { keyFormat: optional(text), valueFormat: optional(text) };

export const FILTER: Fields<RecordFilter> = {
  topic: topicName,
  partitions,
  text: optional(text),
  ignoreCase: optional(flag),
  key: optional(text),
  header: optional(text),
  where: optional(text),
  uncommitted: optional(flag),
};

export const searchRequest = object<SearchRequest>({
  ...FILTER,
  ...FORMATS,
  fields: optional(flag),
  fromTime: time,
  toTime: time,
  assumesTimeOrder: optional(flag),
  latestPerKey: optional(flag),
  fromOffset: optional(offset),
  toOffset: optional(offset),
  order: optional(oneOf('newest', 'oldest')),
  limit: optional(integer(1)),
  cursor,
});

const byToken = object<{ token: string }>({ token: text });
const byCallback = object<{ callback: string }>({ callback: text });
const byPassword = object<Extract<Login, { user: string }>>({
  user: textUpTo(1_000),
  password: textUpTo(1_000),
  mechanism: optional(text),
});

export const login: Reader<Login> = (value, name) => {
  if (fieldOf(value, 'callback') !== undefined) return byCallback(value, name);
  return fieldOf(value, 'token') === undefined ? byPassword(value, name) : byToken(value, name);
};

type Asking<Name> = Extract<Question, { question: Name }>;
const aboutGroup = object<Asking<'group' | 'lag'>>({ question: oneOf('group', 'lag'), group: text });

export const question = variants<Question>('question', {
  group: aboutGroup,
  lag: aboutGroup,
  topic: object<Asking<'topic'>>({ question: oneOf('topic'), topic: topicName }),
  isr: object<Asking<'isr'>>({ question: oneOf('isr'), topic: topicName, partition: optional(partition) }),
  lso: object<Asking<'lso'>>({ question: oneOf('lso'), topic: topicName, partition }),
  config: object<Asking<'config'>>({ question: oneOf('config'), key: text, topic: optional(topicName) }),
  throttled: object<Asking<'throttled'>>({ question: oneOf('throttled'), client: optional(text) }),
  disk: object<Asking<'disk'>>({ question: oneOf('disk'), broker: optional(integer(0)) }),
  tier: object<Asking<'tier'>>({ question: oneOf('tier'), topic: optional(topicName) }),
  healing: object<Asking<'healing'>>({ question: oneOf('healing'), topic: optional(topicName) }),
});

const changeId = optional(text);

export const newTopic = object<NewTopic>({
  changeId,
  topic: topicName,
  partitions: optional(integer(1)),
  replicationFactor: optional(integer(1, 0x7fff)),
  configs: optional(
    list(object<{ name: string; value: string }>({ name: text, value: text }), 0, CONFIGS_MAX),
  ),
});

const header = object<NonNullable<Produce['records'][number]['headers']>[number]>({
  key: text,
  value: inputBytes,
});

const producedRecord = object<Produce['records'][number]>({
  partition: optional(partition),
  // An empty key differs from no key.
  key: (value, name) => inputBytes(value ?? null, name),
  value: inputBytes,
  headers: optional(list(header, 0, 1_000)),
});

export const produce = object<Produce>({
  changeId,
  topic: topicName,
  keySchema: optional(integer(1)),
  valueSchema: optional(integer(1)),
  records: list(producedRecord, 1, 1_000),
});

const destination = object<{ topic: string; partition?: number }>({
  topic: topicName,
  partition: optional(partition),
});

export const resend = object<Resend>({
  changeId,
  topic: topicName,
  records: list(object<Resend['records'][number]>({ partition, offset, isFirst: optional(flag) }), 1, 100),
  to: optional((value, name) => (value === 'origin' ? value : destination(value, name))),
});

export type ChangeOf<Action> = Extract<Change, { action: Action }>;
const setting = object<{ name: string; value: string | null }>({ name: text, value: nullable(text) });
const resetTopic = object<{ topic: string; partitions?: number[] }>({ topic: topicName, partitions });

/** These names need no quotes in the settings of any client. */
const userName: Reader<string> = (value, name) => {
  if (typeof value === 'string' && /^\w[\w.@-]{0,199}$/.test(value)) return value;
  throw wrong(name, 'a name of up to 200 letters, digits and . _ @ -, which begins with a letter or digit');
};
const patterns = (read: Reader<string>) =>
  optional(
    list(
      object<NamePattern>({
        name: (value, name) => (value === '*' ? value : read(value, name)),
        prefixed: optional(flag),
      }),
      0,
      PATTERNS_MAX,
    ),
  );
const byteRate = optional(integer(1, Number.MAX_SAFE_INTEGER));
const quotaOwner = object<QuotaRow['entity'][number]>({
  type: oneOf('user', 'client-id', 'ip'),
  name: nullable(text),
});

export const change = variants<Change>('action', {
  'give-rights': object<ChangeOf<'give-rights'>>({
    action: oneOf('give-rights'),
    user: userName,
    mechanism: optional(oneOf('SCRAM-SHA-512', 'SCRAM-SHA-256')),
    replacePassword: optional(flag),
    writes: patterns(topicName),
    createsTopics: optional(flag),
    reads: patterns(topicName),
    groups: patterns(text),
    transactionalIds: patterns(text),
    producerByteRate: byteRate,
    consumerByteRate: byteRate,
  }),
  'remove-acls': object<ChangeOf<'remove-acls'>>({
    action: oneOf('remove-acls'),
    principal: text,
    host: ifPresent(text),
    permission: ifPresent(oneOf('allow', 'deny')),
    operation: ifPresent(text),
    resourceType: ifPresent(text),
    resourceName: ifPresent(text),
    prefixed: ifPresent(flag),
  }),
  'remove-quotas': object<ChangeOf<'remove-quotas'>>({
    action: oneOf('remove-quotas'),
    entity: list(quotaOwner, 1, 2),
    keys: ifPresent(list(text, 1, CONFIGS_MAX)),
  }),
  'delete-user': object<ChangeOf<'delete-user'>>({
    action: oneOf('delete-user'),
    user: text,
    withRights: optional(flag),
  }),
  'set-password': object<ChangeOf<'set-password'>>({ action: oneOf('set-password'), user: text }),
  'delete-topic': object<ChangeOf<'delete-topic'>>({ action: oneOf('delete-topic'), topic: topicName }),
  'empty-topic': object<ChangeOf<'empty-topic'>>({ action: oneOf('empty-topic'), topic: topicName }),
  'alter-topic': object<ChangeOf<'alter-topic'>>({
    action: oneOf('alter-topic'),
    topic: topicName,
    partitions: optional(integer(1)),
    configs: optional(list(setting, 0, CONFIGS_MAX)),
  }),
  'reset-offsets': object<ChangeOf<'reset-offsets'>>({
    action: oneOf('reset-offsets'),
    group: text,
    to: text,
    topics: optional(list(resetTopic, 1, 10_000)),
  }),
  'skip-record': object<ChangeOf<'skip-record'>>({ action: oneOf('skip-record'), group: text, ...PLACE }),
  'delete-group': object<ChangeOf<'delete-group'>>({ action: oneOf('delete-group'), group: text }),
});
