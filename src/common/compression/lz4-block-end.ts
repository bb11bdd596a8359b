import { LAST_LITERALS, MIN_MATCH } from './lz4-block.ts';

/*
 * The reference decoder, which the Java client and librdkafka use, needs the last 5 bytes of a block to be literals.
 * Other decoders, and some paths of the reference decoder itself, accept blocks that end with fewer.
 */

/** Whether a valid `block`, which gave `output` from `start` to `end` (exclusive), ends with enough literals. */
export function endsProperly(block: Buffer, output: Buffer, start: number, end: number): boolean {
  // Only a block that may have too few is read from its start.
  for (let literals = 0; literals < LAST_LITERALS; literals++) {
    const token = block.length - 1 - literals;
    if (block[token]! >>> 4 === literals && mayFollowMatch(block, token, output, start, end - literals))
      return walksToProperEnd(block);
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

function walksToProperEnd(block: Buffer): boolean {
  for (let position = 0, isFirst = true; position < block.length; isFirst = false) {
    const token = block[position++]!;
    let literals = token >>> 4;
    for (let byte = literals === 15 ? 255 : 0; byte === 255; literals += byte) byte = block[position++]!;
    position += literals + 2;
    if (position > block.length) return isFirst || literals >= LAST_LITERALS;
    for (let byte = (token & 15) === 15 ? 255 : 0; byte === 255;) byte = block[position++]!;
  }
  return false;
}
