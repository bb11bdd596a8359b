import { Gunzip, gzipSync } from 'fflate';
import { crc32 } from '../../../../src/common/base/bytes/crc32c.ts';
import { type CodecImplementation, corrupt, OutputBuffer } from '../../../../src/common/compression/codec.ts';

/** Deflate expands at most 1,032 times, so a slice of this size inflates to at most 258 KiB. */
const PORTABLE_SLICE_BYTES = 256;
const TRAILER_BYTES = 8;
const SMALLEST_GZIP_BYTES = 20;

/** A second gzip to compare the one of zlib with. fflate leaves the check of the trailers to us. */
export const portableGzip: CodecImplementation = {
  compress(input, level) {
    const output = gzipSync(input, level === undefined || level < 0 ? {} : { level: level as 0 | 9 });
    return Buffer.from(output.buffer, output.byteOffset, output.byteLength);
  },

  decompress(input, maxOutputBytes) {
    if (input.length < SMALLEST_GZIP_BYTES) throw corrupt('gzip', `${input.length} bytes are no gzip member`);
    const output = new OutputBuffer('gzip', input.length * 3, maxOutputBytes);
    let memberStart = 0;
    const checkTrailer = (end: number): void => {
      const member = output.buffer.subarray(memberStart, output.size);
      const trailer = end - TRAILER_BYTES;
      if (input.readUInt32LE(trailer) !== crc32(member)) throw corrupt('gzip', 'incorrect data check');
      if (input.readUInt32LE(trailer + 4) !== member.length) throw corrupt('gzip', 'incorrect length check');
      memberStart = output.size;
    };
    const gunzip = new Gunzip(chunk => output.append(chunk));
    gunzip.onmember = checkTrailer;
    try {
      for (let at = 0; at < input.length; at += PORTABLE_SLICE_BYTES) {
        const end = Math.min(input.length, at + PORTABLE_SLICE_BYTES);
        gunzip.push(input.subarray(at, end), end === input.length);
      }
      checkTrailer(input.length);
    } catch (error) {
      throw corrupt('gzip', error);
    }
    return output.result();
  },
};
