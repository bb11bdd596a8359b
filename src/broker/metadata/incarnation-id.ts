import { createHash } from 'node:crypto';
import { type Uuid, uuidFromBytes, uuidToBytes } from '../../common/base/uuid.ts';

/*
 * The incarnation id of a process shows at which place (`Disk.placeOfSync`) the process had its metadata directory:
 *
 *     random (10 bytes) | SHA-256 of the random bytes and the place (the first 6 bytes)
 *
 * Every controller, also Apache Kafka's, stores the id with the registration. A process that has locked the directory
 * at the same place therefore knows that the registered process has ended.
 */
const RANDOM_BYTES = 10;

/** Returns `random` with the mark of `place`. */
export function incarnationIdAt(place: string, random: Uuid): Uuid {
  const bytes = uuidToBytes(random);
  const hash = createHash('sha256').update(bytes.subarray(0, RANDOM_BYTES)).update(place).digest();
  hash.copy(bytes, RANDOM_BYTES);
  return uuidFromBytes(bytes);
}

/** Whether the process with this id had its metadata directory at `place`. */
export function hasRunAt(place: string, incarnationId: Uuid): boolean {
  return incarnationIdAt(place, incarnationId) === incarnationId;
}
