import { createHash } from 'node:crypto';
import { closeSync, mkdirSync, openSync, readSync } from 'node:fs';
import { join } from 'node:path';
import { toolsDirectory } from '../checkout/project.ts';

/**
 * Flags for a JVM that is one of many with the same class path, which has only jars: the first leaves the classes that
 * it has loaded in an archive when it ends by itself, and the others start sooner with that. `name` tells archives of
 * one class path apart. A JVM that may be killed only uses what is there (`makes` is false).
 */
export function sharedClasses(name: string, classPath: string, makes = true): string[] {
  const folder = join(toolsDirectory, 'shared-classes');
  const digest = createHash('sha256').update(classPath).digest('hex').slice(0, 16);
  const archive = join(folder, `${name}-${digest}.jsa`);
  // Whatever a JVM thinks of an archive does not belong to the output of its program.
  if (isComplete(archive)) return [`-XX:SharedArchiveFile=${archive}`, '-Xlog:disable'];
  if (!makes) return [];
  mkdirSync(folder, { recursive: true });
  return [`-XX:ArchiveClassesAtExit=${archive}`, '-Xlog:disable'];
}

/** A JVM writes the header, which is at the start of the file, when all else is written. */
function isComplete(archive: string): boolean {
  const header = Buffer.alloc(4);
  try {
    const file = openSync(archive, 'r');
    readSync(file, header);
    closeSync(file);
  } catch {
    return false;
  }
  return header.readInt32BE() !== 0;
}
