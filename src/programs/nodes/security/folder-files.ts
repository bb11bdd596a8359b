import { dirname, isAbsolute, join, relative, resolve, sep } from 'node:path';
import { decodeText } from '../../../common/config/properties/text-encoding.ts';
import { FORMAT_ARGUMENTS_FILE } from '../format/format-arguments.ts';
import { hiddenAbove, KEY_DIRECTORY } from '../layout.ts';
import { type NodeContext, readFile } from '../node-context.ts';
import type { NewFile } from './secured-files.ts';

/** Where a file is that a configuration of the folder names. `name` is relative to the folder, and need not exist. */
export type Place =
  { readonly kind: 'folder'; readonly name: string } | { readonly kind: 'machine' | 'workstation' };

/** The files of a secured directory as they will be after a change, so that it can be checked before it is written. */
export class FolderFiles {
  readonly context: NodeContext;
  readonly path: string;
  /** The files that are not written yet, in the order in which they must be written. */
  readonly pending: readonly NewFile[];
  private readonly absolute: string;

  constructor(context: NodeContext, path: string, pending: readonly NewFile[] = []) {
    this.context = context;
    this.path = path;
    this.pending = pending;
    this.absolute = resolve(context.workingDirectory, path);
  }

  pathOf(name: string): string {
    return join(this.path, name);
  }

  names(): string[] {
    const stored = this.exists(this.absolute)
      ? this.context.runtime.disk.readDirectorySync(this.absolute)
      : [];
    return [
      ...new Set([
        ...stored.map(({ name }) => name),
        ...this.pending.map(({ path }) => relative(this.path, path)),
      ]),
    ];
  }

  has(name: string): boolean {
    return this.pendingFile(name) !== undefined || this.exists(join(this.absolute, name));
  }

  /** Throws `ToolError`. */
  read(name: string): Buffer {
    const pending = this.pendingFile(name);
    return pending ? Buffer.from(pending.content) : readFile(this.context, this.pathOf(name));
  }

  /** The text of a file, without its byte-order mark. Throws `ToolError`. */
  text(name: string): string {
    return decodeText(this.read(name));
  }

  /**
   * The folder may have been renamed or copied since a path was written. So the beginning of any path that cannot be a
   * machine's stands for the folder, unless the path leads to a file that is in no such folder.
   */
  placeOf(path: string): Place {
    const absolute = resolve(this.context.workingDirectory, path);
    const isInside = absolute.startsWith(this.absolute + sep);
    if (isInside && (isAbsolute(path) || this.absolute !== this.context.workingDirectory))
      return { kind: 'folder', name: relative(this.absolute, absolute) };
    const parts = path.split(/[\\/]/).filter(part => !['', '.', '..'].includes(part));
    const name = parts.slice(parts.findIndex(part => this.has(part))).join('/');
    if (isAbsolute(path) && hiddenAbove(path) === undefined) {
      const isOfFolder = dirname(path) === KEY_DIRECTORY ? this.has(name) : this.isInSomeFolder(absolute);
      return isOfFolder ? { kind: 'folder', name } : { kind: 'machine' };
    }
    return isInside || !this.exists(absolute) || this.isInSomeFolder(absolute)
      ? { kind: 'folder', name }
      : { kind: 'workstation' };
  }

  private isInSomeFolder(path: string): boolean {
    const parent = dirname(path);
    if (parent === path || parent === KEY_DIRECTORY) return false;
    return this.exists(join(parent, FORMAT_ARGUMENTS_FILE)) || this.isInSomeFolder(parent);
  }

  private pendingFile(name: string): NewFile | undefined {
    return this.pending.findLast(({ path }) => path === this.pathOf(name));
  }

  /** A path of the machines may lead into a directory of this workstation that the user may not enter. */
  private exists(absolute: string): boolean {
    try {
      return this.context.runtime.disk.statSync(absolute) !== undefined;
    } catch (error) {
      if (absolute.startsWith(this.absolute)) throw error;
      return false;
    }
  }
}
