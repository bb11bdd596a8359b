import { randomUUID } from 'node:crypto';
import { mkdirSync, statSync, truncateSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { BrokerLaunch } from '../processes/broker-process.ts';
import { installSystemPackages } from '../clients/client-tools.ts';
import { projectRoot } from '../checkout/project.ts';
import { runCommand } from '../processes/run-command.ts';
import type { ServerProcess } from '../processes/server-process.ts';
import { untilPasses } from '../runner/until.ts';
import type { FileSystem } from './cloud-volume.ts';

const IMAGE_BYTES = 4 * 2 ** 30;
const MKFS_OPTIONS = { ext4: ['-E', 'lazy_itable_init=1,lazy_journal_init=1'], xfs: [] };
const MOUNT_OPTIONS = { ext4: 'loop,noinit_itable', xfs: 'loop' };
const WITH_BOOT_ID = 'mount --bind "$0" /proc/sys/kernel/random/boot_id && exec "$@"';

/** Installs the programs of a {@link PoweredMachine}. A sandbox has no network, so call this before it starts. */
export function installMachineTools(): Promise<void> {
  return installSystemPackages('gcc', 'libc6-dev', 'e2fsprogs', 'xfsprogs');
}

/**
 * The disks and the boot id of a machine whose power can be cut. Each disk is a real file system on a loop device. A cut
 * keeps the blocks that the device has got, and nothing of the page cache. The device has no volatile cache of its own.
 *
 * It works only in a `Sandbox`, whose end frees the mounts and the devices.
 */
export class PoweredMachine {
  readonly mountPoints: readonly string[];
  private readonly fileSystem: FileSystem;
  private readonly bootIdFile: string;
  private readonly cutProgram: string;

  private constructor(folder: string, fileSystem: FileSystem, diskCount: number) {
    this.mountPoints = Array.from({ length: diskCount }, (_, index) => join(folder, `disk-${index}`));
    this.fileSystem = fileSystem;
    this.bootIdFile = join(folder, 'boot-id');
    this.cutProgram = join(folder, 'cut-power');
  }

  /** Makes the disks in the new `folder`, and mounts them. */
  static async create(folder: string, fileSystem: FileSystem, diskCount: number): Promise<PoweredMachine> {
    if (process.pid !== 1) throw new Error('a machine can be made only by the first process of a sandbox');
    const machine = new PoweredMachine(folder, fileSystem, diskCount);
    mkdirSync(folder, { recursive: true });
    // The processes of other machines have copies of these mounts, which must end with the originals.
    await runCommand('mount', ['--bind', '--make-shared', folder, folder]);
    const source = join(projectRoot, 'test/support/volume/cut-power.c');
    await runCommand('gcc', ['-std=c23', '-O2', '-o', machine.cutProgram, source]);
    for (const mountPoint of machine.mountPoints) {
      const image = `${mountPoint}.image`;
      mkdirSync(mountPoint);
      writeFileSync(image, '');
      truncateSync(image, IMAGE_BYTES);
      await runCommand(`mkfs.${fileSystem}`, ['-q', ...MKFS_OPTIONS[fileSystem], image]);
    }
    await machine.boot();
    return machine;
  }

  /**
   * Cuts the power of the machines at one moment, and boots them again. `servers` are all processes on them; they are
   * not started again.
   */
  static async cutPower(
    machines: readonly PoweredMachine[],
    servers: readonly ServerProcess[],
  ): Promise<void> {
    const mountPoints = machines.flatMap(machine => machine.mountPoints);
    // The request would otherwise stop the file system that holds the folder.
    const unmounted = mountPoints.find(path => statSync(path).dev === statSync(dirname(path)).dev);
    if (unmounted !== undefined) throw new Error(`${unmounted} is not mounted`);
    await runCommand(machines[0]!.cutProgram, [...servers.map(({ pid }) => `${pid}`), '--', ...mountPoints]);
    await Promise.all(servers.map(server => server.kill()));
    await Promise.all(mountPoints.map(unmount));
    await Promise.all(machines.map(machine => machine.boot()));
  }

  /** Returns a launch whose process sees the boot id of this machine. */
  hosting(launch: BrokerLaunch): BrokerLaunch {
    const prefix = ['--mount', '--propagation', 'slave', 'sh', '-c', WITH_BOOT_ID, this.bootIdFile];
    return {
      ...launch,
      command: (configFile, workDirectory) => {
        const command = launch.command(configFile, workDirectory);
        return { ...command, file: 'unshare', args: [...prefix, command.file, ...command.args] };
      },
    };
  }

  private async boot(): Promise<void> {
    writeFileSync(this.bootIdFile, `${randomUUID()}\n`);
    for (const mountPoint of this.mountPoints)
      await runCommand('mount', ['-o', MOUNT_OPTIONS[this.fileSystem], `${mountPoint}.image`, mountPoint]);
  }
}

/** Returns when the loop device is gone too, so that the next mount cannot find any cached page. */
async function unmount(mountPoint: string): Promise<void> {
  await untilPasses(() => runCommand('umount', [mountPoint]));
  await untilPasses(async () => {
    const { stdout } = await runCommand('losetup', ['--associated', `${mountPoint}.image`]);
    if (stdout !== '') throw new Error(`the device is still in use: ${stdout}`);
  });
}
