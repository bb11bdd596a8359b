import { ownCopy } from '../../../common/base/bytes/own-copy.ts';
import { dirname } from 'node:path';
import { ByteReader, MalformedError } from '../../../common/base/bytes/byte-reader.ts';
import { ByteWriter } from '../../../common/base/bytes/byte-writer.ts';
import { crc32c } from '../../../common/base/bytes/crc32c.ts';
import { type Uuid, uuidFromBytes } from '../../../common/base/uuid.ts';
import type { EpochEntry } from '../../log/state/leader-epoch-file-cache.ts';
import type { Disk, DiskFile } from '../../../common/runtime/runtime.ts';
import type { RemoteSegment, SegmentState, TopicIdPartition } from '../remote-segment.ts';
import type { StoredPosition } from './catalog-cursor.ts';
import type { PartitionDeletion, PartitionSegments } from './segment-catalog.ts';
import { SegmentTable } from './segment-table.ts';
import { StoredSegment } from './stored-segment.ts';

/*
 * A broker's copy of the catalog, so that a start need not read all of `__remote_log_metadata`. Without the file the
 * broker reads the topic. It is a sequence of blocks, which are read and written in separate turns of the event loop:
 *
 *     block     size int32, CRC-32C uint32, content
 *     first     version int8, topic id, count int32, count x (offset int64, last epoch int32, log start int64)
 *     next      runs of: topic id, name size int16, name, partition int32, deletion int8, count int32, count x segment
 *     last      empty
 */

/** A file, not a folder: Apache Kafka refuses unknown folders in a log directory, and ignores unknown files. */
export const CATALOG_SNAPSHOT_FILE = 'remote-segments.checkpoint';

const VERSION = 1;
const BLOCK_HEADER_BYTES = 8;
const BLOCK_BYTES = 128 * 1024;
const RUN_SEGMENTS = 1000;
const NONE = -1;

/** The life of `__remote_log_metadata` that was read, and how far each of its partitions. */
export interface SnapshotBasis {
  readonly topicId: Uuid;
  readonly positions: readonly StoredPosition[];
}

/** Replaces the file in one step that survives a crash. */
export async function writeCatalogSnapshot(
  disk: Disk,
  path: string,
  basis: SnapshotBasis,
  partitions: readonly PartitionSegments[],
): Promise<void> {
  const temporary = `${path}.tmp`;
  try {
    const file = await disk.open(temporary, 'write');
    try {
      await file.truncate(0);
      let position = 0;
      for (const content of blocksOf(basis, partitions)) {
        const header = Buffer.alloc(BLOCK_HEADER_BYTES);
        header.writeInt32BE(content.length);
        header.writeUInt32BE(crc32c(content), 4);
        await file.write([header, content], position);
        position += header.length + content.length;
      }
      await file.sync();
    } finally {
      await file.close();
    }
    await disk.rename(temporary, path);
  } catch (error) {
    await disk.removeTree(temporary);
    throw error;
  }
  await disk.syncDirectory(dirname(path));
}

/** Returns `undefined` if there is no file. Throws `MalformedError` for a corrupt one. */
export async function readCatalogSnapshot(
  disk: Disk,
  path: string,
): Promise<{ readonly basis: SnapshotBasis; readonly table: SegmentTable } | undefined> {
  if (disk.statSync(path) === undefined) return undefined;
  const file = await disk.open(path, 'read');
  try {
    const table = new SegmentTable();
    let basis: SnapshotBasis | undefined;
    for await (const block of blocksIn(file)) {
      if (basis === undefined) basis = readBasis(block);
      else while (block.remaining > 0) readRun(block, table);
    }
    if (basis === undefined) throw new MalformedError('the file has no header');
    return { basis, table };
  } finally {
    await file.close();
  }
}

function* blocksOf(basis: SnapshotBasis, partitions: readonly PartitionSegments[]): Generator<Buffer> {
  let writer = new ByteWriter();
  writer.int8(VERSION);
  writer.uuid(basis.topicId);
  writer.int32(basis.positions.length);
  for (const { offset, lastEpoch, logStartOffset } of basis.positions) {
    writer.int64(offset);
    writer.int32(lastEpoch);
    writer.int64(logStartOffset);
  }
  yield writer.concat();
  writer = new ByteWriter(2 * BLOCK_BYTES);
  for (const { partition, segments, deletion } of partitions) {
    if (segments.length === 0 && deletion === undefined) continue;
    for (let first = 0; first === 0 || first < segments.length; first += RUN_SEGMENTS) {
      const run = segments.slice(first, first + RUN_SEGMENTS);
      writer.uuid(partition.topicId);
      writer.int16(partition.topic.length);
      writer.utf8(partition.topic, partition.topic.length);
      writer.int32(partition.partition);
      writer.int8(deletion ?? NONE);
      writer.int32(run.length);
      for (const segment of run) writeSegment(writer, segment);
      if (writer.size < BLOCK_BYTES) continue;
      yield writer.concat();
      writer = new ByteWriter(2 * BLOCK_BYTES);
    }
  }
  if (writer.size > 0) yield writer.concat();
  yield Buffer.alloc(0);
}

/** Yields the verified blocks before the empty one. All readers share one buffer. */
async function* blocksIn(file: DiskFile): AsyncGenerator<ByteReader> {
  const fileSize = file.sizeSync();
  let buffer = Buffer.allocUnsafe(2 * BLOCK_BYTES);
  let position = 0;
  const read = async (size: number): Promise<void> => {
    if (size < 0 || size > fileSize - position)
      throw new MalformedError(`the file ends early, at byte ${fileSize}`);
    if (size > buffer.length) buffer = Buffer.allocUnsafe(size);
    if ((await file.read(buffer, 0, size, position)) !== size)
      throw new MalformedError('the file has shrunk');
    position += size;
  };
  for (;;) {
    await read(BLOCK_HEADER_BYTES);
    const size = buffer.readInt32BE(0);
    const checksum = buffer.readUInt32BE(4);
    await read(size);
    // Zeros in the middle of the file would look like the last block.
    if (crc32c(buffer, 0, size) !== checksum || (size === 0) !== (position === fileSize))
      throw new MalformedError(`the block before byte ${position} is corrupt`);
    if (size === 0) return;
    yield new ByteReader(buffer, 0, size);
  }
}

function readBasis(reader: ByteReader): SnapshotBasis {
  const version = reader.int8();
  if (version !== VERSION) throw new MalformedError(`the file has version ${version}, not ${VERSION}`);
  const topicId = reader.uuid();
  const positions: StoredPosition[] = [];
  for (let left = reader.int32(); left > 0; left--)
    positions.push({ offset: reader.int64(), lastEpoch: reader.int32(), logStartOffset: reader.int64() });
  return { topicId, positions };
}

function readRun(reader: ByteReader, table: SegmentTable): void {
  const topicId = reader.uuid();
  const entry = table.entryOf({ topicId, topic: reader.utf8(reader.int16()), partition: reader.int32() });
  const deletion = reader.int8();
  const segments: StoredSegment[] = [];
  for (let left = reader.int32(); left > 0; left--)
    segments.push(new StoredSegment(entry.partition, readSegment(reader, entry.partition)));
  entry.load(segments, deletion === NONE ? undefined : (deletion as PartitionDeletion));
}

function writeSegment(writer: ByteWriter, segment: RemoteSegment): void {
  writer.uuid(segment.id);
  writer.int64(segment.startOffset);
  writer.int64(segment.endOffset);
  writer.int64(segment.maxTimestamp);
  writer.int32(segment.sizeInBytes);
  const { epochs } = segment;
  writer.uvarint(epochs.length);
  for (const { epoch, startOffset } of epochs) {
    writer.int32(epoch);
    writer.int64(startOffset);
  }
  writer.bool(segment.isTxnIndexEmpty);
  writer.varint(segment.customMetadata?.length ?? NONE);
  if (segment.customMetadata !== null) writer.bytes(segment.customMetadata);
  writer.int32(segment.brokerId);
  writer.int64(segment.changedMs);
  writer.int8(segment.state);
}

function readSegment(reader: ByteReader, partition: TopicIdPartition): RemoteSegment {
  return {
    partition,
    id: uuidFromBytes(reader.buffer, reader.skip(16)),
    startOffset: reader.int64(),
    endOffset: reader.int64(),
    maxTimestamp: reader.int64(),
    sizeInBytes: reader.int32(),
    epochs: readEpochs(reader),
    isTxnIndexEmpty: reader.bool(),
    customMetadata: readCustomMetadata(reader),
    brokerId: reader.int32(),
    changedMs: reader.int64(),
    state: reader.int8() as SegmentState,
  };
}

function readEpochs(reader: ByteReader): EpochEntry[] {
  const count = reader.uvarint();
  if (count > reader.remaining) throw new MalformedError(`a segment has ${count} epochs`);
  // An array that grows by `push` reserves 17 slots.
  const epochs = new Array<EpochEntry>(count);
  for (let slot = 0; slot < count; slot++)
    epochs[slot] = { epoch: reader.int32(), startOffset: reader.int64() };
  return epochs;
}

function readCustomMetadata(reader: ByteReader): Buffer | null {
  const size = reader.varint();
  return size === NONE ? null : ownCopy(reader.view(size));
}
