import { type CheckingCodec, corrupt, OutputBuffer, tooLarge } from './codec.ts';
import { type Lz4BlockCodec, nativeLz4Blocks, portableLz4Blocks } from './lz4-block.ts';
import { endsProperly } from './lz4-block-end.ts';
import { xxhash32 } from './xxhash32.ts';

const MAGIC = 0x184d2204;
/** Version 01, independent blocks, no checksums, no content size. */
const FLAGS = 0x60;
const BLOCK_64_KIB = 0x40;
const BLOCK_BYTES = 64 * 1024;
const UNCOMPRESSED_BIT = 0x8000_0000;

const VERSION_MASK = 0xc0;
const VERSION_01 = 0x40;
const INDEPENDENT_BLOCKS = 0x20;
const BLOCK_CHECKSUM = 0x10;
const CONTENT_SIZE = 0x08;
const CONTENT_CHECKSUM = 0x04;
const RESERVED_OR_DICTIONARY = 0x03;

/**
 * Whether the header checksum counts the frame's magic, which it should not. Clients of the message format v0 write it
 * so, and readers of that format must not check it (KAFKA-3160).
 */
export type HeaderChecksum = 'standard' | 'with-magic';

export interface Lz4Codec extends CheckingCodec {
  compress(input: Buffer, level?: number, checksum?: HeaderChecksum): Buffer;
  decompress(input: Buffer, maxOutputBytes: number, scratch?: Buffer, checksum?: HeaderChecksum): Buffer;
}

/**
 *     magic uint32 | FLG | BD | content size uint64 (flag) | HC | (block size uint32 | block | checksum (flag))*
 *     | end mark uint32 = 0 | content checksum uint32 (flag)
 *
 * All little endian. Blocks are independent; the Java client refuses frames where they are not, so a broker that let
 * one in would store what consumers cannot read.
 */
function compressFrame(
  blocks: Lz4BlockCodec,
  input: Buffer,
  level?: number,
  checksum?: HeaderChecksum,
): Buffer {
  const count = Math.ceil(input.length / BLOCK_BYTES);
  // a block that does not shrink is stored as it is, but the block codec needs room to find that out
  const output = Buffer.allocUnsafeSlow(7 + input.length + count * 4 + Math.ceil(BLOCK_BYTES / 255) + 16 + 4);
  output.writeUInt32LE(MAGIC, 0);
  output[4] = FLAGS;
  output[5] = BLOCK_64_KIB;
  output[6] = headerChecksum(output, 0, 6, checksum);
  let next = 7;
  for (let at = 0; at < input.length; at += BLOCK_BYTES) {
    const block = input.subarray(at, Math.min(input.length, at + BLOCK_BYTES));
    const size = blocks.compress(block, output, next + 4, level);
    if (size > 0 && size < block.length) {
      output.writeUInt32LE(size, next);
      next += 4 + size;
    } else {
      output.writeUInt32LE(block.length + UNCOMPRESSED_BIT, next);
      block.copy(output, next + 4);
      next += 4 + block.length;
    }
  }
  output.writeUInt32LE(0, next);
  return output.subarray(0, next + 4);
}

function headerChecksum(
  frame: Buffer,
  start: number,
  end: number,
  checksum: HeaderChecksum | undefined,
): number {
  return (xxhash32(frame, checksum === 'with-magic' ? start : start + 4, end) >>> 8) & 0xff;
}

interface FrameHeader {
  readonly flags: number;
  readonly blockBytesMax: number;
  /** Where the first block starts. */
  readonly end: number;
}

function readHeader(input: Buffer, checksum: HeaderChecksum | undefined): FrameHeader {
  if (input.length < 7 || input.readUInt32LE(0) !== MAGIC) throw corrupt('lz4', 'the input is no frame');
  const flags = input[4]!;
  const descriptor = input[5]!;
  if ((flags & VERSION_MASK) !== VERSION_01) throw corrupt('lz4', 'the frame has an unknown version');
  if ((flags & RESERVED_OR_DICTIONARY) !== 0)
    throw corrupt('lz4', 'the frame sets reserved bits or a dictionary');
  if ((flags & INDEPENDENT_BLOCKS) === 0)
    throw corrupt('lz4', 'blocks that depend on each other are not supported');
  const sizeCode = descriptor >>> 4;
  if ((descriptor & 0x8f) !== 0 || sizeCode < 4) throw corrupt('lz4', 'the frame has an unknown block size');
  const end = (flags & CONTENT_SIZE) === 0 ? 6 : 14;
  if (input.length <= end) throw corrupt('lz4', 'the frame header is cut off');
  if (checksum !== 'with-magic' && input[end] !== headerChecksum(input, 0, end, checksum)) {
    throw corrupt('lz4', 'the frame header has a wrong checksum');
  }
  return { flags, blockBytesMax: 1 << (8 + sizeCode * 2), end: end + 1 };
}

/** An upper bound on the output of the frame's blocks that are present, so that one allocation is enough. */
function outputBound(input: Buffer, start: number, flags: number, blockBytesMax: number): number {
  const checksumBytes = (flags & BLOCK_CHECKSUM) === 0 ? 0 : 4;
  let bound = 0;
  for (let position = start; position + 4 <= input.length;) {
    const word = input.readUInt32LE(position);
    if (word === 0) break;
    const size = word & (UNCOMPRESSED_BIT - 1);
    bound += word >= UNCOMPRESSED_BIT ? Math.min(size, blockBytesMax) : Math.min(size * 255, blockBytesMax);
    position += 4 + size + checksumBytes;
  }
  return bound;
}

/** The content of a frame. */
interface Decompressed {
  readonly content: Buffer;
  /**
   * False if the frame has an empty block, at which the Java client stops; bytes after its end, which librdkafka
   * refuses; or a block whose end only some decoders accept.
   */
  readonly isCommon: boolean;
}

function decompressFrame(
  blocks: Lz4BlockCodec,
  input: Buffer,
  maxOutputBytes: number,
  scratch?: Buffer,
  checksum?: HeaderChecksum,
): Decompressed {
  const { flags, blockBytesMax, end } = readHeader(input, checksum);
  const output = new OutputBuffer(
    'lz4',
    outputBound(input, end, flags, blockBytesMax),
    maxOutputBytes,
    scratch,
  );
  let position = end;
  let isCommon = true;
  for (;;) {
    if (position + 4 > input.length) throw corrupt('lz4', 'the frame has no end mark');
    const word = input.readUInt32LE(position);
    position += 4;
    if (word === 0) break;
    const stored = word >= UNCOMPRESSED_BIT;
    const size = stored ? word - UNCOMPRESSED_BIT : word;
    if (size > blockBytesMax)
      throw corrupt('lz4', `a block of ${size} bytes in a frame of blocks of ${blockBytesMax}`);
    const blockEnd = position + size;
    const nextBlock = (flags & BLOCK_CHECKSUM) === 0 ? blockEnd : blockEnd + 4;
    if (nextBlock > input.length) throw corrupt('lz4', 'a block is cut off');
    const block = input.subarray(position, blockEnd);
    if (nextBlock !== blockEnd && input.readUInt32LE(blockEnd) !== blocks.checksum(block)) {
      throw corrupt('lz4', 'a block has a wrong checksum');
    }
    const start = output.size;
    if (stored) output.append(block);
    else decompressBlock(blocks, block, output, blockBytesMax, maxOutputBytes);
    isCommon &&= output.size > start;
    isCommon &&= stored || endsProperly(block, output.buffer, start, output.size);
    position = nextBlock;
  }
  const content = output.result();
  if ((flags & CONTENT_CHECKSUM) !== 0) {
    if (position + 4 > input.length) throw corrupt('lz4', 'the content checksum is cut off');
    if (input.readUInt32LE(position) !== blocks.checksum(content)) {
      throw corrupt('lz4', 'the content has a wrong checksum');
    }
    position += 4;
  }
  const declared = (flags & CONTENT_SIZE) === 0 ? output.size : Number(input.readBigUInt64LE(6));
  if (declared !== output.size)
    throw corrupt('lz4', `the frame declares ${declared} bytes and holds ${output.size}`);
  return { content, isCommon: isCommon && position === input.length };
}

function decompressBlock(
  blocks: Lz4BlockCodec,
  block: Buffer,
  output: OutputBuffer,
  blockBytesMax: number,
  maxOutputBytes: number,
): void {
  // a byte of a block stands for 255 bytes at most
  const bytesMax = Math.min(blockBytesMax, block.length * 255);
  output.reserve(bytesMax, true);
  const end = Math.min(output.buffer.length, output.size + bytesMax);
  const size = blocks.decompress(block, output.buffer, output.size, end);
  if (size >= 0) output.size += size;
  else if (end === maxOutputBytes && end < output.size + bytesMax) throw tooLarge('lz4', maxOutputBytes);
  else throw corrupt('lz4', 'a block is corrupt or holds more than its frame allows');
}

function lz4With(blocks: Lz4BlockCodec): Lz4Codec {
  return {
    compress: (input, level, checksum) => compressFrame(blocks, input, level, checksum),
    decompress: (input, maxOutputBytes, scratch, checksum) =>
      decompressFrame(blocks, input, maxOutputBytes, scratch, checksum).content,
    decompressCommon(input, maxOutputBytes, scratch) {
      const { content, isCommon } = decompressFrame(blocks, input, maxOutputBytes, scratch);
      return isCommon ? content : undefined;
    },
  };
}

export const portableLz4: Lz4Codec = lz4With(portableLz4Blocks);

/** `undefined` without the addon. */
export const nativeLz4: Lz4Codec | undefined = nativeLz4Blocks && lz4With(nativeLz4Blocks);
