import { join } from 'node:path';
import { META_PROPERTIES_FILE } from '../../../broker/log/directories/meta-properties.ts';
import { findUnownedData } from '../../../broker/server/unowned-data.ts';
import { ToolError } from '../../../common/base/tool-error.ts';
import type { Disk } from '../../../common/runtime/runtime.ts';

/** The image's own volume. */
export const OWN_DIRECTORY = '/var/lib/odradek';

/** The default directories of other images, each with the paths at which a volume for it is mounted. */
const OTHER_DIRECTORIES: ReadonlyMap<string, readonly string[]> = new Map([
  ['/var/lib/kafka/data', ['/var/lib/kafka/data', '/var/lib/kafka']],
  ['/bitnami/kafka/data', ['/bitnami/kafka/data', '/bitnami/kafka', '/bitnami']],
  // Apache Kafka's image uses the first without any variable, and the second with variables.
  ['/tmp/kraft-combined-logs', ['/tmp/kraft-combined-logs']],
  ['/tmp/kafka-logs', ['/tmp/kafka-logs']],
]);

const MOUNTS_FILE = '/proc/self/mountinfo';
const MOUNT_POINT_FIELD = 4;

export function hasData(disk: Disk, directory: string): boolean {
  return (
    (disk.statSync(join(directory, META_PROPERTIES_FILE)) ?? findUnownedData(disk, directory)) !== undefined
  );
}

/**
 * Chooses the directory of a node whose configuration names none: the default directory of any image that has data,
 * or else the first one that is on a volume. Throws {@link ToolError} if several have data.
 */
export function defaultDataDirectory(disk: Disk): string {
  const used = [OWN_DIRECTORY, ...OTHER_DIRECTORIES.keys()].filter(directory => hasData(disk, directory));
  if (used.length > 1) {
    throw new ToolError(
      `${used.join(' and ')} each hold the data of a node, so nothing is started. Name the right one in KAFKA_LOG_DIRS`,
    );
  }
  if (used.length === 1) return used[0]!;
  const lines = disk.statSync(MOUNTS_FILE) ? disk.readFileSync(MOUNTS_FILE).toString().split('\n') : [];
  const mounted = new Set(lines.map(line => line.split(' ')[MOUNT_POINT_FIELD]));
  return (
    [...OTHER_DIRECTORIES].find(([, paths]) => paths.some(path => mounted.has(path)))?.[0] ?? OWN_DIRECTORY
  );
}
