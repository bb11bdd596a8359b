import { randomUUID } from 'node:crypto';
import * as fs from 'node:fs';
import { readProc } from './processes.ts';

const OF_THIS_PROCESS = randomUUID();

/**
 * See `Disk.placeOfSync`. A machine that boots from a snapshot has the devices and inodes of its original, but another
 * boot id. Only Linux has a boot id, so elsewhere a place is known only within this process.
 */
export function placeOf(directory: string): string {
  const boot = readProc('sys/kernel/random/boot_id').trim() || OF_THIS_PROCESS;
  const { dev, ino } = fs.statSync(directory, { bigint: true });
  return `${boot} ${dev} ${ino}`;
}
