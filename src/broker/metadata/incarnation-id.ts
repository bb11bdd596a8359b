import type { Uuid } from '../../common/base/uuid.ts';
import { hasMark, withMark } from './marked-ids.ts';

/*
 * The incarnation id of a process shows at which place (`Disk.placeOfSync`) the process had its metadata directory. A
 * process that has locked the directory at the same place therefore knows that the registered process has ended.
 */

/** Returns `random` with the mark of `place`. */
export function incarnationIdAt(place: string, random: Uuid): Uuid {
  return withMark(place, random);
}

/** Whether the process with this id had its metadata directory at `place`. */
export function hasRunAt(place: string, incarnationId: Uuid): boolean {
  return hasMark(place, incarnationId);
}
