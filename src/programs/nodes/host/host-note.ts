import { basename, resolve } from 'node:path';
import { parsePropertiesFile, propertyLine } from '../../../common/config/properties/properties-file.ts';
import { isSystemError } from '../../../common/runtime/system-error.ts';
import type { SupervisedNode } from '../supervised-node.ts';
import type { NodeContext } from '../node-context.ts';

/*
 * A small file outside of the log directories records that a host has run. It is the only evidence while the data disk
 * is not mounted. It is stored beside the configuration file or, if that is not writable, in the working directory.
 */

export interface HostNote {
  readonly path: string;
  readonly clusterId: string;
}

function placesOf({ workingDirectory }: NodeContext, { path, config }: SupervisedNode): string[] {
  const name = `${path}.node-${config.nodeId}.formatted`;
  return [name, basename(name)].map(each => resolve(workingDirectory, each));
}

/** `first` is the first broker of the host. */
export function readHostNote(context: NodeContext, first: SupervisedNode): HostNote | undefined {
  const { disk } = context.runtime;
  const path = placesOf(context, first).find(place => disk.statSync(place) !== undefined);
  if (path === undefined) return undefined;
  const { entries } = parsePropertiesFile(path, disk.readFileSync(path));
  return { path, clusterId: entries.find(({ key }) => key === 'cluster.id')?.value ?? 'ID' };
}

/** Writes the note, or warns if neither place is writable. */
export function writeHostNote(context: NodeContext, first: SupervisedNode, clusterId: string): void {
  if (readHostNote(context, first)?.clusterId === clusterId) return;
  const text = `# While this file exists, 'odradek host start' begins no new cluster for this node.\n${propertyLine('cluster.id', clusterId)}\n`;
  const places = placesOf(context, first);
  for (const path of places) {
    try {
      context.runtime.disk.replaceFileSync(path, Buffer.from(text));
      return;
    } catch (error) {
      if (!isSystemError(error)) throw error;
    }
  }
  context.complain(
    `${places[0]} cannot be written, so a later start cannot tell a disk that is not mounted from a new one. ` +
      'Start with --no-format from now on',
  );
}
