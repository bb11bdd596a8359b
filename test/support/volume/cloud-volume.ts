import { EventEmitter, once } from 'node:events';
import { mkdirSync, readdirSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { installSystemPackages } from '../clients/client-tools.ts';
import { projectRoot } from '../checkout/project.ts';
import { type RunningCommand, runCommand, startCommand } from '../processes/run-command.ts';
import { writeBack } from './write-back.ts';

export type FileSystem = 'ext4' | 'xfs';

export interface VolumeLimits {
  readonly latencyMs: number;
  readonly bytesPerSecond: number;
  readonly operationsPerSecond: number;
}

/** The work of a volume in some period. */
export interface VolumeCounts {
  readonly operations: number;
  readonly readBytes: number;
  readonly writtenBytes: number;
  /** The mean length of the queue after the arrival of an operation. */
  readonly meanOperations: number;
  /** The most bytes that were in the queue. */
  readonly peakBytes: number;
}

const IMAGE_BYTES = 12 * 2 ** 30;
const LIFE_MS = 4 * 3_600_000;
const MKFS_OPTIONS = { ext4: ['-E', 'lazy_itable_init=0,lazy_journal_init=0'], xfs: [] };

const run = async (file: string, ...args: string[]): Promise<string> =>
  (await runCommand(file, args)).stdout.trim();

/** A real file system on an imitated cloud volume (`volume-device.c`). It begins without limits. Needs Linux and root. */
export class CloudVolume {
  readonly mountPoint: string;
  private readonly answers = new EventEmitter();
  private server: RunningCommand | undefined;
  private device = '';
  /** The steps of {@link remove}, in the order in which their objects were made. */
  private readonly undo: (() => unknown)[] = [];

  private constructor(folder: string) {
    this.mountPoint = join(folder, 'mount');
  }

  /** Makes the volume in the new `folder`. */
  static async create(folder: string, fileSystem: FileSystem = 'ext4'): Promise<CloudVolume> {
    const volume = new CloudVolume(folder);
    try {
      await volume.build(folder, fileSystem);
    } catch (error) {
      await volume.remove();
      throw error;
    }
    return volume;
  }

  private async build(folder: string, fileSystem: FileSystem): Promise<void> {
    await installSystemPackages('gcc', 'libc6-dev', fileSystem === 'xfs' ? 'xfsprogs' : 'e2fsprogs');
    const [program, image, target] = [join(folder, 'device'), join(folder, 'image'), join(folder, 'volume')];
    mkdirSync(this.mountPoint, { recursive: true });
    await run('gcc', '-O2', '-o', program, join(projectRoot, 'test/support/volume/volume-device.c'));
    for (const file of [image, target]) writeFileSync(file, '');
    truncateSync(image, IMAGE_BYTES);
    await run(`mkfs.${fileSystem}`, '-q', ...MKFS_OPTIONS[fileSystem], image);
    const onLine = (line: string) => void this.answers.emit('counts', JSON.parse(line));
    const server = startCommand(program, [image, target], {
      keepInputOpen: true,
      timeoutMs: LIFE_MS,
      onLine,
    });
    this.server = server;
    await this.limit(undefined);
    this.undo.push(() => server.child.stdin!.end());
    this.undo.push(() => run('umount', '--lazy', target));
    this.device = await run('losetup', '--find', '--show', '--direct-io=on', target);
    this.undo.push(() => run('losetup', '--detach', this.device));
    await this.mount();
    this.undo.push(() => this.limit(undefined).then(() => run('umount', this.mountPoint)));
  }

  private async mount(): Promise<void> {
    await run('mount', '-o', 'noatime', this.device, this.mountPoint);
  }

  /** Sets the limits, or lifts them. Resolves with the counts since the last call. */
  async limit(limits: VolumeLimits | undefined): Promise<VolumeCounts> {
    const { latencyMs = 0, bytesPerSecond = 0, operationsPerSecond = 0 } = limits ?? {};
    const { child, result } = this.server!;
    const ended = result.then(() => Promise.reject(new Error('the volume has ended')));
    child.stdin!.write(`${latencyMs * 1_000} ${bytesPerSecond} ${operationsPerSecond}\n`);
    return (await Promise.race([once(this.answers, 'counts'), ended]))[0];
  }

  /** Leaves nothing of the volume in any cache, as a reboot does. No process may have a file open on it. */
  async remount(): Promise<void> {
    await run('umount', this.mountPoint);
    await this.mount();
  }

  /** Writes all files back, and drops the segments in these folders from the page cache. */
  async forget(folders: readonly string[]): Promise<void> {
    await writeBack(this.mountPoint);
    for (const folder of folders)
      for (const name of readdirSync(folder).filter(each => each.endsWith('.log')))
        await run('dd', `if=${join(folder, name)}`, 'iflag=nocache', 'count=0', 'status=none');
  }

  /** The processes that use the volume must have ended. */
  async remove(): Promise<void> {
    for (const step of this.undo.splice(0).reverse()) await step();
  }
}
