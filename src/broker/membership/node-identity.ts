import { join } from 'node:path';
import type { Logger } from '../../common/base/logger.ts';
import { randomUuid, type Uuid } from '../../common/base/uuid.ts';
import type { KafkaConfig } from '../../common/config/kafka-config.ts';
import {
  loadMetaProperties,
  type MetaProperties,
  MetaPropertiesError,
  writeMetaProperties,
} from '../log/directories/meta-properties.ts';
import type { Disk, Runtime } from '../../common/runtime/runtime.ts';
import { shellWord } from '../../common/runtime/shell-word.ts';
import { isDiskError } from '../log/disk/log-directory-state.ts';
import { METADATA_DIRECTORY } from '../quorum/metadata-log-names.ts';
import { incarnationIdAt } from '../metadata/incarnation-id.ts';
import { defaultLogDirOf, refuseDefaultLogDir } from './default-log-dir.ts';
import { describeUnownedData, findUnownedData, registeredNodes } from './unowned-data.ts';

/** The file beside the metadata log that lists the other log directories that the node has used, one path per line. */
const USED_LOG_DIRS_FILE = 'used-log-dirs';

/** This node's identity, read from the `meta.properties` of its log directories. */
export interface NodeIdentity {
  readonly nodeId: number;
  /** The cluster id from `meta.properties`: any text, and usually a UUID. */
  readonly clusterId: Uuid;
  /** The directory ids by the path of the log directory, including the one of the metadata log. */
  readonly directoryIds: ReadonlyMap<string, Uuid>;
  /** Log directories whose disk fails or is missing at the start, with the error. */
  readonly unreadable: ReadonlyMap<string, Error>;
  /** The place of the metadata log's directory: see `Disk.placeOfSync`. */
  readonly place: string;
  /** Distinguishes this process from others of the same node. It is random, and has a mark of {@link place}. */
  readonly incarnationId: Uuid;
}

/**
 * Reads and checks the identity of this node from all of its log directories. Formats a directory that is new in
 * `log.dirs`. A directory that the node has used before, and that is empty now, is offline. Throws
 * `MetaPropertiesError`.
 */
export function loadIdentity(runtime: Runtime, logger: Logger, config: KafkaConfig): NodeIdentity {
  const { nodeId, metadataLogDir, logDirs } = config;
  const { disk, random } = runtime;
  const ensemble = loadMetaProperties(disk, new Set([metadataLogDir, ...logDirs]), nodeId);
  const { clusterId } = ensemble;
  const newId = (): Uuid => randomUuid(size => random.bytes(size));
  if (ensemble.unformatted.includes(metadataLogDir)) {
    const data = findUnownedData(disk, metadataLogDir);
    if (data?.hasMetadataLog === true)
      throw new MetaPropertiesError(describeUnownedData(disk, metadataLogDir, data, config, newId));
    // Never format the directory of a metadata log automatically: a voter that has lost its votes could vote twice.
    throw new MetaPropertiesError(
      `${metadataLogDir}: not formatted, while other directories of this node are. The metadata log of node ${nodeId} ` +
        'was here: mount its disk again, or remove the node from the quorum and format all of its directories',
    );
  }
  const failure = ensemble.unreadable.get(metadataLogDir);
  if (failure !== undefined) throw failure;
  if (ensemble.formatted.get(metadataLogDir)?.isFromZooKeeper) requireMigration(disk, config);
  const directoryIds = new Map([
    ...ensemble.directoryIds,
    ...addDirectoryIds(disk, logger, ensemble.formatted, newId),
  ]);
  const unreadable = new Map(ensemble.unreadable);
  const used = readUsedLogDirs(disk, metadataLogDir);
  const isListIncomplete =
    ensemble.unformatted.some(path => !used.has(path)) &&
    mayHaveUnlistedDirectory(disk, config, used, ensemble.directoryIds);
  const lost: string[] = [];
  for (const logDir of ensemble.unformatted) {
    const partitions = findUnownedData(disk, logDir)?.partitions.length ?? 0;
    if (partitions === 0 && (used.has(logDir) || isListIncomplete)) {
      lost.push(logDir);
      unreadable.set(logDir, lostDirectoryError(logDir, used.has(logDir), clusterId, config));
      continue;
    }
    refuseDefaultLogDir(disk, config);
    const directoryId = newId();
    try {
      disk.makeDirectorySync(logDir);
      writeMetaProperties(disk, logDir, { clusterId, nodeId, directoryId });
    } catch (error) {
      // The log manager will get the same error and take this directory offline.
      logger.error('a new log directory cannot be written to', { logDir, error: String(error) });
      continue;
    }
    directoryIds.set(logDir, directoryId);
    if (partitions === 0) logger.info('formatted a new log directory', { logDir, directoryId });
    else {
      logger.warn('a log directory had lost its meta.properties: it stays in use with a new directory id', {
        logDir,
        directoryId,
        partitions,
      });
    }
  }
  const added = [...directoryIds.keys(), ...lost].filter(path => path !== metadataLogDir && !used.has(path));
  if (added.length > 0) writeUsedLogDirs(disk, logger, metadataLogDir, [...used, ...added]);
  const logDir = defaultLogDirOf(config);
  if (logDir !== undefined) {
    logger.warn('log.dirs is not set, and a reboot may empty its default', {
      logDir,
      advice: 'stop the node, move the directory to a place that lasts, and set log.dirs to that place',
    });
  }
  const place = disk.placeOfSync(metadataLogDir);
  return {
    nodeId,
    clusterId,
    directoryIds,
    unreadable,
    place,
    incarnationId: incarnationIdAt(place, newId()),
  };
}

/**
 * Whether the broker may have used a directory that is neither formatted now nor in `used`. That list is missing on the
 * data of Apache Kafka and of early releases. The broker's last registration has the ids of its directories.
 */
function mayHaveUnlistedDirectory(
  disk: Disk,
  { nodeId, metadataLogDir }: KafkaConfig,
  used: ReadonlySet<string>,
  formatted: ReadonlyMap<string, Uuid>,
): boolean {
  const nodes = registeredNodes(disk, metadataLogDir);
  if (nodes === undefined) return used.size === 0;
  const registered = nodes.get(nodeId);
  if (registered === undefined) return false;
  // Before metadata.version 3.7 a registration has no directory ids.
  if (registered.length === 0) return used.size === 0;
  const presentIds = new Set(formatted.values());
  const absentIds = registered.filter(id => !presentIds.has(id));
  return absentIds.length > [...used].filter(path => !formatted.has(path)).length;
}

/** A controller without a metadata log would begin an empty cluster, in which all partitions on its disk are strays. */
function requireMigration(disk: Disk, { processRoles, metadataLogDir }: KafkaConfig): void {
  if (!processRoles.has('controller') || disk.statSync(join(metadataLogDir, METADATA_DIRECTORY))) return;
  throw new MetaPropertiesError(
    `${metadataLogDir} belongs to a broker that ran with ZooKeeper and has no metadata log: its topics are known ` +
      'only to ZooKeeper. Migrate the cluster to KRaft with Apache Kafka 3.9 first',
  );
}

/** Gives an id to each directory that was formatted before Apache Kafka 3.7, as 3.7 does. Returns the new ids. */
function addDirectoryIds(
  disk: Disk,
  logger: Logger,
  formatted: ReadonlyMap<string, MetaProperties>,
  newId: () => Uuid,
): Map<string, Uuid> {
  const added = new Map<string, Uuid>();
  for (const [logDir, properties] of formatted) {
    if (properties.directoryId !== undefined) continue;
    const directoryId = newId();
    try {
      writeMetaProperties(disk, logDir, { ...properties, directoryId });
    } catch (error) {
      if (!isDiskError(error)) throw error;
      logger.warn('a directory id cannot be added to meta.properties', { logDir, error: String(error) });
      continue;
    }
    added.set(logDir, directoryId);
    logger.info('added a directory id to meta.properties', { logDir, directoryId });
  }
  return added;
}

function readUsedLogDirs(disk: Disk, metadataLogDir: string): Set<string> {
  const path = join(metadataLogDir, USED_LOG_DIRS_FILE);
  if (disk.statSync(path) === undefined) return new Set();
  const lines = disk.readFileSync(path).toString('utf8').split(/\r?\n/);
  return new Set(lines.filter(line => line !== ''));
}

/** A full disk must not prevent the start, which may free room. The next start tries again. */
function writeUsedLogDirs(
  disk: Disk,
  logger: Logger,
  metadataLogDir: string,
  logDirs: readonly string[],
): void {
  const path = join(metadataLogDir, USED_LOG_DIRS_FILE);
  try {
    disk.replaceFileSync(path, Buffer.from(`${logDirs.join('\n')}\n`));
  } catch (error) {
    if (!isDiskError(error)) throw error;
    logger.warn('the list of log directories cannot be written', { path, error: String(error) });
  }
}

function lostDirectoryError(logDir: string, isKnown: boolean, clusterId: Uuid, config: KafkaConfig): Error {
  return new MetaPropertiesError(
    `${logDir} is missing or empty, but this node ${isKnown ? 'has' : 'may have'} used it before. If its disk is not ` +
      'mounted, mount it and restart. If the disk is new, stop the node and run ' +
      `'odradek storage format ${replacementFormatFlags(clusterId, config)} -c FILE'. ${REPLACEMENT_EFFECT}`,
  );
}

/** Describes the effect of replacing a disk that has replicas by an empty disk. */
export const REPLACEMENT_EFFECT =
  'Replicas are then copied from other brokers, and partitions without another replica are empty';

/** The flags of `odradek storage format` for an empty directory of a node that belongs to a cluster already. */
export function replacementFormatFlags(clusterId: string, config: KafkaConfig): string {
  const isDynamicVoter = config.processRoles.has('controller') && config.quorumVoters.length === 0;
  return `-t ${shellWord(clusterId)} --ignore-formatted${isDynamicVoter ? ' --no-initial-controllers' : ''}`;
}
