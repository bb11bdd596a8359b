import { corrupt } from './codec.ts';

const MAGIC = 0xfd2fb528;
const SKIPPABLE_MAGIC = 0x184d2a50;
export const BLOCK_BYTES_MAX = 128 * 1024;
const WINDOW_LOG_MAX = 27;
/** The largest window of the library on all processors. */
export const LIBRARY_WINDOW_LOG_MAX = 30;
const SINGLE_SEGMENT = 0x20;
/** Decoders before zstd 1.5.4 refuse a compressed block of fewer bytes, and one of {@link BLOCK_BYTES_MAX}. */
const COMPRESSED_BYTES_MIN = 3;

/** One frame of zstd-compressed bytes, as its headers tell. */
export interface ZstdFrame {
  /** In the input. */
  readonly start: number;
  /** Exclusive. */
  readonly end: number;
  /** The decompressed size that the frame declares; `undefined` if it declares none. */
  readonly contentSize: number | undefined;
  /** An upper bound on the decompressed size of the frame's blocks. */
  readonly outputBytesMax: number;
  /** How far back a match may reach. */
  readonly windowBytes: number;
  /** The most bytes that one block may hold, compressed or decompressed. */
  readonly blockBytesMax: number;
  /** The position of the first block's header. */
  readonly blocksStart: number;
  readonly compressedBlocks: number;
  readonly hasChecksum: boolean;
  /** Whether the headers of the frame and its blocks are within the limits of the clients' decoders. */
  readonly hasCommonHeaders: boolean;
}

const BLOCK_TYPES = ['stored', 'repeated', 'compressed'] as const;

export interface ZstdBlock {
  readonly type: (typeof BLOCK_TYPES)[number];
  /** The position behind the header. */
  readonly start: number;
  readonly end: number;
  /** The bytes from `start` to `end`, or how often the one byte there is repeated. */
  readonly size: number;
  readonly isLast: boolean;
}

function blockAt(input: Buffer, position: number): ZstdBlock {
  const start = position + 3;
  if (start > input.length) throw corrupt('zstd', 'a block is cut off');
  const header = input.readUIntLE(position, 3);
  const type = BLOCK_TYPES[(header >>> 1) & 3];
  const size = header >>> 3;
  if (type === undefined || size > BLOCK_BYTES_MAX)
    throw corrupt('zstd', 'a block has an unknown type or size');
  return { type, start, end: start + (type === 'repeated' ? 1 : size), size, isLast: (header & 1) !== 0 };
}

export function* blocksOf(input: Buffer, frame: ZstdFrame): Generator<ZstdBlock> {
  for (let block = blockAt(input, frame.blocksStart); ; block = blockAt(input, block.end)) {
    yield block;
    if (block.isLast) return;
  }
}

/**
 * Walks over the headers of frames and blocks, without decompressing, and so finds a bound of the output: a compressed
 * block holds 128 KiB at most, the others say what they hold. Skippable frames are left out. Throws `MalformedError`
 * for bytes that are cut off, follow no frame, or whose declared size their blocks cannot hold
 * (RFC 8878, section 3.1).
 */
export function zstdFrames(input: Buffer): ZstdFrame[] {
  const frames: ZstdFrame[] = [];
  let position = 0;
  while (position < input.length) {
    if (position + 8 > input.length) throw corrupt('zstd', 'a frame is cut off');
    const magic = input.readUInt32LE(position);
    if ((magic & 0xffff_fff0) >>> 0 === SKIPPABLE_MAGIC) {
      position += 8 + input.readUInt32LE(position + 4);
      if (position > input.length) throw corrupt('zstd', 'a frame is cut off');
      continue;
    }
    if (magic !== MAGIC) throw corrupt('zstd', 'the input is no frame');
    const frame = readFrame(input, position);
    frames.push(frame);
    position = frame.end;
  }
  return frames;
}

/** A copy of a frame with a window of at least `bytes`. A frame of a single segment has its content as its window. */
export function withWindow(input: Buffer, { start, end }: ZstdFrame, bytes: number): Buffer {
  const copy = Buffer.from(input.subarray(start, end));
  if ((copy[4]! & SINGLE_SEGMENT) === 0)
    copy[5] = (Math.min(Math.ceil(Math.log2(bytes)), LIBRARY_WINDOW_LOG_MAX) - 10) << 3;
  return copy;
}

function readFrame(input: Buffer, start: number): ZstdFrame {
  const descriptor = input[start + 4]!;
  const singleSegment = (descriptor & SINGLE_SEGMENT) !== 0;
  const hasChecksum = (descriptor & 0x04) !== 0;
  if ((descriptor & 0x08) !== 0) throw corrupt('zstd', 'a frame sets a reserved bit');
  if ((descriptor & 0x03) !== 0) throw corrupt('zstd', 'a frame needs a dictionary');
  const sizeCode = descriptor >>> 6;
  const sizeBytes = sizeCode === 0 ? (singleSegment ? 1 : 0) : 1 << sizeCode;
  let position = start + 5;
  if (position + (singleSegment ? 0 : 1) + sizeBytes > input.length)
    throw corrupt('zstd', 'a frame header is cut off');
  let windowBytes = 0;
  if (!singleSegment) {
    const window = input[position++]!;
    const windowLog = 10 + (window >>> 3);
    if (windowLog > WINDOW_LOG_MAX) throw corrupt('zstd', `a frame needs a window of 2^${windowLog} bytes`);
    windowBytes = 2 ** windowLog * (1 + (window & 7) / 8);
  }
  const contentSize = readContentSize(input, position, sizeBytes);
  position += sizeBytes;
  if (singleSegment) windowBytes = contentSize!;
  const blockBytesMax = Math.min(BLOCK_BYTES_MAX, windowBytes);

  const blocksStart = position;
  let compressedBlocks = 0;
  let hasCommonHeaders = windowBytes <= 2 ** WINDOW_LOG_MAX;
  let outputBytesMax = 0;
  for (let last = false; !last;) {
    const { type, size, end, isLast } = blockAt(input, position);
    last = isLast;
    if (type === 'compressed') compressedBlocks++;
    if (
      size > blockBytesMax ||
      (type === 'compressed' && (size < COMPRESSED_BYTES_MIN || size === BLOCK_BYTES_MAX))
    )
      hasCommonHeaders = false;
    position = end;
    outputBytesMax += type === 'compressed' ? blockBytesMax : size;
  }
  if (hasChecksum) position += 4;
  if (position > input.length) throw corrupt('zstd', 'a block is cut off');
  if (contentSize !== undefined && contentSize > outputBytesMax) {
    throw corrupt('zstd', `a frame declares ${contentSize} bytes, its blocks hold ${outputBytesMax} at most`);
  }
  return {
    start,
    end: position,
    contentSize,
    outputBytesMax,
    windowBytes,
    blockBytesMax,
    blocksStart,
    compressedBlocks,
    hasChecksum,
    hasCommonHeaders,
  };
}

function readContentSize(input: Buffer, position: number, sizeBytes: number): number | undefined {
  switch (sizeBytes) {
    case 0:
      return undefined;
    case 1:
      return input[position]!;
    case 2:
      return input.readUInt16LE(position) + 256;
    case 4:
      return input.readUInt32LE(position);
    default:
      return Number(input.readBigUInt64LE(position));
  }
}
