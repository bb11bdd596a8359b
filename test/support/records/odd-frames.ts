import { deflateRawSync, deflateSync, gzipSync } from 'node:zlib';
import { crc32 } from '../../../src/common/base/bytes/crc32c.ts';
import type { CheckingCodec } from '../../../src/common/compression/codec.ts';
import { CompressionType } from '../../../src/common/compression/compression-type.ts';
import { nativeGzip } from '../../../src/common/compression/gzip.ts';
import { portableLz4Blocks } from '../../../src/common/compression/lz4-block.ts';
import { nativeLz4, portableLz4 } from '../../../src/common/compression/lz4-frame.ts';
import { loadNativeSnappy, portableSnappy } from '../../../src/common/compression/snappy.ts';
import { xxhash32 } from '../../../src/common/compression/xxhash32.ts';
import { nativeZstd, portableZstd } from '../../../src/common/compression/zstd.ts';
import { RECORD_BATCH_OVERHEAD } from '../../../src/common/record/record-batch.ts';
import { RecordBatchBuilder, writeBatchHeader } from '../../../src/common/record/record-batch-builder.ts';

/* Compressed bytes in forms that no usual client writes, built by hand. */

const present = (...codecs: (CheckingCodec | undefined)[]): CheckingCodec[] =>
  codecs.filter(codec => codec !== undefined);

/** Every implementation of each codec that this machine has. */
export const IMPLEMENTATIONS: ReadonlyMap<CompressionType, readonly CheckingCodec[]> = new Map([
  [CompressionType.GZIP, [nativeGzip]],
  [CompressionType.SNAPPY, present(portableSnappy, loadNativeSnappy())],
  [CompressionType.LZ4, present(portableLz4, nativeLz4)],
  [CompressionType.ZSTD, present(portableZstd, nativeZstd)],
]);

export const join = (...parts: Uint8Array[]): Buffer => Buffer.concat(parts);
const NOTHING = Buffer.alloc(0);

/** A number in little endian. */
export function le(value: number, size = 4): Buffer {
  return Buffer.from(Array.from({ length: size }, (_, index) => Math.floor(value / 256 ** index) % 256));
}

/** The bytes of one record. Its last byte, the number of headers, is a zero. */
export function recordOf(value: Buffer): Buffer {
  const builder = new RecordBatchBuilder({}, value.length + 100);
  builder.append({ timestamp: 0, key: null, value });
  return builder.build().subarray(RECORD_BATCH_OVERHEAD);
}

/** A batch around the compressed bytes of one record. */
export function batchAround(compression: CompressionType, payload: Buffer, baseOffset = 0): Buffer {
  const batch = join(Buffer.alloc(RECORD_BATCH_OVERHEAD), payload);
  const now = Date.now();
  const summary = { lastOffsetDelta: 0, baseTimestamp: now, maxTimestamp: now, count: 1 };
  writeBatchHeader(batch, { baseOffset, compression, partitionLeaderEpoch: 0 }, summary);
  return batch;
}

export const skippableFrame = (size: number): Buffer => join(le(0x184d2a50), le(size), Buffer.alloc(size));

export function lz4Header(flags = 0x60, sizeCode = 4, fields: Buffer = NOTHING): Buffer {
  const descriptor = join(Buffer.of(flags, sizeCode << 4), fields);
  return join(le(0x184d2204), descriptor, Buffer.of(xxhash32(descriptor) >>> 8));
}

export const lz4Stored = (bytes: Buffer): Buffer => join(le(bytes.length + 2 ** 31), bytes);

/** A compressed block of zeros: one literal, matches of the given lengths, and the last literals. */
export function lz4Zeros(matches: readonly number[], lastLiterals: number, distance = 1): Buffer {
  const sequences = matches.map((length, index) => {
    const rest = length - 19;
    const more = rest < 0 ? NOTHING : join(Buffer.alloc(Math.floor(rest / 255), 255), Buffer.of(rest % 255));
    const token = Math.min(15, length - 4);
    return join(index === 0 ? Buffer.of(16 + token, 0) : Buffer.of(token), le(distance, 2), more);
  });
  const block = join(...sequences, Buffer.of(lastLiterals << 4), Buffer.alloc(lastLiterals));
  return join(le(block.length), block);
}

/** The header of a frame with a window of 2^`log` bytes and `eighths` of that more. */
export function zstdHeader(log: number, eighths = 0, contentSize?: number): Buffer {
  const window = ((log - 10) << 3) | eighths;
  const size = contentSize === undefined ? NOTHING : le(contentSize);
  return join(le(0xfd2fb528), Buffer.of(size.length === 0 ? 0 : 0x80, window), size);
}

export const zstdRaw = (bytes: Buffer, isLast = false): Buffer =>
  join(le(bytes.length * 8 + +isLast, 3), bytes);

/** A compressed block of a literal zero and one match of 515 bytes or more. */
export function zstdMatch(length: number, distance = 1, isLast = false): Buffer {
  const lengthBits = Math.floor(Math.log2(length - 3));
  const offsetBits = Math.floor(Math.log2(distance + 3));
  const bits = (distance + 3) * 2 ** lengthBits + (length - 3 - 2 ** lengthBits);
  const stream = le(bits, Math.floor((offsetBits + lengthBits) / 8) + 1);
  const block = join(Buffer.of(8, 0, 1, 0x54, 1, offsetBits, 36 + lengthBits), stream);
  return join(le(block.length * 8 + 4 + +isLast, 3), block);
}

/** The blocks that the library makes of `plain`, without the frame's header. */
export function zstdBlocks(plain: Buffer, level = 3): Buffer {
  const frame = portableZstd.compress(plain, level);
  const descriptor = frame[4]!;
  return frame.subarray(5 + (descriptor & 0x20 ? 0 : 1) + (1 << (descriptor >> 6)));
}

export const XERIAL_HEADER = portableSnappy.compress(NOTHING);
export const xerialBlocks = (plain: Buffer): Buffer => portableSnappy.compress(plain).subarray(16);

/** Draws records, and compresses them in odd ways. The same seed gives the same bytes. */
export class OddFrames {
  private state: number;

  constructor(seed: number) {
    this.state = seed;
  }

  /** A whole number from 0 to `end` (exclusive). */
  below(end: number): number {
    this.state = (this.state + 0x9e3779b9) | 0;
    const mixed = Math.imul(this.state ^ (this.state >>> 16), 0x21f0aaad);
    const more = Math.imul(mixed ^ (mixed >>> 15), 0x735a2d97);
    return ((more ^ (more >>> 15)) >>> 0) % end;
  }

  /** Words, noise, and repeats of earlier bytes at any distance. */
  value(size: number): Buffer {
    const bytes = Buffer.alloc(size);
    const alphabet = this.pick(4, 26, 256);
    const runMax = this.pick(12, 40, 3000);
    for (let at = 0; at < size;) {
      const end = Math.min(size, at + 1 + this.below(runMax));
      const distance = this.chance(2) ? 0 : this.below(at + 1);
      for (; at < end; at++) bytes[at] = distance === 0 ? 97 + this.below(alphabet) : bytes[at - distance]!;
    }
    return bytes;
  }

  next(type: CompressionType): Buffer {
    const value = this.value(this.below(this.pick(20, 300, 300, 5_000, 5_000, 70_000, 300_000)));
    const payload = this.build(type, value);
    if (this.chance(5))
      payload[payload.length - 1 - this.below(this.pick(payload.length, 12))]! ^= 1 << this.below(8);
    const trailing = this.chance(8)
      ? this.pick(Buffer.of(0), le(0), skippableFrame(3), payload.subarray(-8))
      : NOTHING;
    return join(this.chance(30) ? skippableFrame(0) : NOTHING, payload, trailing);
  }

  private build(type: CompressionType, value: Buffer): Buffer {
    if (type === CompressionType.GZIP)
      return join(...this.pieces(recordOf(value)).map(each => this.gzip(each)));
    if (type === CompressionType.SNAPPY) return this.snappy(recordOf(value));
    if (type === CompressionType.LZ4)
      return this.chance(2) ? this.lz4(recordOf(value)) : this.lz4Ending(value);
    if (this.chance(3)) return this.zstdByHand(value);
    return join(...this.pieces(recordOf(value)).map(each => this.zstd(each)));
  }

  private gzip(plain: Buffer): Buffer {
    if (this.chance(20)) return deflateSync(plain);
    if (this.chance(3)) return gzipSync(plain);
    const flags = this.below(this.pick(32, 32, 256));
    const header = join(
      Buffer.of(0x1f, 0x8b, 8, flags, 0, 0, 0, 0, 0, 3),
      flags & 4 ? Buffer.of(2, 0, 0, 1) : NOTHING,
      ...[8, 16].map(flag => (flags & flag ? Buffer.from('name\0') : NOTHING)),
    );
    const emptyBlocks = Buffer.alloc(this.pick(0, 0, 5, 20_000), '000000ffff', 'hex');
    const options = { level: this.below(10), ...(this.chance(10) && { dictionary: plain }) };
    const body = join(emptyBlocks, deflateRawSync(plain, options));
    return join(header, flags & 2 ? le(crc32(header), 2) : NOTHING, body, le(crc32(plain)), le(plain.length));
  }

  private snappy(plain: Buffer): Buffer {
    if (this.chance(3)) {
      // One raw block with one literal. The size may take more bytes than it needs.
      const last = this.pick(2, 3, 4);
      const size = Array.from(
        { length: last + 1 },
        (_, at) => ((plain.length >>> (7 * at)) & 127) | (at < last ? 128 : 0),
      );
      const lengthBytes = this.pick(3, 4);
      return join(Buffer.of(...size, (59 + lengthBytes) << 2), le(plain.length - 1, lengthBytes), plain);
    }
    const header = Buffer.from(XERIAL_HEADER);
    if (this.chance(4)) header.writeInt32BE(this.pick(0, 2, -1, 1 << 24), this.pick(8, 12));
    const between = () => this.pick(NOTHING, NOTHING, NOTHING, header, le(0), Buffer.of(0, 0, 0, 1, 0));
    return join(header, ...this.pieces(plain).flatMap(each => [xerialBlocks(each), between()]));
  }

  private lz4(plain: Buffer): Buffer {
    const flags = (this.chance(10) ? 0x40 : 0x60) | (this.below(8) << 2) | +this.chance(20);
    const size = flags & 8 ? le(this.chance(8) ? this.pick(0, plain.length + 1) : plain.length, 8) : NOTHING;
    const blocks = this.pieces(plain).flatMap(piece => {
      const room = Buffer.alloc(piece.length * 2 + 32);
      const block = room.subarray(0, portableLz4Blocks.compress(piece, room, 0, undefined));
      const framed = this.chance(2) ? lz4Stored(piece) : join(le(block.length), block);
      return flags & 16 ? [framed, le(xxhash32(framed.subarray(4)))] : [framed];
    });
    const header = lz4Header(flags, 4 + this.below(4), join(size, flags & 1 ? le(7) : NOTHING));
    return join(header, ...blocks, le(0), flags & 4 ? le(xxhash32(plain)) : NOTHING);
  }

  /** A frame whose last block ends near the limits of the format. */
  private lz4Ending(value: Buffer): Buffer {
    const lastLiterals = this.below(10);
    const lastMatch = this.pick(4, 5, 6, 7, 18, 19, 274, 600);
    const size = this.chance(2) ? 65_536 - this.below(14) : 700 + this.below(100);
    const plain = recordOf(join(value.subarray(0, 60_000), Buffer.alloc(size)));
    const block = lz4Zeros([size - 1 - lastMatch - lastLiterals, lastMatch], lastLiterals, +!this.chance(6));
    return join(lz4Header(), lz4Stored(plain.subarray(0, -size)), block, le(0));
  }

  private zstd(plain: Buffer): Buffer {
    if (this.chance(4)) return portableZstd.compress(plain, this.pick(-5, 1, 3, 9));
    return join(this.zstdStart(plain), zstdBlocks(plain, this.pick(-5, 1, 3, 9, 16)));
  }

  /** A frame with blocks and distances near the limits that its window sets. */
  private zstdByHand(value: Buffer): Buffer {
    const log = this.pick(10, 12, 16, 17);
    const limit = 2 ** log;
    const lengths = Array.from({ length: 1 + this.below(4) }, () =>
      this.pick(600, limit - 1, limit - 1, limit),
    );
    const zeros = lengths.reduce((sum, length) => sum + length + 1, 0);
    const plain = recordOf(join(value.subarray(0, 1000), Buffer.alloc(zeros)));
    const blocks = lengths.map((length, at) => zstdMatch(length, at < 2 ? 1 : limit - 2 + this.below(4)));
    const header = zstdHeader(log, 0, this.chance(2) ? plain.length : undefined);
    return join(header, zstdRaw(plain.subarray(0, -zeros)), ...blocks, zstdRaw(NOTHING, true));
  }

  private zstdStart(plain: Buffer): Buffer {
    if (this.chance(20)) return join(le(0xfd2fb528), Buffer.of(1, 88, this.below(2)));
    const log = this.pick(10, 12, 16, 17, 17, 17, 18, 21, 27, 28);
    return zstdHeader(log, this.pick(0, 0, 1, 7), this.chance(2) ? plain.length : undefined);
  }

  /** Cuts `plain` into up to three pieces, which may be empty. */
  private pieces(plain: Buffer): Buffer[] {
    if (this.chance(2)) return [plain];
    const cuts = [0, 1].map(() =>
      this.pick(0, plain.length, this.below(plain.length), this.below(plain.length)),
    );
    const [first, second] = cuts.sort((a, b) => a - b);
    return [plain.subarray(0, first), plain.subarray(first, second), plain.subarray(second)];
  }

  private chance(oneIn: number): boolean {
    return this.below(oneIn) === 0;
  }

  private pick<T>(...choices: T[]): T {
    return choices[this.below(choices.length)]!;
  }
}
