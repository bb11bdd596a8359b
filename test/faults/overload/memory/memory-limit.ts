import { randomUUID } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { BrokerLaunch } from '../../../support/processes/broker-process.ts';

const CGROUPS = '/sys/fs/cgroup';

/** A cgroup that limits the memory of one node, as a container does. Needs Linux and root. */
export class MemoryLimit {
  private readonly path: string;

  constructor(mib: number) {
    const own = /^\d+:memory:(.*)$/m.exec(readFileSync('/proc/self/cgroup', 'utf8'))?.[1];
    // In version 2, a cgroup with processes cannot have limited children.
    const parent = own === undefined ? CGROUPS : join(CGROUPS, 'memory', own);
    this.path = join(existsSync(parent) ? parent : join(CGROUPS, 'memory'), `odradek-${randomUUID()}`);
    mkdirSync(this.path);
    writeFileSync(join(this.path, own === undefined ? 'memory.max' : 'memory.limit_in_bytes'), `${mib}M`);
  }

  /** `launch` with its node in this cgroup from the first instruction on. */
  limited(launch: BrokerLaunch): BrokerLaunch {
    const enter = ['-c', 'echo $$ > "$0" && exec "$@"', join(this.path, 'cgroup.procs')];
    return {
      ...launch,
      command(...given) {
        const command = launch.command(...given);
        return { ...command, file: 'sh', args: [...enter, command.file, ...command.args] };
      },
    };
  }

  /** The memory of the processes, without the page cache. */
  get anonymousMib(): number {
    const [, bytes] = /^(?:rss|anon) (\d+)$/m.exec(readFileSync(join(this.path, 'memory.stat'), 'utf8'))!;
    return Math.round(Number(bytes) / 2 ** 20);
  }

  /** The node must have ended. */
  remove(): void {
    rmdirSync(this.path);
  }
}
