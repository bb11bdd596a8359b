import type { ChildProcess } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { delimiter, dirname, join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import { temporaryFolder } from '../processes/broker-target.ts';
import { freePorts } from '../processes/free-ports.ts';
import { type CommandResult, runCommand, startCommand } from '../processes/run-command.ts';
import { builtFile } from '../checkout/built-program.ts';

const PROGRAM = builtFile('programs/tools/odradek.js');
const POLL = { interval: 20 };

/** A command that runs nodes. */
export class RunningNodes {
  readonly child: ChildProcess;
  /** Resolves when the command has ended, with any exit code. */
  readonly result: Promise<CommandResult>;
  /** Both outputs so far. */
  output = '';

  constructor(line: string, cwd: string, env: NodeJS.ProcessEnv) {
    const options = { cwd, env, allowedExitCodes: [1, 78, 128] };
    ({ child: this.child, result: this.result } = startCommand('sh', ['-c', `exec ${line}`], options));
    for (const stream of [this.child.stdout!, this.child.stderr!]) {
      stream.on('data', (chunk: Buffer) => {
        this.output += chunk.toString();
      });
    }
  }

  /** Waits until the output has `count` matches of the pattern, or the command has ended. */
  async printed(pattern: RegExp, count = 1): Promise<this> {
    const matches = (): number => this.output.match(new RegExp(pattern, 'g'))?.length ?? 0;
    await expect.poll(() => matches() >= count || this.child.exitCode !== null, POLL).toBe(true);
    expect(matches(), this.output).toBeGreaterThanOrEqual(count);
    return this;
  }

  started(count: number): Promise<this> {
    return this.printed(/"msg":"started"/, count);
  }

  /** The process id of the child that runs this command of `odradek`. */
  childNamed(command: string): number {
    const { pid } = this.child;
    const children = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').trim().split(' ');
    const found = children.find(each => readFileSync(`/proc/${each}/cmdline`).includes(`\0${command}\0`));
    if (found === undefined) throw new Error(`no child runs 'odradek ${command}'`);
    return Number(found);
  }

  async stop(): Promise<void> {
    this.child.kill('SIGTERM');
    await this.result;
  }
}

/** A zombie has ended too, and has no command line. */
export function hasEnded(pid: number): boolean {
  try {
    return readFileSync(`/proc/${pid}/cmdline`).length === 0;
  } catch {
    return true;
  }
}

/**
 * A temporary folder with a `server.properties` of node 1, in which shell lines run with `odradek` in their path. All
 * that runs there ends with the test.
 */
export class HostFolder {
  readonly path: string;
  readonly bootstrap: string;
  readonly controller: string;
  private readonly env: NodeJS.ProcessEnv;
  private readonly running: RunningNodes[] = [];

  private constructor(path: string, port: number, controllerPort: number) {
    this.path = path;
    this.bootstrap = `127.0.0.1:${port}`;
    this.controller = `127.0.0.1:${controllerPort}`;
    const bin = join(path, 'bin');
    mkdirSync(bin);
    writeFileSync(join(bin, 'odradek'), `#!/bin/sh\nexec node '${PROGRAM}' "$@"\n`, { mode: 0o755 });
    this.env = {
      ...process.env,
      PATH: [bin, dirname(process.execPath), process.env['PATH']].join(delimiter),
    };
  }

  static async create(properties: Readonly<Record<string, string>> = {}): Promise<HostFolder> {
    const temporary = temporaryFolder('host');
    const [port, controllerPort] = await freePorts(2);
    const folder = new HostFolder(temporary.path, port!, controllerPort!);
    folder.configure(properties);
    onTestFinished(async () => {
      for (const { child, result } of folder.running) {
        // The second signal ends the nodes at once.
        child.kill('SIGTERM');
        child.kill('SIGINT');
        await result;
      }
      temporary.remove();
    });
    return folder;
  }

  configure(properties: Readonly<Record<string, string>>, file = 'server.properties'): void {
    const all = {
      'process.roles': 'broker,controller',
      'node.id': '1',
      listeners: `PLAINTEXT://${this.bootstrap},CONTROLLER://${this.controller}`,
      'controller.listener.names': 'CONTROLLER',
      'controller.quorum.bootstrap.servers': this.controller,
      'transaction.state.log.num.partitions': '2',
      'broker.heartbeat.interval.ms': '200',
      'log.dirs': 'data/node-1',
      ...properties,
    };
    mkdirSync(dirname(join(this.path, file)), { recursive: true });
    const lines = Object.entries(all).map(([key, value]) => `${key}=${value}\n`);
    writeFileSync(join(this.path, file), lines.join(''));
  }

  start(line: string): RunningNodes {
    const nodes = new RunningNodes(line, this.path, this.env);
    this.running.push(nodes);
    return nodes;
  }

  /** Runs shell lines to their end. Rejects if one fails, unless its exit code is allowed. */
  run(lines: string, allowedExitCodes: readonly number[] = []): Promise<CommandResult> {
    return runCommand('sh', ['-ec', lines], { cwd: this.path, env: this.env, allowedExitCodes });
  }

  /** Runs a command that must not start any node. Returns its error message. */
  async refusal(line: string): Promise<string> {
    const nodes = this.start(line);
    await expect
      .poll(() => nodes.child.exitCode !== null || /ormatted [/n]|Starting/.test(nodes.output), POLL)
      .toBe(true);
    expect(nodes.child.exitCode, nodes.output).toBe(1);
    const { stderr } = await nodes.result;
    expect(stderr).not.toMatch(/^\s+at /m);
    return stderr;
  }

  has(path: string): boolean {
    return existsSync(join(this.path, path));
  }

  /** The process that holds the lock of a data directory. */
  pidOf(directory: string): number {
    return Number.parseInt(readFileSync(join(this.path, directory, '.lock'), 'latin1'), 10);
  }
}
