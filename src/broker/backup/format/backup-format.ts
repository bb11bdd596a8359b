import { ByteReader, MalformedError } from '../../../common/base/bytes/byte-reader.ts';
import { ByteWriter } from '../../../common/base/bytes/byte-writer.ts';
import { crc32c } from '../../../common/base/bytes/crc32c.ts';
import type { Offset } from '../../../common/base/int64.ts';
import { codecOf } from '../../../common/protocol/codec.ts';
import { array, f, type Infer, message, struct } from '../../../common/protocol/schema.ts';

/*
 * A backup has three kinds of objects. Manifests and metadata have this frame:
 *
 *     0 magic "ODBK" | 4 version int16 = 0 | 6 body | CRC-32C of all bytes before it, uint32
 *
 * The body of a manifest is a ManifestHead, and then one PartitionEntry after the other. For the body of the metadata
 * see backup-key.ts. An object of records has only record batches: the manifest has their places and checksums.
 */

const MAGIC = Buffer.from('ODBK', 'latin1');
const VERSION = 0;
const HEAD_BYTES = 6;
const CRC_BYTES = 4;
const FORM = { kind: 'data', versions: '0', flexible: '0+' } as const;

/** The largest object that is read. A piece can hold one batch of any size that a broker accepts. */
export const OBJECT_MAX_BYTES = 0x7fff_ffff;

/** The `level` of a piece that has an object to itself, and is never merged with others. */
export const SEALED = 127;

const ManifestHead = message('ManifestHead', FORM, {
  /** The broker's wall clock when it read the high watermarks. */
  capturedMs: f('float64', '0+'),
  intervalMs: f('int32', '0+'),
  /** The offset of the metadata log that the broker had read by then. */
  metadataOffset: f('int64', '0+'),
  /** The object with the metadata as of that offset. */
  metadataObject: f('string', '0+'),
  /** The broker's `backup.history.ms`, `backup.keep.daily` and `backup.keep.weekly`; -1 if they are not known. */
  historyMs: f('float64', '0+', { default: -1, tag: 20, tagged: '0+' }),
  keepDaily: f('int32', '0+', { default: -1, tag: 21, tagged: '0+' }),
  keepWeekly: f('int32', '0+', { default: -1, tag: 22, tagged: '0+' }),
});

const PartitionEntry = message('PartitionEntry', FORM, {
  topicId: f('uuid', '0+'),
  partition: f('int32', '0+'),
  /** The epoch of the leader that wrote this entry. A restore takes each partition's entry with the highest epoch. */
  leaderEpoch: f('int32', '0+'),
  /** The leader's wall clock when `endOffset` was the high watermark. */
  capturedMs: f('float64', '0+'),
  /** The topic is in `backup.exclude.topics`. The entry has no pieces. */
  isLeftOut: f('bool', '0+'),
  /** The log has recent transactional producers. */
  isTransactional: f('bool', '0+'),
  logStartOffset: f('int64', '0+'),
  /** The records below this offset are in remote segments. The pieces have all later ones, and may begin earlier. */
  baseOffset: f('int64', '0+'),
  /** Exclusive. */
  endOffset: f('int64', '0+'),
  epochs: f(array(struct('Epoch', { epoch: f('int32', '0+'), startOffset: f('int64', '0+') })), '0+'),
  /** In order. Each piece has the whole batches from the end of the one before up to its own `endOffset`. */
  pieces: f(
    array(
      struct('Piece', {
        object: f('string', '0+'),
        position: f('int32', '0+'),
        sizeInBytes: f('int32', '0+'),
        crc: f('uint32', '0+'),
        startOffset: f('int64', '0+'),
        endOffset: f('int64', '0+'),
        capturedMs: f('float64', '0+'),
        /** How often small pieces were merged to make this one, or {@link SEALED}. */
        level: f('int8', '0+'),
      }),
    ),
    '0+',
  ),
  /**
   * Records below this offset may have replaced records that the pieces lack, so a restore must not lack or undo them.
   * It is 0 if compaction has not touched the pieces, and -1 if that is not known.
   */
  cleanedTo: f('int64', '0+', { default: -1, tag: 0, tagged: '0+' }),
  /** The log starts before the recent calls of DeleteRecords, lowest first. See earlier-starts.ts. */
  earlierStarts: f(
    array(struct('EarlierStart', { offset: f('int64', '0+'), untilMs: f('float64', '0+') })),
    '0+',
    { tag: 1, tagged: '0+' },
  ),
  /** The pieces have no record that a later one below this offset replaces. */
  cleanOffset: f('int64', '0+', { tag: 2, tagged: '0+' }),
  /** The pieces were read when the log had lost its expired tombstones and markers below this offset. */
  removedOffset: f('int64', '0+', { tag: 3, tagged: '0+' }),
  /** The finished remote segments of the log; `null` if they are not known. See named-segments.ts. */
  segmentIds: f(array('uuid'), '0+', { nullable: '0+', default: null, tag: 10, tagged: '0+' }),
  /** The offset after the last of these segments; -1 if there is none. */
  tieredEndOffset: f('int64', '0+', { default: -1, tag: 11, tagged: '0+' }),
  /** The end of the leader's log when its epoch began; -1 if it is not known. */
  epochStartOffset: f('int64', '0+', { default: -1, tag: 12, tagged: '0+' }),
  /** The entries of earlier leaders whose records this log lacks, and that have got their pin. See entry-losses.ts. */
  pinnedLosses: f(
    array(struct('PinnedLoss', { leaderEpoch: f('int32', '0+'), endOffset: f('int64', '0+') })),
    '0+',
    { tag: 13, tagged: '0+' },
  ),
});

export type ManifestHead = Readonly<Infer<typeof ManifestHead>>;
/** The backup of one partition. */
export type PartitionEntry = Readonly<Infer<typeof PartitionEntry>>;
export type Piece = Readonly<PartitionEntry['pieces'][number]>;

/** All that one broker has backed up, as of one round. It needs no earlier manifest. */
export interface Manifest extends ManifestHead {
  readonly entries: readonly PartitionEntry[];
}

type EntryId = Pick<PartitionEntry, 'topicId' | 'partition'>;

/** The key of a partition in maps. */
export function entryKey({ topicId, partition }: EntryId): string {
  return `${topicId}:${partition}`;
}

/**
 * The entry of a partition whose first upload has failed. A restore would take a partition without any entry for a new
 * and empty one. Every real entry has a higher leader epoch, and replaces this one.
 */
export function failedEntry({ topicId, partition }: EntryId): PartitionEntry {
  const empty = { logStartOffset: 0, baseOffset: 0, endOffset: 0, epochs: [], pieces: [] };
  return {
    topicId,
    partition,
    leaderEpoch: -1,
    capturedMs: 0,
    isLeftOut: false,
    isTransactional: false,
    cleanedTo: 0,
    cleanOffset: 0,
    removedOffset: 0,
    earlierStarts: [],
    segmentIds: null,
    tieredEndOffset: -1,
    epochStartOffset: -1,
    pinnedLosses: [],
    ...empty,
  };
}

/** Returns `undefined` for a {@link failedEntry}. */
export function realEntry(entry: PartitionEntry | undefined): PartitionEntry | undefined {
  return entry?.leaderEpoch === -1 ? undefined : entry;
}

export function sizeOfPieces(pieces: readonly Piece[]): number {
  return pieces.reduce((sum, { sizeInBytes }) => sum + sizeInBytes, 0);
}

/** Removes the objects that `entries` name from `names`. A set of all named objects would grow with the records. */
export async function removeNamed(
  names: Set<string> | Map<string, unknown>,
  entries: Iterable<PartitionEntry>,
  pause?: () => Promise<void>,
): Promise<void> {
  for (const { pieces } of entries) {
    if (names.size === 0) return;
    for (const { object } of pieces) names.delete(object);
    await pause?.();
  }
}

export function framed(body: readonly Buffer[]): Buffer {
  const bytes = Buffer.concat([MAGIC, Buffer.from([0, VERSION]), ...body, Buffer.alloc(CRC_BYTES)]);
  const end = bytes.length - CRC_BYTES;
  bytes.writeUInt32BE(crc32c(bytes, 0, end), end);
  return bytes;
}

/** Whether an object begins as a manifest or the metadata does. No offset of a batch is that high. */
export function isFramed(bytes: Buffer): boolean {
  return bytes.subarray(0, MAGIC.length).equals(MAGIC);
}

/** Returns the body of a frame. Throws `MalformedError`. */
export function unframed(bytes: Buffer): Buffer {
  const end = bytes.length - CRC_BYTES;
  if (end < HEAD_BYTES || !isFramed(bytes))
    throw new MalformedError('it does not begin like an object of a backup');
  if (bytes.readUInt32BE(end) !== crc32c(bytes, 0, end)) throw new MalformedError('its checksum is wrong');
  const version = bytes.readInt16BE(MAGIC.length);
  if (version !== VERSION)
    throw new MalformedError(`it has version ${version}, which only a later Odradek can read`);
  return bytes.subarray(HEAD_BYTES, end);
}

/** `pause` is awaited after each entry, so that a large manifest does not hold up the event loop. */
export async function encodeManifest(manifest: Manifest, pause: () => Promise<void>): Promise<Buffer> {
  const writer = new ByteWriter(4096);
  codecOf(ManifestHead, VERSION).encode(writer, manifest);
  for (const entry of manifest.entries) {
    codecOf(PartitionEntry, VERSION).encode(writer, entry);
    await pause();
  }
  return framed(writer.chunks());
}

/** Rejects with `MalformedError`. `pause` is awaited after each entry. */
export async function decodeManifest(bytes: Buffer, pause: () => Promise<void>): Promise<Manifest> {
  const reader = new ByteReader(unframed(bytes));
  const head = codecOf(ManifestHead, VERSION).decode(reader);
  if (!isObjectName(head.metadataObject) || !isTime(head.capturedMs))
    throw new MalformedError('its head is invalid');
  const entries: PartitionEntry[] = [];
  while (reader.remaining > 0) {
    const entry = codecOf(PartitionEntry, VERSION).decode(reader);
    if (!isSound(entry)) throw new MalformedError(`its entry for ${entryKey(entry)} is invalid`);
    entries.push(entry);
    await pause();
  }
  return { ...head, entries };
}

/** An object's name has three numbers: the broker, its round, and a serial number or the time of a manifest. */
export function isObjectName(name: string): boolean {
  return /^\d{1,10}-\d{1,15}-\d{1,15}$/.test(name);
}

function isTime(ms: number): boolean {
  return Number.isInteger(ms) && ms >= 0 && ms < 1e15;
}

function isSound({ logStartOffset, baseOffset, endOffset, capturedMs, pieces }: PartitionEntry): boolean {
  if (!(logStartOffset >= 0 && logStartOffset <= baseOffset && baseOffset <= endOffset && isTime(capturedMs)))
    return false;
  let next: Offset = 0;
  for (const piece of pieces) {
    const isPlaced = isObjectName(piece.object) && piece.position >= 0 && piece.sizeInBytes > 0;
    if (!isPlaced || piece.startOffset < next || piece.endOffset <= piece.startOffset) return false;
    next = piece.endOffset;
  }
  return next <= endOffset;
}
