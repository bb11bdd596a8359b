import { existsSync, mkdirSync, readFileSync, rmdirSync, truncateSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { runCommand } from '../../support/processes/run-command.ts';

const CGROUPS = '/sys/fs/cgroup';
const IMAGE_BYTES = 512 * 1024 * 1024;

const run = async (file: string, ...args: string[]): Promise<string> =>
  (await runCommand(file, args, { timeoutMs: 60_000 })).stdout.trim();

/**
 * An ext4 file system on a loop device, with a cgroup of its own that limits the writes of its processes to that device.
 * Needs Linux and root. Works with both versions of cgroups.
 */
export class SlowDevice {
  readonly mountPoint: string;
  private readonly folder: string;
  private readonly isVersion2 = !existsSync(join(CGROUPS, 'blkio'));
  private readonly cgroup: string;
  /** The device as `major:minor`. */
  private numbers = '';
  /** The steps of {@link remove}, in the order in which their objects were made. */
  private readonly undo: (() => unknown)[] = [];

  /** The image and the mount point are made in `folder`, whose name also names the cgroup. */
  constructor(folder: string) {
    this.folder = folder;
    this.mountPoint = join(folder, 'mount');
    this.cgroup = join(CGROUPS, this.isVersion2 ? '' : 'blkio', basename(folder));
  }

  async create(): Promise<void> {
    mkdirSync(this.cgroup);
    this.undo.push(() => rmdirSync(this.cgroup));
    const image = join(this.folder, 'ext4.img');
    writeFileSync(image, '');
    truncateSync(image, IMAGE_BYTES);
    await run('mkfs.ext4', '-q', '-b', '4096', '-E', 'lazy_itable_init=0', image);
    const device = await run('losetup', '--find', '--show', image);
    this.undo.push(() => run('losetup', '--detach', device));
    this.numbers = readFileSync(`/sys/block/${basename(device)}/dev`, 'utf8').trim();
    mkdirSync(this.mountPoint);
    await run('mount', '-t', 'ext4', device, this.mountPoint);
    this.undo.push(() => run('umount', this.mountPoint));
    // The journal of this file system is written by a thread of the kernel, which ends with the mount.
    this.add(Number(readFileSync(`/sys/fs/ext4/${basename(device)}/journal_task`, 'utf8')));
  }

  /** Moves a process into the cgroup. It must have ended before {@link remove}. */
  add(pid: number): void {
    writeFileSync(join(this.cgroup, 'cgroup.procs'), String(pid));
  }

  /** Limits writes to `bytesPerSecond`; `undefined` lifts the limit. */
  throttle(bytesPerSecond: number | undefined): void {
    const [file, limit] = this.isVersion2
      ? ['io.max', `wbps=${bytesPerSecond ?? 'max'}`]
      : ['blkio.throttle.write_bps_device', bytesPerSecond ?? 0];
    writeFileSync(join(this.cgroup, file), `${this.numbers} ${limit}`);
  }

  /** Removes all that {@link create} has made, also after it has failed. */
  async remove(): Promise<void> {
    const errors: unknown[] = [];
    for (const step of this.undo.splice(0).reverse()) {
      try {
        await step();
      } catch (error) {
        errors.push(error);
      }
    }
    if (errors.length > 0) throw new AggregateError(errors, `${this.folder} was not removed completely`);
  }
}
