import { type ChildProcess, spawn } from 'node:child_process';
import { Backoff } from '../../common/base/backoff.ts';
import { Sleepers } from '../../common/runtime/waits.ts';
import {
  type LogFormat,
  type ServiceStatus,
  SUPERVISED_VARIABLE,
  type SupervisedNode,
} from './supervised-node.ts';
import type { NodeContext } from './node-context.ts';
import { NODES_VARIABLE } from '../../common/runtime/memory-budget.ts';
import { signalChild } from '../../common/runtime/node/platform/stop-signals.ts';
import { heapFlags } from '../../common/runtime/node/platform/tuning.ts';

export interface SupervisorOptions {
  /** The script of the `odradek` command, or the executable of a release, which each node runs. */
  readonly programPath: string;
  /** Whether the nodes colour their logs. */
  readonly hasColors: boolean;
  /** Whether a node that exits by itself is restarted too. A node that a signal has killed is always restarted. */
  readonly restartsAll: boolean;
  /** The number of nodes that share the machine's memory. */
  readonly sharers: number;
  /** The `--log-level` of the nodes. */
  readonly logLevel?: string;
  readonly output: NodeOutput;
  readonly observer?: NodeObserver | undefined;
}

/** Follows the processes of the nodes. */
export interface NodeObserver {
  onStart(nodeId: number): void;
  /** Nodes report their status only under systemd. */
  onStatus(nodeId: number, status: ServiceStatus): void;
  /** `code` is null if a signal has ended the process. `how` describes the end. */
  onEnd(nodeId: number, code: number | null, how: string): void;
  onRetired(nodeId: number): void;
  /** The supervisor begins to stop all nodes. */
  onStop(): void;
}

/** Receives the output of the nodes, and the supervisor's messages about them. */
export interface NodeOutput {
  /** The `--log-format` of the nodes. */
  readonly format: LogFormat;
  /** A line of a node's standard output. */
  log(nodeId: number, line: string): void;
  /** A line of a node's standard error output. */
  error(nodeId: number, line: string): void;
  /** Reports that a node's process has ended. */
  event(nodeId: number, level: 'info' | 'warn', text: string): void;
}

/** Prints each line with the id of its node in front. */
export function prefixedOutput(context: NodeContext, format: LogFormat): NodeOutput {
  return {
    format,
    log: (nodeId, line) => context.print(`${nodeId} | ${line}`),
    error: (nodeId, line) => context.complain(`${nodeId} | ${line}`),
    event: (nodeId, _level, text) => context.print(`${nodeId} | ${text}`),
  };
}

interface NodeProcess {
  readonly isController: boolean;
  /** Signals the node's current process, and cancels the wait for a restart. */
  kill(signal: 'SIGTERM' | 'SIGKILL'): void;
  /** Resolves when the node has ended and will not be restarted. */
  readonly ended: Promise<void>;
}

/** The delay before a restart. It doubles each time that a node ends soon after its start. */
const RESTART_BACKOFF = new Backoff(2_000, 60_000);

/**
 * Runs each node as a process, and restarts processes that end. If this process dies, each node sees its standard input
 * close, and stops cleanly.
 */
export class NodeSupervisor {
  private readonly context: NodeContext;
  private readonly options: SupervisorOptions;
  /** The nodes by id, in the order in which they were started. */
  private readonly processes = new Map<number, NodeProcess>();
  private readonly retired = new Set<number>();
  private isStopping = false;

  constructor(context: NodeContext, nodes: readonly SupervisedNode[], options: SupervisorOptions) {
    this.context = context;
    this.options = options;
    for (const node of nodes) this.start(node);
  }

  start(node: SupervisedNode): void {
    if (this.isStopping) return;
    const { nodeId } = node.config;
    const isOver = (): boolean => this.isStopping || this.retired.has(nodeId);
    this.processes.set(nodeId, superviseNode(this.context, node, this.options, isOver));
  }

  /** Stops one node without restarting it. */
  async retire(nodeId: number): Promise<void> {
    this.retired.add(nodeId);
    const node = this.processes.get(nodeId);
    node?.kill('SIGTERM');
    await node?.ended;
    this.options.observer?.onRetired(nodeId);
  }

  /** Resolves with the exit code when all nodes have ended, including nodes that were added meanwhile. */
  async ended(): Promise<number> {
    for (const { ended } of this.processes.values()) await ended;
    return this.isStopping ? 0 : 1;
  }

  /** The first signal stops the nodes one after the other. A second one, unless it is SIGHUP, kills them. */
  stop(signal: NodeJS.Signals): void {
    if (this.isStopping) {
      if (signal !== 'SIGHUP') for (const node of this.processes.values()) node.kill('SIGKILL');
      return;
    }
    this.isStopping = true;
    const { observer } = this.options;
    observer?.onStop();
    const hint = observer === undefined ? '; once more Ctrl-C ends them at once' : '';
    this.context.print(`Stopping the nodes one after the other${hint}`);
    void stopInOrder([...this.processes.values()]);
  }
}

function superviseNode(
  context: NodeContext,
  node: SupervisedNode,
  options: SupervisorOptions,
  isStopping: () => boolean,
): NodeProcess {
  const { clock, timers } = context.runtime;
  let startedMs = clock.monotonicMs();
  let child = startProcess(context, node, options);
  const pauses = new Sleepers(timers);
  const run = async (): Promise<void> => {
    for (let restarts = 0; ; restarts++) {
      const { how, code, signal } = await endOf(child);
      const tell = (text: string): void =>
        options.output.event(node.config.nodeId, code === 0 ? 'info' : 'warn', text);
      options.observer?.onEnd(node.config.nodeId, code, how);
      if (isStopping()) return tell(how);
      if (signal === null && !options.restartsAll)
        return tell(`${how}; start it again with: odradek server start ${node.path}`);
      if (clock.monotonicMs() - startedMs > RESTART_BACKOFF.maxMs) restarts = 0;
      // Exit code 0 means a deliberate stop, as in a rolling restart, so restart at once.
      const waitMs = code === 0 ? 0 : RESTART_BACKOFF.delayMs(restarts);
      tell(`${how}; it is started again${waitMs === 0 ? '' : ` in ${waitMs / 1000} s`}`);
      await pauses.sleep(waitMs);
      if (isStopping()) return;
      startedMs = clock.monotonicMs();
      child = startProcess(context, node, options);
    }
  };
  return {
    isController: node.config.processRoles.has('controller'),
    kill(signal) {
      signalChild(child, signal);
      pauses.wakeAll();
    },
    ended: run(),
  };
}

/**
 * The arguments with which `process.execPath` runs the `odradek` command. The executable of a release is the command
 * itself, and has its flags built in.
 */
export function nodeArguments(programPath: string, nodes = 1): string[] {
  return programPath === process.execPath ? [] : ['--disable-sigusr1', ...heapFlags(nodes), programPath];
}

function startProcess(
  context: NodeContext,
  { path, overrides, config: { nodeId } }: SupervisedNode,
  { programPath, hasColors, sharers, logLevel = 'info', output, observer }: SupervisorOptions,
): ChildProcess {
  const args = [
    ...nodeArguments(programPath, sharers),
    ...['server', 'start', path, '--log-format', output.format, '--log-level', logLevel],
    ...overrides.flatMap(each => ['--override', each]),
  ];
  const child = spawn(process.execPath, args, {
    cwd: context.workingDirectory,
    env: {
      [NODES_VARIABLE]: String(sharers),
      ...context.environment,
      [SUPERVISED_VARIABLE]: '1',
      // The command of the .deb and the .rpm takes no arguments for Node.
      ODRADEK_HEAP_FLAGS: heapFlags(sharers).join(' '),
      // The node sees only a pipe, although its lines end up on a terminal.
      ...(hasColors ? { FORCE_COLOR: '1' } : {}),
    },
    stdio: observer === undefined ? 'pipe' : ['pipe', 'pipe', 'pipe', 'ipc'],
    // A process group of its own keeps the terminal's Ctrl-C from stopping all nodes at the same time.
    detached: true,
  });
  observer?.onStart(nodeId);
  child.on('message', status => observer?.onStatus(nodeId, status as ServiceStatus));
  printLines(child.stdout!, line => output.log(nodeId, line));
  printLines(child.stderr!, line => output.error(nodeId, line));
  return child;
}

interface End {
  readonly how: string;
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
}

/** Resolves when a child has ended, or could not be started. */
export function endOf(child: ChildProcess): Promise<End> {
  return new Promise(resolveEnd => {
    child.on('close', (code, signal) => {
      resolveEnd({
        how: `ended ${signal === null ? `with exit code ${code}` : `by ${signal}`}`,
        code,
        signal,
      });
    });
    child.on('error', error =>
      resolveEnd({ how: `could not be started: ${error.message}`, code: 1, signal: null }),
    );
  });
}

/** Calls `print` with each line of a child's output. */
export function printLines(stream: NodeJS.ReadableStream, print: (line: string) => void): void {
  let rest = '';
  stream.setEncoding('utf8');
  stream.on('data', (chunk: string) => {
    const lines = (rest + chunk).split('\n');
    rest = lines.pop()!;
    for (const line of lines) print(line);
  });
  stream.on('end', () => {
    if (rest !== '') print(rest);
  });
}

/**
 * Stops the nodes in reverse order, so that each hands its leaderships to nodes that still run. The last majority of
 * controllers stops together, because a single one would wait in vain for an active controller.
 */
async function stopInOrder(processes: readonly NodeProcess[]): Promise<void> {
  const left = [...processes];
  const controllers = (): number => left.filter(({ isController }) => isController).length;
  const majority = Math.floor(controllers() / 2) + 1;
  while (left.length > 0 && (controllers() > majority || left.at(-1)?.isController === false)) {
    const node = left.pop()!;
    node.kill('SIGTERM');
    await node.ended;
  }
  for (const node of left) node.kill('SIGTERM');
}
