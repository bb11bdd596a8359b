import type { Flavor } from './flavor.ts';

/** A UUID as Kafka prints it: 16 bytes in URL-safe base64 without padding, 22 characters. */
export type Uuid = Flavor<string, 'Uuid'>;

export const ZERO_UUID: Uuid = 'AAAAAAAAAAAAAAAAAAAAAA';
/** Kafka reserves this one for the topic id of `__cluster_metadata`. */
export const METADATA_TOPIC_ID: Uuid = 'AAAAAAAAAAAAAAAAAAAAAQ';

export function uuidFromBytes(bytes: Buffer, position = 0): Uuid {
  return bytes.toString('base64url', position, position + 16);
}

export function uuidToBytes(uuid: Uuid): Buffer {
  const bytes = Buffer.from(uuid, 'base64url');
  if (bytes.length !== 16)
    throw new RangeError(`'${uuid}' is not a UUID: it holds ${bytes.length} bytes, not 16`);
  return bytes;
}

const DIGITS = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_';
/** The value of each digit by its character code; -1 for the other ASCII characters. */
const DIGIT_VALUES = Int8Array.from({ length: 128 }, (_, code) => DIGITS.indexOf(String.fromCharCode(code)));

/** Writes the 16 bytes of {@link uuidToBytes} at `position`. Kafka's printed form needs no allocation and no call into Node. */
export function writeUuid(target: Buffer, position: number, uuid: Uuid): void {
  let bits = uuid.length === ZERO_UUID.length ? 0 : -1;
  let at = position;
  for (let index = 0; index < ZERO_UUID.length && bits >= 0; index++) {
    bits = ((bits & 0x3f) << 6) | (DIGIT_VALUES[uuid.charCodeAt(index)] ?? -1);
    // Each digit completes a byte, except for the first digit of every four.
    if (index % 4 > 0) target[at++] = bits >> (6 - 2 * (index % 4));
  }
  if (bits < 0) uuidToBytes(uuid).copy(target, position);
}

/** Whether `text` is a UUID in Kafka's printed form. */
export function isUuid(text: string): boolean {
  return /^[A-Za-z0-9_-]{22}$/.test(text) && Buffer.from(text, 'base64url').toString('base64url') === text;
}

/**
 * A random UUID (version 4) from 16 random bytes. Kafka leaves out the reserved ones and those whose printed form
 * starts with a dash, which a command line would take for a flag; `random` is asked again for these.
 */
export function randomUuid(random: (size: number) => Buffer): Uuid {
  for (;;) {
    const bytes = Buffer.from(random(16));
    bytes[6] = (bytes[6]! & 0x0f) | 0x40;
    bytes[8] = (bytes[8]! & 0x3f) | 0x80;
    const uuid = uuidFromBytes(bytes);
    if (!uuid.startsWith('-')) return uuid;
  }
}

/** A random (version 4) UUID in its usual text form with dashes, as member ids have it. */
export function randomUuidString(random: (size: number) => Buffer): string {
  const bytes = Buffer.from(random(16));
  bytes[6] = (bytes[6]! & 0x0f) | 0x40;
  bytes[8] = (bytes[8]! & 0x3f) | 0x80;
  const hex = bytes.toString('hex');
  return `${hex.slice(0, 8)}-${hex.slice(8, 12)}-${hex.slice(12, 16)}-${hex.slice(16, 20)}-${hex.slice(20)}`;
}

/** 16 bytes in hex with dashes, which is not Kafka's form of a {@link Uuid}. */
export function uuidText(bytes: Buffer): string {
  return bytes.toString('hex').replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-');
}
