/*
 * The console's JSON API, as types only: the page and the server both import this file.
 *
 * - A GET takes its `request` as the query string, a POST as a JSON body with `Content-Type: application/json`.
 * - Names never stand in a path, because a group may be called `..` or `a/b`.
 * - Success is status 200. Any other status has the body `{ error: Problem }`.
 * - A route with `lines` answers with one JSON value per line. Closing the connection cancels its work.
 * - `null` means unknown or absent. Times are ms since the epoch.
 */

/** A 64-bit integer in decimal, such as an offset. It is a string so that it stays exact. */
export type Long = string;

export interface Routes {
  /** Needs no session. */
  'GET /api/session': { request: Nothing; response: Session };
  /** Needs no session. Sets the session's cookie. */
  'POST /api/login': { request: Login; response: Session };
  /** Needs no session. Begins a single sign-on: the browser goes to `url`, and comes back to `/signed-on`. */
  'POST /api/sign-on': { request: Nothing; response: { url: string } };
  /** Needs no session. Makes the console print a new link with a token where it was started. */
  'POST /api/new-link': { request: Nothing; response: Nothing };
  'POST /api/logout': { request: Nothing; response: Nothing };

  'GET /api/cluster': { request: Nothing; response: Cluster };
  'GET /api/history': { request: { topic?: string; group?: string }; response: History };
  'GET /api/broker-config': { request: { broker: number }; response: { entries: ConfigEntry[] } };

  'GET /api/topics': {
    request: Paging<'name' | 'partitions' | 'bytes' | 'health'> & { internal?: boolean };
    response: Page<TopicRow>;
  };
  'GET /api/topic': { request: { topic: string }; response: Topic };
  'GET /api/topic-partitions': {
    request: { topic: string } & Paging<'partition' | 'bytes' | 'health'>;
    response: Page<PartitionRow>;
  };
  'GET /api/topic-config': { request: { topic: string }; response: { entries: ConfigEntry[] } };
  'GET /api/topic-schemas': { request: { topic: string }; response: TopicSchemas };
  /** The groups that have offsets or assigned partitions in the topic. `lag` counts only this topic. */
  'GET /api/topic-groups': { request: { topic: string } & Paging<'id' | 'lag'>; response: Page<GroupRow> };

  /** Browses and searches: without a condition, every record is a hit. */
  'POST /api/search': { request: SearchRequest; lines: SearchLine };
  /** The records that arrive after `cursor`, a `liveCursor` of a search, or else from now on. It does not end. */
  'POST /api/live': { request: RecordFilter & Formats & WithFields & { cursor?: string }; lines: LiveLine };
  /** One record, with values of up to 1 MiB of text. */
  'GET /api/record': { request: RecordPlace & Formats; response: ShownRecord };
  /** A download of the bytes of a key or a value. */
  'GET /api/record-bytes': { request: RecordPlace & { part: 'key' | 'value' }; download: true };
  /** A download of all hits. `search` is a {@link SearchRequest} as JSON. A failure breaks the download off. */
  'GET /api/export': { request: { search: string; format: 'jsonl' | 'csv' }; download: true };

  'GET /api/groups': {
    request: Paging<'id' | 'kind' | 'state' | 'lag'> & { kind?: GroupKind; state?: string };
    response: Page<GroupRow>;
  };
  'GET /api/group': { request: { group: string }; response: Group };
  'GET /api/group-partitions': {
    request: { group: string } & Paging<'partition' | 'lag'>;
    response: Page<GroupPartitionRow>;
  };
  'GET /api/group-members': { request: { group: string } & Paging<'clientId'>; response: Page<MemberRow> };

  /** The subjects that the user may read. Without a registry, this route and the next two fail with `unsupported`. */
  'GET /api/subjects': { request: Paging<'name'> & { topic?: string }; response: Page<SubjectRow> };
  /** Without `version`, the latest. */
  'GET /api/subject': { request: { subject: string; version?: number }; response: Subject };
  'GET /api/subject-diff': { request: { subject: string; from: number; to: number }; response: SubjectDiff };

  'GET /api/transactions': {
    request: Paging<'id' | 'state'> & { state?: string };
    response: Page<TransactionRow>;
  };
  'GET /api/acls': { request: Paging<'principal' | 'resource'>; response: Page<AclRow> };
  'GET /api/users': { request: Paging<'name'>; response: Page<UserRow> };
  'GET /api/quotas': { request: Paging<'entity'>; response: Page<QuotaRow> };
  /** `lag` watches the group for two seconds before it answers. */
  'GET /api/why': { request: Question; response: Explanation };

  'POST /api/create-topic': { request: NewTopic; response: Done };
  'POST /api/produce': { request: Produce; response: { written: RecordPlace[] } };
  'POST /api/resend': { request: Resend; response: { written: RecordPlace[] } };
  /** Changes nothing. The preview can be applied once, by the same session, within ten minutes. */
  'POST /api/preview': { request: Change; response: Preview };
  /** Fails with `stale-preview` if the subject is no longer as the preview has shown it. */
  'POST /api/apply': { request: { preview: string }; response: Done };
}

export type Nothing = Record<string, never>;

export interface Problem {
  /**
   * - `no-session` (401): log in. `login-failed` (401). `denied` (403): by the cluster's ACLs. `read-only` (403).
   * - `bad-request` (400), `forbidden` (403): wrong Host or Origin. `not-found` (404), `stale-preview` (409).
   * - `refused` (409): the cluster has refused. `too-many` (429). `unsupported` (501): the cluster lacks the feature.
   * - `unreachable` (503), `internal` (500).
   */
  code:
    | 'no-session'
    | 'login-failed'
    | 'denied'
    | 'read-only'
    | 'bad-request'
    | 'forbidden'
    | 'not-found'
    | 'stale-preview'
    | 'refused'
    | 'too-many'
    | 'unsupported'
    | 'unreachable'
    | 'internal';
  /** A sentence that says what has happened. */
  message: string;
  /** A sentence that says what to do. */
  advice: string | null;
  /** The name of Kafka's error code, if a broker has answered with one. */
  kafkaError: string | null;
  /** After a failed write: the place of each record that is known to be written, in the order of the request. */
  written?: (RecordPlace | null)[];
  /** After a failed `/api/resend`: the records that would fail again, by their index in the request. */
  refused?: { index: number; reason: string }[];
}

/** A part of an answer that the cluster has not given. `absent` says why, as a sentence. */
export interface Absent {
  absent: string;
}

export interface Paging<Sort extends string> {
  /** Keeps the rows whose name contains this text, in any case. */
  filter?: string;
  /** Default: the first of the type. */
  sort?: Sort;
  descending?: boolean;
  /** The number of rows to leave out. */
  skip?: number;
  /** From 1 to 500. Default: 50. */
  limit?: number;
}

export interface Page<Row> {
  rows: Row[];
  /** The number of rows that pass the filter. */
  total: number;
}

export interface Session {
  /**
   * `token`: the printed link ends in `#token=...`, and the page sends that to `/api/login`. `password`: a Kafka login.
   * `sign-on`: a login at an identity provider, which `/api/sign-on` begins.
   */
  login: 'token' | 'password' | 'sign-on';
  /** The mechanisms that the user may choose; empty for `token`. */
  mechanisms: string[];
  readOnly: boolean;
  /** `null` without a session. */
  active: {
    /** `null` for `token`. */
    user: string | null;
    /** The addresses that the console was started with. */
    bootstrap: string;
    version: string;
    /** The values for `keyFormat` and `valueFormat`. The first is the default. */
    formats: string[];
  } | null;
}

export type Login =
  | { token: string }
  /** Without `mechanism`, the first of {@link Session.mechanisms} is used. */
  | { user: string; password: string; mechanism?: string }
  /** The query with which the identity provider has sent the browser to `/signed-on`. */
  | { callback: string };

export interface Cluster {
  clusterId: string;
  brokers: BrokerRow[];
  quorum: Quorum | Absent;
  topics: number;
  partitions: { total: number; offline: number; underReplicated: number; reassigning: number | null };
  /** The problems that `odradek cluster status` lists, worst first. Empty if nothing is wrong. */
  troubles: Trouble[];
  mirrors: MirrorRow[];
}

export interface MirrorRow {
  name: string;
  sourceClusterId: string;
  /** `first copy`, `copying`, `paused`, `promoting` or `promoted`. */
  state: string;
  topics: number;
  /** The share of the source's offsets that is copied, from 0 to 100. */
  copiedPercent: number | null;
  /** The highest lag of a partition; `null` during a first copy, and from the promotion on. */
  lagMs: number | null;
  /** The age of the copied offsets of groups. */
  checkpointAgeMs: number | null;
  /** The first findings of `odradek mirror status`. `level` is `problem`, `warning` or `info`. */
  notes: { level: string; text: string }[];
}

export interface BrokerRow {
  id: number;
  host: string;
  port: number;
  rack: string | null;
  /** The broker is down, or not yet admitted. */
  fenced: boolean;
  /** Odradek's version; `null` for Apache Kafka. */
  version: string | null;
  replicas: number;
  leaders: number;
  disks: Disk[] | Absent;
}

export interface Disk {
  path: string;
  /** The name of the error that makes the directory unusable. */
  error: string | null;
  /** The size of the replicas in the directory. */
  logBytes: number;
  totalBytes: number | null;
  usableBytes: number | null;
  cordoned: boolean;
  /** The directory refuses writes, because its disk is short of space. */
  full: boolean;
}

export interface Quorum {
  leaderId: number;
  leaderEpoch: number;
  voters: { id: number; lag: number; silentMs: number | null; silent: boolean }[];
}

export interface Trouble {
  /** `error` for the level `critical`. */
  severity: 'error' | 'warning';
  level: 'critical' | 'warning' | 'unknown';
  message: string;
  /** The effect on clients and their data. */
  effect: string;
  advice: string | null;
  /** The question for `/api/why` that tells more. */
  why: Question | null;
  /** Always false: each trouble stands alone. */
  consequence: boolean;
}

/**
 * Samples of the cluster, a topic or a group, the oldest first. The console takes them while a session asks for them,
 * so ask again every `intervalMs`. The first answer has one sample, without a rate.
 */
export interface History {
  intervalMs: number;
  samples: {
    time: number;
    /** The growth of the end offsets. For a group: the growth of its committed offsets. */
    recordsPerSecond: number | null;
    /** The size of all replicas; `null` for a group. */
    bytes: number | null;
    /** The lag of the group, or of all sampled groups. */
    lag: number | null;
  }[];
  /** Says what the samples leave out, such as the groups beyond a limit. */
  note: string | null;
  /** The groups with the most lag in the newest sample. */
  laggards: { group: string; lag: Long; lagTime: LagTime | null }[];
}

export type Health = 'ok' | 'under-replicated' | 'offline';

export interface TopicRow {
  name: string;
  id: string;
  internal: boolean;
  partitions: number;
  replicationFactor: number;
  /** The worst of its partitions. */
  health: Health;
  /** The local size of one replica of each partition. */
  bytes: number | null;
  /** The sum of end offset minus start offset. Compaction and transaction markers make the real number smaller. */
  records: Long | null;
  /** The records that wait for `delivery.delay.ms`. They are not part of `records`. */
  waitingRecords: Long | null;
  cleanupPolicy: string | null;
  retentionMs: Long | null;
  /** Whether `remote.storage.enable` is set. */
  tiered: boolean | null;
  /** The mirror of which the topic is a read-only copy. */
  mirror: string | null;
}

export interface Topic extends TopicRow {
  /** Offsets that only the remote tier has, and the bytes in that tier; `null` for a topic without a tier. */
  tier: {
    remoteOnlyRecords: Long | null;
    remoteBytes: number | null;
    /** The size of the closed segments that are not copied yet. */
    copyLagBytes: number | null;
    /** Why copying or deleting does not go on. The question `tier` tells more. */
    problem: string | null;
  } | null;
}

export interface PartitionRow {
  partition: number;
  leader: number | null;
  replicas: number[];
  isr: number[];
  health: Health;
  startOffset: Long | null;
  endOffset: Long | null;
  /** The records from `endOffset` on, which wait for `delivery.delay.ms`. */
  waitingRecords: Long | null;
  /** It is below `endOffset` while a transaction is open: the question `lso` says which. */
  stableOffset: Long | null;
  /** The first offset on the leader's disk; `null` for a topic without a tier. */
  localStartOffset: Long | null;
  bytes: number | null;
}

export interface ConfigEntry {
  name: string;
  /** `null` if it has no value or is sensitive. */
  value: string | null;
  /** `own`: set on this topic or broker. `broker`: a topic has it from its broker. `cluster`: set for all brokers. */
  source: 'own' | 'broker' | 'cluster' | 'file' | 'default';
  sensitive: boolean;
  readOnly: boolean;
  documentation: string | null;
}

export interface RecordPlace {
  topic: string;
  partition: number;
  offset: Long;
}

/** Values from {@link Session}'s `formats`. */
export interface Formats {
  keyFormat?: string;
  valueFormat?: string;
}

export interface WithFields {
  /** Gives each record its `fields`. */
  fields?: boolean;
}

/** A record is a hit if it meets all the given conditions. */
export interface RecordFilter {
  topic: string;
  /** Default: all. */
  partitions?: number[];
  /** Text in the key, the value or a header. */
  text?: string;
  ignoreCase?: boolean;
  /** The whole key. */
  key?: string;
  /** `name` or `name=value`. */
  header?: string;
  /** An expression on fields, as for `odradek search --where`. */
  where?: string;
  /** Also the records of open and aborted transactions. */
  uncommitted?: boolean;
}

export interface SearchRequest extends RecordFilter, Formats, WithFields {
  fromTime?: number;
  /** Exclusive. */
  toTime?: number;
  /** Ends each partition at its first record at or after `toTime`. It is faster, and misses records that came late. */
  assumesTimeOrder?: boolean;
  /** Looks only at the newest record of each key, and leaves out deleted keys. */
  latestPerKey?: boolean;
  /** Both inclusive, in each partition. */
  fromOffset?: Long;
  toOffset?: Long;
  /** Default: `newest`. */
  order?: 'newest' | 'oldest';
  /** The search ends as `stopped` after so many hits. Default: 100, and no limit for an export. */
  limit?: number;
  /** From a line of an earlier search with the same conditions: go on from there. */
  cursor?: string;
}

export interface SearchProgress {
  /** Offsets that have been searched, of `total`. */
  done: number;
  total: number;
  /** The part of `total` that only the remote tier has. */
  remote: number;
  bytes: number;
  hits: number;
  undecodable: number;
  /** Resumes after the records that were sent before this line; `null` if nothing is left. */
  cursor: string | null;
}

/** The last line is `end` or `error`. A stream without one was broken off: resume with the last cursor. */
export type SearchLine =
  | { type: 'record'; record: ShownRecord }
  /** The first line is of this type, and only it has `liveCursor`. */
  | ({ type: 'progress'; liveCursor?: string } & SearchProgress)
  | ({
      type: 'end';
      outcome: 'complete' | 'stopped' | 'incomplete';
      /** Ranges that could not be read; `to` is exclusive. Both are 0 if the partition's offsets are unknown. */
      unread: { partition: number; from: Long; to: Long; reason: string }[];
      /** Sentences on undecodable records, records that do not fit `where`, earlier gaps, delays and open transactions. */
      notes: string[];
    } & SearchProgress)
  | { type: 'error'; error: Problem };

/** The first line is `waiting`, which comes again while nothing arrives. `skipped`: more came than a page can show. */
export type LiveLine =
  | { type: 'record'; record: ShownRecord }
  | { type: 'waiting' }
  | { type: 'skipped'; records: number }
  /** The number of offsets that open transactions hold back has changed. */
  | { type: 'held'; offsets: number }
  | { type: 'error'; error: Problem };

export interface ShownRecord extends RecordPlace {
  /** Only `GET /api/record` sets this: the record is aborted, or an open transaction holds it back. */
  isUncommitted?: true;
  /** `null` if the record has none. */
  timestamp: Long | null;
  key: ShownBytes | null;
  value: ShownBytes | null;
  headers: { key: string; value: ShownBytes | null }[];
  /** The number of headers that a list leaves out. */
  moreHeaders: number;
  /** The place that a dead letter has come from, if its headers tell it. */
  origin: { topic: string; partition: number | null; offset: Long | null } | null;
  /**
   * The fields of key and value, and the headers, each by its path: `value.customer.name`, `headers["trace-id"]`. A
   * list is one field. `isWhole` is false if a record has too many fields, or is too large.
   */
  fields?: { texts: Record<string, string>; isWhole: boolean };
}

export interface ShownBytes {
  /** The format that has decoded the bytes, such as `text`, `json`, `avro` or `hex`. */
  format: string;
  /** If `json` is true and `cut` is false, this is JSON. Never give it to `JSON.parse`, which rounds large numbers. */
  text: string;
  json: boolean;
  /** The size of the undecoded bytes. */
  bytes: number;
  /** `text` is only the beginning: 2,000 characters in a list. */
  cut: boolean;
  /** The schema that has decoded the bytes, as `shop.Order (id 7)`. */
  schema: string | null;
  /** Why the wanted format has failed. */
  problem: string | null;
}

export type GroupKind = 'classic' | 'consumer' | 'share' | 'streams';

export interface Lags {
  /** The sum over the partitions whose lag is known; `null` if none is. Markers and deleted records are not counted. */
  lag: Long | null;
  /** The records of the assigned partitions in which the group has never committed. The lag may be that much larger. */
  uncommitted: Long;
  /** `null` without a lag, and if no unread record could be read. */
  lagTime: LagTime | null;
}

/** The age of the oldest unread record that is not aborted, by its timestamp. */
export interface LagTime {
  ms: number;
  /** `at-least`: some partitions are not counted. `up-to`: the group has never committed in the partitions. */
  bound: 'exact' | 'at-least' | 'up-to';
}

export interface GroupRow extends Lags {
  id: string;
  kind: GroupKind;
  /** As the broker names it: `Stable`, `Empty`, `PreparingRebalance`, `Reconciling` and others. */
  state: string;
  members: number | null;
  /** The first ten of `topicCount`. */
  topics: string[];
  topicCount: number;
  /** Why members or lag are unknown or uncertain, and which records were deleted unread. */
  problem: string | null;
}

export interface Group extends GroupRow {
  assignor: string | null;
  epoch: number | null;
  /** All topics of the group. */
  lagByTopic: ({ topic: string; partitions: number } & Lags)[];
}

export interface GroupPartitionRow extends Lags {
  topic: string;
  partition: number;
  committed: Long | null;
  /** The offset of the oldest unread record. Markers, aborted and removed records may lie before it. */
  nextRecord: Long | null;
  endOffset: Long | null;
  member: { memberId: string; clientId: string; host: string } | null;
}

export interface MemberRow {
  memberId: string;
  instanceId: string | null;
  clientId: string;
  host: string;
  assignment: { topic: string; partitions: number[] }[];
}

export interface TransactionRow {
  id: string;
  /** `Ongoing`, `Empty`, `CompleteCommit` and others. */
  state: string;
  producerId: Long;
  producerEpoch: number | null;
  coordinator: number;
  /** The start of the open transaction. */
  startTime: number | null;
  timeoutMs: number | null;
  /** The first 100. */
  partitions: { topic: string; partition: number }[];
}

export interface AclRow {
  principal: string;
  host: string;
  permission: 'allow' | 'deny';
  /** `Read`, `DescribeConfigs` and others. */
  operation: string;
  /** `Topic`, `Group`, `Cluster`, `TransactionalId` and others. */
  resourceType: string;
  resourceName: string;
  prefixed: boolean;
}

export interface UserRow {
  name: string;
  credentials: { mechanism: string; iterations: number }[];
}

export interface QuotaRow {
  /** `type` is `user`, `client-id` or `ip`. The name `null` is the default of its type. */
  entity: { type: string; name: string | null }[];
  values: { key: string; value: number }[];
}

/** The questions of `odradek why`. */
export type Question =
  | { question: 'group' | 'lag'; group: string }
  | { question: 'topic'; topic: string }
  | { question: 'isr'; topic: string; partition?: number }
  | { question: 'lso'; topic: string; partition: number }
  | { question: 'config'; key: string; topic?: string }
  | { question: 'throttled'; client?: string }
  | { question: 'disk'; broker?: number }
  | { question: 'tier'; topic?: string }
  | { question: 'healing'; topic?: string };

export interface Explanation {
  answers: string[];
  advice: string[];
  /** Only the question `disk` has tables. */
  tables?: { title: string; head: string[]; rows: (string | number)[][] }[];
  /** The healing that needs an operator. Only the questions `healing` and `topic` tell it. */
  blocked: { message: string; advice: string | null; broker: number | null }[];
  /** The newest 200 entries of the brokers' journals, the oldest first. */
  causes: { time: number; broker: number; subject: string; message: string; details: [string, string][] }[];
  /** Why a journal is missing, such as on Apache Kafka. */
  notes: string[];
}

export interface NewTopic {
  topic: string;
  partitions?: number;
  replicationFactor?: number;
  configs?: { name: string; value: string }[];
}

export interface Done {
  message: string;
  /** The `odradek` command that does the same. */
  command: string;
  /** Only after `give-rights`. */
  service?: ServiceSettings;
}

/** The settings with which a service logs in. No other answer has its password, and the console does not keep it. */
export interface ServiceSettings {
  /** The texts to copy: `Java`, `librdkafka`, `kafkajs` and, for a private authority, `ca.pem`. */
  files: { name: string; text: string }[];
  /** `false` if the user has kept a password. The settings then have a placeholder. */
  hasPassword: boolean;
  /** Why the settings may not work as they are. */
  warnings: string[];
}

/** A name, or with `prefixed` all names that begin with it. The name `*` stands for all. */
export interface NamePattern {
  name: string;
  prefixed?: boolean;
}

/** A SCRAM user with its ACLs and quotas. Nothing is taken away from a user that exists. */
export interface ServiceRights {
  user: string;
  /** Default: `SCRAM-SHA-512`. */
  mechanism?: 'SCRAM-SHA-512' | 'SCRAM-SHA-256';
  /** Without it, a user that exists keeps its password. */
  replacePassword?: boolean;
  writes?: NamePattern[];
  /** The service may also create the topics of `writes`. */
  createsTopics?: boolean;
  reads?: NamePattern[];
  groups?: NamePattern[];
  transactionalIds?: NamePattern[];
  /** Bytes a second, at each broker. */
  producerByteRate?: number;
  consumerByteRate?: number;
}

/** Text as UTF-8, no value at all, or any bytes. */
export type InputBytes = string | null | { base64: string };

export interface SubjectRow {
  name: string;
  /** `AVRO`, `PROTOBUF` or `JSON`. */
  format: string | null;
  /** The latest. */
  version: number | null;
  /** The level of compatibility in effect, such as `BACKWARD`. */
  level: string | null;
}

/** A subject with one of its versions. */
export interface Subject extends SubjectRow {
  format: string;
  version: number;
  id: number;
  /** All that are not deleted, the oldest first. */
  versions: number[];
  /** The topic that the subject's name stands for, if it exists. */
  topic: string | null;
  references: { name: string; subject: string; version: number }[];
  /** Avro and JSON Schema are indented. */
  text: string;
}

export interface SubjectDiff {
  from: number;
  to: number;
  /** A unified diff of the references and the texts, without its two headers. */
  lines: string[];
}

export interface TopicSchemas {
  key: PartSchema;
  value: PartSchema;
}

export interface PartSchema {
  schema: WriterSchema | null;
  /** Without a schema: why text may still be wrong in this topic. */
  doubt: string | null;
}

/** The latest schema of a subject in the registry. */
export interface WriterSchema {
  id: number;
  /** `orders-value (id 7)`. */
  label: string;
  format: 'avro' | 'protobuf' | 'json';
  /** The Avro type, or the first Protobuf message. */
  name: string | null;
  text: string;
  /** A text to fill in, with the schema's fields. */
  template: string;
}

export interface Produce {
  topic: string;
  /**
   * An id from `/api/topic-schemas`: each key or value that is text is encoded with this schema. Fails with
   * `stale-preview` if it is no longer the latest. Default: text is written as it is.
   */
  keySchema?: number;
  valueSchema?: number;
  /** At most 1,000. Without `partition`, the key decides. */
  records: {
    partition?: number;
    key?: InputBytes;
    value: InputBytes;
    headers?: { key: string; value: InputBytes }[];
  }[];
}

/** Writes the key, value and headers of records again, byte for byte, with the present time. */
export interface Resend {
  topic: string;
  /** At most 100. */
  records: { partition: number; offset: Long }[];
  /** `origin`: each dead letter goes back to its origin. Default: the same topic and partition. */
  to?: 'origin' | { topic: string; partition?: number };
}

export type Change =
  | ({ action: 'give-rights' } & ServiceRights)
  | { action: 'delete-topic'; topic: string }
  /** Deletes the records that the preview has shown, and keeps later ones. */
  | { action: 'empty-topic'; topic: string }
  | {
      action: 'alter-topic';
      topic: string;
      partitions?: number;
      /** The value `null` resets a key to its default. */
      configs?: { name: string; value: string | null }[];
    }
  | {
      action: 'reset-offsets';
      group: string;
      /** `beginning`, `end`, an offset, a time such as `2026-01-31T08:00Z`, `+N` or `-N`. */
      to: string;
      /** Default: all that the group has read. */
      topics?: { topic: string; partitions?: number[] }[];
    }
  | { action: 'delete-group'; group: string };

export interface Preview {
  /** The value for `/api/apply`. */
  preview: string;
  /** One sentence on what will happen. */
  summary: string;
  warnings: string[];
  /** The first 1,000 of `changeCount`. */
  changes: { subject: string; from: string | null; to: string | null }[];
  changeCount: number;
  /** The `odradek` command that does the same. For `give-rights` it has a line for each step, and may have none. */
  command: string;
}
