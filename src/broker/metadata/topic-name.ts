/** 249 characters: "<topic>-<partition>" must still fit into a 255-byte file name. */
const TOPIC_NAME_MAX = 249;

/** Kafka's internal topics. Applications may read them but should not write to them. */
export const InternalTopic = {
  CONSUMER_OFFSETS: '__consumer_offsets',
  TRANSACTION_STATE: '__transaction_state',
  SHARE_GROUP_STATE: '__share_group_state',
  /** The catalog of tiered storage. Apache Kafka does not flag it as internal, and writes it as a producer. */
  REMOTE_LOG_METADATA: '__remote_log_metadata',
  CLUSTER_METADATA: '__cluster_metadata',
} as const;

/** Whether brokers keep their own records in it. */
export function isInternalTopic(name: string): boolean {
  return (
    name === InternalTopic.CONSUMER_OFFSETS ||
    name === InternalTopic.TRANSACTION_STATE ||
    name === InternalTopic.SHARE_GROUP_STATE
  );
}

/**
 * Whether appends go on when a disk has less than `log.dirs.min.free.bytes` left. These topics are small. Groups need
 * them, and a tiered segment leaves the disk only after its copy is in the catalog.
 */
export function mayUseReserve(name: string): boolean {
  return isInternalTopic(name) || name === InternalTopic.REMOTE_LOG_METADATA;
}

/**
 * Returns why a topic name is invalid, or `undefined`. The name becomes part of a directory name, so it is checked at
 * every entry point: topic creation and metadata loading.
 */
export function topicNameProblem(name: string): string | undefined {
  if (name === '') return 'a topic name may not be empty';
  if (name === '.' || name === '..') return `a topic may not be named '${name}'`;
  if (name.length > TOPIC_NAME_MAX) {
    return `a topic name may have ${TOPIC_NAME_MAX} characters, this one has ${name.length}`;
  }
  if (!/^[a-zA-Z0-9._-]+$/.test(name)) {
    return `a topic name may hold only ASCII letters, digits, '.', '_' and '-'`;
  }
  return undefined;
}
