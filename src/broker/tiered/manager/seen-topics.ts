import { type Offset, parseInt64 } from '../../../common/base/int64.ts';
import { isUuid, type Uuid } from '../../../common/base/uuid.ts';
import { CheckpointFile } from '../../log/disk/checkpoint-file.ts';
import { ReplacedFile } from '../../log/disk/replaced-file.ts';
import type { MetadataImage } from '../../metadata/image/metadata-image.ts';
import { InternalTopic } from '../../metadata/topic-name.ts';
import type { TierContext } from './tier-context.ts';

export const SEEN_TOPICS_FILE = 'tiered-topics-checkpoint';

/** How long the id of a deleted topic is kept after its last segment is gone, for a leader that learns of it late. */
const KEEP_MS = 24 * 3_600_000;

/**
 * The ids of the tiered topics that this broker has seen in the metadata. Only a topic that was there and is gone
 * counts as deleted: a recovered quorum or an old copy of the metadata can lack a topic that nobody has deleted.
 *
 * The first entry of the file is `<cluster id> <id of __remote_log_metadata> <metadata offset>`, and each further entry
 * is a topic id. The ids count only if the metadata continues that history.
 */
export class SeenTopics {
  private readonly context: TierContext;
  private readonly file: ReplacedFile;
  private readonly clusterId: string;
  /** For each id, the monotonic time since which neither the metadata nor the catalog has it. */
  private readonly ids = new Map<Uuid, number | undefined>();
  private writtenCatalogId: Uuid | undefined;
  private header = '';
  private isDirty = false;

  /** `image` must be at least as new as every image that an earlier process of this broker has acted on. */
  constructor(context: TierContext, directory: string, clusterId: string, image: MetadataImage) {
    this.context = context;
    this.file = new ReplacedFile(context.runtime.disk, `${directory}/${SEEN_TOPICS_FILE}`);
    this.clusterId = clusterId;
    try {
      this.load(image);
    } catch (error) {
      const message =
        'a file cannot be read: this broker does not remove topics that were deleted while it was down';
      context.logger.warn(message, { path: this.file.path, error: (error as Error).message });
    }
  }

  isDeleted(topicId: Uuid, { topics }: MetadataImage): boolean {
    return this.ids.has(topicId) && topics.topicById(topicId) === undefined;
  }

  /** Remembers those of `topicIds` that `image` has, and writes the file in the background if it has changed. */
  note(topicIds: Iterable<Uuid>, image: MetadataImage): void {
    for (const id of topicIds) {
      if (this.ids.has(id) || image.topics.topicById(id) === undefined) continue;
      this.ids.set(id, undefined);
      this.isDirty = true;
    }
    const catalogId = catalogIdOf(image);
    if (catalogId !== undefined && (this.isDirty || catalogId !== this.writtenCatalogId)) {
      this.write(catalogId, image.highestOffset);
    }
  }

  /** Forgets deleted topics some time after they have left `withSegments`. */
  prune(withSegments: ReadonlySet<Uuid>, image: MetadataImage): void {
    const nowMs = this.context.runtime.clock.monotonicMs();
    for (const [id, goneMs] of this.ids) {
      const isGone = !withSegments.has(id) && this.isDeleted(id, image);
      this.ids.set(id, isGone ? (goneMs ?? nowMs) : undefined);
      if (!isGone || nowMs - (goneMs ?? nowMs) < KEEP_MS) continue;
      this.ids.delete(id);
      this.isDirty = true;
    }
  }

  private load(image: MetadataImage): void {
    const [header, ...ids] = CheckpointFile.read(this.context.runtime.disk, this.file.path) ?? [];
    // A cluster id may contain blanks.
    const [, clusterId, catalogId, offsetText = ''] = /^(.+) (\S+) (\S+)$/s.exec(header?.trim() ?? '') ?? [];
    const offset = parseInt64(offsetText);
    const isSameCluster = clusterId === this.clusterId && catalogId === catalogIdOf(image);
    if (!isSameCluster || offset === undefined || offset > image.highestOffset) return;
    this.writtenCatalogId = catalogId;
    for (const id of ids.map(line => line.trim()).filter(isUuid)) this.ids.set(id, undefined);
  }

  private write(catalogId: Uuid, offset: Offset): void {
    this.isDirty = false;
    this.writtenCatalogId = catalogId;
    this.header = `${this.clusterId} ${catalogId} ${offset}`;
    const contentNow = () => ({
      content: CheckpointFile.format([this.header, ...this.ids.keys()]),
      onReplaced: () => {},
    });
    this.file.replace(contentNow).catch(() => {
      // The next round writes it again. The log directory reports the state of its disk.
      this.isDirty = true;
    });
  }
}

function catalogIdOf({ topics }: MetadataImage): Uuid | undefined {
  return topics.topic(InternalTopic.REMOTE_LOG_METADATA)?.id;
}
