import { mkdirSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { runCommand } from '../support/run-command.ts';

const DISK_BYTES = 64 * 1024 * 1024;
/** The ioctl EXT4_IOC_SHUTDOWN with EXT4_GOING_FLAGS_NOLOGFLUSH. */
const SHUT_DOWN =
  'import fcntl, os, struct, sys; fcntl.ioctl(os.open(sys.argv[1], 0), 0x8004587d, struct.pack("I", 2))';

/**
 * A small file system in memory. It is a tmpfs, unless it has to fail: then it is ext4 on a loop device, whose fsyncs can
 * take seconds on a busy machine. The kernel frees both when the sandbox ends.
 */
export class Disk {
  readonly mountPoint: string;
  private readonly image: string;

  private constructor(mountPoint: string) {
    this.mountPoint = mountPoint;
    this.image = join('/run', `${basename(mountPoint)}.img`);
  }

  static async create(mountPoint: string, canFail: boolean): Promise<Disk> {
    const disk = new Disk(mountPoint);
    mkdirSync(mountPoint);
    if (canFail) {
      writeFileSync(disk.image, '');
      truncateSync(disk.image, DISK_BYTES);
      await runCommand('mkfs.ext4', ['-q', '-b', '4096', disk.image]);
      await disk.mountImage();
    } else await runCommand('mount', ['-t', 'tmpfs', '-o', `size=${DISK_BYTES}`, 'none', mountPoint]);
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
