import { type Uuid, uuidFromBytes, ZERO_UUID } from '../uuid.ts';

/** Node's conversion is faster for longer strings. */
const SHORT_STRING_BYTES = 48;
const SLOTS = 256;
const UUID_BYTES = 16;

/**
 * Requests and records name the same few topics, groups and clients over and over. To compare their bytes with a recent
 * string is several times as fast as Node's conversion, and a string that is used again knows its hash for a `Map`.
 * No result depends on what was read before, so all nodes of a process share one.
 */
class RecentStrings {
  private readonly strings = new Array<string>(SLOTS).fill('');
  private readonly uuids = new Array<Uuid>(SLOTS).fill(ZERO_UUID);
  /** The bytes of {@link uuids}, in the same order. */
  private readonly uuidBytes = new Uint8Array(SLOTS * UUID_BYTES);

  /** Decodes `size` bytes of UTF-8, which the buffer must have. */
  stringAt(buffer: Buffer, start: number, size: number): string {
    if (size === 0) return '';
    if (size > SHORT_STRING_BYTES) return buffer.toString('utf8', start, start + size);
    const slot = (size * 31 + buffer[start]! * 7 + buffer[start + size - 1]!) % SLOTS;
    const recent = this.strings[slot]!;
    if (recent.length === size) {
      // No early exit: the time must not tell how much of another client's string was guessed. Only ASCII can be
      // equal, because any other character of a string with one character for each byte is U+FFFD.
      let difference = 0;
      for (let index = 0; index < size; index++)
        difference |= recent.charCodeAt(index) ^ buffer[start + index]!;
      if (difference === 0) return recent;
    }
    const text = buffer.toString('utf8', start, start + size);
    if (text.length === size) this.strings[slot] = text;
    return text;
  }

  /** Decodes 16 bytes, which the buffer must have. */
  uuidAt(buffer: Buffer, start: number): Uuid {
    const { uuids, uuidBytes } = this;
    const slot = buffer[start + UUID_BYTES - 1]! % SLOTS;
    const at = slot * UUID_BYTES;
    let difference = 0;
    for (let index = 0; index < UUID_BYTES; index++)
      difference |= buffer[start + index]! ^ uuidBytes[at + index]!;
    if (difference !== 0) {
      uuids[slot] = uuidFromBytes(buffer, start);
      for (let index = 0; index < UUID_BYTES; index++) uuidBytes[at + index] = buffer[start + index]!;
    }
    return uuids[slot]!;
  }
}

export const recentStrings = new RecentStrings();
