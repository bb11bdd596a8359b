import { COPY, copyMatch, failIf, integers, OVERRUN_BYTES, wasmModule } from './wasm.ts';
import { BLOCK_BYTES_MAX } from './zstd-frames.ts';

/*
 * The inner loops of the portable zstd decoder. Streams are read backwards, and positions in them count bits from the
 * start of the memory. The constants below are the addresses of the memory's parts.
 */

/** Three tables of up to 512 states, as `statesOf` writes them: for literal lengths, offsets and match lengths. */
export const STATES = [0, 2048, 4096] as const;
/** An int32 for each code of a length: the number of its extra bits in the lowest byte, then its shortest length. */
export const LITERAL_CODES = 6144;
export const MATCH_CODES = 6400;
/** Four int32 that last from block to block: the three latest distances, and the largest. */
export const DISTANCES = 6656;
/** A uint16 for each value of the next bits: the length of its Huffman code in the lower byte, then the literal. */
export const HUFFMAN = 8192;
export const LITERALS = 16_384;
/** A corrupt stream of literals is read for up to 192 KiB before its start, which must still be in the memory. */
export const BLOCK = 2 * BLOCK_BYTES_MAX;
export const OUTPUT = BLOCK + BLOCK_BYTES_MAX + 2 * OVERRUN_BYTES;

export interface ZstdLoops {
  /** Decodes literals to the addresses from `out` to `end`. Returns the position in the stream after them. */
  oneStream(bit: number, out: number, end: number, log: number): number;
  /** Decodes the first `count` literals, a multiple of 4, of four streams. Returns the four positions after them. */
  fourStreams(quarter: number, count: number, log: number, ...bits: number[]): number[];
  /**
   * Executes `count` sequences, and appends the remaining literals. Returns the address after the output, or -1 if the
   * block is corrupt or its output would pass `end`. `logs` are the sizes of the three tables.
   */
  sequences(
    count: number,
    bit: number,
    firstBit: number,
    literalsEnd: number,
    out: number,
    end: number,
    ...logs: number[]
  ): number;
  /** The lower half of XXH64 of the output up to `end`, signed. */
  checksum(end: number): number;
}

const four = (text: (index: number) => string): string => [0, 1, 2, 3].map(text).join('\n');

/** Loads at least 56 bits below the position `bit` into the top of `%word`. */
const loadWord = (bit: string): string => `
  (local.set $word (i64.shl
    (i64.load (i32.sub (i32.shr_u %${bit} #3) #7))
    (i64.extend_i32_u (i32.sub #8 (i32.and %${bit} #7)))))`;

const decodeLiteral = (bit: string, offset: number): string => `
  (local.set $entry (i32.load16_u offset=${HUFFMAN} (i32.shl (i32.wrap_i64 (i64.shr_u %word %shift)) #1)))
  (i32.store8 offset=${offset} %out (i32.shr_u %entry #8))
  (local.set $word (i64.shl %word (i64.extend_i32_u %entry)))
  (local.set $${bit} (i32.sub %${bit} (i32.and %entry #255)))`;

const LITERAL_LOCALS = `(local $entry i32) (local $word i64) (local $shift i64)
  (local.set $shift (i64.extend_i32_u (i32.sub #64 %log)))`;

const LITERAL_LOOPS = `
(func (export "oneStream") ${integers('param', 'bit out end log')} (result i32) ${LITERAL_LOCALS}
  (loop $next (if (i32.lt_u %out %end) (then
    ${loadWord('bit')}
    ${decodeLiteral('bit', 0)}
    (%out += #1)
    (br $next))))
  %bit)

(func (export "fourStreams") ${integers('param', 'quarter count log bit0 bit1 bit2 bit3')} (result i32 i32 i32 i32)
  ${integers('local', 'done out')} ${LITERAL_LOCALS}
  (loop $next (if (i32.lt_u %done %count) (then
    (local.set $out %done)
    ${four(n => `${loadWord(`bit${n}`)} ${four(at => decodeLiteral(`bit${n}`, LITERALS + at))} (%out += %quarter)`)}
    (%done += #4)
    (br $next))))
  %bit0 %bit1 %bit2 %bit3)`;

/** The value of the next `bits` bits, at most 31. */
const take = (bits: string): string => `
  (i32.and
    (i32.wrap_i64 (i64.shr_u
      (i64.load (i32.shr_u (local.tee $bit (i32.sub %bit (local.tee $bits ${bits}))) #3))
      (i64.extend_i32_u (i32.and %bit #7))))
    (i32.sub (i32.shl #1 %bits) #1))`;

const takeLength = (name: string, state: string, codes: number): string => `
  (local.set $code (i32.load offset=${codes} (i32.shl (i32.and ${state} #255) #2)))
  (local.set $${name} (i32.shr_u %code #8))
  (if (i32.and %code #255) (then (local.set $${name} (i32.add %${name} ${take('(i32.and %code #255)')}))))`;

const setState = (n: number, index: string): string =>
  `(local.set $state${n} (i32.load offset=${STATES[n]} (i32.shl ${index} #2)))`;

const nextState = (n: number): string =>
  setState(n, `(i32.add (i32.shr_u %state${n} #16) ${take(`(i32.and (i32.shr_u %state${n} #8) #255)`)})`);

const KEPT = ['distance', 'second', 'third', 'farthest'];

/** RFC 8878, sections 3.1.1.3.2.1 and 3.1.1.4. */
const SEQUENCE_LOOP = `
(func (export "sequences") ${integers('param', 'count bit firstBit literalsEnd out end log0 log1 log2')} (result i32)
  ${integers('local', `state0 state1 state2 bits code value length matchLength literals from stop ${KEPT.join(' ')}`)}
  ${four(n => `(local.set $${KEPT[n]} (i32.load #${DISTANCES + 4 * n}))`)}
  (local.set $literals #${LITERALS})
  (if %count (then
    ${[0, 1, 2].map(n => setState(n, take(`%log${n}`))).join('')}
    (loop $next
      (local.set $value (i32.add (i32.shl #1 %state1) ${take('(i32.and %state1 #255)')}))
      ${takeLength('matchLength', '%state2', MATCH_CODES)}
      ${takeLength('length', '%state0', LITERAL_CODES)}
      (%count -= #1)
      (if %count (then ${[0, 2, 1].map(nextState).join('')}))
      ${failIf('(i32.lt_s %bit %firstBit)')}

      ;; The values 1 to 3 repeat a distance, and count one more if the sequence has no literals.
      (block $chosen
        (if (i32.gt_u %value #3)
          (then (%value -= #3) (local.set $third %second))
          (else
            (local.set $code (i32.add %value (i32.eqz %length)))
            (br_if $chosen (i32.eq %code #1))
            (local.set $value %second)
            (if (i32.gt_u %code #2) (then
              (local.set $value (select %third (i32.sub %distance #1) (i32.eq %code #3)))
              (local.set $third %second)))))
        (local.set $second %distance)
        (local.set $distance %value)
        (if (i32.gt_u %value %farthest) (then (local.set $farthest %value))))

      (local.set $from %literals)
      (%literals += %length)
      ${failIf('(i32.gt_u %literals %literalsEnd)')}
      ${failIf('(i32.gt_u (i32.add %length %matchLength) (i32.sub %end %out))')}
      ${COPY}
      (local.set $length %matchLength)
      ${copyMatch(OUTPUT)}
      (br_if $next %count))))
  ${failIf('(i32.ne %bit %firstBit)')}
  ${four(n => `(i32.store #${DISTANCES + 4 * n} %${KEPT[n]})`)}
  (local.set $length (i32.sub %literalsEnd %literals))
  ${failIf('(i32.gt_u %length (i32.sub %end %out))')}
  (memory.copy %out %literals %length)
  (i32.add %out %length))`;

const PRIME_1 = '(i64.const 0x9e3779b185ebca87)';
const PRIME_2 = '(i64.const 0xc2b2ae3d27d4eb4f)';
const PRIME_3 = '(i64.const 0x165667b19e3779f9)';
const PRIME_4 = '(i64.const 0x85ebca77c2b2ae63)';
const PRIME_5 = '(i64.const 0x27d4eb2f165667c5)';
const ZERO = '(i64.const 0)';

const round = (lane: string, word: string): string =>
  `(i64.mul (i64.rotl (i64.add ${lane} (i64.mul ${word} ${PRIME_2})) (i64.const 31)) ${PRIME_1})`;
const mix = (value: string, rotation: number, factor: string, addend: string): string =>
  `(local.set $hash (i64.add (i64.mul (i64.rotl (i64.xor %hash ${value}) (i64.const ${rotation})) ${factor}) ${addend}))`;
const forEach = (bytes: number, body: string): string =>
  `(loop $next (if (i32.ge_u (i32.sub %end %at) #${bytes}) (then ${body} (%at += #${bytes}) (br $next))))`;

/** https://github.com/Cyan4973/xxHash/blob/dev/doc/xxhash_spec.md */
const CHECKSUM = `
(func (export "checksum") (param $end i32) (result i32)
  (local $at i32) (local $hash i64) ${four(n => `(local $lane${n} i64)`)}
  (local.set $at #${OUTPUT})
  (local.set $lane0 (i64.add ${PRIME_1} ${PRIME_2}))
  (local.set $lane1 ${PRIME_2})
  (local.set $lane3 (i64.sub ${ZERO} ${PRIME_1}))
  ${forEach(
    32,
    four(n => `(local.set $lane${n} ${round(`%lane${n}`, `(i64.load offset=${8 * n} %at)`)})`),
  )}
  (if (i32.eq %at #${OUTPUT})
    (then (local.set $hash ${PRIME_5}))
    (else
      ${four(n => `(local.set $hash (i64.add %hash (i64.rotl %lane${n} (i64.const ${[1, 7, 12, 18][n]}))))`)}
      ${four(n => mix(round(ZERO, `%lane${n}`), 0, PRIME_1, PRIME_4))}))
  (local.set $hash (i64.add %hash (i64.extend_i32_u (i32.sub %end #${OUTPUT}))))
  ${forEach(8, mix(round(ZERO, '(i64.load %at)'), 27, PRIME_1, PRIME_4))}
  ${forEach(4, mix(`(i64.mul (i64.load32_u %at) ${PRIME_1})`, 23, PRIME_2, PRIME_3))}
  ${forEach(1, mix(`(i64.mul (i64.load8_u %at) ${PRIME_5})`, 11, PRIME_1, ZERO))}
  ${mix('(i64.shr_u %hash (i64.const 33))', 0, PRIME_2, ZERO)}
  ${mix('(i64.shr_u %hash (i64.const 29))', 0, PRIME_3, ZERO)}
  (i32.wrap_i64 (i64.xor %hash (i64.shr_u %hash (i64.const 32)))))`;

export const createZstdLoops = wasmModule<ZstdLoops>(OUTPUT, LITERAL_LOOPS + SEQUENCE_LOOP + CHECKSUM);
