import { optionalFile } from './optional-module.ts';

/** The functions of src/native/addon.c. Ranges exclude their end, and are cut to the buffer. */
export interface Addon {
  /** Continues the checksum `before`. Absent if the processor has no instructions for it. */
  readonly crc32c?: (bytes: Uint8Array, start: number, end: number, before: number) => number;
  xxhash32(bytes: Uint8Array): number;
  /** Returns the size of the block, or 0 if it does not fit. Level 0 selects the fast compressor. */
  lz4Compress(input: Buffer, output: Buffer, level: number): number;
  /** Returns the size of the output, or a negative number if the block is corrupt or does not fit. */
  lz4Decompress(block: Buffer, output: Buffer, start: number, end: number): number;
  /** Returns the size of the frame. Throws if it does not fit. */
  zstdCompress(input: Buffer, output: Buffer, level: number): number;
  /** Returns the size of the output. Throws if the frame is corrupt or does not fit. */
  zstdDecompress(frame: Buffer, output: Buffer): number;
  /** Like `zstdDecompress`, but also checks the size of each block, and returns -1 instead of throwing. */
  zstdStream(frame: Buffer, output: Buffer): number;
  /**
   * See `native-batch-check.ts`. An empty `target` gets no bytes. Absent on Windows, and wherever `crc32c` is. An addon
   * that was built from older sources lacks it too, so a change of the numbers or the rules needs a new name.
   */
  readonly checkBatches?: (search: readonly number[], target: Buffer) => Promise<number[]>;
}

export const ADDON_PATH = `src/native/build/${process.platform}-${process.arch}.node`;

/** The native codecs and checksums. `undefined` if the build found no C compiler: then all codecs are portable. */
export const addon = optionalFile<Addon>(ADDON_PATH);
