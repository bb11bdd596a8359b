import type { Disk } from '../../runtime/runtime.ts';

const LIMITS_FILE = '/proc/self/limits';

/**
 * How many files and sockets this process may have open; `undefined` where the system does not say so in Linux's way.
 * Connections must leave some of them: a log file that cannot be opened takes its log directory offline.
 */
export function descriptorLimit(disk: Disk): number | undefined {
  if (disk.statSync(LIMITS_FILE) === undefined) return undefined;
  return parseDescriptorLimit(disk.readFileSync(LIMITS_FILE).toString('latin1'));
}

const LOG_FILES_MAX = 512;

/** The most log files that a broker keeps open: half of the process's limit, because sockets need the rest. */
export function openLogFilesMax(disk: Disk): number {
  return Math.min(LOG_FILES_MAX, Math.floor((descriptorLimit(disk) ?? Number.POSITIVE_INFINITY) / 2));
}

/** With this many descriptors the logs need no budget: it would hold all files of 16,000 partitions. */
const AMPLE_DESCRIPTORS = 131_072;
/** Room for the running operations, so that they do not take descriptors from the files that are kept open. */
const RUNNING_DESCRIPTORS = 16;

/** The most descriptors of all logs, with those of waiting operations; `undefined` if the process has plenty. */
export function logDescriptorsMax(disk: Disk): number | undefined {
  const limit = descriptorLimit(disk);
  if (limit === undefined || limit >= AMPLE_DESCRIPTORS) return undefined;
  return Math.floor(limit / 2) + RUNNING_DESCRIPTORS;
}

/** The soft limit of open files in the text of `/proc/<pid>/limits`; `undefined` if there is none. */
export function parseDescriptorLimit(text: string): number | undefined {
  const soft = /^Max open files\s+(\d+)\s/m.exec(text)?.[1];
  return soft === undefined ? undefined : Number(soft);
}
