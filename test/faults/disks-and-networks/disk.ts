import { mkdirSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { FAULT_PATIENCE } from '../../support/faults/fault-patience.ts';
import { type RunningCommand, runCommand, startCommand } from '../../support/processes/run-command.ts';
import { until } from '../../support/runner/until.ts';

const DISK_BYTES = 64 * 1024 * 1024;
/** The ioctl EXT4_IOC_SHUTDOWN with EXT4_GOING_FLAGS_NOLOGFLUSH. */
const SHUT_DOWN =
  'import fcntl, os, struct, sys; fcntl.ioctl(os.open(sys.argv[1], 0), 0x8004587d, struct.pack("I", 2))';

const SLOW_MS = 300;
const SLOW_TIMES = 8;

/**
 * `plain` is a tmpfs. `failing` is ext4 on a loop device, whose fsyncs can take seconds on a busy machine. `stalling` is a
 * tmpfs behind a FUSE process: unlike a frozen device, that leaves nothing blocked when the sandbox is killed.
 */
export type DiskKind = 'plain' | 'failing' | 'stalling';

/** A small file system in memory. The kernel frees it when the sandbox ends. */
export class Disk {
  readonly mountPoint: string;
  private readonly image: string;
  private fuse: RunningCommand | undefined;

  private constructor(mountPoint: string) {
    this.mountPoint = mountPoint;
    this.image = join('/run', `${basename(mountPoint)}.img`);
  }

  static async create(mountPoint: string, kind: DiskKind): Promise<Disk> {
    const disk = new Disk(mountPoint);
    mkdirSync(mountPoint);
    if (kind === 'failing') {
      writeFileSync(disk.image, '');
      truncateSync(disk.image, DISK_BYTES);
      await runCommand('mkfs.ext4', ['-q', '-b', '4096', disk.image]);
      await disk.mountImage();
    } else await runCommand('mount', ['-t', 'tmpfs', '-o', `size=${DISK_BYTES}`, 'none', mountPoint]);
    if (kind === 'stalling') {
      disk.fuse = startCommand('bindfs', ['-f', '-o', 'nonempty', mountPoint, mountPoint], {
        timeoutMs: 600_000,
      });
      await until(
        'the FUSE mount',
        () => readFileSync('/proc/mounts', 'utf8').includes(`${mountPoint} fuse`),
        FAULT_PATIENCE,
      );
    }
    return disk;
  }

  /** Takes all free space. */
  async fill(): Promise<void> {
    await runCommand('sh', ['-c', 'cat /dev/zero >filler'], { cwd: this.mountPoint, allowedExitCodes: [1] });
  }

  /** Frees the space that {@link fill} has taken. */
  free(): void {
    rmSync(join(this.mountPoint, 'filler'));
  }

  /** Answers slowly for a few seconds, as a dying disk does, and then not at all until {@link resume}. */
  async stall(): Promise<void> {
    for (let count = 0; count < SLOW_TIMES; count++) {
      this.fuse!.child.kill('SIGSTOP');
      await sleep(SLOW_MS);
      this.resume();
      await sleep(5);
    }
    this.fuse!.child.kill('SIGSTOP');
  }

  resume(): void {
    this.fuse!.child.kill('SIGCONT');
  }

  /** Makes every later write, fsync and open fail with EIO. Data that is not on the device yet is lost. */
  async fail(): Promise<void> {
    await runCommand('python3', ['-c', SHUT_DOWN, this.mountPoint]);
  }

  /** Mounts the file system again after {@link fail}. No process may have a file open on it. */
  async remount(): Promise<void> {
    await runCommand('umount', [this.mountPoint]);
    await this.mountImage();
  }

  private async mountImage(): Promise<void> {
    await runCommand('mount', ['-t', 'ext4', '-o', 'loop,nobarrier', this.image, this.mountPoint]);
  }
}
