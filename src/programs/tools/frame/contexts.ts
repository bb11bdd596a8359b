import { dirname, join, resolve } from 'node:path';
import { strictText } from '../../../common/config/properties/text-encoding.ts';
import { type ToolContext, ToolError } from './tool-context.ts';

/** A name for the options that lead to one cluster. It holds no secret. */
export interface NamedContext {
  readonly bootstrapServer: string;
  /** An absolute path. */
  readonly commandConfig?: string | undefined;
}

export interface Contexts {
  /** The context of commands that name no cluster. */
  readonly current: string | undefined;
  readonly byName: ReadonlyMap<string, NamedContext>;
}

/** The file with the user's contexts; `undefined` if the process has no home directory. */
export function contextsPath({ environment, workingDirectory }: ToolContext): string | undefined {
  const { ODRADEK_CONTEXTS_FILE, XDG_CONFIG_HOME, APPDATA, HOME } = environment;
  const folder = XDG_CONFIG_HOME || APPDATA || (HOME && join(HOME, '.config'));
  const path = ODRADEK_CONTEXTS_FILE || (folder && join(folder, 'odradek', 'contexts.json'));
  return path ? resolve(workingDirectory, path) : undefined;
}

/** Throws {@link ToolError} if the file is unreadable: a command must not fall back to another cluster. */
export function readContexts(context: ToolContext): Contexts {
  const path = contextsPath(context);
  const none = { current: undefined, byName: new Map() };
  if (path === undefined) return none;
  try {
    return parseContexts(strictText(context.runtime.disk.readFileSync(path)));
  } catch (error) {
    const { code, message } = error as { code?: string; message: string };
    if (code === 'ENOENT' || code === 'ENOTDIR') return none;
    throw new ToolError(
      `${path}: ${message}. Correct or delete this file of contexts, or name the cluster with -b`,
    );
  }
}

function parseContexts(text: string): Contexts {
  const { current, contexts } = JSON.parse(text) ?? {};
  const isText = (value: unknown): boolean => value === undefined || typeof value === 'string';
  if (!isText(current) || typeof contexts !== 'object' || contexts === null)
    throw new Error('it needs an object "contexts", and may have a name in "current"');
  const byName = new Map(Object.entries(contexts as Record<string, NamedContext>));
  for (const [name, each] of byName) {
    if (typeof each?.bootstrapServer !== 'string' || !isText(each.commandConfig))
      throw new Error(
        `context ${name} needs a text in "bootstrapServer", and may have one in "commandConfig"`,
      );
  }
  return { current, byName };
}

/** Replaces the file atomically. */
export function writeContexts(context: ToolContext, { current, byName }: Contexts): void {
  const path = contextsPath(context);
  if (path === undefined)
    throw new ToolError('there is no place for contexts: set HOME, or name a file in ODRADEK_CONTEXTS_FILE');
  const text = JSON.stringify({ current, contexts: Object.fromEntries(byName) }, null, 2);
  context.runtime.disk.makeDirectorySync(dirname(path));
  context.runtime.disk.replaceFileSync(path, Buffer.from(`${text}\n`));
}

/** Throws {@link ToolError} if there is no such context. */
export function contextNamed({ byName }: Contexts, name: string): NamedContext {
  const found = byName.get(name);
  if (found !== undefined) return found;
  const known = byName.size === 0 ? '' : ` The contexts are: ${[...byName.keys()].sort().join(', ')}.`;
  throw new ToolError(`there is no context ${name}.${known} 'odradek context add' makes one.`);
}
