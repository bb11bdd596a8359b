import { existsSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { BrokerLaunch } from '../processes/broker-process.ts';
import type { UsedMemory } from './used-memory.ts';

const PATIENCE_MS = 60_000;
const LOOK_EVERY_MS = 10;

/** Asks brokers of this project how much of their memory is in use once all garbage is collected. */
export class LiveMemory {
  private readonly file: string;

  constructor(workDirectory: string) {
    this.file = join(workDirectory, 'used-memory.json');
  }

  /** `launch` with the probe in the broker. The caller is compiled, and the probe with it. */
  watched(launch: BrokerLaunch): BrokerLaunch {
    const probe = new URL('./memory-probe.ts', import.meta.url).href;
    const env = { ...process.env, NODE_OPTIONS: `--import=${probe}`, USED_MEMORY_FILE: this.file };
    return {
      ...launch,
      format: (...args) => launch.format(...args),
      command: (...args) => ({ ...launch.command(...args), env }),
    };
  }

  /** The memory of a process that was started by {@link watched}. */
  async of(pid: number): Promise<UsedMemory> {
    rmSync(this.file, { force: true });
    process.kill(pid, 'SIGUSR2');
    for (let waitedMs = 0; waitedMs < PATIENCE_MS; waitedMs += LOOK_EVERY_MS) {
      await sleep(LOOK_EVERY_MS);
      if (existsSync(this.file)) return JSON.parse(readFileSync(this.file, 'utf8'));
    }
    throw new Error(`process ${pid} did not tell its memory`);
  }
}
