import { randomUUID } from 'node:crypto';
import * as fs from 'node:fs';
import { hostname } from 'node:os';
import { readProc } from './processes.ts';

const OF_THIS_PROCESS = randomUUID();
const INTERFACES = '/sys/class/net';

/**
 * See `Disk.placeOfSync`. A machine that boots from a snapshot has the devices and inodes of its original, but another
 * boot id. Only Linux has a boot id, so elsewhere a place is known only within this process.
 */
export function placeOf(directory: string): string {
  const boot = readProc('sys/kernel/random/boot_id').trim() || OF_THIS_PROCESS;
  const { dev, ino } = fs.statSync(directory, { bigint: true });
  return `${boot} ${dev} ${ino}`;
}

/** See `Disk.siteOfSync`. The number of the device is left out, because a reboot can change it. */
export function siteOf(directory: string): string {
  const { ino } = fs.statSync(directory, { bigint: true });
  const machine = [hostname(), readOrEmpty('/etc/machine-id'), ...hardwareAddresses()];
  return [...machine, fs.realpathSync(directory), ino].join(' ');
}

/** Bridges and tunnels come and go, so virtual interfaces count only where there is no other, as in a container. */
function hardwareAddresses(): string[] {
  const all = fs.existsSync(INTERFACES) ? fs.readdirSync(INTERFACES) : [];
  const physical = all.filter(name => fs.existsSync(`${INTERFACES}/${name}/device`));
  return (physical.length > 0 ? physical : all)
    .map(name => readOrEmpty(`${INTERFACES}/${name}/address`))
    .sort();
}

function readOrEmpty(path: string): string {
  try {
    return fs.readFileSync(path, 'utf8').trim();
  } catch {
    return '';
  }
}
