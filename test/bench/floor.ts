import { mkdirSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryFolder } from '../support/processes/broker-target.ts';
import { installSystemPackages } from '../support/clients/client-tools.ts';
import { freePort } from '../support/processes/free-ports.ts';
import { projectRoot } from '../support/checkout/project.ts';
import { runCommand } from '../support/processes/run-command.ts';
import { type ServerCommand, ServerProcess } from '../support/processes/server-process.ts';
import { writeBack } from '../support/volume/write-back.ts';
import type { LoadTarget, TopicShape } from './warm-brokers.ts';

const SOURCES = join(projectRoot, 'test/bench/floor');
const PROGRAM = join(projectRoot, '.bench/floor');
const LIBRARIES = ['deflate', 'isal', 'lz4', 'snappy', 'xxhash', 'zstd'];
const TOPIC = 'load-0';

/** Compiles floor.c. If that fails, installs Debian's compiler and libraries, and compiles again. */
async function compile(): Promise<void> {
  mkdirSync(join(projectRoot, '.bench'), { recursive: true });
  const args = ['-O2', '-o', PROGRAM, 'floor.c', ...LIBRARIES.map(name => `-l${name}`)];
  const gcc = () => runCommand('gcc', args, { cwd: SOURCES });
  await gcc().catch(async () => {
    const packages = readFileSync(join(SOURCES, 'packages.txt'), 'utf8').trim().split('\n');
    await installSystemPackages('gcc', 'libc6-dev', ...packages);
    await gcc();
  });
}

let compiled: Promise<void> | undefined;

class FloorProcess extends ServerProcess {
  readonly port: number;
  readonly folder: ReturnType<typeof temporaryFolder>;
  readonly dataDirectory: string;

  constructor(port: number) {
    const folder = temporaryFolder('bench-floor');
    super('floor', join(folder.path, 'output'));
    this.port = port;
    this.folder = folder;
    this.dataDirectory = join(folder.path, 'data');
    mkdirSync(this.dataDirectory);
  }

  protected command(): ServerCommand {
    return { file: PROGRAM, args: [`${this.port}`, this.dataDirectory] };
  }

  protected async isReady(): Promise<boolean> {
    return this.logTail().includes('listening');
  }
}

/**
 * The server of floor/floor.c, which does only the work that no broker can avoid. It has one topic at a time: creating
 * the topic starts a process, and deleting the topic ends the process.
 */
export class Floor implements LoadTarget {
  readonly name = 'floor';
  readonly tls = undefined;
  private process: FloorProcess | undefined;

  get port(): number {
    return this.running.port;
  }

  get folder(): { readonly path: string } {
    return this.running.folder;
  }

  async withCpu<T>(work: () => Promise<T>): Promise<[result: T, cpuSeconds: number]> {
    const before = this.running.cpuSeconds();
    const result = await work();
    return [result, this.running.cpuSeconds() - before];
  }

  residentMb(): number {
    return this.running.residentBytes() / 1e6;
  }

  async createTopic(): Promise<string> {
    if (this.process !== undefined) throw new Error('the floor has a topic already');
    await (compiled ??= compile());
    this.process = new FloorProcess(await freePort());
    await this.process.start();
    return TOPIC;
  }

  async partitionsByLeader(_topic: string, count: number): Promise<[port: number, partitions: number[]][]> {
    return [[this.port, Array.from({ length: count }, (_, index) => index)]];
  }

  async withTopic<T>(_shape: TopicShape, work: (topic: string) => Promise<T>): Promise<T> {
    const result = await work(await this.createTopic());
    await this.deleteTopics();
    return result;
  }

  checkStored(batchBytes: number): void {
    const { dataDirectory } = this.running;
    const sizes = readdirSync(dataDirectory).map(name => statSync(join(dataDirectory, name)).size);
    const stored = sizes.reduce((sum, size) => sum + size, 0);
    if (stored !== batchBytes || stored === 0)
      throw new Error(`the floor has acknowledged ${batchBytes} bytes, and its files have ${stored}`);
  }

  /** Throws with the output of the process if it has ended by itself. */
  async deleteTopics(): Promise<void> {
    const { process } = this;
    if (process === undefined) return;
    this.process = undefined;
    const hasFailed = process.unexpectedExit !== undefined;
    const output = process.logTail();
    await process.kill();
    process.folder.remove();
    await writeBack(join(process.folder.path, '..'));
    if (hasFailed) throw new Error(`the floor has ended:\n${output}`);
  }

  private get running(): FloorProcess {
    if (this.process === undefined) throw new Error('the floor has no topic');
    return this.process;
  }
}
