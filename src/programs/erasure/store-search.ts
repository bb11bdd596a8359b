import { BackupFolder, listBackups } from '../../broker/backup/format/backup-folder.ts';
import { isFramed, OBJECT_MAX_BYTES, type Piece } from '../../broker/backup/format/backup-format.ts';
import type { Pin, Point } from '../../broker/backup/format/point-format.ts';
import { BackupHistory, CorruptPointError } from '../../broker/backup/points/backup-history.ts';
import { keptPoints } from '../../broker/backup/points/point-keeping.ts';
import type { PointNeeds } from '../../broker/backup/points/point-needs.ts';
import { type DeletionNote, listNotes } from '../../broker/tiered/layout/deletion-notes.ts';
import { StoreError } from '../../broker/tiered/store/object-store.ts';
import { add64, type Offset } from '../../common/base/int64.ts';
import { mapLimited } from '../../common/base/slots.ts';
import type { TopicState } from '../../common/client/admin/topics.ts';
import { tierConfigOf } from '../../common/config/tier/tier-config.ts';
import {
  type KeyHits,
  noKeyHits,
  searchAll,
  searchBatch,
  type WantedRecords,
} from '../../common/record/key-search.ts';
import { counted } from '../diagnosis/counted.ts';
import type { BackupStore } from '../restore/source/restore-source.ts';
import { checkedBatchesOf } from '../restore/source/segment-batches.ts';
import { type Findings, partitionsOf, type Remainder, type Unchecked } from './erasure-report.ts';

const DOWNLOADS_AT_ONCE = 4;
const PLACE = 'the store';

/** Bytes of an object of a backup. */
interface Range extends Pick<Piece, 'object' | 'position' | 'sizeInBytes'> {
  /** -1 if no manifest names the bytes, so that they may be of any topic. */
  readonly partition: number;
}

export interface StoreQuery {
  readonly topic: TopicState;
  readonly wanted: WantedRecords;
  onProgress(readBytes: number): void;
}

/** Looks for a key in the remote segments of a topic, also the deleted ones, and in all backups of a store. */
export class StoreSearch {
  /** By partition: the end of the last remote segment that has the key, and that the tier has not deleted. */
  readonly segmentEnds = new Map<number, Offset>();
  hasBinaryKeys = false;
  private readonly store: BackupStore;
  private readonly query: StoreQuery;
  private readonly remains: Remainder[] = [];
  private readonly unchecked: Unchecked[] = [];
  /** The deletion notes of the remote segments that have the key. */
  private readonly notes: DeletionNote[] = [];
  private hasTombstones = false;
  private readBytes = 0;

  constructor(store: BackupStore, query: StoreQuery) {
    this.store = store;
    this.query = query;
  }

  async run(): Promise<Findings> {
    const { segments, root } = this.store;
    const { remains, unchecked } = this;
    try {
      await this.searchTier();
      for (const name of (await listBackups(segments.objects, root)).keys())
        await this.searchBackup(new BackupFolder(segments.objects, root, name));
    } catch (error) {
      if (!(error instanceof StoreError || error instanceof CorruptPointError)) throw error;
      unchecked.push({ place: PLACE, reason: error.message });
    }
    if (this.notes.length > 0) {
      const detail = `${counted(this.notes.length, 'deleted remote segment')}, until no restore point needs them.`;
      remains.push({ place: 'the tier', partitions: partitionsOf(this.notes), untilMs: null, detail });
    }
    const gone = remains.length + unchecked.length === 0 ? [PLACE] : [];
    return { gone, remains, unchecked, tombstones: this.hasTombstones ? [PLACE] : [] };
  }

  private async searchTier(): Promise<void> {
    const { segments, node } = this.store;
    const { topic, wanted } = this.query;
    const notes = await listNotes(segments.objects, tierConfigOf(node.config)!.keyPrefix);
    const onUnread = (reason: string): void => void this.unchecked.push({ place: 'the tier', reason });
    const onPartial = (name: string): void =>
      onUnread(`${name} is being uploaded or removed, and cannot be read. Check again later`);
    await mapLimited(topic.partitions, DOWNLOADS_AT_ONCE, async ({ partition }) => {
      const id = { topicId: topic.id, topic: topic.name, partition };
      const listed = await segments.list(id, () => undefined, onUnread, onPartial);
      let hasRemoved = false;
      for (const segment of listed) {
        const note = notes.find(each => each.segment?.id === segment.id);
        const hits = noKeyHits();
        const isRead = await unlessRemoved(async () => {
          for await (const batch of checkedBatchesOf(segments, segment)) searchBatch(batch, wanted, hits);
          return true;
        });
        hasRemoved ||= isRead === undefined;
        if (!this.count(hits, { ...segment, partition }, `a remote segment of partition ${partition}`))
          continue;
        if (note !== undefined) this.notes.push(note);
        else this.segmentEnds.set(partition, add64(segment.endOffset, 1));
      }
      // The records of a segment are the last of its objects to go.
      if (hasRemoved)
        await segments.list(id, known => listed.find(each => each.id === known), onUnread, onPartial);
    });
    if (this.segmentEnds.size === 0) return;
    const detail = 'Remote segments, until retention or a deletion has passed their last offset.';
    this.remains.push({ place: 'the tier', partitions: [...this.segmentEnds.keys()], untilMs: null, detail });
  }

  private async searchBackup(folder: BackupFolder): Promise<void> {
    const history = await BackupHistory.read(folder);
    const having: Range[] = [];
    const byObject = Map.groupBy(await this.rangesIn(history), ({ object }) => object);
    const newest = new Set(history.newestNeeds.objects());
    await mapLimited([...byObject], DOWNLOADS_AT_ONCE, async ([name, ranges]) => {
      const key = folder.objectKey(name);
      const bytes = await unlessRemoved(() => folder.store.get(key, OBJECT_MAX_BYTES));
      // Its records may have moved to an object that is younger than the listing.
      if (bytes === undefined && newest.has(name))
        this.unchecked.push({ place: PLACE, reason: `${folder.placeOf(key)} was removed during the search` });
      // The metadata of a round whose manifest is gone, or still to come, has no records.
      if (bytes === undefined || isFramed(bytes)) return;
      for (const range of ranges) {
        const hits = searchAll(
          bytes.subarray(range.position, range.position + range.sizeInBytes),
          this.query.wanted,
        );
        if (this.count(hits, range, folder.placeOf(key))) having.push(range);
      }
    });
    if (having.length + this.notes.length > 0) await this.nameKeepers(history, having);
  }

  /** All bytes of a backup's objects that no manifest gives to another topic or to the metadata. */
  private async rangesIn({ folder, survey }: BackupHistory): Promise<Range[]> {
    const named = new Map<string, Map<number, Range & { readonly isOwn: boolean }>>();
    const metadata = new Set<string>();
    const manifests = survey.objects.filter(({ capturedMs }) => capturedMs !== undefined);
    await mapLimited(manifests, DOWNLOADS_AT_ONCE, async object => {
      for (const { metadataObject, entries } of (await folder.readState([object])).manifests) {
        metadata.add(metadataObject);
        for (const { topicId, partition, pieces } of entries) {
          const isOwn = topicId === this.query.topic.id;
          for (const { object, position, sizeInBytes } of pieces)
            named
              .getOrInsertComputed(object, () => new Map())
              .set(position, { object, position, sizeInBytes, partition, isOwn });
        }
      }
      this.query.onProgress((this.readBytes += object.sizeInBytes));
    });
    const ranges: Range[] = [];
    for (const { name: object, sizeInBytes: size, capturedMs } of survey.objects) {
      if (capturedMs !== undefined || metadata.has(object)) continue;
      let position = 0;
      const passTo = (end: number): void => {
        if (end > position) ranges.push({ object, position, sizeInBytes: end - position, partition: -1 });
      };
      for (const piece of [...(named.get(object)?.values() ?? [])].sort((a, b) => a.position - b.position)) {
        passTo(piece.position);
        if (piece.isOwn) ranges.push(piece);
        position = piece.position + piece.sizeInBytes;
      }
      passTo(size);
    }
    return ranges;
  }

  /** Adds the restore points and pins that need one of `having`, or a deleted remote segment with the key. */
  private async nameKeepers(history: BackupHistory, having: readonly Range[]): Promise<void> {
    const { folder, points, pins, lastContent } = history;
    // An object stays as a whole, also its bytes that the point does not read.
    const partitionsIn = (needs: PointNeeds): { readonly partition: number }[] => {
      const objects = new Set(needs.objects());
      return [
        ...having.filter(({ object }) => objects.has(object)),
        ...this.notes.filter(note => needs.needs(note)),
      ];
    };
    const partitionsAt = (point: Point | Pin) =>
      history.needsOf(point).then(partitionsIn, async (error: unknown) => {
        // A sweep may have removed the point meanwhile.
        const listed = [...(await folder.listPoints()).points, ...(await folder.listPins())];
        if (listed.some(({ key }) => key === point.key)) throw error;
        return [];
      });
    const found: Remainder[] = [];
    const add = (
      place: string,
      kept: readonly { readonly partition: number }[],
      untilMs: number | null,
      text: string,
    ) => {
      const partitions = partitionsOf(kept);
      const whose = partitions.length === 0 ? ' The records may be of another topic.' : '';
      if (kept.length > 0)
        found.push({ place, partitions, untilMs, detail: `${text}${whose} Backup: ${folder.name}` });
    };
    const newest = 'The first backup after the records have left their leader lacks them.';
    add('the newest backup', partitionsIn(history.newestNeeds), null, newest);
    for (const pin of pins) {
      const detail = `It stays until you run odradek cluster points --release ${pin.label}.`;
      add(`the pin ${pin.label}`, await partitionsAt(pin), null, detail);
    }
    const settings = lastContent ?? { historyMs: Infinity, keepDaily: 0, keepWeekly: 0 };
    const clockMs = points.at(-1)?.clockMs ?? 0;
    const kept = keptPoints({
      points,
      settings,
      clockMs,
      isReplaced: false,
      gradeOf: each => history.gradeOf(each),
    });
    const keepers: { partition: number; leftMs: number; point: Point }[] = [];
    for (const [point, { leftMs }] of kept)
      for (const { partition } of await partitionsAt(point)) keepers.push({ partition, leftMs, point });
    const untilMs =
      this.store.runtime.clock.wallMs() + keepers.reduce((ms, each) => Math.max(ms, each.leftMs), 0);
    const count = counted(new Set(keepers.map(({ point }) => point)).size, 'restore point');
    add(
      count,
      keepers,
      untilMs,
      'Points expire by backup.history.ms, backup.keep.daily and backup.keep.weekly.',
    );
    if (found.length === 0)
      add(
        'the backup',
        having,
        null,
        'Objects that no listed point needs. The brokers remove them within minutes.',
      );
    this.remains.push(...found);
  }

  /** Returns whether there are records of the key. */
  private count(hits: KeyHits, range: Pick<Range, 'partition' | 'sizeInBytes'>, name: string): boolean {
    const { records, tombstones, hasBinaryKeys, unreadableBytes } = hits;
    this.query.onProgress((this.readBytes += range.sizeInBytes));
    this.hasTombstones ||= range.partition >= 0 && tombstones > 0;
    this.hasBinaryKeys ||= range.partition >= 0 && hasBinaryKeys;
    if (unreadableBytes > 0)
      this.unchecked.push({ place: PLACE, reason: `${name} has bytes that are no valid batches` });
    return records > 0;
  }
}

/** The brokers go on removing objects during the search. */
async function unlessRemoved<T>(read: () => Promise<T>): Promise<T | undefined> {
  try {
    return await read();
  } catch (error) {
    if (!(error instanceof StoreError && error.failure === 'not-found')) throw error;
    return undefined;
  }
}
