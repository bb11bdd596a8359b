import type { BackupSurvey } from './backup-folder.ts';
import { type Piece, SEALED } from './backup-format.ts';

/** The bytes of an object that a backup needs. A {@link SEALED} one is the whole object. */
export type ObjectPart = Pick<Piece, 'object' | 'position' | 'sizeInBytes' | 'level'>;

/** The names of the objects that the survey lacks, or shows with a wrong size. The parts must be older than it. */
export async function lostObjects(
  { objects }: BackupSurvey,
  needed: readonly (readonly ObjectPart[])[],
  pause: () => Promise<void>,
): Promise<Set<string>> {
  const sizes = new Map<string, number>();
  for (const { name, sizeInBytes, capturedMs } of objects) {
    if (capturedMs === undefined) sizes.set(name, sizeInBytes);
    await pause();
  }
  const lost = new Set<string>();
  for (const parts of needed) {
    for (const { object, position, sizeInBytes, level } of parts) {
      const size = sizes.get(object) ?? -1;
      if (level === SEALED ? size !== sizeInBytes : size < position + sizeInBytes) lost.add(object);
    }
    await pause();
  }
  return lost;
}
