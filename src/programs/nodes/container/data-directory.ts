import { join } from 'node:path';
import { META_PROPERTIES_FILE } from '../../../broker/log/directories/meta-properties.ts';
import { findUnownedData } from '../../../broker/membership/unowned-data.ts';
import { ToolError } from '../../../common/base/tool-error.ts';
import type { Disk } from '../../../common/runtime/runtime.ts';

/** The image's own volume. */
export const OWN_DIRECTORY = '/var/lib/odradek';

/** The volume of wurstmeister's image, which always runs with ZooKeeper. Files for other images mount scripts there. */
const ZOOKEEPER_VOLUME = '/kafka';

/** The paths for data at which the Dockerfile declares a volume. */
const DECLARED_VOLUMES = [OWN_DIRECTORY, '/var/lib/kafka', ZOOKEEPER_VOLUME];

/** The default directories of other images, each with the paths at which a volume for it is mounted. */
const OTHER_DIRECTORIES: ReadonlyMap<string, readonly string[]> = new Map([
  ['/var/lib/kafka/data', ['/var/lib/kafka/data', '/var/lib/kafka']],
  ['/bitnami/kafka/data', ['/bitnami/kafka/data', '/bitnami/kafka', '/bitnami']],
  // Apache Kafka's image uses the first without any variable, and the second with variables.
  ['/tmp/kraft-combined-logs', ['/tmp/kraft-combined-logs']],
  ['/tmp/kafka-logs', ['/tmp/kafka-logs']],
  ['/kafka/kafka-logs', [ZOOKEEPER_VOLUME]],
]);

const MOUNTS_FILE = '/proc/self/mountinfo';
/** The field with the path in the mounted file system. The mount point follows it. */
const MOUNT_ROOT_FIELD = 3;
/** Docker and Podman name an anonymous volume by 64 hex digits. */
const ANONYMOUS = /\/[0-9a-f]{64}(\/|$)/;

export function hasData(disk: Disk, directory: string): boolean {
  return (
    (disk.statSync(join(directory, META_PROPERTIES_FILE)) ?? findUnownedData(disk, directory)) !== undefined
  );
}

/** The default directories of all images that have data. */
export function usedDirectories(disk: Disk): string[] {
  return [OWN_DIRECTORY, ...OTHER_DIRECTORIES.keys()].filter(directory => hasData(disk, directory));
}

/**
 * Chooses the directory of a node whose configuration names none: the default directory of any image that has data,
 * or else the first one that is on a volume. `passedOver` has the other mounts that may be meant for a new node's data.
 * Throws {@link ToolError} if several have data, or if the data is not on the volume that was mounted for it.
 */
export function defaultDataDirectory(
  disk: Disk,
  hasZookeeper: boolean,
): { directory: string; passedOver: string[] } {
  const used = usedDirectories(disk);
  if (used.length > 1) {
    throw new ToolError(
      `${used.join(' and ')} each hold the data of a node, so nothing is started. Name the right one in KAFKA_LOG_DIRS`,
    );
  }
  const named = namedMounts(disk);
  const mounted = new Set(named);
  if (!hasZookeeper && (mounted.has(OWN_DIRECTORY) || !isFreeForData(disk, ZOOKEEPER_VOLUME)))
    mounted.delete(ZOOKEEPER_VOLUME);
  const [directory, paths] = [...OTHER_DIRECTORIES].find(([, each]) =>
    each.some(path => mounted.has(path)),
  ) ?? [OWN_DIRECTORY, [OWN_DIRECTORY]];
  const [found] = used;
  if (found !== undefined) {
    const isMounted = (each: string): boolean => [...named].some(path => `${each}/`.startsWith(`${path}/`));
    if (isMounted(found) || !isMounted(directory)) return { directory: found, passedOver: [] };
    throw new ToolError(
      `the volume for ${directory} has no data, while ${found} has the data of a node and would lose it with the ` +
        `container, so nothing is started. Do not remove the container. Set KAFKA_LOG_DIRS=${found} to leave the ` +
        'data there, or move it and start again:\n' +
        `  docker run --rm --volumes-from CONTAINER IMAGE sh -c 'mkdir -p ${directory} && mv ${found}/* ${directory}'`,
    );
  }
  // Many containers have a /tmp that does not last, so it is never chosen.
  const others = [OWN_DIRECTORY, ...[...OTHER_DIRECTORIES.values()].flat(), '/tmp'];
  const isNamed = directory === OWN_DIRECTORY && mounted.has(OWN_DIRECTORY);
  return {
    directory,
    passedOver: isNamed ? [] : others.filter(path => mounted.has(path) && !paths.includes(path)),
  };
}

function isFreeForData(disk: Disk, path: string): boolean {
  try {
    return disk.readDirectorySync(path).every(({ name }) => /^(kafka-logs|lost\+found$)/.test(name));
  } catch {
    return false;
  }
}

/** The mount points, without the image's own volumes if they are anonymous. */
function namedMounts(disk: Disk): Set<string> {
  const lines = disk.statSync(MOUNTS_FILE) ? disk.readFileSync(MOUNTS_FILE).toString().split('\n') : [];
  const mounts = lines.map(line => line.split(' ').slice(MOUNT_ROOT_FIELD));
  const isAnonymous = ([root, point]: string[]): boolean =>
    DECLARED_VOLUMES.includes(point!) && ANONYMOUS.test(root!);
  return new Set(mounts.filter(mount => !isAnonymous(mount)).map(([, point]) => point!));
}
