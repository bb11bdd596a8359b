import { LAST_LITERALS, MATCH_START_LIMIT, MIN_MATCH } from './lz4-block.ts';

/*
 * The reference decoder, which the Java client and librdkafka use, relies on two rules for the end of a block: the last
 * 5 bytes are literals, and no match starts in the last 12 bytes that a block of the frame may hold. Other decoders,
 * and some paths of the reference decoder itself, accept blocks that break them.
 */

/** Whether a valid `block`, which gave `output` from `start` to `end` (exclusive), keeps both rules. */
export function endsProperly(
  block: Buffer,
  output: Buffer,
  start: number,
  end: number,
  blockBytesMax: number,
): boolean {
  const matchStartMax = blockBytesMax - MATCH_START_LIMIT;
  // With this many last literals, both rules hold. Only a block that may have fewer is read from its start.
  const enough = Math.max(LAST_LITERALS, end - start - MIN_MATCH - matchStartMax);
  for (let literals = 0; literals < enough; literals++) {
    const token = block.length - 1 - literals;
    if (block[token]! >>> 4 !== literals) continue;
    const matchEnd = end - literals;
    const mayBreak =
      literals < LAST_LITERALS
        ? mayFollowMatch(block, token, output, start, matchEnd)
        : mayFollowShortMatch(block, token, output, matchEnd, matchEnd - start - matchStartMax - 1);
    if (mayBreak) return walksToProperEnd(block, matchStartMax);
  }
  return true;
}

/** Whether the bytes before `token` can be a match that ends at `matchEnd` of `output`. */
function mayFollowMatch(
  block: Buffer,
  token: number,
  output: Buffer,
  start: number,
  matchEnd: number,
): boolean {
  const tail = matchEnd - MIN_MATCH;
  // A long match has more bytes after its distance: any number of 255, and one other.
  for (let at = token - 2; at > 0; at--) {
    const distance = block.readUInt16LE(at);
    if (distance <= tail - start && output.readInt32LE(tail) === output.readInt32LE(tail - distance))
      return true;
    if (at < token - 2 && block[at + 1] !== 255) break;
  }
  return false;
}

/** Whether the bytes before `token` can be a sequence with a match of at most `lengthMax` bytes up to `matchEnd`. */
function mayFollowShortMatch(
  block: Buffer,
  token: number,
  output: Buffer,
  matchEnd: number,
  lengthMax: number,
): boolean {
  for (let length = MIN_MATCH; length <= lengthMax; length++) {
    // Go back from the match's distance over its literals, to their token. 15 or more do not fit into a token.
    for (let literals = 0; ; literals++) {
      const byte = block[token - 3 - literals];
      if (literals === 15 || byte === (literals << 4) + length - MIN_MATCH) return true;
      if (byte !== output[matchEnd - length - 1 - literals]) break;
    }
  }
  return false;
}

function walksToProperEnd(block: Buffer, matchStartMax: number): boolean {
  let position = 0;
  let size = 0;
  while (position < block.length) {
    const token = block[position++]!;
    let literals = token >>> 4;
    for (let byte = literals === 15 ? 255 : 0; byte === 255; literals += byte) byte = block[position++]!;
    position += literals + 2;
    if (position > block.length) return size === 0 || literals >= LAST_LITERALS;
    size += literals;
    if (size > matchStartMax) return false;
    size += (token & 15) + MIN_MATCH;
    for (let byte = (token & 15) === 15 ? 255 : 0; byte === 255; size += byte) byte = block[position++]!;
  }
  return false;
}
