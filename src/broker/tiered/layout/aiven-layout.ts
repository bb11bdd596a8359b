import { ByteReader } from '../../../common/base/bytes/byte-reader.ts';
import { continueCrc32c, crc32c } from '../../../common/base/bytes/crc32c.ts';
import type { SegmentIndexFiles } from '../local/segment-upload.ts';
import { type RemoteSegment, SegmentState, type TopicIdPartition } from '../remote-segment.ts';
import { type ObjectSource, type ObjectStore, StoreError } from '../store/object-store.ts';
import {
  decodeManifest,
  encodeManifest,
  INDEX_NAMES,
  type IndexPlace,
  MANIFEST_MAX_BYTES,
  type Manifest,
} from './aiven-manifest.ts';
import { CompressedLogReader } from './compressed-log.ts';
import { findLostSegments, type ListedObjects } from './lost-segments.ts';
import {
  corruptObject,
  type ListedSegment,
  listSegments,
  parseObject,
  segmentName,
} from './segment-objects.ts';
import type { IndexKind, OpenSegment, SegmentStore } from './segment-store.ts';

const LOG = '.log';
const INDEXES = '.indexes';
const MANIFEST = '.rsm-manifest';
const CHECKSUM_BYTES = 4;
/** The tags of the fields in a segment's custom metadata that replace the two halves of its key. */
const PREFIX_TAG = 1;
const KEY_TAG = 2;

interface StoredManifest extends Manifest {
  readonly checksum: number;
  readonly hasChecksums: boolean;
}

/**
 * The objects of Aiven's plug-in: `<prefix><topic>-<topic id>/<partition>/<start offset>-<segment id>` with the endings
 * `.log`, `.indexes` and `.rsm-manifest`. The manifest is written last, and marks a complete upload.
 *
 * The plug-in has no checksums. Ours lie in `.indexes`, between the places that the manifest names, where the
 * plug-in does not read. So one request gets an index with its checksum:
 *
 *     offset index | CRC-32C | time index | CRC-32C | ... | last index | CRC-32C | CRC-32C of the manifest
 */
export class AivenLayout implements SegmentStore {
  readonly objects: ObjectStore;
  private readonly prefix: string;
  private readonly chunkBytes: number;
  private readonly compressed: CompressedLogReader;

  constructor(objects: ObjectStore, prefix: string, chunkBytes: number) {
    this.objects = objects;
    this.prefix = prefix;
    this.chunkBytes = chunkBytes;
    this.compressed = new CompressedLogReader(objects);
  }

  async write(segment: RemoteSegment, log: ObjectSource, indexes: SegmentIndexFiles): Promise<void> {
    const places = new Map<IndexKind, IndexPlace>();
    const pieces: Buffer[] = [];
    let position = 0;
    for (const kind of INDEX_NAMES.keys()) {
      const bytes = indexes[kind];
      if (bytes === undefined) continue;
      places.set(kind, { position, size: bytes.length });
      pieces.push(bytes, checksumOf(bytes));
      position += bytes.length + CHECKSUM_BYTES;
    }
    const manifest = encodeManifest(segment, this.chunkBytes, places);
    const stem = this.stemOf(segment);
    await this.objects.put(stem + LOG, log);
    await this.objects.put(stem + INDEXES, Buffer.concat([...pieces, checksumOf(manifest)]));
    await this.objects.put(stem + MANIFEST, manifest);
  }

  async open(segment: RemoteSegment): Promise<OpenSegment> {
    const { objects } = this;
    const stem = this.stemOf(segment);
    const manifest = await this.manifestAt(stem);
    const { sizeInBytes, chunks } = manifest;
    if (sizeInBytes !== segment.sizeInBytes || (manifest.segment?.id ?? segment.id) !== segment.id) {
      throw corruptObject(
        objects,
        stem + MANIFEST,
        'it describes another segment than __remote_log_metadata does',
      );
    }
    const log = chunks && { ...chunks, key: stem + LOG, sizeInBytes };
    return {
      name: `${objects.name}/${stem}${LOG}`,
      read: (target, position) =>
        log === undefined
          ? objects.readRange(stem + LOG, position, target)
          : this.compressed.read(log, target, position),
      index: async kind => {
        const { value } = await this.scanIndex(stem + INDEXES, manifest, kind, Infinity).next();
        return value?.length === 0 && kind === 'producerSnapshot' ? undefined : value;
      },
      scanIndex: (kind, pieceBytes) => this.scanIndex(stem + INDEXES, manifest, kind, pieceBytes),
      readIndex: async (kind, target, position) => {
        const place = manifest.indexes.get(kind);
        if (place === undefined)
          throw corruptObject(objects, stem + MANIFEST, `it names no ${INDEX_NAMES.get(kind)} index`);
        await objects.readRange(stem + INDEXES, place.position + position, target);
      },
    };
  }

  findLost(
    segments: readonly RemoteSegment[],
    isThorough: boolean,
  ): Promise<Map<RemoteSegment['id'], string>> {
    const inspect = async (segment: RemoteSegment, listed: ListedObjects): Promise<void> => {
      const [logBytes] = [LOG, INDEXES, MANIFEST].map(ending => listed.sizeOf(ending));
      // Only the manifest has the size of a compressed segment.
      if (!isThorough && logBytes === segment.sizeInBytes) return;
      const { chunks, indexes, hasChecksums } = await this.manifestAt(listed.stem);
      listed.checkSize(LOG, chunks?.positions.at(-1) ?? segment.sizeInBytes);
      const { position = 0, size = 0 } = [...indexes.values()].at(-1) ?? {};
      listed.checkSize(INDEXES, position + size + (hasChecksums ? 2 * CHECKSUM_BYTES : 0));
    };
    return findLostSegments(this.objects, segments, segment => this.stemOf(segment), inspect);
  }

  async remove(segment: RemoteSegment): Promise<void> {
    const stem = this.stemOf(segment);
    await this.objects.remove([stem + MANIFEST, stem + INDEXES, stem + LOG]);
  }

  removePartition(partition: TopicIdPartition): Promise<void> {
    return this.objects.removeAll(this.prefix + folderOf(partition));
  }

  list(
    ...[partition, known, onCorrupt, onPartial]: Parameters<SegmentStore['list']>
  ): Promise<RemoteSegment[]> {
    const describe = async (listed: ListedSegment): Promise<RemoteSegment | undefined> => {
      if (!listed.sizes.has(MANIFEST)) return undefined;
      const missing = [LOG, INDEXES].find(ending => !listed.sizes.has(ending));
      if (missing !== undefined)
        throw new StoreError('not-found', `${this.objects.name}/${listed.stem}${missing} is missing`);
      const segment = known(listed.id) ?? (await this.describe(partition, listed));
      return { ...segment, state: SegmentState.COPY_FINISHED };
    };
    return listSegments(this.objects, this.prefix + folderOf(partition), describe, onCorrupt, onPartial);
  }

  private async describe(
    partition: TopicIdPartition,
    listed: ListedSegment,
  ): Promise<Omit<RemoteSegment, 'state'>> {
    const { objects } = this;
    const { stem, id, startOffset, sizes } = listed;
    const { segment, sizeInBytes, chunks, indexes, checksum, hasChecksums } = await this.manifestAt(stem);
    if (
      segment?.id !== id ||
      segment.startOffset !== startOffset ||
      segment.partition.topicId !== partition.topicId
    ) {
      throw corruptObject(objects, stem + MANIFEST, 'it does not describe the segment of its name');
    }
    if (hasChecksums) {
      const last = [...indexes.values()].at(-1)!;
      const stored = Buffer.alloc(CHECKSUM_BYTES);
      await objects.readRange(stem + INDEXES, last.position + last.size + CHECKSUM_BYTES, stored);
      if (stored.readUInt32BE() !== checksum)
        throw corruptObject(objects, stem + MANIFEST, 'its checksum is wrong');
    }
    const objectBytes = chunks?.positions.at(-1) ?? sizeInBytes;
    if (sizes.get(LOG) !== objectBytes) {
      throw corruptObject(
        objects,
        stem + LOG,
        `it has ${sizes.get(LOG)} bytes, and was stored with ${objectBytes}`,
      );
    }
    return {
      ...segment,
      partition,
      sizeInBytes,
      isTxnIndexEmpty: !indexes.has('transactions'),
      customMetadata: null,
    };
  }

  private async manifestAt(stem: string): Promise<StoredManifest> {
    const { objects } = this;
    const key = stem + MANIFEST;
    const bytes = await objects.get(key, MANIFEST_MAX_BYTES);
    const manifest = parseObject(objects, key, () => decodeManifest(bytes));
    if (manifest === 'encrypted') {
      const reason = "Aiven's plug-in has encrypted it, and its encryption is not supported";
      throw new StoreError('corrupt', `Cannot read ${objects.name}/${stem}${LOG}: ${reason}`);
    }
    const places = [...manifest.indexes.values()];
    const hasGaps = (gap: number): boolean =>
      places.every(({ position }, slot) => {
        const before = places[slot - 1];
        return position === (before === undefined ? 0 : before.position + before.size + gap);
      });
    const hasChecksums = hasGaps(CHECKSUM_BYTES);
    if (!hasChecksums && !hasGaps(0))
      throw corruptObject(objects, key, 'its indexes do not follow each other');
    return { ...manifest, hasChecksums, checksum: crc32c(bytes) };
  }

  private async *scanIndex(
    key: string,
    { indexes, hasChecksums }: StoredManifest,
    kind: IndexKind,
    pieceBytes: number,
  ): AsyncGenerator<Buffer, undefined> {
    const place = indexes.get(kind);
    if (place === undefined) return;
    let checksum = 0;
    for (let at = 0; at === 0 || at < place.size; at += pieceBytes) {
      const size = Math.min(pieceBytes, place.size - at);
      const endsWithChecksum = hasChecksums && at + size === place.size;
      const bytes = Buffer.allocUnsafeSlow(size + (endsWithChecksum ? CHECKSUM_BYTES : 0));
      await this.objects.readRange(key, place.position + at, bytes);
      const piece = bytes.subarray(0, size);
      checksum = continueCrc32c(checksum, piece);
      if (endsWithChecksum && bytes.readUInt32BE(size) !== checksum)
        throw corruptObject(this.objects, key, `the checksum of its ${INDEX_NAMES.get(kind)} index is wrong`);
      yield piece;
    }
  }

  /** The key of a segment without the ending. Custom metadata can move it, but only to a key that ends with its id. */
  private stemOf(segment: RemoteSegment): string {
    const main = folderOf(segment.partition) + segmentName(segment);
    const fields = parseObject(this.objects, this.prefix + main + LOG, () =>
      customFieldsOf(segment.customMetadata),
    );
    const stem = (fields.get(PREFIX_TAG) ?? this.prefix) + (fields.get(KEY_TAG) ?? main);
    if (stem.endsWith(segment.id) && !/(^|\/)\.\.?\//.test(stem)) return stem;
    throw corruptObject(
      this.objects,
      this.prefix + main + LOG,
      'its custom metadata names the key of another object',
    );
  }
}

function folderOf({ topic, topicId, partition }: TopicIdPartition): string {
  return `${topic}-${topicId}/${partition}/`;
}

function checksumOf(bytes: Buffer): Buffer {
  const checksum = Buffer.alloc(CHECKSUM_BYTES);
  checksum.writeUInt32BE(crc32c(bytes));
  return checksum;
}

/** The strings among the tagged fields of custom metadata, by tag. Throws `MalformedError`. */
function customFieldsOf(metadata: Buffer | null): Map<number, string> {
  const fields = new Map<number, string>();
  if (metadata === null || metadata.length === 0) return fields;
  const reader = new ByteReader(metadata);
  for (let left = reader.uvarint(); left > 0; left--) {
    const tag = reader.uvarint();
    const value = new ByteReader(reader.view(reader.uvarint()));
    if (tag === PREFIX_TAG || tag === KEY_TAG) fields.set(tag, value.view(value.uvarint() - 1).toString());
  }
  return fields;
}
