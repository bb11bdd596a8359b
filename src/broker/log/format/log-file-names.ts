import type { Int64 } from '../../../common/base/int64.ts';
import type { TopicPartition } from './topic-partition.ts';

export const LOG_SUFFIX = '.log';
export const OFFSET_INDEX_SUFFIX = '.index';
export const TIME_INDEX_SUFFIX = '.timeindex';
export const TRANSACTION_INDEX_SUFFIX = '.txnindex';
export const PRODUCER_SNAPSHOT_SUFFIX = '.snapshot';
/** A deleted segment. Its files are removed after `file.delete.delay.ms`, so that running reads can finish. */
export const DELETED_SUFFIX = '.deleted';
/** For a file that compaction has replaced. At startup, a `.log.deleted` shows that the log start was meant to move. */
export const REPLACED_SUFFIX = `.replaced${DELETED_SUFFIX}`;
/** A segment that the cleaner is still writing. Removed at start. */
export const CLEANED_SUFFIX = '.cleaned';
/** A complete segment of the cleaner that is about to replace the old segments. The next start finishes that. */
export const SWAP_SUFFIX = '.swap';

/**
 * An empty file whose name says how long a rolled segment is, until the segment is fsynced. Because of the last suffix,
 * a broker that does not know such files removes them at its start, before it can change the segment.
 */
const ROLL_MARK_SUFFIX = `.rolled${DELETED_SUFFIX}`;

/** See `LogManifest`. Because of its suffix, other programs remove it at startup, so it never outlives their changes. */
export const MANIFEST = `.manifest${DELETED_SUFFIX}`;
export const LEADER_EPOCH_CHECKPOINT = 'leader-epoch-checkpoint';
export const REMOVAL_CHECKPOINT = 'removal-checkpoint';
export const PARTITION_METADATA = 'partition.metadata';
export const RECOVERY_POINT_CHECKPOINT = 'recovery-point-offset-checkpoint';
export const LOG_START_OFFSET_CHECKPOINT = 'log-start-offset-checkpoint';
export const HIGH_WATERMARK_CHECKPOINT = 'replication-offset-checkpoint';
export const CLEANER_OFFSET_CHECKPOINT = 'cleaner-offset-checkpoint';
export const LOSS_EPOCH_CHECKPOINT = 'loss-epoch-checkpoint';
export const SCRUB_CHECKPOINT = 'scrub-checkpoint';
export const KEPT_CHECKPOINT = 'kept-checkpoint';
export const CLEAN_SHUTDOWN_FILE = '.kafka_cleanshutdown';
export const LOCK_FILE = '.lock';

/** The longest file name, in bytes, that common file systems allow. */
const NAME_MAX = 255;

/** The base offset as 20 digits: the beginning of the names of segment files and producer snapshots. */
export function offsetPrefix(offset: Int64): string {
  return String(offset).padStart(20, '0');
}

/** The offset in the name of a segment file or producer snapshot; `undefined` for any other name. */
export function offsetFromFileName(name: string): Int64 | undefined {
  const digits = /^(\d{20})\./.exec(name)?.[1];
  if (digits === undefined) return undefined;
  const value = BigInt(digits);
  if (value >= 1n << 63n) return undefined;
  return value <= 9007199254740991n ? Number(value) : value;
}

/** See `ProducerSnapshots`. Because of the suffix, other programs remove the file before they can change the log. */
export function lastBatchesName(offset: Int64): string {
  return `.producers-${offset}${DELETED_SUFFIX}`;
}

/** The offset in the name of such a file; `undefined` for any other name. */
export function parseLastBatchesName(name: string): Int64 | undefined {
  const digits = /^\.producers-(\d+)\.deleted$/.exec(name)?.[1];
  return digits === undefined ? undefined : offsetFromFileName(`${digits.padStart(20, '0')}.`);
}

export function rollMarkName(baseOffset: Int64, bytes: number): string {
  return `${offsetPrefix(baseOffset)}.${bytes}${ROLL_MARK_SUFFIX}`;
}

/** The size in the name of a roll mark; `undefined` for any other name. An earlier release adds text behind a dash. */
export function parseRollMarkName(name: string): number | undefined {
  if (!name.endsWith(ROLL_MARK_SUFFIX)) return undefined;
  const bytes = /^\d{20}\.(\d+)(?:-.+)?$/.exec(name.slice(0, -ROLL_MARK_SUFFIX.length))?.[1];
  return bytes === undefined ? undefined : Number(bytes);
}

/** Replaces the number of one part of a journal that is being removed. */
export const SPENT_PART = 'spent';
/** Replaces the number of an empty part. It says that the broker has confirmed only durable records, also earlier. */
export const UNBROKEN_PART = 'unbroken';

/** The name of one file of a log directory's journal. */
export function journalPartName(
  journalId: string,
  number: number | typeof SPENT_PART | typeof UNBROKEN_PART,
): string {
  return `journal-${journalId}-${number}`;
}

/** The journal's id in the name of one of its parts; `undefined` for any other name. */
export function journalIdOf(name: string): string | undefined {
  return /^journal-([0-9a-f]{16})-(\d+|spent|unbroken)$/.exec(name)?.[1];
}

/**
 * An empty file in a partition's folder, without which the journal's entries with this token are not replayed. Because
 * of the suffix, a broker that does not know the journal removes the file before it can change the log.
 * `directoryId` is that of the journal's log directory.
 */
export function journalTokenName(token: string, directoryId: string): string {
  return `.journal-${token}-${directoryId}${DELETED_SUFFIX}`;
}

/** Parses the name of such a file; `undefined` for any other name. */
export function parseJournalTokenName(name: string): { token: string; directoryId: string } | undefined {
  const [, token, directoryId] = /^\.journal-([0-9a-f]{16})-([\w-]*)\.deleted$/.exec(name) ?? [];
  return token === undefined ? undefined : { token, directoryId: directoryId! };
}

export function logDirectoryName({ topic, partition }: TopicPartition): string {
  return `${topic}-${partition}`;
}

/**
 * The name for the directory of a deleted partition: `topic-partition.<32 hex digits>-delete`. The topic is shortened
 * if the name would be too long.
 */
export function deleteDirectoryName(topicPartition: TopicPartition, uniqueId: string): string {
  return markedDirectoryName(topicPartition, uniqueId, 'delete');
}

/** Says when a stray directory is deleted: see `KeptKind`. */
export type StrayMark = 'old' | 'spare' | 'aside' | 'held';

/**
 * The name for the directory of a stray partition: `topic-partition.<32 hex digits><mark>-stray`, shortened as
 * {@link deleteDirectoryName}. The mark is in the name so that one rename records it, also on a full disk.
 */
export function strayDirectoryName(
  topicPartition: TopicPartition,
  uniqueId: string,
  mark?: StrayMark,
): string {
  return markedDirectoryName(topicPartition, uniqueId + (mark ?? ''), 'stray');
}

/** Returns `undefined` for the strays of earlier releases and of Apache Kafka. */
export function strayMarkOf(name: string): StrayMark | undefined {
  return /\.[0-9a-f]{32}(old|spare|aside|held)-stray$/.exec(name)?.[1] as StrayMark | undefined;
}

/** The name with the mark `held` for the `-delete` or `-stray` directory `name`. */
export function heldDirectoryName(name: string): string {
  const uniqueId = name.slice(name.lastIndexOf('.') + 1, name.lastIndexOf('-')).slice(0, 32);
  return strayDirectoryName(parseLogDirectoryName(name)!.topicPartition, uniqueId, 'held');
}

/**
 * The name for the directory of a future log: `topic-partition.<32 hex digits>-future`. `undefined` if it would be too
 * long; it cannot be shortened, because the next start needs the whole topic name.
 */
export function futureDirectoryName(
  { topic, partition }: TopicPartition,
  uniqueId: string,
): string | undefined {
  const name = `${topic}-${partition}.${uniqueId}-future`;
  return name.length > NAME_MAX ? undefined : name;
}

/**
 * The name for the directory of a log while a new copy takes its place. `undefined` if it would be too long, as for
 * {@link futureDirectoryName}.
 */
export function replacedDirectoryName({ topic, partition }: TopicPartition): string | undefined {
  const name = `${topic}-${partition}.replaced-stray`;
  return name.length > NAME_MAX ? undefined : name;
}

function markedDirectoryName(
  { topic, partition }: TopicPartition,
  uniqueId: string,
  mark: 'delete' | 'stray',
): string {
  const suffix = `-${partition}.${uniqueId}-${mark}`;
  return topic.slice(0, NAME_MAX - suffix.length) + suffix;
}

export type LogDirectoryKind = 'current' | 'delete' | 'future' | 'stray';

export interface LogDirectory {
  readonly topicPartition: TopicPartition;
  readonly kind: LogDirectoryKind;
}

/** Parses the name of a partition directory; returns `undefined` for any other name. */
export function parseLogDirectoryName(name: string): LogDirectory | undefined {
  let base = name;
  let kind: LogDirectoryKind = 'current';
  const marked = /^(.+)\.[0-9a-zA-Z]+-(delete|future|stray)$/.exec(name);
  if (marked !== null) {
    base = marked[1]!;
    kind = marked[2] as LogDirectoryKind;
  }
  const dash = base.lastIndexOf('-');
  const digits = base.slice(dash + 1);
  if (dash <= 0 || !/^\d{1,10}$/.test(digits) || Number(digits) > 0x7fff_ffff) return undefined;
  return { topicPartition: { topic: base.slice(0, dash), partition: Number(digits) }, kind };
}

/** Whether a directory of this name may have records of `topic`. The topic in a name of full length may be cut short. */
export function mayBeOfTopic(name: string, topic: string): boolean {
  const named = parseLogDirectoryName(name)?.topicPartition.topic;
  return named === topic || (named !== undefined && name.length === NAME_MAX && topic.startsWith(named));
}

/** Whether `path` is `root`, or lies in the directory `root`. */
export function isAtOrBelow(path: string, root: string): boolean {
  return (path.length === root.length || path[root.length] === '/') && path.startsWith(root);
}
