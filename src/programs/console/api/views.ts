import type { Absent, Long } from './common.ts';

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
  /** `first copy`, `copying`, `waiting`, `stopped`, `paused`, `promoting` or `promoted`. */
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
  /** `down`: fenced. `silent`: the cluster counts on it, but it does not answer the console. */
  state: 'up' | 'silent' | 'down';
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
  /** `silent`: the voter does not vote or answer. `silentMs` is `null` if the leader has never heard from it. */
  voters: { id: number; lag: number; silentMs: number | null; silent: boolean }[];
}

export interface Trouble {
  /** `error` for the level `critical`. */
  severity: 'error' | 'warning';
  level: 'critical' | 'warning' | 'unknown';
  message: string;
  /** The entries that the message only counts, as in "and 14 more"; at most 1,000. */
  rest: string[];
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
  laggards: { group: string; lag: Long; leftOut: number; lagTime: LagTime | null }[];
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
  /** The partitions that `bytes` leaves out, because no broker has told their size. */
  unsizedPartitions: number;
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
  /** Names the brokers that have replicas of the topic and do not answer. */
  notes: string[];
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

export type GroupKind = 'classic' | 'consumer' | 'share' | 'streams';

export interface Lags {
  /** The sum over the partitions whose lag is known; `null` if none is. Markers and deleted records are not counted. */
  lag: Long | null;
  /** The partitions that `lag` leaves out, because no leader answers for them. */
  leftOut: number;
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
  /** The open transactions at which the group stands. */
  waitsFor: TransactionWait[];
}

export interface TransactionWait extends Pick<TransactionRow, 'id' | 'producerId' | 'ageMs'> {
  hangs: boolean;
  /** The partitions in which the group has read all committed records before the transaction. */
  partitions: { topic: string; partition: number }[];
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
  /** `null` for a transaction that hangs, if no transactional id has its producer any more. */
  id: string | null;
  /** The coordinator's `Ongoing`, `Empty`, `CompleteCommit` and others, or `Hanging`: no coordinator will end it. */
  state: string;
  producerId: Long;
  producerEpoch: number | null;
  coordinator: number | null;
  /** The start of the open transaction. */
  startTime: number | null;
  /** The age of the open transaction. If it hangs, this is the age of its last record, by the record's timestamp. */
  ageMs: number | null;
  timeoutMs: number | null;
  /** The first 100 of `partitionCount`. */
  partitions: { topic: string; partition: number }[];
  partitionCount: number;
  /** The first 100 of the `waitingGroupCount` groups that have read all committed records before the transaction. */
  waitingGroups: string[];
  waitingGroupCount: number;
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
