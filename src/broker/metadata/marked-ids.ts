import { createHash } from 'node:crypto';
import { type Uuid, uuidFromBytes, uuidToBytes } from '../../common/base/uuid.ts';

/*
 * An id can carry a fact that Kafka's records have no field for. Every controller, also Apache Kafka's, keeps it:
 *
 *     random (10 bytes) | SHA-256 of the random bytes and the mark (the first 6 bytes)
 */
const RANDOM_BYTES = 10;

export function withMark(mark: string, random: Uuid): Uuid {
  const bytes = uuidToBytes(random);
  const hash = createHash('sha256').update(bytes.subarray(0, RANDOM_BYTES)).update(mark).digest();
  hash.copy(bytes, RANDOM_BYTES);
  return uuidFromBytes(bytes);
}

export function hasMark(mark: string, id: Uuid): boolean {
  return withMark(mark, id) === id;
}
