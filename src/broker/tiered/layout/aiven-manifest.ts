import { ByteReader, MalformedError } from '../../../common/base/bytes/byte-reader.ts';
import { type Int64, parseInt64 } from '../../../common/base/int64.ts';
import { decompress } from '../../../common/compression/codecs.ts';
import { CompressionType } from '../../../common/compression/compression-type.ts';
import type { RemoteSegment } from '../remote-segment.ts';
import { INDEX_MAX_BYTES } from './segment-objects.ts';
import type { IndexKind } from './segment-store.ts';

/* The `.rsm-manifest` of Aiven's plug-in, version 1. Its reader refuses unknown fields, so it has none of ours. */

export const MANIFEST_MAX_BYTES = 4 * 1024 * 1024;
/** The size limit of a compressed chunk's content. The plug-in's manual advises 4 MiB. */
const CHUNK_MAX_BYTES = 128 * 1024 * 1024;
const CHUNKS_MAX = 1024 * 1024;
const INT32_MAX = 0x7fff_ffff;

/** The indexes in the order of the `.indexes` object, each with its name in the manifest. */
export const INDEX_NAMES: ReadonlyMap<IndexKind, string> = new Map([
  ['offsets', 'offset'],
  ['times', 'timestamp'],
  ['producerSnapshot', 'producerSnapshot'],
  ['leaderEpochs', 'leaderEpoch'],
  ['transactions', 'transaction'],
]);

export interface IndexPlace {
  readonly position: number;
  readonly size: number;
}

/** A `.log` object whose chunks are each compressed by zstd. */
export interface CompressedChunks {
  /** The size of each chunk but the last, before compression. */
  readonly chunkBytes: number;
  /** The position of each chunk in the object, and then the size of the object. */
  readonly positions: readonly number[];
}

export type SegmentDescription = Pick<
  RemoteSegment,
  'partition' | 'id' | 'startOffset' | 'endOffset' | 'maxTimestamp' | 'epochs' | 'brokerId' | 'changedMs'
>;

export interface Manifest {
  /** Before compression. */
  readonly sizeInBytes: number;
  readonly chunks: CompressedChunks | undefined;
  /** In the order of {@link INDEX_NAMES}. Only the transaction index may be missing. */
  readonly indexes: ReadonlyMap<IndexKind, IndexPlace>;
  /** Early versions of the plug-in did not write it. */
  readonly segment: SegmentDescription | undefined;
}

/** The manifest of a segment that is stored as it is. */
export function encodeManifest(
  segment: RemoteSegment,
  chunkBytes: number,
  indexes: Manifest['indexes'],
): Buffer {
  const { partition, id, sizeInBytes } = segment;
  const manifest = {
    version: '1',
    chunkIndex: {
      type: 'fixed',
      originalChunkSize: chunkBytes,
      originalFileSize: sizeInBytes,
      transformedChunkSize: chunkBytes,
      finalTransformedChunkSize: sizeInBytes === 0 ? 0 : ((sizeInBytes - 1) % chunkBytes) + 1,
    },
    segmentIndexes: Object.fromEntries(
      [...INDEX_NAMES].map(([kind, name]) => [name, indexes.get(kind) ?? null]),
    ),
    compression: false,
    remoteLogSegmentMetadata: {
      remoteLogSegmentId: {
        topicIdPartition: {
          topicId: partition.topicId,
          topicPartition: { topic: partition.topic, partition: partition.partition },
        },
        id,
      },
      startOffset: segment.startOffset,
      endOffset: segment.endOffset,
      maxTimestampMs: segment.maxTimestamp,
      brokerId: segment.brokerId,
      eventTimestampMs: segment.changedMs,
      segmentLeaderEpochs: Object.fromEntries(
        segment.epochs.map(({ epoch, startOffset }) => [epoch, startOffset]),
      ),
    },
  };
  return Buffer.from(
    JSON.stringify(manifest, (_, value) => (typeof value === 'bigint' ? JSON.rawJSON(String(value)) : value)),
  );
}

/** Returns 'encrypted' for a segment that cannot be read for that reason. Throws `MalformedError`. */
export function decodeManifest(bytes: Buffer): Manifest | 'encrypted' {
  let json: unknown;
  try {
    json = JSON.parse(bytes.toString(), (_, value, { source }) =>
      typeof value === 'number' ? (parseInt64(source!) ?? Number.NaN) : value,
    );
  } catch {
    throw new MalformedError('it is not JSON');
  }
  if (field(json, 'version') !== '1') throw new MalformedError('it is not a manifest of version 1');
  if (field(json, 'encryption') != null) return 'encrypted';
  const chunkIndex = field(json, 'chunkIndex');
  const sizeInBytes = count(chunkIndex, 'originalFileSize');
  const isCompressed = field(json, 'compression');
  if (
    field(chunkIndex, 'type') !== (isCompressed === true ? 'variable' : 'fixed') ||
    typeof isCompressed !== 'boolean'
  ) {
    throw new MalformedError('the type of its chunk index does not fit its compression');
  }
  const indexes = new Map<IndexKind, IndexPlace>();
  for (const [kind, name] of INDEX_NAMES) {
    const place = field(field(json, 'segmentIndexes'), name);
    if (place === null && kind === 'transactions') continue;
    indexes.set(kind, { position: count(place, 'position'), size: count(place, 'size', INDEX_MAX_BYTES) });
  }
  const described = field(json, 'remoteLogSegmentMetadata');
  return {
    sizeInBytes,
    chunks: isCompressed ? chunksOf(chunkIndex, sizeInBytes) : undefined,
    indexes,
    segment: described == null ? undefined : descriptionOf(described),
  };
}

function descriptionOf(json: unknown): SegmentDescription {
  const ids = field(json, 'remoteLogSegmentId');
  const topicIdPartition = field(ids, 'topicIdPartition');
  const topicPartition = field(topicIdPartition, 'topicPartition');
  const starts = field(json, 'segmentLeaderEpochs');
  const epochs = Object.keys(starts ?? {}).map(epoch => {
    if (!/^\d{1,10}$/.test(epoch)) throw new MalformedError('a leader epoch is not a number');
    return { epoch: Number(epoch), startOffset: integer(starts, epoch) };
  });
  return {
    partition: {
      topicId: text(topicIdPartition, 'topicId'),
      topic: text(topicPartition, 'topic'),
      partition: count(topicPartition, 'partition'),
    },
    id: text(ids, 'id'),
    startOffset: integer(json, 'startOffset'),
    endOffset: integer(json, 'endOffset'),
    maxTimestamp: integer(json, 'maxTimestampMs'),
    epochs: epochs.sort((a, b) => a.epoch - b.epoch),
    brokerId: Number(integer(json, 'brokerId')),
    changedMs: integer(json, 'eventTimestampMs'),
  };
}

/**
 * `transformedChunks` is base64 of zstd of the compressed sizes:
 *
 *     int32 count | int32 base | int8 width | (count - 1) x (size - base, in `width` bytes) | int32 last size
 *
 * A list of one size has only the count and that size.
 */
function chunksOf(chunkIndex: unknown, sizeInBytes: number): CompressedChunks {
  const chunkBytes = count(chunkIndex, 'originalChunkSize');
  if (chunkBytes === 0 || Math.min(chunkBytes, sizeInBytes) > CHUNK_MAX_BYTES) {
    throw new MalformedError(`its chunks must have 1 to ${CHUNK_MAX_BYTES} bytes`);
  }
  const packed = Buffer.from(text(chunkIndex, 'transformedChunks'), 'base64');
  const reader = new ByteReader(decompress(CompressionType.ZSTD, packed, 4 * CHUNKS_MAX + 13));
  const chunks = reader.int32();
  if (chunks > CHUNKS_MAX || (sizeInBytes > 0 && chunks !== Math.ceil(sizeInBytes / chunkBytes))) {
    throw new MalformedError('the number of its chunks does not fit the size of the segment');
  }
  const positions = [0];
  const add = (size: number): void => {
    if (size < 0 || size > 2 * chunkBytes + 1024)
      throw new MalformedError(`a chunk cannot have ${size} bytes`);
    positions.push(positions.at(-1)! + size);
  };
  if (chunks > 1) {
    const base = reader.int32();
    const width = reader.int8();
    if (width < 1 || width > 4) throw new MalformedError('the sizes of its chunks cannot be read');
    for (let chunk = 1; chunk < chunks; chunk++) add(base + reader.view(width).readUIntBE(0, width));
  }
  if (chunks > 0) add(reader.int32());
  return { chunkBytes, positions };
}

function field(json: unknown, name: string): unknown {
  const hasField = typeof json === 'object' && json !== null && Object.hasOwn(json, name);
  return hasField ? (json as Record<string, unknown>)[name] : undefined;
}

function text(json: unknown, name: string): string {
  const value = field(json, name);
  if (typeof value !== 'string') throw new MalformedError(`${name} is not a string`);
  return value;
}

function integer(json: unknown, name: string): Int64 {
  const value = field(json, name);
  if (typeof value !== 'bigint' && !Number.isInteger(value))
    throw new MalformedError(`${name} is not an integer`);
  return value as Int64;
}

function count(json: unknown, name: string, max = INT32_MAX): number {
  const value = integer(json, name);
  if (value < 0 || value > max) throw new MalformedError(`${name} is not between 0 and ${max}`);
  return value as number;
}
