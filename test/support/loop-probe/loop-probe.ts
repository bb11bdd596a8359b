import { existsSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import type { BrokerLaunch, BrokerProcess } from '../processes/broker-process.ts';
import { projectRoot } from '../checkout/project.ts';

const PATIENCE_MS = 60_000;
const LOOK_EVERY_MS = 5;

/** The cost of a load to a broker. */
export interface LoadFigures {
  /** The longest turn of the event loop in CPU time of its thread, which other processes do not lengthen. */
  readonly longestTurnMs: number;
  /** The longest turn by the wall clock, less its waits for a core. It includes blocking calls. */
  readonly longestStallMs: number;
  /** The CPU time of the event loop's thread during the whole load. */
  readonly cpuMs: number;
  /** The bytes that all threads have read from files and sockets. */
  readonly readMiB: number;
  /** The peak of resident memory during the load, less the resident memory before it. Garbage counts. */
  readonly peakGrowthMiB: number;
  /** The growth of objects and buffers that are still in use when the load ends. Garbage does not count. */
  readonly liveGrowthMiB: number;
}

/** Measures the event loop and the memory of a broker that the caller starts. */
export class LoopProbe {
  private readonly file: string;

  constructor(workDirectory: string) {
    this.file = join(workDirectory, 'loop-watch.json');
  }

  /** `launch` with the probe in the broker. */
  watched(launch: BrokerLaunch, collectsGarbage: boolean): BrokerLaunch {
    const env = {
      ...process.env,
      NODE_OPTIONS: `--import=${pathToFileURL(join(projectRoot, 'test/support/loop-probe/in-broker.mjs'))}`,
      LOOP_WATCH_FILE: this.file,
      LOOP_WATCH_COLLECTS: String(collectsGarbage),
    };
    return { ...launch, command: (...args) => ({ ...launch.command(...args), env }) };
  }

  async measure(broker: BrokerProcess, load: () => Promise<unknown>): Promise<LoadFigures> {
    await this.signal(broker);
    try {
      await load();
    } catch (error) {
      if (broker.unexpectedExit === undefined) await this.signal(broker);
      throw error;
    }
    // A broker that the load has stopped wrote its figures at its exit.
    const atExit = JSON.parse(readFileSync(this.file, 'utf8')) as LoadFigures | null;
    return atExit ?? (JSON.parse(await this.signal(broker)) as LoadFigures);
  }

  private async signal(broker: BrokerProcess): Promise<string> {
    rmSync(this.file, { force: true });
    process.kill(broker.pid, 'SIGUSR2');
    for (let waitedMs = 0; waitedMs < PATIENCE_MS; waitedMs += LOOK_EVERY_MS) {
      await sleep(LOOK_EVERY_MS);
      if (existsSync(this.file)) return readFileSync(this.file, 'utf8');
    }
    throw new Error(`the probe in the broker did not answer:\n${broker.logTail()}`);
  }
}
