import { join, normalize, resolve } from 'node:path';
import { ToolError } from '../../../common/base/tool-error.ts';
import { type NodeContext, readTextFile } from '../../nodes/node-context.ts';

const ENDINGS = /\.(ya?ml|json)$/i;
/** The limit for all files together. */
const BYTES_MAX = 16 * 1024 * 1024;
/** These limits also end a cycle of symbolic links. */
const ENTRIES_MAX = 100_000;
const DEPTH_MAX = 32;

/**
 * Reads the given files, and the YAML and JSON files in the given folders and their subfolders. Returns their texts by
 * path. Names that begin with a dot are skipped. Throws {@link ToolError} rather than miss a file, because `--prune`
 * would delete its entries.
 */
export function readFiles(context: NodeContext, paths: readonly string[]): Map<string, string> {
  const { disk } = context.runtime;
  const texts = new Map<string, string>();
  let entries = 0;
  let bytes = 0;
  /** Returns the number of files at or below `path`. */
  const visit = (path: string, depth: number): number => {
    const absolute = resolve(context.workingDirectory, path);
    const stat = disk.statSync(absolute);
    if (++entries > ENTRIES_MAX || depth > DEPTH_MAX)
      throw new ToolError(`${path}: the limits are ${ENTRIES_MAX} files and ${DEPTH_MAX} levels of folders`);
    if (stat?.isDirectory === true) {
      const names = disk.readDirectorySync(absolute).map(({ name }) => name);
      const shown = names.filter(name => !name.startsWith('.')).sort();
      return shown.reduce((count, name) => count + visit(join(path, name), depth + 1), 0);
    }
    // A broken link may have led to a folder, so reading it must fail.
    if (depth > 0 && stat !== undefined && !ENDINGS.test(path)) return 0;
    if (texts.has(path)) return 1;
    // A pipe has no size before it is read.
    const text = bytes + (stat?.size ?? 0) > BYTES_MAX ? undefined : readTextFile(context, path);
    bytes += text?.length ?? 0;
    if (text === undefined || bytes > BYTES_MAX)
      throw new ToolError(`${path}: the files together may have at most ${BYTES_MAX / 1024 / 1024} MiB`);
    texts.set(path, text);
    return 1;
  };
  for (const path of paths)
    if (visit(normalize(path), 0) === 0)
      throw new ToolError(`${path}: the folder has no .yaml, .yml or .json file`);
  return texts;
}
