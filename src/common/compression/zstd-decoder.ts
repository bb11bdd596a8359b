import { OVERRUN_BYTES, PAGE_BYTES } from './wasm.ts';
import { blocksOf, type ZstdBlock, type ZstdFrame } from './zstd-frames.ts';
import {
  type Literals,
  literalsAt,
  REPEATED,
  readHuffmanTable,
  STORED,
  WITH_WEIGHTS,
} from './zstd-literals.ts';
import {
  BLOCK,
  createZstdLoops,
  DISTANCES,
  HUFFMAN,
  LITERAL_CODES,
  LITERALS,
  MATCH_CODES,
  OUTPUT,
  STATES,
} from './zstd-loops.ts';
import { LITERAL_BITS, MATCH_BITS, readSequencesHeader } from './zstd-sequences.ts';
import { type Distribution, demand, endMark, statesOf } from './zstd-tables.ts';

const MATCH_BYTES_MIN = 3;
const FIRST_DISTANCES = [1, 4, 8, 0];
const STREAM_SIZES_BYTES = 6;
const FOUR_STREAMS_LITERALS_MIN = 6;

/**
 * The portable zstd decoder (RFC 8878). The library's builds for WebAssembly and for Node accept literals and blocks that
 * the decoders of clients refuse, and to check these afterwards takes as long as decoding.
 */
export class ZstdDecoder {
  private readonly loops = createZstdLoops();
  private bytes = Buffer.from(this.loops.memory.buffer);
  private words = new Int32Array(this.loops.memory.buffer);
  /** The tables that earlier blocks of the frame have left. `huffmanLog` is 0 if there is no such table. */
  private tables: Distribution[] = [];
  private huffmanLog = 0;
  /** The tables whose states are in the memory. */
  private readonly loaded: Distribution[] = [];

  constructor() {
    this.writeCodes(LITERAL_CODES, LITERAL_BITS, 0);
    this.writeCodes(MATCH_CODES, MATCH_BITS, MATCH_BYTES_MIN);
  }

  /** The memory grows with the largest frame, and never shrinks. */
  get memoryBytes(): number {
    return this.bytes.length;
  }

  /**
   * Writes the content of `frame` to `output`. `keepsLimits` is false if a block or a match exceeds the frame's window.
   * Throws `MalformedError` if the frame is corrupt or does not fit.
   */
  decode(input: Buffer, frame: ZstdFrame, output: Buffer): { size: number; keepsLimits: boolean } {
    const end = OUTPUT + output.length;
    this.reserve(end + OVERRUN_BYTES);
    this.words.set(FIRST_DISTANCES, DISTANCES / 4);
    this.tables = [];
    this.huffmanLog = 0;
    let out = OUTPUT;
    let keepsLimits = true;
    for (const block of blocksOf(input, frame)) {
      const start = out;
      out =
        block.type === 'compressed'
          ? this.decodeBlock(input.subarray(block.start, block.end), frame.blockBytesMax, out, end)
          : this.copyBlock(input, block, out, end);
      demand(out >= 0, 'a block is corrupt or holds more than its frame allows');
      keepsLimits &&= out - start <= frame.blockBytesMax;
    }
    const size = out - OUTPUT;
    demand(size === (frame.contentSize ?? size), 'a frame holds less than it declares');
    if (frame.hasChecksum)
      demand(input.readInt32LE(frame.end - 4) === this.loops.checksum(out), 'a frame has a wrong checksum');
    this.bytes.copy(output, 0, OUTPUT, out);
    return { size, keepsLimits: keepsLimits && this.words[DISTANCES / 4 + 3]! <= frame.windowBytes };
  }

  private writeCodes(address: number, extraBits: readonly number[], shortest: number): void {
    let length = shortest;
    for (const [code, bits] of extraBits.entries()) {
      this.words[address / 4 + code] = (length << 8) | bits;
      length += 1 << bits;
    }
  }

  /** Only the pages that are written take physical memory. */
  private reserve(bytes: number): void {
    if (bytes <= this.bytes.length) return;
    const { memory } = this.loops;
    memory.grow(Math.ceil((bytes - this.bytes.length) / PAGE_BYTES));
    this.bytes = Buffer.from(memory.buffer);
    this.words = new Int32Array(memory.buffer);
  }

  private copyBlock(input: Buffer, { type, start, size }: ZstdBlock, out: number, end: number): number {
    if (size > end - out) return -1;
    if (type === 'stored') input.copy(this.bytes, out, start, start + size);
    else this.bytes.fill(input[start]!, out, out + size);
    return out + size;
  }

  private decodeBlock(block: Buffer, blockBytesMax: number, out: number, end: number): number {
    const literals = literalsAt(block, 0);
    if (Math.max(block.length, literals.count) > blockBytesMax || literals.end >= block.length) return -1;
    this.bytes.set(block, BLOCK);
    const literalsEnd = LITERALS + literals.count;
    if (literals.type === STORED) block.copy(this.bytes, LITERALS, literals.start, literals.end);
    else if (literals.type === REPEATED) this.bytes.fill(block[literals.start]!, LITERALS, literalsEnd);
    else this.decodeLiterals(block, literals);

    const { count, start } = readSequencesHeader(block, literals.end, this.tables);
    for (const [index, table] of this.tables.entries()) {
      if (table !== this.loaded[index]) statesOf(table, this.words.subarray(STATES[index]! / 4));
      this.loaded[index] = table;
    }
    const bit = BLOCK * 8 + (count === 0 ? block.length * 8 : endMark(block, start, block.length));
    const logs = this.tables.map(({ log }) => log);
    return this.loops.sequences(count, bit, (BLOCK + start) * 8, literalsEnd, out, end, ...logs);
  }

  private decodeLiterals(block: Buffer, { type, hasFourStreams, count, start, end }: Literals): void {
    let first = start;
    if (type === WITH_WEIGHTS)
      [this.huffmanLog, first] = readHuffmanTable(block, start, new Uint16Array(this.bytes.buffer, HUFFMAN));
    const log = this.huffmanLog;
    demand(log > 0, 'literals repeat a table that is not there');
    const starts = [hasFourStreams ? first + STREAM_SIZES_BYTES : first];
    if (hasFourStreams) {
      demand(
        count >= FOUR_STREAMS_LITERALS_MIN && starts[0]! < end,
        'literals are too short for four streams',
      );
      for (let n = 0; n < 3; n++) starts.push(starts[n]! + block.readUInt16LE(first + 2 * n));
    }
    let bits = starts.map((from, n) => BLOCK * 8 + endMark(block, from, starts[n + 1] ?? end));
    const share = Math.ceil(count / starts.length);
    // The processor follows four streams as fast as one. The last stream is the shortest.
    const done = hasFourStreams ? (count - 3 * share) & ~3 : 0;
    if (done > 0) bits = this.loops.fourStreams(share, done, log, ...bits);
    for (const [n, bit] of bits.entries()) {
      const out = LITERALS + n * share;
      const left = this.loops.oneStream(bit, out + done, Math.min(out + share, LITERALS + count), log);
      demand(left === (BLOCK + starts[n]!) * 8, 'a stream of literals does not end with its last literal');
    }
  }
}
