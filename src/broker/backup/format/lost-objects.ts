import type { BackupSurvey } from './backup-folder.ts';
import { type Piece, SEALED } from './backup-format.ts';

/** The bytes of an object that a backup needs. A {@link SEALED} one is the whole object. */
export type ObjectPart = Pick<Piece, 'object' | 'position' | 'sizeInBytes' | 'level'>;

/** The names of the objects that the survey lacks, or shows with a wrong size. The parts must be older than it. */
export function lostObjects({ objects }: BackupSurvey, needed: Iterable<ObjectPart>): Set<string> {
  const sizes = new Map(
    objects.filter(({ capturedMs }) => capturedMs === undefined).map(each => [each.name, each.sizeInBytes]),
  );
  const lost = new Set<string>();
  for (const { object, position, sizeInBytes, level } of needed) {
    const size = sizes.get(object) ?? -1;
    if (level === SEALED ? size !== sizeInBytes : size < position + sizeInBytes) lost.add(object);
  }
  return lost;
}
