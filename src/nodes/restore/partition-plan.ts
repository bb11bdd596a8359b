import { isDamage } from '../../backup/backup-folder.ts';
import { entryKey, type PartitionEntry, type Piece, realEntry } from '../../backup/backup-format.ts';
import { RECENT_MS } from '../../backup/copy-plan.ts';
import { add64, compare64, type LeaderEpoch, max64, min64, type Offset } from '../../base/int64.ts';
import { isTieredTopic } from '../../config/topic-config.ts';
import { CorruptCheckpointError } from '../../log/directories/checkpoint-file.ts';
import { type EpochEntry, parseEpochs } from '../../log/leader-epoch-file-cache.ts';
import { CorruptSnapshotError, ProducerSnapshotFile } from '../../log/producers/producer-snapshot-file.ts';
import type { ProducerStateEntry } from '../../log/producers/producer-state-entry.ts';
import { topicPartitionKey } from '../../log/topic-partition.ts';
import type { PartitionRegistration } from '../../metadata/partition-registration.ts';
import type { IndexKind } from '../../tiered/layout/segment-store.ts';
import { Lineage } from '../../tiered/lineage.ts';
import type { RemoteSegment, TopicIdPartition } from '../../tiered/remote-segment.ts';
import type { RestoreSource } from './restore-source.ts';

/** The original may have had more elections after its last backup, and clients remember those epochs. */
const SKIPPED_LEADER_EPOCHS = 1_000;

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
  /** The remote segments that hold the records below `baseOffset`. */
  readonly segments: readonly RemoteSegment[];
  /** Remote segments that have expired, or whose records are all restored to the disks. */
  readonly obsolete: readonly RemoteSegment[];
  /** The number of other remote segments: from later, or from a leader whose records were truncated. */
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
  readonly epochs: readonly EpochEntry[];
  readonly pieces: readonly Piece[];
}

const EMPTY: RestoredRange = { logStartOffset: 0, baseOffset: 0, endOffset: 0, epochs: [], pieces: [] };

/** Joins the entry of a partition with its remote segments. It reads their descriptions, and none of their records. */
export async function planPartition(
  source: RestoreSource,
  partition: TopicIdPartition,
  registration: PartitionRegistration,
): Promise<PartitionPlan> {
  const stored = source.survey.entries.get(entryKey(partition));
  const entry = realEntry(stored);
  const hasRemotePart = entry !== undefined && !entry.isLeftOut && entry.baseOffset > entry.logStartOffset;
  const isTiered = hasRemotePart || isTieredTopic(source.image.configs.topic(partition.topic));
  const listed = isTiered
    ? await source.segments.list(
        partition,
        () => undefined,
        message => source.damaged.add(message),
      )
    : [];
  const all = listed.toSorted((a, b) => compare64(a.startOffset, b.startOffset) || (a.id < b.id ? -1 : 1));
  const range = (await rangeOfSegments(source, all, entry)) ?? rangeOfEntry(entry);
  const lineage = new Lineage(all, { epochs: range.epochs, logEndOffset: range.endOffset });

  // The disks begin at the end of a segment, because only there the producers are known.
  const [last] = lineage.segments
    .filter(
      ({ startOffset, endOffset }) =>
        startOffset < range.baseOffset && add64(endOffset, 1) >= range.baseOffset,
    )
    .filter(() => range.baseOffset > range.logStartOffset)
    .sort((a, b) => compare64(a.endOffset, b.endOffset));
  const baseOffset = last === undefined ? range.baseOffset : add64(last.endOffset, 1);
  const isUsed = ({ endOffset }: RemoteSegment): boolean =>
    endOffset >= range.logStartOffset && endOffset < baseOffset;
  const segments = lineage.segments.filter(isUsed);
  const obsolete = [
    ...all.filter(({ endOffset }) => endOffset < range.logStartOffset),
    ...lineage.segments.filter(({ endOffset }) => endOffset >= baseOffset),
  ];
  // Segments at the start may have expired after the backup was written. The store cannot tell that from a loss.
  const logStartOffset = max64(
    range.logStartOffset,
    min64(segments[0]?.startOffset ?? baseOffset, baseOffset),
  );
  const epochs = [registration.leaderEpoch, entry?.leaderEpoch ?? 0, ...all.map(lastEpochOf)];
  const capturedMs = stored?.capturedMs ?? emptyUntilMs(source, registration);
  return {
    partition,
    name: topicPartitionKey(partition),
    replicationFactor: registration.replicas.length - registration.removingReplicas.length,
    leaderEpoch: epochs.reduce((a, b) => Math.max(a, b)) + SKIPPED_LEADER_EPOCHS,
    coverage: entry?.isLeftOut ? 'left-out' : capturedMs > 0 ? 'covered' : 'not-covered',
    capturedMs,
    isTransactional: entry?.isTransactional ?? false,
    logStartOffset,
    baseOffset,
    endOffset: range.endOffset,
    epochs: range.epochs.filter(({ startOffset }) => startOffset < range.endOffset),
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

function rangeOfEntry(entry: PartitionEntry | undefined): RestoredRange {
  if (entry?.isLeftOut !== true) return entry ?? EMPTY;
  // The log is empty, and goes on at its old end, so that no offset stands for another record than before.
  return { ...entry, logStartOffset: entry.endOffset };
}

/** The range of the remote segments alone, if they have more records than the entry and may be used in its place. */
async function rangeOfSegments(
  source: RestoreSource,
  all: readonly RemoteSegment[],
  entry: PartitionEntry | undefined,
): Promise<RestoredRange | undefined> {
  const [newest] = all.toSorted(
    (a, b) => lastEpochOf(b) - lastEpochOf(a) || compare64(b.endOffset, a.endOffset),
  );
  if (newest === undefined) return undefined;
  const endOffset = add64(newest.endOffset, 1);
  if (entry !== undefined && endOffset <= entry.logStartOffset) return undefined;
  if (entry !== undefined && !entry.isLeftOut) {
    const isLater = endOffset > entry.endOffset && lastEpochOf(newest) >= entry.leaderEpoch;
    if (!isLater || source.isEarlier || entry.isTransactional) return undefined;
    // The other partitions of these transactions may end before them.
    if ((await producersAfter(source, newest)).some(({ coordinatorEpoch }) => coordinatorEpoch >= 0))
      return undefined;
  }
  const stored = await readIndex(source, newest, 'leaderEpochs', content => parseEpochs(content, 'the file'));
  const epochs = stored ?? newest.epochs;
  const logStartOffset = max64(entry?.logStartOffset ?? 0, epochs[0]?.startOffset ?? 0);
  return { logStartOffset, baseOffset: endOffset, endOffset, epochs, pieces: [] };
}

/** For a partition without an entry: the last backup of its leader was before its creation. 0 if there is none. */
function emptyUntilMs({ survey, newestMs }: RestoreSource, { leader }: PartitionRegistration): number {
  const capturedMs = survey.manifests.find(({ object }) => object.brokerId === leader)?.capturedMs ?? 0;
  return newestMs - capturedMs < RECENT_MS ? capturedMs : 0;
}

function lastEpochOf({ epochs }: RemoteSegment): LeaderEpoch {
  return epochs.at(-1)?.epoch ?? 0;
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

/** Returns `undefined` for an index that is missing or damaged, and notes the damage. */
async function readIndex<Content>(
  { segments, damaged }: RestoreSource,
  segment: RemoteSegment,
  kind: IndexKind,
  parse: (content: Buffer) => Content,
): Promise<Content | undefined> {
  try {
    const content = await (await segments.open(segment)).index(kind);
    return content === undefined || content.length === 0 ? undefined : parse(content);
  } catch (error) {
    if (
      !(error instanceof CorruptSnapshotError || error instanceof CorruptCheckpointError || isDamage(error))
    )
      throw error;
    const name = topicPartitionKey(segment.partition);
    const effect =
      kind === 'producerSnapshot' ? '. Transactions that were open at its end may be half there' : '';
    damaged.add(
      `an index of the remote segment of ${name} at offset ${segment.startOffset} cannot be read: ${error.message}${effect}`,
    );
    return undefined;
  }
}
