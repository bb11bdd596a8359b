import { constants } from 'node:os';
import { resolve } from 'node:path';
import yargs from 'yargs';
import type { KafkaConfig } from '../../../../common/config/kafka-config.ts';
import { loadConfig } from '../../../nodes/configuration-files.ts';
import { sleep } from '../../../../common/runtime/waits.ts';
import { OVERRIDE_OPTION } from '../../frame/key-values.ts';
import { type ToolContext, ToolError } from '../../frame/tool-context.ts';
import { holders } from '../../../nodes/lock-holders.ts';
import { hasProcDirectory, type ListedNode, listedNodes } from '../../../nodes/node-list.ts';
import { processExists } from '../../../../common/runtime/node/platform/processes.ts';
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
  if ((await stopProcesses(context, chosenProcesses(context, options), name, Number(options.timeout))) > 0)
    return 0;
  context.complain('No odradek server to stop');
  return 1;
}

/** Sends a signal to processes and waits for their end. Resolves with the number of those that ran. */
export async function stopProcesses(
  context: ToolContext,
  pids: readonly number[],
  name: NodeJS.Signals,
  seconds: number,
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
        throw new ToolError(`process ${pid} has not ended within ${seconds} s`);
      }
      await sleep(context.runtime.timers, POLL_MS);
    }
    context.print(`Stopped process ${pid}`);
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
    const { config } = loadConfig(context, node);
    return holders(context, [config.metadataLogDir, ...config.logDirs]);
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
    ? runningServers(context).filter(
        ({ pid, words }) => isAnyChosen || isChosen(configOf(context, pid, words)),
      )
    : listedNodes(context).filter(each => isAnyChosen || isChosen(each));
  return chosen.map(({ pid }) => pid);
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

/** The configuration that a running server was started with; `undefined` if it cannot be read any more. */
function configOf(context: ToolContext, pid: number, words: readonly string[]): KafkaConfig | undefined {
  const { _: paths, override } = yargs([...words])
    .help(false)
    .version(false)
    .boolean(['format-if-new', 'console', 'registry'])
    .option('override', OVERRIDE_OPTION)
    .parseSync();
  // The working directory of the server's process.
  const workingDirectory = `/proc/${pid}/cwd`;
  try {
    return loadConfig({ ...context, workingDirectory }, String(paths[0]), override).config;
  } catch (error) {
    if (!(error instanceof ToolError)) throw error;
    context.complain(`process ${pid} is left alone: its configuration cannot be read: ${error.message}`);
    return undefined;
  }
}
