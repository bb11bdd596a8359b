import { constants } from 'node:os';
import { isAbsolute, join, resolve, sep } from 'node:path';
import yargs from 'yargs';
import type { KafkaConfig } from '../../../../common/config/kafka-config.ts';
import { IDENTITY_KEYS, loadKeys, STORAGE_KEYS } from '../../../nodes/configuration-files.ts';
import { sleep } from '../../../../common/runtime/waits.ts';
import { OVERRIDE_OPTION } from '../../frame/key-values.ts';
import { type ToolContext, ToolError } from '../../frame/tool-context.ts';
import { holders } from '../../../nodes/lock-holders.ts';
import { hasProcDirectory, type ListedNode, listedNodes } from '../../../nodes/node-list.ts';
import { isSameFile, processExists } from '../../../../common/runtime/node/platform/processes.ts';
import { signalServer } from '../../../../common/runtime/node/platform/stop-signals.ts';

/** The options of `odradek server stop`. */
export interface StopOptions {
  /** A configuration file or a data directory. */
  readonly node: string | undefined;
  /** Stop all nodes. This is also the default if no other option selects nodes. */
  readonly all: boolean | undefined;
  /** Takes precedence over `processRole`, as in Apache Kafka. */
  readonly nodeId: string | undefined;
  /** The roles, in the format of `process.roles`. */
  readonly processRole: string | undefined;
  /** The name of the signal, with or without `SIG`. */
  readonly signal: string;
  /** In seconds. */
  readonly timeout: string;
  /** Gives the output and the exit code of Apache Kafka's script, which only sends the signal. */
  readonly likeKafka: boolean;
}

const POLL_MS = 50;

/** Stops nodes and waits for their end. Resolves with the exit code: 1 if none ran. */
export async function stopServers(context: ToolContext, options: StopOptions): Promise<number> {
  const name = `SIG${options.signal.toUpperCase().replace(/^SIG/, '')}` as NodeJS.Signals;
  if (!(name in constants.signals))
    throw new ToolError(`--signal ${options.signal}: there is no such signal`);
  if (!/^\d+(\.\d+)?$/.test(options.timeout))
    throw new ToolError('--timeout: it must be a number of seconds');
  if (!/^\d+$/.test(options.nodeId ?? '0')) throw new ToolError('--node-id: it must be a number');
  const pids = chosenProcesses(context, options);
  const seconds = Number(options.timeout);
  if ((await stopProcesses(context, pids, name, seconds, options.likeKafka)) > 0) return 0;
  if (options.likeKafka) context.print('No kafka server to stop');
  else context.complain('No odradek server to stop');
  return 1;
}

/** Sends a signal to processes and waits for their end. Resolves with the number of those that ran. */
export async function stopProcesses(
  context: ToolContext,
  pids: readonly number[],
  name: NodeJS.Signals,
  seconds: number,
  likeKafka = false,
): Promise<number> {
  const running: number[] = [];
  for (const pid of pids) {
    if (await signalServer(pid, name)) running.push(pid);
    else if (processExists(pid))
      context.complain(
        `process ${pid} is left alone: it belongs to another user, or cannot be recognized as a node`,
      );
  }
  const deadline = context.runtime.clock.monotonicMs() + seconds * 1000;
  for (const pid of running) {
    while (processExists(pid)) {
      if (context.runtime.clock.monotonicMs() >= deadline) {
        const message = `process ${pid} has not ended within ${seconds} s`;
        if (!likeKafka) throw new ToolError(message);
        context.complain(message);
        break;
      }
      await sleep(context.runtime.timers, POLL_MS);
    }
    if (!likeKafka) context.print(`Stopped process ${pid}`);
  }
  return running.length;
}

function chosenProcesses(context: ToolContext, { node, all, nodeId, processRole }: StopOptions): number[] {
  if (node === '') throw new ToolError('the name of the configuration or directory is empty');
  const ofAll = all === true || nodeId !== undefined || processRole !== undefined;
  if (node !== undefined) {
    if (ofAll)
      throw new ToolError('give either a configuration or directory, or --all, --node-id, --process-role');
    const isDirectory = context.runtime.disk.statSync(resolve(context.workingDirectory, node))?.isDirectory;
    if (isDirectory === true) return holders(context, [resolve(context.workingDirectory, node)]);
    return processesOfFile(context, node);
  }
  if (all === false && !ofAll) {
    throw new ToolError(
      'say which node: its configuration file, one of its directories, or --all for all of yours',
    );
  }
  const isAnyChosen = nodeId === undefined && processRole === undefined;
  const isChosen = (config: Omit<ListedNode, 'pid'> | undefined): boolean => {
    if (config === undefined) return false;
    if (nodeId !== undefined) return config.nodeId === Number(nodeId);
    const roles = new Set(processRole!.split(',').map(role => role.trim()));
    return roles.size === config.processRoles.size && [...config.processRoles].every(role => roles.has(role));
  };
  const chosen = hasProcDirectory(context)
    ? runningServers(context).filter(server => isAnyChosen || isChosen(configOf(context, server)))
    : listedNodes(context).filter(each => isAnyChosen || isChosen(each));
  return chosen.map(({ pid }) => pid);
}

/** Relative directories mean those of the node's own working directory. Here they may be another node's. */
function processesOfFile(context: ToolContext, path: string): number[] {
  const { workingDirectory } = context;
  const config = loadKeys(context, STORAGE_KEYS, path);
  const pids = holders(context, [config.metadataLogDir, ...config.logDirs]);
  const given = ['metadata.log.dir', config.optionalList('log.dirs').length > 0 ? 'log.dirs' : 'log.dir'];
  if (
    given.flatMap(key => config.unchecked.text(key)?.split(',') ?? []).every(each => isAbsolute(each.trim()))
  )
    return pids;
  const file = resolve(workingDirectory, path);
  const servers = hasProcDirectory(context)
    ? runningServers(context).map(server => ({ pid: server.pid, file: pathOf(server) }))
    : listedNodes(context).filter(each => each.file);
  const own = servers.filter(each => isSameFile(file, each.file!)).map(({ pid }) => pid);
  const [holder] = pids;
  if (holder === undefined ? own.length === 0 : own.includes(holder)) return pids;
  const isKnown = own.length > 0 || servers.some(({ pid }) => pid === holder);
  if (!isKnown && file.startsWith(join(workingDirectory, sep))) return pids;
  throw new ToolError(
    `${path} has relative directories, and no node is known to use this file in ${workingDirectory}. ` +
      "Nothing was stopped. Run the command in the node's working directory, or name its data directory",
  );
}

interface RunningServer {
  readonly pid: number;
  /** The process's arguments after `server start`. */
  readonly words: readonly string[];
}

/** Finds the running servers in Linux's `/proc`. */
function runningServers(context: ToolContext): RunningServer[] {
  const { disk } = context.runtime;
  const servers: RunningServer[] = [];
  for (const { name } of disk.readDirectorySync('/proc')) {
    if (!/^\d+$/.test(name) || Number(name) === process.pid) continue;
    try {
      const words = disk.readFileSync(`/proc/${name}/cmdline`).toString().replace(/\0$/, '').split('\0');
      const at = words.findIndex(word => /(^|\/)odradek(\.m?js|-[\w.-]+-linux-\w+)?$/.test(word));
      if (at >= 0 && words[at + 1] === 'server' && words[at + 2] === 'start') {
        servers.push({ pid: Number(name), words: words.slice(at + 3) });
      }
    } catch {
      // The process has ended meanwhile.
    }
  }
  return servers;
}

function argumentsOf({ pid, words }: RunningServer) {
  const { _: paths, override } = yargs([...words])
    .help(false)
    .version(false)
    .boolean(['format-if-new', 'console', 'registry'])
    .option('override', OVERRIDE_OPTION)
    .parseSync();
  return { workingDirectory: `/proc/${pid}/cwd`, path: String(paths[0]), override };
}

/** The path of a server's configuration file. It is not normalized, because `cwd` is a symbolic link. */
function pathOf(server: RunningServer): string {
  const { workingDirectory, path } = argumentsOf(server);
  return isAbsolute(path) ? path : `${workingDirectory}/${path}`;
}

/** The id and the roles that a running server was started with; `undefined` if its file cannot be read any more. */
function configOf(context: ToolContext, server: RunningServer): KafkaConfig | undefined {
  const { workingDirectory, path, override } = argumentsOf(server);
  try {
    return loadKeys({ ...context, workingDirectory }, IDENTITY_KEYS, path, override);
  } catch (error) {
    if (!(error instanceof ToolError)) throw error;
    context.complain(
      `process ${server.pid} is left alone: its configuration cannot be read: ${error.message}`,
    );
    return undefined;
  }
}
