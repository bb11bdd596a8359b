import { closeSync, ftruncateSync, openSync, readSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { installSystemPackages } from '../../support/clients/client-tools.ts';
import { projectRoot } from '../../support/checkout/project.ts';
import { runCommand } from '../../support/processes/run-command.ts';

/** The integers of the shared page, in the order of probe.c. One more for each process follows them. */
const FIELDS = [
  'nowMs',
  'monotonicStartMs',
  'wallStartMs',
  'fsyncRound',
  'heldFsyncs',
  'bytesRead',
  'bytesWritten',
  'fileOperations',
  'fsyncs',
] as const;
type Field = (typeof FIELDS)[number];

const PAGE_BYTES = 4096;
/** V8's threads wait until a time of the probe's clock. If the kernel's clock had passed that time, they would spin. */
const CLOCK_AHEAD_MS = 3_600_000;

/** The test's half of probe.c: the page that it shares with all processes of one cluster. */
export class Probe {
  /** Only the files below this folder are counted. */
  readonly dataFolder: string;
  private readonly library: string;
  private readonly path: string;
  private readonly file: number;
  private readonly integer = new BigInt64Array(1);

  private constructor(folder: string, library: string) {
    this.dataFolder = join(folder, 'data');
    this.library = library;
    this.path = join(folder, 'page');
    this.file = openSync(this.path, 'w+');
    ftruncateSync(this.file, PAGE_BYTES);
    this.set('monotonicStartMs', Number(process.hrtime.bigint() / 1_000_000n) + CLOCK_AHEAD_MS);
    this.set('wallStartMs', Date.now() + CLOCK_AHEAD_MS);
  }

  /** Compiles probe.c into `folder`, whose path must have no symbolic link. */
  static async create(folder: string): Promise<Probe> {
    await installSystemPackages('gcc', 'libc6-dev');
    const library = join(folder, 'probe.so');
    const source = join(projectRoot, 'test/release/costs/probe.c');
    await runCommand('gcc', ['-shared', '-fPIC', '-Wall', '-o', library, source, '-ldl']);
    return new Probe(folder, library);
  }

  /** The environment of a process with the probe. Processes that run at the same time need different slots. */
  environment(slot: number): NodeJS.ProcessEnv {
    return {
      ...process.env,
      LD_PRELOAD: this.library,
      COSTS_PAGE: this.path,
      COSTS_DATA: this.dataFolder,
      COSTS_SLOT: `${slot}`,
      // File operations through io_uring would not pass the C library.
      UV_USE_IO_URING: '0',
    };
  }

  get(field: Field): number {
    return this.read(FIELDS.indexOf(field));
  }

  set(field: Field, value: number): void {
    this.integer[0] = BigInt(value);
    writeSync(this.file, this.integer, 0, 8, 8 * FIELDS.indexOf(field));
  }

  /** The time of the next timer of the process in a slot; infinite if it has none. */
  dueMs(slot: number): number {
    return this.read(FIELDS.length + slot) || Number.POSITIVE_INFINITY;
  }

  close(): void {
    closeSync(this.file);
  }

  private read(index: number): number {
    readSync(this.file, this.integer, 0, 8, 8 * index);
    return Number(this.integer[0]);
  }
}
