import { resolve } from 'node:path';
import { ToolError } from '../../common/base/tool-error.ts';
import { decodeText, strictText } from '../../common/config/properties/text-encoding.ts';
import type { Runtime } from '../../common/runtime/runtime.ts';

/** The machine on which nodes are made and run, and the output for progress and warnings. */
export interface NodeContext {
  readonly runtime: Runtime;
  /** The absolute path against which relative paths are resolved. */
  readonly workingDirectory: string;
  readonly hostName: string;
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** Reports one line of progress or of the result. */
  print(line: string): void;
  /** Reports one line of a warning or an error. */
  complain(line: string): void;
}

/** Reads a text file that the user has named, without its byte-order mark. Throws {@link ToolError}. */
export function readTextFile(context: NodeContext, path: string): string {
  const bytes = readFile(context, path);
  try {
    return strictText(bytes);
  } catch (error) {
    throw new ToolError(`${path}: ${(error as Error).message}`);
  }
}

/** The text of a properties file, whose comments may be in any encoding. The parser reports such values. */
export function readPropertiesText(context: NodeContext, path: string): string {
  return decodeText(readFile(context, path));
}

/** Reads a file that the user has named. */
export function readFile(context: NodeContext, path: string): Buffer {
  try {
    return context.runtime.disk.readFileSync(resolve(context.workingDirectory, path));
  } catch (error) {
    const { code, message } = error as { code?: string; message: string };
    throw new ToolError(code === 'ENOENT' ? `${path}: there is no such file` : `${path}: ${message}`);
  }
}
