import { copyFileSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { FAULT_PATIENCE } from '../../support/faults/fault-patience.ts';
import {
  type CommandOptions,
  type CommandResult,
  type RunningCommand,
  startCommand,
} from '../../support/processes/run-command.ts';
import { until } from '../../support/runner/until.ts';
import type { OPERATOR } from './base-system.ts';
import { LIFETIME_MS, type SiteNamespaces } from './site.ts';

/** The machines of a site. Their names resolve on all of them, also while a machine does not exist. */
const NAMES = ['workstation', ...Array.from({ length: 9 }, (_, index) => `kafka-${index + 1}`)];

/** The image is sparse. On a much smaller disk, a few copied replicas make the forecast of a full disk fall below a day. */
const DISK_BYTES = 8 * 2 ** 30;
const COMMAND_TIMEOUT_MS = 300_000;
const PATH = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin';

export interface MachineCommandOptions extends Omit<CommandOptions, 'cwd' | 'env'> {
  /** Default: root. */
  readonly user?: 'root' | typeof OPERATOR;
}

export interface BootOptions {
  /** Whether the machine's own ext4 disk is mounted at /var/lib/odradek. Default: true, but not on the workstation. */
  readonly mountsDisk?: boolean;
}

/**
 * A Debian 12 machine with systemd as PID 1, in systemd-nspawn. It shares the host's kernel, boot id, clock, page cache
 * and hard limit of open files. All machines of a site have the same folder at /mnt/backup.
 */
export class Machine {
  readonly name: string;
  readonly address: string;
  private readonly site: SiteNamespaces;
  private readonly baseSystem: string;
  private container: RunningCommand | undefined;
  /** The id of the machine's systemd on the host. */
  private pid = 0;
  private isInstalled = false;

  constructor(site: SiteNamespaces, baseSystem: string, name: string) {
    if (!NAMES.includes(name)) throw new Error(`a site has no machine ${name}`);
    this.site = site;
    this.baseSystem = baseSystem;
    this.name = name;
    this.address = addressOf(name);
  }

  get isOn(): boolean {
    return this.container !== undefined;
  }

  /** Runs a script with `bash -e -o pipefail` in the user's home. Rejects if the script fails. */
  run(script: string, options: MachineCommandOptions = {}): Promise<CommandResult> {
    return this.start(script, options).result;
  }

  /** As {@link run}, but returns the trimmed standard output. */
  async output(script: string, options: MachineCommandOptions = {}): Promise<string> {
    return (await this.run(script, options)).stdout.trim();
  }

  /** As {@link run}, without waiting. The script ends with the machine at the latest. */
  start(script: string, options: MachineCommandOptions = {}): RunningCommand {
    if (!this.isOn) throw new Error(`${this.name} is off`);
    const { user = 'root', timeoutMs = COMMAND_TIMEOUT_MS } = options;
    const args = [
      ...['--target', `${this.pid}`, '--all', 'timeout', '--verbose', '--signal=KILL', `${timeoutMs / 1000}`],
      ...['setpriv', `--reuid=${user}`, `--regid=${user}`, '--init-groups', '--reset-env'],
      ...['env', 'LANG=C.UTF-8', 'DEBIAN_FRONTEND=noninteractive', 'bash', '-e', '-o', 'pipefail', '-c'],
      `cd\n${script}`,
    ];
    return startCommand('nsenter', args, { ...options, env: { PATH }, timeoutMs: timeoutMs + 5000 });
  }

  /** Copies a file of the host into a folder of the machine. Returns its path on the machine. */
  upload(file: string, folder = '/var/tmp'): string {
    const path = join(folder, basename(file));
    copyFileSync(file, `/proc/${this.pid}/root${path}`);
    return path;
  }

  /** Returns when systemd has finished booting. A new or wiped machine boots a bare system. */
  async powerOn({ mountsDisk = this.name !== 'workstation' }: BootOptions = {}): Promise<void> {
    if (this.isOn) throw new Error(`${this.name} is on`);
    if (!this.isInstalled) await this.installSystem();
    const { name, site } = this;
    const cgroup = `/sys/fs/cgroup/${basename(site.cgroup)}/${name}`;
    const container = site.start(
      `mkdir -p ${cgroup}; echo 0 >${cgroup}/cgroup.procs
      exec systemd-nspawn --quiet --boot --register=no --keep-unit --console=pipe --link-journal=no --resolv-conf=off \\
        --machine=${name} --directory=${name}/root --network-bridge=lan --rlimit=NOFILE=1024:$(ulimit -Hn) \\
        --bind="$PWD/backup:/mnt/backup" ${mountsDisk ? `--bind="$PWD/${name}/disk:/var/lib/odradek"` : ''}`,
      { timeoutMs: LIFETIME_MS },
    );
    this.container = container;
    await until(
      `the boot of ${name}`,
      async () => {
        if (container.child.exitCode !== null) throw new Error(JSON.stringify(await container.result));
        this.pid = firstProcessOf(join(site.cgroup, name, 'payload/init.scope'));
        return this.pid > 0;
      },
      FAULT_PATIENCE,
    );
    // A service with its own /proc sees the host's boot id, so commands must not see the one that systemd-nspawn makes up.
    await this.run(`until test -S /run/dbus/system_bus_socket; do sleep 0.1; done
      systemctl is-system-running --wait || systemctl is-active ssh
      umount /proc/sys/kernel/random/boot_id`);
  }

  /** Stops all services in order, and turns the machine off. */
  shutDown(): Promise<void> {
    return this.endWith('systemctl poweroff --no-block');
  }

  /** Kills all processes at once. Written bytes survive, because the page cache is the host's. */
  powerOff(): Promise<void> {
    return this.endWith(undefined);
  }

  /** As {@link powerOff}, but the machine's disk also loses all that was not synced. */
  async cutPower(): Promise<void> {
    await this.powerOff();
    // EXT4_IOC_SHUTDOWN with EXT4_GOING_FLAGS_NOLOGFLUSH writes neither the page cache nor the journal.
    await this.inFolder(`mountpoint --quiet disk
      python3 -c 'import fcntl, os; fcntl.ioctl(os.open("disk", os.O_RDONLY), 0x8004587d, (2).to_bytes(4, "little"))'
      umount disk; cp --sparse=always disk.img cut.img; mv cut.img disk.img; mount -o loop disk.img disk`);
  }

  async reboot(options: BootOptions = {}): Promise<void> {
    await this.shutDown();
    await this.powerOn(options);
  }

  /** Turns the machine off, and gives it an empty disk. The system's files stay. */
  async replaceDisk(): Promise<void> {
    await this.powerOff();
    await this.inFolder('umount disk; rm disk.img');
    await this.addDisk();
  }

  /** Turns the machine off, and throws its system and its disk away. */
  async wipe(): Promise<void> {
    await this.powerOff();
    await this.inFolder('umount root disk; rm -r root disk disk.img upper work');
    this.isInstalled = false;
  }

  private async endWith(command: string | undefined): Promise<void> {
    const { container } = this;
    if (container === undefined) return;
    if (command === undefined) process.kill(this.pid, 'SIGKILL');
    // The shutdown can kill the command that asked for it.
    else await this.run(command).catch(() => {});
    await container.result.catch(() => {});
    this.container = undefined;
    await this.site.start(`ip link delete vb-${this.name} 2>/dev/null || true`).result;
    await this.site.start(
      `find /sys/fs/cgroup/${basename(this.site.cgroup)}/${this.name} -depth -type d -delete`,
    ).result;
  }

  private async installSystem(): Promise<void> {
    const { name } = this;
    // Debian's installer resolves a machine's own name to 127.0.1.1.
    const hosts = NAMES.map(each => `${each === name ? '127.0.1.1' : addressOf(each)} ${each}\n`);
    const files = {
      'etc/hostname': `${name}\n`,
      'etc/hosts': `127.0.0.1 localhost\n::1 localhost ip6-localhost\n${hosts.join('')}`,
      'etc/systemd/network/80-container-host0.network': `[Match]\nName=host0\n[Network]\nAddress=${this.address}/24\nLinkLocalAddressing=no\n`,
    };
    for (const [path, text] of Object.entries(files)) {
      const file = this.site.outside(join(this.site.folder, name, 'upper', path));
      mkdirSync(dirname(file), { recursive: true });
      writeFileSync(file, text);
    }
    await this.inFolder(`mkdir work root disk
      mount -t overlay -o 'lowerdir=${this.baseSystem},upperdir=upper,workdir=work' overlay root
      tr -d - </proc/sys/kernel/random/uuid >root/etc/machine-id
      systemctl --quiet --root=root enable systemd-networkd`);
    await this.addDisk();
    this.isInstalled = true;
  }

  private addDisk(): Promise<CommandResult> {
    return this.inFolder(
      `truncate --size=${DISK_BYTES} disk.img; mkfs.ext4 -q disk.img; mount -o loop disk.img disk`,
    );
  }

  private inFolder(script: string): Promise<CommandResult> {
    return this.site.start(`cd ${this.name}\n${script}`).result;
  }
}

function addressOf(name: string): string {
  return `10.89.0.${10 + NAMES.indexOf(name)}`;
}

/** Returns 0 while the cgroup is missing or empty. */
function firstProcessOf(cgroup: string): number {
  try {
    return Number(readFileSync(join(cgroup, 'cgroup.procs'), 'utf8').split('\n')[0]);
  } catch {
    return 0;
  }
}
