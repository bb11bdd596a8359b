import { type Offset, parseInt64 } from '../../common/base/int64.ts';
import type { Logger } from '../../common/base/logger.ts';
import type { Uuid } from '../../common/base/uuid.ts';
import type { Runtime } from '../../common/runtime/runtime.ts';
import { CheckpointFile } from '../log/disk/checkpoint-file.ts';
import { ReplacedFile } from '../log/disk/replaced-file.ts';
import type { MetadataDelta } from '../metadata/image/metadata-delta.ts';
import { MetadataImage } from '../metadata/image/metadata-image.ts';
import type { MetadataPublisher } from '../metadata/loader/metadata-publisher.ts';

const FILE = 'topic-history';
/** How long a deletion is remembered while the broker can act on it. */
const REMEMBER_MS = 3_600_000;

export interface HistoryLog {
  readonly directory: string;
  /** Whether the log has no records. Then a file in its directory is left from another log. */
  readonly isNew: boolean;
  /** Returns the last offset in the latest snapshot that the loader has loaded. */
  readonly snapshotOffset: () => Offset;
}

/**
 * Knows which topics this node's metadata log shows to be deleted. There are two kinds of evidence:
 *
 * - The log has a RemoveTopicRecord.
 * - The log had the topic at some offset, and a snapshot of a later offset lacks it.
 *
 * A topic that is merely absent may be lost with its metadata, as when a restored quorum truncates the log.
 *
 * A snapshot from the leader replaces the log before it is replayed, so the file `topic-history` records the topics
 * too. Its entries are an offset, `+<id>` for each topic at that offset, and `-<id>` for each recent deletion. It lies
 * in the directory of the metadata log, so that it ends with that log in a recovery, a restore or a new format.
 */
export class TopicHistory implements MetadataPublisher {
  readonly name = 'topic-history';
  /** Whether the broker has seen all of its logs. No deletion is forgotten until then. */
  mayForget: () => boolean = () => false;
  private readonly runtime: Runtime;
  private readonly file: ReplacedFile;
  private readonly snapshotOffset: () => Offset;
  /** The monotonic time at which each deletion became known. */
  private readonly deleted = new Map<Uuid, number>();
  /** The topics in the file, until the loader has reached its offset. */
  private stored: { readonly offset: Offset; readonly ids: readonly Uuid[] } | undefined;
  private image = MetadataImage.EMPTY;
  private isDirty = false;
  private writing: Promise<void> | undefined;

  constructor(runtime: Runtime, logger: Logger, { directory, isNew, snapshotOffset }: HistoryLog) {
    this.runtime = runtime;
    this.file = new ReplacedFile(runtime.disk, `${directory}/${FILE}`);
    this.snapshotOffset = snapshotOffset;
    try {
      if (isNew && runtime.disk.statSync(this.file.path)) this.file.replaceNow(CheckpointFile.format([]));
      const [first = '', ...entries] = CheckpointFile.read(runtime.disk, this.file.path) ?? [];
      const idsWith = (sign: string) => entries.filter(line => line[0] === sign).map(line => line.slice(1));
      const offset = parseInt64(first);
      if (offset !== undefined) this.stored = { offset, ids: idsWith('+') };
      this.add(idsWith('-'));
    } catch (error) {
      const message =
        'a file cannot be read: topics that were deleted while this broker was down may stay as strays';
      logger.warn(message, { path: this.file.path, error: (error as Error).message });
    }
  }

  isDeleted(topicId: Uuid): boolean {
    return this.deleted.has(topicId) && this.image.topics.topicById(topicId) === undefined;
  }

  onMetadataUpdate({ topics: delta }: MetadataDelta, image: MetadataImage): void {
    const { stored } = this;
    this.image = image;
    if (delta !== undefined) {
      this.add(delta.removedIds);
      this.add(delta.deletedTopics.keys());
      this.isDirty ||= delta.createdTopics.size > 0;
    }
    if (stored !== undefined) {
      if (image.highestOffset < stored.offset) return;
      if (this.snapshotOffset() > stored.offset)
        this.add(stored.ids.filter(id => image.topics.topicById(id) === undefined));
      this.stored = undefined;
      this.isDirty = true;
    }
    if (this.isDirty) this.write();
  }

  /** Resolves when no write is under way. */
  async settled(): Promise<void> {
    await this.writing;
  }

  private add(ids: Iterable<Uuid>): void {
    for (const id of ids) {
      this.deleted.set(id, this.runtime.clock.monotonicMs());
      this.isDirty = true;
    }
  }

  private write(): void {
    this.isDirty = false;
    const contentNow = () => ({ content: CheckpointFile.format(this.entries()), onReplaced: () => {} });
    this.writing = this.file.replace(contentNow).catch(() => {
      // The next update tries again. The metadata log reports the state of its disk.
      this.isDirty = true;
    });
  }

  private entries(): string[] {
    const { deleted, image } = this;
    const oldMs = this.runtime.clock.monotonicMs() - REMEMBER_MS;
    if (this.mayForget()) for (const [id, sinceMs] of deleted) if (sinceMs < oldMs) deleted.delete(id);
    return [
      String(image.highestOffset),
      ...Array.from(image.topics.topics(), ({ id }) => `+${id}`),
      ...[...deleted.keys()].filter(id => this.isDeleted(id)).map(id => `-${id}`),
    ];
  }
}
