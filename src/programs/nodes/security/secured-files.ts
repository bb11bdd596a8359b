import { dirname, join, resolve } from 'node:path';
import type { NodeContext } from '../node-context.ts';
import { ToolError } from '../../../common/base/tool-error.ts';

/* The files of a secured cluster: odradek security writes them into one directory. */

export const AUTHORITY_KEY_FILE = 'authority.key';
export const AUTHORITY_FILE = 'authority.pem';
/** The name does not end in `.properties`, because `cluster start` takes each such file for a node. */
export const ADMIN_FILE = 'admin.conf';
/** The revisions of each node's bundle. */
export const REVISIONS_FILE = 'revisions.txt';
/** This file exists while the others are written, and so marks an interrupted command. */
const UNFINISHED_FILE = 'unfinished';

export interface NewFile {
  readonly path: string;
  readonly content: string | Buffer;
  /** Whether the file holds a secret, so that only its owner may read it. All users may read any other. */
  readonly isPrivate: boolean;
}

/**
 * Writes all files, or none if one of them exists. Files that an interrupted run has left in `directory` are
 * overwritten, because nothing can be using them.
 */
export function writeNewFiles(context: NodeContext, directory: string, files: readonly NewFile[]): void {
  const { disk } = context.runtime;
  const absolute = (path: string): string => resolve(context.workingDirectory, path);
  const marker = absolute(join(directory, UNFINISHED_FILE));
  refuseOverwriting(context, directory, files);
  disk.makeDirectorySync(absolute(directory), 'public');
  disk.replaceFileSync(marker, Buffer.from('odradek security was interrupted here: run it again\n'));
  for (const file of files) {
    disk.makeDirectorySync(dirname(absolute(file.path)), 'public');
    disk.removeFileSync(absolute(file.path));
    writeFile(context, absolute(file.path), file);
  }
  for (const folder of new Set(files.map(({ path }) => dirname(absolute(path)))))
    disk.syncDirectorySync(folder);
  disk.removeFileSync(marker);
  disk.syncDirectorySync(absolute(directory));
}

/** Throws {@link ToolError} if {@link writeNewFiles} would refuse these files. */
export function refuseOverwriting(context: NodeContext, directory: string, files: readonly NewFile[]): void {
  const exists = (path: string): boolean =>
    context.runtime.disk.statSync(resolve(context.workingDirectory, path)) !== undefined;
  const present = files.find(({ path }) => exists(path));
  if (present !== undefined && !exists(join(directory, UNFINISHED_FILE)))
    throw new ToolError(
      `${present.path} is there already, and nothing is overwritten: name another --directory`,
    );
}

/**
 * Replaces each file atomically, so that a reader gets either the old or the new content. `prepare` gets the path of
 * each new file before that file has its name.
 */
export function replaceFiles(
  context: NodeContext,
  files: readonly NewFile[],
  prepare?: (path: string) => void,
): void {
  const { disk } = context.runtime;
  for (const file of files) {
    const path = resolve(context.workingDirectory, file.path);
    const next = `${path}.new`;
    // An interrupted run may have left this file.
    disk.removeFileSync(next);
    writeFile(context, next, file);
    prepare?.(next);
    disk.renameSync(next, path);
    disk.syncDirectorySync(dirname(path));
  }
}

/** Refuses a directory in which `security init` was interrupted. */
export function checkFinished(context: NodeContext, directory: string): void {
  if (
    context.runtime.disk.statSync(resolve(context.workingDirectory, directory, UNFINISHED_FILE)) === undefined
  )
    return;
  throw new ToolError(`${directory}: security init was interrupted here: run it again`);
}

function writeFile(context: NodeContext, path: string, { content, isPrivate }: NewFile): void {
  const file = context.runtime.disk.openSync(path, isPrivate ? 'create-private' : 'create-public');
  try {
    file.writeSync([Buffer.from(content)], 0);
    file.syncSync();
  } finally {
    file.closeSync();
  }
}
