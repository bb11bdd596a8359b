import { randomUUID } from 'node:crypto';
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import {
  type CommandOptions,
  type RunningCommand,
  runCommand,
  startCommand,
} from '../../support/processes/run-command.ts';

/** No site outlives this time, also if its test hangs. */
export const LIFETIME_MS = 3_600_000;

/**
 * Runs in the site's namespaces as their first process, until its input ends. The kernel then ends all machines, and frees
 * their mounts, loop devices and files. The machines see cgroup v2 alone, also on a host that mounts v1.
 */
const INSIDE = `
mount -t tmpfs -o mode=755 tmpfs "$FOLDER"
mount -t tmpfs -o mode=755 tmpfs /run
mount -t cgroup2 cgroup2 /sys/fs/cgroup
mkdir "$FOLDER/backup"
ip link add lan up type bridge
echo ready
exec cat`;

/** Outlives the namespaces, and removes the two folders that the kernel does not remove. */
const OUTSIDE = `
mkdir "$CGROUP"
unshare --net --mount --pid --fork --kill-child --mount-proc sh -ec "$1" || true
find "$CGROUP" -depth -type d -delete
rmdir "$FOLDER"`;

/**
 * The namespaces that hold a group of machines: a bridge `lan` without a route out, and a folder in memory. The site ends
 * with the process that opened it, however that process ends.
 */
export class SiteNamespaces {
  /** Has its files only inside the site. */
  readonly folder: string;
  /** The parent of the machines' cgroups, by its path outside the site. */
  readonly cgroup: string;
  private readonly holder: RunningCommand;
  private readonly pid: string;

  private constructor(folder: string, cgroup: string, holder: RunningCommand, pid: string) {
    this.folder = folder;
    this.cgroup = cgroup;
    this.holder = holder;
    this.pid = pid;
  }

  static async open(): Promise<SiteNamespaces> {
    const folder = mkdtempSync(join(tmpdir(), 'odradek-site-'));
    const mounts = await runCommand('findmnt', ['--noheadings', '--types', 'cgroup2', '--output', 'TARGET']);
    const cgroup = join(mounts.stdout.split('\n')[0]!, `odradek-site-${randomUUID()}`);
    let onLine = () => {};
    const ready = new Promise<void>(resolve => {
      onLine = () => resolve();
    });
    // In a session of its own, the clean-up survives a signal to the process group of the tests.
    const holder = startCommand('setsid', ['sh', '-ec', OUTSIDE, 'site', INSIDE], {
      env: { ...process.env, FOLDER: folder, CGROUP: cgroup },
      keepInputOpen: true,
      timeoutMs: LIFETIME_MS,
      onLine,
    });
    const failure = await Promise.race([ready, holder.result]);
    if (failure !== undefined) throw new Error(`the site's namespaces could not be made: ${failure.stderr}`);
    return new SiteNamespaces(folder, cgroup, holder, await childOf(await childOf(`${holder.child.pid}`)));
  }

  /** The path by which the tests reach a path inside the site. */
  outside(path: string): string {
    return `/proc/${this.pid}/root${path}`;
  }

  /** Starts a shell script in the site's folder. */
  start(script: string, options: CommandOptions = {}): RunningCommand {
    const args = ['--target', this.pid, '--net', '--mount', '--pid', 'env', '-C', this.folder];
    return startCommand('nsenter', [...args, 'sh', '-ec', script], options);
  }

  async close(): Promise<void> {
    this.holder.child.stdin?.end();
    await this.holder.result;
  }
}

async function childOf(pid: string): Promise<string> {
  return (await runCommand('pgrep', ['--parent', pid])).stdout.trim();
}
