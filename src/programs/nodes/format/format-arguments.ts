import { resolve } from 'node:path';
import { isUuid } from '../../../common/base/uuid.ts';
import { parseHostAndPort } from '../../../common/config/listeners.ts';
import type { ListedVoter } from './storage-formatter.ts';
import { readTextFile, type NodeContext } from '../node-context.ts';
import { ToolError } from '../../../common/base/tool-error.ts';

/** The file with the arguments of `storage format` that all nodes of a cluster have in common. */
export const FORMAT_ARGUMENTS_FILE = 'format.args';
/** The file with the further arguments for controllers: the initial voters of a dynamic quorum. */
export const CONTROLLER_ARGUMENTS_FILE = 'controllers.args';

/**
 * Replaces each argument `@FILE` by the lines of the file, as `kafka-storage.sh` does. This keeps secrets out of the
 * process list.
 */
export function withArgumentFiles(context: NodeContext, args: readonly string[]): string[] {
  return args.flatMap(arg => (arg.startsWith('@') ? argumentsIn(context, arg.slice(1)) : [arg]));
}

/** Reads a file with one argument per line. */
export function argumentsIn(context: NodeContext, path: string): string[] {
  const lines = readTextFile(context, path).split(/\r?\n/);
  return lines.at(-1) === '' ? lines.slice(0, -1) : lines;
}

export interface ClusterFormatArguments {
  readonly clusterId: string | undefined;
  /** The values of `--add-scram`. */
  readonly scram: readonly string[];
  /** The value of `--initial-controllers`. */
  readonly voters: string | undefined;
}

/** Parses `format.args` in `directory`; `undefined` if there is no such file. */
export function clusterFormatArguments(
  context: NodeContext,
  directory: string,
): ClusterFormatArguments | undefined {
  const isThere = (path: string): boolean =>
    context.runtime.disk.statSync(resolve(context.workingDirectory, path)) !== undefined;
  const path = `${directory}/${FORMAT_ARGUMENTS_FILE}`;
  if (!isThere(path)) return undefined;
  const ofControllers = `${directory}/${CONTROLLER_ARGUMENTS_FILE}`;
  const args = [path, ...(isThere(ofControllers) ? [ofControllers] : [])].flatMap(each =>
    argumentsIn(context, each),
  );
  return parseFormatArguments(args);
}

export function parseFormatArguments(args: readonly string[]): ClusterFormatArguments {
  const valuesOf = (option: string): string[] =>
    args.flatMap((arg, index) => (arg === option && index + 1 < args.length ? [args[index + 1]!] : []));
  return {
    clusterId: valuesOf('--cluster-id')[0],
    scram: valuesOf('--add-scram'),
    voters: valuesOf('--initial-controllers')[0],
  };
}

/** The longest string of Kafka's protocol. */
const CLUSTER_ID_BYTES_MAX = 32_767;

/** Takes any line of text as a cluster id, without the blanks around it. Throws {@link ToolError}, which names `origin`. */
export function parseClusterId(text: string, origin: string): string {
  const id = text.trim();
  if (/^\P{Cc}+$/u.test(id) && Buffer.byteLength(id) <= CLUSTER_ID_BYTES_MAX) return id;
  throw new ToolError(
    `${origin} is no cluster id: it must be one line of text with 1 to ${CLUSTER_ID_BYTES_MAX} bytes. ` +
      "'odradek storage random-uuid' makes one",
  );
}

/** Parses the value of `--initial-controllers`. Throws {@link ToolError}. */
export function parseListedVoters(text: string): ListedVoter[] {
  return text.split(',').map(parseListedVoter);
}

function parseListedVoter(text: string): ListedVoter {
  const [, id, address, directoryId] = /^(\d{1,9})@(.+):([^:]+)$/.exec(text.trim()) ?? [];
  const parsed = address === undefined ? undefined : parseHostAndPort(address);
  if (parsed === undefined || !parsed.ok || !isUuid(directoryId!)) {
    throw new ToolError(`--initial-controllers: '${text}' is not of the form id@host:port:directory`);
  }
  return { id: Number(id), ...parsed.value, directoryId: directoryId! };
}
