import { max64, type Offset } from '../../../common/base/int64.ts';
import type { Uuid } from '../../../common/base/uuid.ts';
import type { MetadataImage } from '../../metadata/image/metadata-image.ts';
import type { DeletionNote } from '../../tiered/layout/deletion-notes.ts';
import type { BackupState } from '../format/backup-folder.ts';
import { entryKey, type PartitionEntry, realEntry } from '../format/backup-format.ts';
import { isUnpinnedLoss } from '../format/entry-losses.ts';
import { SKIPPED_LEADER_EPOCHS } from '../format/named-segments.ts';
import type { PointContent } from '../format/point-format.ts';

/** The objects that a restore of one state of a backup reads. None may leave the store while the state is kept. */
export class PointNeeds {
  /** The entries that a restore uses, by {@link entryKey}. */
  readonly entries = new Map<string, PartitionEntry>();
  /** The hidden entries that wait for their pin. See entry-losses.ts. */
  readonly unpinned: readonly PartitionEntry[];
  readonly state: BackupState;
  private readonly point: PointContent | undefined;
  private readonly uncoveredTopics: ReadonlySet<Uuid>;
  private readonly segmentIds = new Map<PartitionEntry, ReadonlySet<Uuid>>();

  /** `point` is the point of the state, or the last one before it. */
  constructor(state: BackupState, point: PointContent | undefined) {
    this.state = state;
    this.point = point;
    this.uncoveredTopics = new Set(point?.uncoveredTopics);
    // The last manifest of a broker that is gone keeps its entries of topics that are deleted later.
    const offset = state.manifests.reduce<Offset>((highest, each) => max64(highest, each.metadataOffset), -1);
    const deleted = new Set(
      point?.deletedTopics.filter(each => each.metadataOffset <= offset).map(({ topicId }) => topicId),
    );
    for (const [key, entry] of state.entries) if (!deleted.has(entry.topicId)) this.entries.set(key, entry);
    this.unpinned = state.manifests
      .flatMap(({ entries }) => entries)
      .filter(entry => isUnpinnedLoss(this.entries.get(entryKey(entry)) ?? entry, entry));
  }

  /** The needs of the topics in the state's own metadata. A point can lack the latest deletions; the metadata cannot. */
  within({ topics }: MetadataImage): PointNeeds {
    const entries = [...this.entries].filter(([, { topicId }]) => topics.topicById(topicId) !== undefined);
    return new PointNeeds({ ...this.state, entries: new Map(entries) }, this.point);
  }

  /** The names of the objects with the metadata and the pieces. */
  *objects(): Iterable<string> {
    for (const { metadataObject } of this.state.manifests) yield metadataObject;
    for (const { pieces } of this.entries.values()) for (const { object } of pieces) yield object;
  }

  /** Whether the state needs a remote segment, or any segment of a partition, that the cluster has deleted. */
  needs(note: DeletionNote): boolean {
    const { segment } = note;
    const entry = realEntry(this.entries.get(entryKey(note)));
    if (entry === undefined) {
      const newestMs = Math.max(...this.state.manifests.map(({ capturedMs }) => capturedMs));
      return this.uncoveredTopics.has(note.topicId) && (segment?.maxTimestamp ?? 0) <= newestMs;
    }
    if (segment === undefined) return true;
    const unpinned = this.unpinned.filter(each => entryKey(each) === entryKey(note));
    return [entry, ...unpinned].some(each => this.uses(each, segment));
  }

  private uses(entry: PartitionEntry, segment: NonNullable<DeletionNote['segment']>): boolean {
    if (entry.segmentIds === null)
      return segment.endOffset >= entry.logStartOffset && segment.startOffset < entry.endOffset;
    // The segment may be the new copy of one that the entry names, and that the store has lost.
    const mayStandIn = !entry.isLeftOut && entry.leaderEpoch < SKIPPED_LEADER_EPOCHS;
    if (
      mayStandIn &&
      max64(segment.startOffset, entry.logStartOffset) < entry.baseOffset &&
      segment.endOffset >= entry.logStartOffset
    )
      return true;
    if (!this.segmentIds.has(entry)) this.segmentIds.set(entry, new Set(entry.segmentIds));
    return this.segmentIds.get(entry)!.has(segment.id);
  }
}
