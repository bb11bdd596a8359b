import { crc32 as zlibCrc32 } from 'node:zlib';
import { addon } from '../addon.ts';
import { requiredModule } from '../optional-module.ts';

/** CRC-32C without the addon. */
export function loadPortableCrc32c(): (
  bytes: Uint8Array,
  start: number,
  end: number,
  before: number,
) => number {
  const { buf } = requiredModule<{ buf(bytes: Uint8Array, before: number): number }>('crc-32/crc32c');
  return (bytes, start, end, before) => buf(bytes.subarray(start, end), before) >>> 0;
}

const castagnoli = addon?.crc32c ?? loadPortableCrc32c();

/** CRC-32C (Castagnoli) of the bytes from `start` to `end` (exclusive), unsigned: the checksum of a v2 batch. */
export function crc32c(bytes: Uint8Array, start = 0, end: number = bytes.length): number {
  return castagnoli(bytes, start, end, 0);
}

/** The CRC-32C of earlier bytes, which have the checksum `before`, followed by `bytes`. No bytes have the checksum 0. */
export function continueCrc32c(before: number, bytes: Uint8Array): number {
  return castagnoli(bytes, 0, bytes.length, before);
}

/** CRC-32 (IEEE) of the bytes from `start` to `end` (exclusive), unsigned: the checksum of a v0 or v1 message. */
export function crc32(bytes: Uint8Array, start = 0, end: number = bytes.length): number {
  return zlibCrc32(bytes.subarray(start, end));
}
