import { join } from 'node:path';
import { isUuid, type Uuid, ZERO_UUID } from '../../../common/base/uuid.ts';
import { parsePropertiesFile, propertyLine } from '../../../common/config/properties/properties-file.ts';
import { isMisread, NOT_UTF8 } from '../../../common/config/properties/text-encoding.ts';
import type { Disk } from '../../../common/runtime/runtime.ts';
import { isDiskError } from '../disk/log-directory-state.ts';

export const META_PROPERTIES_FILE = 'meta.properties';

/**
 * The identity of a log directory: the content of its `meta.properties`, written when the storage is formatted.
 *
 * ```
 * node.id=1
 * directory.id=uDle0zWhSACrzlBfHwnO0Q
 * version=1
 * cluster.id=MkU3OEVBNTcwNTJENDM2Qk
 * ```
 */
export interface MetaProperties {
  readonly clusterId: string;
  readonly nodeId: number;
  /** The id of this log directory. Missing in files that Kafka wrote before 3.7. */
  readonly directoryId: Uuid | undefined;
  /** The file has `version=0` and `broker.id`. Apache Kafka keeps this form when it migrates a broker from ZooKeeper. */
  readonly isFromZooKeeper?: true;
}

/** A log directory cannot be used by this node. The message names the file. */
export class MetaPropertiesError extends Error {
  override readonly name = 'MetaPropertiesError';
}

/** Returns `undefined` if the directory is not formatted. Throws {@link MetaPropertiesError} if the file is invalid. */
export function readMetaProperties(disk: Disk, logDir: string): MetaProperties | undefined {
  const path = join(logDir, META_PROPERTIES_FILE);
  if (disk.statSync(path) === undefined) return undefined;
  const bytes = disk.readFileSync(path);
  const file = parsePropertiesFile(path, bytes);
  const values = new Map(file.entries.map(({ key, value }) => [key, value.trim()]));
  // Apache Kafka keeps the blanks at the end of an id. Here only escaped ones count: running clusters keep their ids.
  if (/^cluster\.id=.*\\u00[2a]0$/im.test(bytes.toString('latin1'))) {
    for (const { key, value } of file.entries) if (key === 'cluster.id') values.set(key, value.trimStart());
  }
  const given = (key: string): string => {
    const value = values.get(key);
    if (value === undefined || value === '') throw new MetaPropertiesError(`${path}: ${key} is missing`);
    if (isMisread(value)) throw new MetaPropertiesError(`${path}: ${key}: ${NOT_UTF8}`);
    return value;
  };
  const version = !values.has('version') && values.has('broker.id') ? '0' : given('version');
  if (version !== '0' && version !== '1') {
    throw new MetaPropertiesError(`${path}: version ${version} is not known, only 0 and 1 are`);
  }
  const idKey = version === '0' ? 'broker.id' : 'node.id';
  const nodeId = given(idKey);
  if (!/^\d{1,10}$/.test(nodeId))
    throw new MetaPropertiesError(`${path}: ${idKey} '${nodeId}' is not a number`);
  const directoryId = values.get('directory.id');
  if (directoryId !== undefined && (!isUuid(directoryId) || directoryId === ZERO_UUID)) {
    throw new MetaPropertiesError(`${path}: directory.id '${directoryId}' is not a UUID`);
  }
  const properties = { clusterId: given('cluster.id'), nodeId: Number(nodeId), directoryId };
  return version === '0' ? { ...properties, isFromZooKeeper: true } : properties;
}

/** Writes `meta.properties` atomically. */
export function writeMetaProperties(disk: Disk, logDir: string, properties: MetaProperties): void {
  const [version, idKey] = properties.isFromZooKeeper ? [0, 'broker.id'] : [1, 'node.id'];
  const lines = ['#', `${idKey}=${properties.nodeId}`];
  if (properties.directoryId !== undefined) lines.push(`directory.id=${properties.directoryId}`);
  lines.push(`version=${version}`, propertyLine('cluster.id', properties.clusterId));
  disk.replaceFileSync(join(logDir, META_PROPERTIES_FILE), Buffer.from(`${lines.join('\n')}\n`, 'latin1'));
}

/** The log directories of a node, as described by their `meta.properties`. */
export interface MetaPropertiesEnsemble {
  readonly clusterId: string;
  /** The directory ids by the path of the log directory. */
  readonly directoryIds: ReadonlyMap<string, Uuid>;
  /** The files of the formatted directories, by the path of the directory. */
  readonly formatted: ReadonlyMap<string, MetaProperties>;
  /** Directories that are missing or empty, such as new disks of a node that is already formatted. */
  readonly unformatted: readonly string[];
  /** Directories whose disk fails, with the error. They are offline from the start (S8). */
  readonly unreadable: ReadonlyMap<string, Error>;
}

/**
 * Reads the `meta.properties` of all log directories, and checks that they belong to this node and to one cluster.
 * Throws {@link MetaPropertiesError} if none is formatted, if one belongs to another cluster or node, or if two have
 * the same id; throws the disk error if none can be read.
 */
export function loadMetaProperties(
  disk: Disk,
  logDirs: Iterable<string>,
  nodeId: number,
): MetaPropertiesEnsemble {
  const directoryIds = new Map<string, Uuid>();
  const formatted = new Map<string, MetaProperties>();
  const unformatted: string[] = [];
  const unreadable = new Map<string, Error>();
  let first: { logDir: string; clusterId: string } | undefined;
  for (const logDir of new Set(logDirs)) {
    let properties: MetaProperties | undefined;
    try {
      properties = readMetaProperties(disk, logDir);
    } catch (error) {
      if (!isDiskError(error)) throw error;
      unreadable.set(logDir, error);
      continue;
    }
    if (properties === undefined) {
      unformatted.push(logDir);
      continue;
    }
    const path = join(logDir, META_PROPERTIES_FILE);
    if (properties.nodeId !== nodeId) {
      throw new MetaPropertiesError(
        `${path}: the directory is of node ${properties.nodeId}, not of this one, ${nodeId}`,
      );
    }
    first ??= { logDir, clusterId: properties.clusterId };
    if (properties.clusterId !== first.clusterId) {
      const other = `${first.logDir} of ${first.clusterId}`;
      throw new MetaPropertiesError(
        `${path}: the directory is of the cluster ${properties.clusterId}, but ${other}`,
      );
    }
    formatted.set(logDir, properties);
    if (properties.directoryId === undefined) continue;
    for (const [other, id] of directoryIds) {
      if (id === properties.directoryId) {
        throw new MetaPropertiesError(
          `${path}: directory.id is that of ${other}; is one a copy of the other?`,
        );
      }
    }
    directoryIds.set(logDir, properties.directoryId);
  }
  if (first === undefined) {
    for (const error of unreadable.values()) throw error;
    const names = unformatted.join(', ');
    throw new MetaPropertiesError(`${names}: not formatted; run 'bin/kafka-storage.sh format' first`);
  }
  return { clusterId: first.clusterId, directoryIds, formatted, unformatted, unreadable };
}

/** Whether the file system of a formatted directory ignores the case of names. `false` for a failed disk. */
export function ignoresCase(disk: Disk, directory: string): boolean {
  try {
    return disk.statSync(`${directory}/${META_PROPERTIES_FILE.toUpperCase()}`) !== undefined;
  } catch {
    return false;
  }
}
