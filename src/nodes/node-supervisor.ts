import { type ChildProcess, spawn } from 'node:child_process';
import { type LogFormat, SUPERVISED_VARIABLE, type SupervisedNode } from './supervised-node.ts';
import type { NodeContext } from './node-context.ts';

/** The operations on files of one node; each log directory has its share of them. */
const POOL_THREADS = 16;
/** In MB, as `kafka-server-start.sh` has it: a heap that starts larger is collected less often. */
const HEAP_START = 128;
/** In MB, as in that script too: a small young generation saves memory. */
const SEMI_SPACE = 4;

export interface SupervisorOptions {
  /** The script of the `odradek` command, which each node runs. */
  readonly programPath: string;
  /** Whether the nodes colour their logs. */
  readonly hasColors: boolean;
  /** Whether a node that ends by itself is started again, too, and not only one that a signal has killed. */
  readonly restartsAll: boolean;
  /** How many nodes the machine is divided among. */
  readonly sharers: number;
  /** The `--log-level` of the nodes. */
  readonly logLevel?: string;
  readonly output: NodeOutput;
}

/** Where the lines of nodes, and those about them, go. */
export interface NodeOutput {
  /** The `--log-format` of the nodes. */
  readonly format: LogFormat;
  /** A line of a node's standard output. */
  log(nodeId: number, line: string): void;
  /** A line of a node's standard error output. */
  error(nodeId: number, line: string): void;
  /** The end of a node's process. */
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
  /** Signals its newest process, and ends the wait before its next start. */
  kill(signal: 'SIGTERM' | 'SIGKILL'): void;
  /** Resolves when it has ended for good. */
  readonly ended: Promise<void>;
}

/** A node is started again after so long, which doubles with each end soon after a start. */
const RESTART_MS = 2_000;
const RESTART_MAX_MS = 60_000;

/**
 * Runs each node as a process, and restarts processes that end. If this process dies, each node sees its standard input
 * close, and stops cleanly.
 */
export class NodeSupervisor {
  private readonly context: NodeContext;
  private readonly options: SupervisorOptions;
  /** By node id, in the order of their start. */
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

  /** Stops one node for good. */
  async retire(nodeId: number): Promise<void> {
    this.retired.add(nodeId);
    const node = this.processes.get(nodeId);
    node?.kill('SIGTERM');
    await node?.ended;
  }

  /** Resolves with the exit code when all nodes have ended, also those that were started meanwhile. */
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
    this.context.print('Stopping the nodes one after the other; once more Ctrl-C ends them at once');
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
  let endWait = (): void => {};
  const run = async (): Promise<void> => {
    for (let delayMs = RESTART_MS; ; delayMs = Math.min(2 * delayMs, RESTART_MAX_MS)) {
      const { how, code, signal } = await endOf(child);
      const tell = (text: string): void =>
        options.output.event(node.config.nodeId, code === 0 ? 'info' : 'warn', text);
      if (isStopping()) return tell(how);
      if (signal === null && !options.restartsAll)
        return tell(`${how}; start it again with: odradek server start ${node.path}`);
      if (clock.monotonicMs() - startedMs > RESTART_MAX_MS) delayMs = RESTART_MS;
      // Somebody has stopped it, and wants the next one.
      const waitMs = code === 0 ? 0 : delayMs;
      tell(`${how}; it is started again${waitMs === 0 ? '' : ` in ${waitMs / 1000} s`}`);
      await new Promise<void>(resolveRest => {
        const timer = timers.after(waitMs, resolveRest);
        endWait = () => {
          timer.cancel();
          resolveRest();
        };
      });
      if (isStopping()) return;
      startedMs = clock.monotonicMs();
      child = startProcess(context, node, options);
    }
  };
  return {
    isController: node.config.processRoles.has('controller'),
    kill(signal) {
      child.kill(signal);
      endWait();
    },
    ended: run(),
  };
}

function startProcess(
  context: NodeContext,
  { path, overrides, config: { nodeId } }: SupervisedNode,
  { programPath, hasColors, sharers, logLevel = 'info', output }: SupervisorOptions,
): ChildProcess {
  const args = [
    `--initial-old-space-size=${Math.ceil(HEAP_START / sharers)}`,
    `--max-semi-space-size=${SEMI_SPACE}`,
    ...[programPath, 'server', 'start', path, '--log-format', output.format, '--log-level', logLevel],
    ...overrides.flatMap(each => ['--override', each]),
  ];
  const child = spawn(process.execPath, args, {
    cwd: context.workingDirectory,
    env: {
      UV_THREADPOOL_SIZE: String(Math.max(4, Math.ceil(POOL_THREADS / sharers))),
      ...context.environment,
      [SUPERVISED_VARIABLE]: '1',
      // The node writes to a pipe, whose end may be a terminal.
      ...(hasColors ? { FORCE_COLOR: '1' } : {}),
    },
    stdio: 'pipe',
    // Ctrl-C of the terminal would go to all of them at the same time.
    detached: true,
  });
  printLines(child.stdout!, line => output.log(nodeId, line));
  printLines(child.stderr!, line => output.error(nodeId, line));
  return child;
}

interface End {
  readonly how: string;
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
}

function endOf(child: ChildProcess): Promise<End> {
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

function printLines(stream: NodeJS.ReadableStream, print: (line: string) => void): void {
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
 * The last node first, each handing over its leadership to ones that still run. The ones that the metadata quorum needs
 * stop together at the end: one of them alone would wait for a controller in vain.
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
