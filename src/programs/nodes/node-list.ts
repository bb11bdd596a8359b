import { homedir } from 'node:os';
import { join, resolve } from 'node:path';
import type { KafkaConfig } from '../../common/config/kafka-config.ts';
import { processExists } from '../../common/runtime/node/platform/processes.ts';
import type { Disk, DiskLock } from '../../common/runtime/runtime.ts';
import { holderOf } from './lock-holders.ts';
import type { NodeContext } from './node-context.ts';

/*
 * The user's running nodes, for systems without Linux's `/proc`. Each node holds a lock whose file is named
 * `<node id>-<roles>-<process id>`. The lock ends with the process, but after a crash its file stays until
 * the next node starts. `<lock>.config` has the path of the node's configuration file.
 */

const ENTRY_NAME = /^(\d+)-([a-z,]+)-(\d+)$/;
const CONFIG_SUFFIX = '.config';

export interface ListedNode {
  readonly pid: number;
  readonly nodeId: number;
  readonly processRoles: ReadonlySet<string>;
  /** The absolute path of its configuration file. Earlier versions do not record it. */
  readonly file?: string | undefined;
}

export function hasProcDirectory({ runtime }: NodeContext): boolean {
  return runtime.disk.statSync('/proc/self/cmdline') !== undefined;
}

/** Lists this process until the result is released. Throws if the user has no writable cache directory. */
export function enlistNode(
  context: NodeContext,
  { nodeId, processRoles }: KafkaConfig,
  file: string | undefined,
): DiskLock {
  const { disk } = context.runtime;
  const directory = listDirectory(context);
  disk.makeDirectorySync(directory);
  removeCrashedNodes(disk, directory);
  const path = join(directory, `${nodeId}-${[...processRoles].join()}-${process.pid}`);
  disk.replaceFileSync(
    path + CONFIG_SUFFIX,
    Buffer.from(file ? resolve(context.workingDirectory, file) : ''),
  );
  return lockEntry(disk, path);
}

function lockEntry(disk: Disk, path: string): DiskLock {
  const lock = disk.lockSync(path);
  return {
    release() {
      disk.removeFileSync(path + CONFIG_SUFFIX);
      lock.release();
    },
  };
}

function removeCrashedNodes(disk: Disk, directory: string): void {
  for (const { name } of disk.readDirectorySync(directory)) {
    const pid = ENTRY_NAME.exec(name)?.[3];
    if (pid === undefined || processExists(Number(pid))) continue;
    try {
      lockEntry(disk, join(directory, name)).release();
    } catch {
      // Another node is removing the entry, or it belongs to another system or user.
    }
  }
}

export function listedNodes(context: NodeContext): ListedNode[] {
  const { disk } = context.runtime;
  const directory = listDirectory(context);
  if (disk.statSync(directory) === undefined) return [];
  return disk.readDirectorySync(directory).flatMap(({ name }) => {
    const [, nodeId, roles, id] = ENTRY_NAME.exec(name) ?? [];
    const pid = id && processExists(Number(id)) ? holderOf(context, join(directory, name)) : undefined;
    if (pid === undefined) return [];
    const file = configFileOf(disk, join(directory, name));
    return [{ pid, nodeId: Number(nodeId), processRoles: new Set(roles!.split(',')), file }];
  });
}

function configFileOf(disk: Disk, entry: string): string | undefined {
  try {
    return disk.readFileSync(entry + CONFIG_SUFFIX).toString();
  } catch {
    return undefined;
  }
}

function listDirectory({ environment }: NodeContext): string {
  return join(environment['XDG_CACHE_HOME'] || join(homedir(), '.cache'), 'odradek', 'nodes');
}
