import { add64, max64, type Offset, readInt64, type Timestamp } from '../../../common/base/int64.ts';
import { type EpochEntry, parseEpochs } from '../../log/state/leader-epoch-file-cache.ts';
import type { SegmentIndexFiles } from '../local/segment-upload.ts';
import {
  BATCH_LENGTH_POSITION,
  LAST_OFFSET_DELTA_POSITION,
  LOG_OVERHEAD,
  MAX_TIMESTAMP_POSITION,
  RECORD_BATCH_OVERHEAD,
} from '../../../common/record/record-batch.ts';
import { type RemoteSegment, SegmentState, type TopicIdPartition } from '../remote-segment.ts';
import { type ObjectSource, type ObjectStore, StoreError } from '../store/object-store.ts';
import { findLostSegments, type ListedObjects } from './lost-segments.ts';
import {
  corruptObject,
  INDEX_MAX_BYTES,
  type ListedSegment,
  listSegments,
  segmentName,
} from './segment-objects.ts';
import type { IndexKind, OpenSegment, SegmentStore } from './segment-store.ts';

const LOG = '.log';
/** In the order of an upload. The last file marks it as complete. */
const ENDINGS: Readonly<Record<IndexKind, string>> = {
  offsets: '.index',
  times: '.timeindex',
  transactions: '.txnindex',
  producerSnapshot: '.snapshot',
  leaderEpochs: '.leader_epoch_checkpoint',
};
const OFFSET_ENTRY_BYTES = 8;
const TIME_ENTRY_BYTES = 12;

/**
 * The files of LocalTieredStorage, the store of Apache Kafka's own tests: a folder `<topic>-<partition>-<topic id>`
 * with a copy of each file of a segment. It has no checksums and no description of a segment.
 */
export class LocalTieredLayout implements SegmentStore {
  readonly objects: ObjectStore;
  private readonly prefix: string;

  constructor(objects: ObjectStore, prefix: string) {
    this.objects = objects;
    this.prefix = prefix;
  }

  async write(segment: RemoteSegment, log: ObjectSource, indexes: SegmentIndexFiles): Promise<void> {
    const stem = this.stemOf(segment);
    await this.objects.put(stem + LOG, log);
    for (const [kind, ending] of Object.entries(ENDINGS)) {
      const bytes = indexes[kind as IndexKind];
      if (bytes !== undefined) await this.objects.put(stem + ending, bytes);
    }
  }

  async open(segment: RemoteSegment): Promise<OpenSegment> {
    const { objects } = this;
    const stem = this.stemOf(segment);
    const index = (kind: IndexKind): Promise<Buffer | undefined> =>
      objects.get(stem + ENDINGS[kind], INDEX_MAX_BYTES).catch(async (error: unknown) => {
        const isOptional = kind === 'transactions' || kind === 'producerSnapshot';
        if (!(isOptional && error instanceof StoreError && error.failure === 'not-found')) throw error;
        // A segment that is being deleted must not pass as one without aborted transactions.
        await objects.get(stem + ENDINGS.leaderEpochs, INDEX_MAX_BYTES);
        return undefined;
      });
    return {
      name: `${objects.name}/${stem}${LOG}`,
      read: (target, position) => objects.readRange(stem + LOG, position, target),
      index,
      async *scanIndex(kind, pieceBytes) {
        const key = stem + ENDINGS[kind];
        const listed = (await objects.list(key)).find(each => each.key === key);
        // `index` decides whether a missing file is in order.
        const size = listed?.sizeInBytes ?? (await index(kind))?.length ?? 0;
        for (let at = 0; at < size; at += pieceBytes) {
          const piece = Buffer.allocUnsafeSlow(Math.min(pieceBytes, size - at));
          await objects.readRange(key, at, piece);
          yield piece;
        }
      },
      readIndex: (kind, target, position) => objects.readRange(stem + ENDINGS[kind], position, target),
    };
  }

  findLost(segments: readonly RemoteSegment[]): Promise<Map<RemoteSegment['id'], string>> {
    const inspect = ({ sizeInBytes }: RemoteSegment, listed: ListedObjects): void => {
      listed.checkSize(LOG, sizeInBytes);
      // The catalog does not tell for sure whether a segment has the other two files.
      for (const kind of ['offsets', 'times', 'leaderEpochs'] as const) listed.sizeOf(ENDINGS[kind]);
    };
    return findLostSegments(this.objects, segments, segment => this.stemOf(segment), inspect);
  }

  remove(segment: RemoteSegment): Promise<void> {
    const stem = this.stemOf(segment);
    return this.objects.remove([LOG, ...Object.values(ENDINGS)].reverse().map(ending => stem + ending));
  }

  removePartition(partition: TopicIdPartition): Promise<void> {
    return this.objects.removeAll(this.folderOf(partition));
  }

  list(
    ...[partition, known, onCorrupt, onPartial]: Parameters<SegmentStore['list']>
  ): Promise<RemoteSegment[]> {
    const describe = async (listed: ListedSegment): Promise<RemoteSegment | undefined> => {
      if (!listed.sizes.has(ENDINGS.leaderEpochs)) return undefined;
      if (!listed.sizes.has(LOG))
        throw new StoreError('not-found', `${this.objects.name}/${listed.stem}${LOG} is missing`);
      const segment = known(listed.id) ?? (await this.describe(partition, listed));
      return segment && { ...segment, state: SegmentState.COPY_FINISHED };
    };
    return listSegments(this.objects, this.folderOf(partition), describe, onCorrupt, onPartial);
  }

  /** Derives the description from the files. Returns `undefined` for a segment without records. */
  private async describe(
    partition: TopicIdPartition,
    listed: ListedSegment,
  ): Promise<RemoteSegment | undefined> {
    const { stem, id, startOffset, sizes } = listed;
    const sizeInBytes = sizes.get(LOG)!;
    if (sizeInBytes === 0) return undefined;
    const offsets = await this.objects.get(stem + ENDINGS.offsets, INDEX_MAX_BYTES);
    const times = await this.objects.get(stem + ENDINGS.times, INDEX_MAX_BYTES);
    const lastIndexed = offsets.length < OFFSET_ENTRY_BYTES ? 0 : offsets.readUInt32BE(offsets.length - 4);
    const tail = await this.readTail(stem + LOG, lastIndexed, sizeInBytes);
    const indexedMs =
      times.length < TIME_ENTRY_BYTES ? -1 : readInt64(times, times.length - TIME_ENTRY_BYTES);
    const all = await this.readEpochs(stem + ENDINGS.leaderEpochs);
    const epochs = all
      .filter(
        (entry, slot) =>
          entry.startOffset <= tail.endOffset && (all[slot + 1]?.startOffset ?? Infinity) > startOffset,
      )
      .map(entry => ({ epoch: entry.epoch, startOffset: max64(entry.startOffset, startOffset) }));
    return {
      partition,
      id,
      startOffset,
      endOffset: tail.endOffset,
      maxTimestamp: max64(indexedMs, tail.maxTimestamp),
      sizeInBytes,
      epochs,
      isTxnIndexEmpty: !sizes.has(ENDINGS.transactions),
      customMetadata: null,
      brokerId: -1,
      changedMs: -1,
      state: SegmentState.COPY_FINISHED,
    };
  }

  /** Reads the headers of the batches from `start` to the end of the file. */
  private async readTail(
    key: string,
    start: number,
    size: number,
  ): Promise<{ endOffset: Offset; maxTimestamp: Timestamp }> {
    const header = Buffer.alloc(RECORD_BATCH_OVERHEAD);
    let maxTimestamp: Timestamp = -1;
    for (let position = start; ;) {
      await this.objects.readRange(key, position, header);
      const batchBytes = LOG_OVERHEAD + header.readInt32BE(BATCH_LENGTH_POSITION);
      if (batchBytes < RECORD_BATCH_OVERHEAD || position + batchBytes > size) {
        throw corruptObject(this.objects, key, `the batch at byte ${position} does not fit into the file`);
      }
      maxTimestamp = max64(maxTimestamp, readInt64(header, MAX_TIMESTAMP_POSITION));
      position += batchBytes;
      if (position < size) continue;
      return {
        endOffset: add64(readInt64(header, 0), header.readInt32BE(LAST_OFFSET_DELTA_POSITION)),
        maxTimestamp,
      };
    }
  }

  private async readEpochs(key: string): Promise<EpochEntry[]> {
    const content = await this.objects.get(key, INDEX_MAX_BYTES);
    try {
      return parseEpochs(content, key);
    } catch {
      throw corruptObject(this.objects, key, 'it is not a checkpoint of leader epochs');
    }
  }

  private folderOf({ topic, topicId, partition }: TopicIdPartition): string {
    return `${this.prefix}${topic}-${partition}-${topicId}/`;
  }

  private stemOf(segment: RemoteSegment): string {
    return this.folderOf(segment.partition) + segmentName(segment);
  }
}
