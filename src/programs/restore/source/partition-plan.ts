import { isCorruption } from '../../../broker/backup/format/backup-folder.ts';
import {
  entryKey,
  type PartitionEntry,
  type Piece,
  realEntry,
} from '../../../broker/backup/format/backup-format.ts';
import { SKIPPED_LEADER_EPOCHS } from '../../../broker/backup/format/named-segments.ts';
import { add64, compare64, type LeaderEpoch, max64, min64, type Offset } from '../../../common/base/int64.ts';
import { MIRROR_STATE_KEY } from '../../../common/config/dynamic/dynamic-broker-keys.ts';
import { isTieredTopic } from '../../../common/config/topic/topic-config.ts';
import { CorruptCheckpointError } from '../../../broker/log/disk/checkpoint-file.ts';
import {
  type EpochEntry,
  epochsBetween,
  parseEpochs,
} from '../../../broker/log/state/leader-epoch-file-cache.ts';
import {
  CorruptSnapshotError,
  ProducerSnapshotFile,
} from '../../../broker/log/producers/producer-snapshot-file.ts';
import type { ProducerStateEntry } from '../../../broker/log/producers/producer-state-entry.ts';
import { topicPartitionKey } from '../../../broker/log/format/topic-partition.ts';
import type { PartitionRegistration } from '../../../broker/metadata/image/partition-registration.ts';
import type { IndexKind } from '../../../broker/tiered/layout/segment-store.ts';
import { epochAt, Lineage } from '../../../broker/tiered/lineage.ts';
import type { RemoteSegment, TopicIdPartition } from '../../../broker/tiered/remote-segment.ts';
import { lastEpochOf, OwnSegments } from './own-segments.ts';
import type { RestoreSource } from './restore-source.ts';
import { coverageOf } from './coverage.ts';

/** The log of one partition after the restore. */
export interface PartitionPlan extends RestoredRange {
  readonly partition: TopicIdPartition;
  /** `topic-partition` */
  readonly name: string;
  readonly replicationFactor: number;
  /** Above all epochs that the original has used. */
  readonly leaderEpoch: LeaderEpoch;
  /** `not-covered`: no broker has backed the partition up. `left-out`: its topic is in `backup.exclude.topics`. */
  readonly coverage: 'covered' | 'not-covered' | 'left-out';
  /** The records that were committed by this time are restored. It is 0 for a partition that is not covered. */
  readonly capturedMs: number;
  readonly isTransactional: boolean;
  /** A mirror continues the log at its end, so it must have no offset whose batch is not the source's. */
  readonly isCopy: boolean;
  /** The remote segments that hold the records below `baseOffset`. */
  readonly segments: readonly RemoteSegment[];
  /** Remote segments of the backup's cluster that have expired, or whose records are all restored to the disks. */
  readonly obsolete: readonly RemoteSegment[];
  /** The number of other remote segments: from later, from other clusters, or from a truncated leader. */
  readonly unusedSegments: number;
  /** The offsets that neither a remote segment nor a piece has. `to` is exclusive. */
  readonly gaps: readonly { readonly from: Offset; readonly to: Offset }[];
  /** The log start in the backup, if the store lacks the segments from there up to `logStartOffset`. */
  readonly missingFrom: Offset | undefined;
  /** The producers at `baseOffset`. */
  readonly producers: readonly ProducerStateEntry[];
}

/** The records from `logStartOffset` up to `baseOffset` stay in the tier. Those up to `endOffset` go to the disks. */
interface RestoredRange {
  readonly logStartOffset: Offset;
  readonly baseOffset: Offset;
  readonly endOffset: Offset;
  /** They may begin above `logStartOffset`: a log drops the epochs of its deleted records. */
  readonly epochs: readonly EpochEntry[];
  readonly pieces: readonly Piece[];
}

/** A range, and the remote segments of the backup's cluster that belong to it, by start offset. */
interface Joined {
  readonly range: RestoredRange;
  readonly own: readonly RemoteSegment[];
}

const EMPTY: RestoredRange = { logStartOffset: 0, baseOffset: 0, endOffset: 0, epochs: [], pieces: [] };

/**
 * Joins the entry of a partition with its remote segments. It reads their descriptions. It reads records only to
 * compare segments of which an entry does not say which is its own.
 */
export async function planPartition(
  source: RestoreSource,
  partition: TopicIdPartition,
  registration: PartitionRegistration,
): Promise<PartitionPlan> {
  const key = entryKey(partition);
  const entry = realEntry(source.survey.entries.get(key));
  const { capturedMs, coverage } = coverageOf(source, key);
  const all = await listSegments(source, partition, entry);
  const judge = new OwnSegments(source, entry, registration);
  const ofEntry = await judge.ofEntry(all);
  const isCopy = source.image.configs.topic(partition.topic).has(MIRROR_STATE_KEY);
  const backedUp = { range: rangeOfEntry(entry, ofEntry, isCopy), own: ofEntry };
  const { range, own } =
    (capturedMs > 0
      ? await withLaterSegments(source, judge, all, backedUp, entry)
      : await segmentsAlone(source, judge, all)) ?? backedUp;

  // The disks begin at the end of a segment, because only there the producers are known.
  const [last] = own
    .filter(
      ({ startOffset, endOffset }) =>
        startOffset < range.baseOffset && add64(endOffset, 1) >= range.baseOffset,
    )
    .filter(() => range.baseOffset > range.logStartOffset)
    .sort((a, b) => compare64(a.endOffset, b.endOffset));
  const baseOffset = last === undefined ? range.baseOffset : add64(last.endOffset, 1);
  const isUsed = ({ endOffset }: RemoteSegment): boolean =>
    endOffset >= range.logStartOffset && endOffset < baseOffset;
  const segments = own.filter(isUsed);
  // Later points of this backup, and other backups, may need any segment.
  const obsolete =
    source.isEarlier || source.backups.length > 1
      ? []
      : [
          ...judge.byEpoch(all).filter(({ endOffset }) => endOffset < range.logStartOffset),
          ...own.filter(({ endOffset }) => endOffset >= baseOffset),
        ];
  // Segments at the start may have expired after the backup was written. The store cannot tell that from a loss.
  const logStartOffset = max64(
    range.logStartOffset,
    min64(segments[0]?.startOffset ?? baseOffset, baseOffset),
  );
  const endOffset = isCopy
    ? min64(range.endOffset, max64(baseOffset, range.pieces.at(-1)?.endOffset ?? 0))
    : range.endOffset;
  const epochs = [registration.leaderEpoch, entry?.leaderEpoch ?? 0, ...all.map(lastEpochOf)];
  return {
    partition,
    name: topicPartitionKey(partition),
    replicationFactor: registration.replicas.length - registration.removingReplicas.length,
    leaderEpoch: epochs.reduce((a, b) => Math.max(a, b)) + SKIPPED_LEADER_EPOCHS,
    coverage,
    capturedMs,
    isTransactional: entry?.isTransactional ?? false,
    isCopy,
    logStartOffset,
    baseOffset,
    endOffset,
    epochs: range.epochs.filter(({ startOffset }) => startOffset < endOffset),
    pieces: range.pieces.filter(({ endOffset }) => endOffset > baseOffset),
    segments,
    obsolete,
    unusedSegments: all.length - segments.length - obsolete.length,
    gaps: gapsOf(segments, logStartOffset, baseOffset),
    missingFrom:
      entry !== undefined && range.logStartOffset < logStartOffset ? range.logStartOffset : undefined,
    producers: last === undefined ? [] : await producersAfter(source, last),
  };
}

/** The whole segments of all clusters, by start offset. Notes the corrupt ones that the entry may need. */
async function listSegments(
  source: RestoreSource,
  partition: TopicIdPartition,
  entry: PartitionEntry | undefined,
): Promise<RemoteSegment[]> {
  const hasRemotePart = entry !== undefined && !entry.isLeftOut && entry.baseOffset > entry.logStartOffset;
  if (!hasRemotePart && !isTieredTopic(source.image.configs.topic(partition.topic))) return [];
  const onCorrupt = (message: string): void => {
    // The message has the key of the object, and so the id of its segment.
    if (entry?.segmentIds?.some(id => message.includes(id)) ?? true) source.corrupt.add(message);
  };
  const listed = await source.segments.list(partition, () => undefined, onCorrupt);
  return listed.toSorted((a, b) => compare64(a.startOffset, b.startOffset) || (a.id < b.id ? -1 : 1));
}

function rangeOfEntry(
  entry: PartitionEntry | undefined,
  own: readonly RemoteSegment[],
  isCopy: boolean,
): RestoredRange {
  if (entry?.isLeftOut !== true) return entry ?? EMPTY;
  const tieredTo = own.reduce((end, { endOffset }) => max64(end, add64(endOffset, 1)), entry.tieredEndOffset);
  if (tieredTo > entry.logStartOffset) return { ...entry, baseOffset: tieredTo, endOffset: tieredTo };
  if (isCopy) return EMPTY;
  // The log is empty, and goes on at its old end, so that no offset stands for another record than before.
  return { ...entry, logStartOffset: entry.endOffset };
}

/** Extends a log by the segments that its cluster has tiered after the backup, if they continue it without a gap. */
async function withLaterSegments(
  source: RestoreSource,
  judge: OwnSegments,
  all: readonly RemoteSegment[],
  { range, own }: Joined,
  entry: PartitionEntry | undefined,
): Promise<Joined | undefined> {
  if (source.isEarlier || entry?.isTransactional) return undefined;
  const candidates = judge.byEpoch(all);
  const newest = newestOf(candidates);
  if (newest === undefined || newest.endOffset < range.endOffset) return undefined;
  // The other partitions of these transactions may end before them.
  if ((await producersAfter(source, newest)).some(({ coordinatorEpoch }) => coordinatorEpoch >= 0))
    return undefined;
  const later = await chainTo(source, judge, candidates, newest, range.baseOffset, () => {});
  const { epochs, endOffset } = later.range;
  const lastOffset = add64(range.endOffset, -1);
  const isEmpty = range.endOffset <= range.logStartOffset;
  const isContinued = isEmpty || epochAt(epochs, lastOffset) === epochAt(range.epochs, lastOffset);
  // A leader that has lost records is not followed, and neither is one from before the entry's.
  if (!isContinued || lastEpochOf(newest) < (entry?.leaderEpoch ?? 0)) return undefined;
  if (gapsOf(later.own, range.baseOffset, endOffset).length > 0) return undefined;
  // The epochs of the newest segment begin at the log start of its time. The entry has those of the older records,
  // unless it has no records: then they are all in the first of the later segments.
  const older = epochsBetween(isEmpty ? later.own[0]!.epochs : range.epochs, 0, epochs[0]?.startOffset ?? 0);
  const joined = [...older, ...epochs.filter(({ epoch }) => epoch > (older.at(-1)?.epoch ?? -1))];
  // A segment has no epochs for records that were deleted before its copy, and a broker cannot serve them without.
  const logStartOffset = max64(range.logStartOffset, isEmpty ? (joined[0]?.startOffset ?? 0) : 0);
  const kept = own.filter(each => each.endOffset < endOffset && !later.own.includes(each));
  return {
    range: { ...later.range, logStartOffset, epochs: joined },
    own: [...kept, ...later.own].sort((a, b) => compare64(a.startOffset, b.startOffset)),
  };
}

/** The log of a partition that no broker has backed up. */
async function segmentsAlone(
  source: RestoreSource,
  judge: OwnSegments,
  all: readonly RemoteSegment[],
): Promise<Joined | undefined> {
  const candidates = judge
    .byEpoch(all)
    .filter(({ changedMs }) => !source.isEarlier || changedMs <= source.newestMs);
  const newest = newestOf(candidates);
  return newest && (await chainTo(source, judge, candidates, newest, 0, each => source.corrupt.add(each)));
}

function newestOf(segments: readonly RemoteSegment[]): RemoteSegment | undefined {
  return segments.toSorted(
    (a, b) => lastEpochOf(b) - lastEpochOf(a) || compare64(b.endOffset, a.endOffset),
  )[0];
}

/** The log that ends with `newest`, with the segments that it has from the offset `from` on. */
async function chainTo(
  source: RestoreSource,
  judge: OwnSegments,
  candidates: readonly RemoteSegment[],
  newest: RemoteSegment,
  from: Offset,
  onProblem: (message: string) => void,
): Promise<Joined> {
  const stored = await readIndex(source, newest, 'leaderEpochs', content => parseEpochs(content, 'the file'));
  const epochs = stored ?? newest.epochs;
  const [logStartOffset, endOffset] = [epochs[0]?.startOffset ?? 0, add64(newest.endOffset, 1)];
  const { segments } = new Lineage(candidates, { epochs, logEndOffset: endOffset });
  return {
    range: { logStartOffset, baseOffset: endOffset, endOffset, epochs, pieces: [] },
    own: await judge.chain(segments, max64(from, logStartOffset), endOffset, onProblem),
  };
}

function gapsOf(segments: readonly RemoteSegment[], from: Offset, to: Offset): PartitionPlan['gaps'] {
  const gaps: { from: Offset; to: Offset }[] = [];
  let next = from;
  for (const { startOffset, endOffset } of [...segments, { startOffset: to, endOffset: to }]) {
    if (startOffset > next) gaps.push({ from: next, to: startOffset });
    next = max64(next, add64(endOffset, 1));
  }
  return gaps;
}

async function producersAfter(source: RestoreSource, segment: RemoteSegment): Promise<ProducerStateEntry[]> {
  return (await readIndex(source, segment, 'producerSnapshot', ProducerSnapshotFile.parse)) ?? [];
}

/** Returns `undefined` for an index that is missing or corrupt, and notes the corruption. */
async function readIndex<Content>(
  { segments, corrupt }: RestoreSource,
  segment: RemoteSegment,
  kind: IndexKind,
  parse: (content: Buffer) => Content,
): Promise<Content | undefined> {
  try {
    const content = await (await segments.open(segment)).index(kind);
    return content === undefined || content.length === 0 ? undefined : parse(content);
  } catch (error) {
    if (
      !(
        error instanceof CorruptSnapshotError ||
        error instanceof CorruptCheckpointError ||
        isCorruption(error)
      )
    )
      throw error;
    const name = topicPartitionKey(segment.partition);
    const effect =
      kind === 'producerSnapshot' ? '. Transactions that were open at its end may be half there' : '';
    corrupt.add(
      `an index of the remote segment of ${name} at offset ${segment.startOffset} cannot be read: ${error.message}${effect}`,
    );
    return undefined;
  }
}
