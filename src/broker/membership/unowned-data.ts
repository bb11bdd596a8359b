import { join } from 'node:path';
import { type Uuid, ZERO_UUID } from '../../common/base/uuid.ts';
import type { KafkaConfig } from '../../common/config/kafka-config.ts';
import { propertyLine } from '../../common/config/properties/properties-file.ts';
import { scanSteps } from '../log/segment/batch-scanner.ts';
import { runNow } from '../log/segment/read-steps.ts';
import { LOG_SUFFIX, parseLogDirectoryName } from '../log/format/log-file-names.ts';
import { META_PROPERTIES_FILE, readMetaProperties } from '../log/directories/meta-properties.ts';
import { decodeMetadataRecord } from '../metadata/records/metadata-record-serde.ts';
import { decodeBatch } from '../raft/storage/raft-batch.ts';
import type { CommittedBatch } from '../raft/raft-client.ts';
import type { Disk } from '../../common/runtime/runtime.ts';
import { METADATA_DIRECTORY, QUORUM_STATE_FILE } from '../quorum/metadata-log-names.ts';

/** The data in a log directory that has no `meta.properties`. */
export interface UnownedData {
  /** The names of partition directories, `topic-partition`. */
  readonly partitions: readonly string[];
  /** Whether there is a metadata log with more files than formatting creates. */
  readonly hasMetadataLog: boolean;
}

/** Returns `undefined` if the directory has neither partitions nor a used metadata log. */
export function findUnownedData(disk: Disk, directory: string): UnownedData | undefined {
  if (disk.statSync(directory)?.isDirectory !== true) return undefined;
  const partitions: string[] = [];
  for (const { name, isDirectory } of disk.readDirectorySync(directory)) {
    if (!isDirectory || name === METADATA_DIRECTORY) continue;
    const kind = parseLogDirectoryName(name)?.kind;
    if (kind === 'current' || kind === 'future') partitions.push(name);
  }
  const metadataLog = join(directory, METADATA_DIRECTORY);
  const hasMetadataLog =
    disk.statSync(join(metadataLog, QUORUM_STATE_FILE)) !== undefined ||
    metadataFiles(disk, metadataLog).some(name => name.endsWith(LOG_SUFFIX));
  return partitions.length > 0 || hasMetadataLog ? { partitions, hasMetadataLog } : undefined;
}

/** Lists the snapshots and segments of a metadata log, ordered by offset. */
function metadataFiles(disk: Disk, metadataLog: string): string[] {
  if (disk.statSync(metadataLog)?.isDirectory !== true) return [];
  const names = disk.readDirectorySync(metadataLog).map(({ name }) => name);
  return names.filter(name => /^\d{20}(-\d{10}\.checkpoint|\.log)$/.test(name)).sort();
}

/**
 * Explains why `directory` must not be formatted, and how to restore its `meta.properties`, with the lines that are
 * known from the metadata log and the node's other directories. `newId` creates a directory id if the old one is
 * unknown.
 */
export function describeUnownedData(
  disk: Disk,
  directory: string,
  { partitions, hasMetadataLog }: UnownedData,
  { nodeId, metadataLogDir, logDirs }: Pick<KafkaConfig, 'nodeId' | 'metadataLogDir' | 'logDirs'>,
  newId: () => Uuid,
): string {
  const clusterId = [metadataLogDir, ...logDirs]
    .map(other => readMetaProperties(disk, other)?.clusterId)
    .find(id => id !== undefined);
  const some = partitions.slice(0, 3).join(', ') + (partitions.length > 3 ? ', ...' : '');
  const found = [
    ...(partitions.length > 0 ? [`${partitions.length} partitions (${some})`] : []),
    ...(hasMetadataLog ? ['a metadata log'] : []),
  ];
  const known = readOwners(disk, join(directory, METADATA_DIRECTORY));
  const ids = [...known.keys()];
  const owner = ids.length === 1 ? ids[0]! : nodeId;
  const path = join(directory, META_PROPERTIES_FILE);
  const lines = [
    'version=1',
    propertyLine('cluster.id', clusterId ?? 'ID'),
    `node.id=${owner}`,
    `directory.id=${known.get(owner) ?? newId()}`,
  ];
  const cluster = ids.length > 0 ? ` of a cluster with node ${ids.join(', ')}` : '';
  let where = '';
  if (clusterId === undefined) {
    where = `where ID is the cluster.id in ${META_PROPERTIES_FILE} of any other node of the cluster`;
    where +=
      ids.length > 1 ? '.\n' : ", or if there is none what 'bin/kafka-storage.sh random-uuid' prints.\n";
  }
  return (
    `${path} is missing, but there is data in the directory: ${found.join(' and ')}${cluster}. Restore the file from ` +
    `a backup, or write it with these lines:\n${lines.map(line => `  ${line}\n`).join('')}${where}` +
    'To begin anew without the data, empty the directory first.'
  );
}

/** The directory ids that a metadata log contains. */
interface Owners {
  /** The directory ids of the voters, by node id. */
  readonly voters: Map<number, Uuid | undefined>;
  /** The directory ids of brokers by node id, for brokers with a single log directory; else `undefined`. */
  readonly nodes: Map<number, Uuid | undefined>;
}

/** Returns the nodes in a metadata log, each with the id of its metadata log directory if that is known. */
function readOwners(disk: Disk, metadataLog: string): Map<number, Uuid | undefined> {
  const owners: Owners = { voters: new Map(), nodes: new Map() };
  readBatches(disk, metadataLog, metadataFiles(disk, metadataLog), batch => noteOwners(batch, owners));
  const { voters, nodes } = owners;
  for (const [id, directoryId] of voters) nodes.set(id, directoryId ?? nodes.get(id));
  return nodes;
}

/**
 * Returns the nodes that are registered in the metadata log of a node's `directory`, each with the ids of its log
 * directories. Controllers, and brokers before metadata.version 3.7, register no directories. Returns `undefined` if
 * corruption hides a part of the log.
 */
export function registeredNodes(disk: Disk, directory: string): Map<number, readonly Uuid[]> | undefined {
  const metadataLog = join(directory, METADATA_DIRECTORY);
  const files = metadataFiles(disk, metadataLog);
  const newestSnapshot = files.filter(name => !name.endsWith(LOG_SUFFIX)).slice(-1);
  const segments = files.filter(name => name.endsWith(LOG_SUFFIX));
  const nodes = new Map<number, readonly Uuid[]>();
  const isWhole = readBatches(disk, metadataLog, [...newestSnapshot, ...segments], ({ records }) => {
    for (const value of records) {
      const { type, data } = decodeMetadataRecord(value);
      if (type === 'RegisterBrokerRecord') nodes.set(data.brokerId, data.logDirs);
      if (type === 'UnregisterBrokerRecord') nodes.delete(data.brokerId);
      if (type === 'RegisterControllerRecord' && !nodes.has(data.controllerId))
        nodes.set(data.controllerId, []);
    }
  });
  return isWhole ? nodes : undefined;
}

/** Reads each file up to its first corrupt batch, and returns whether there was none. A crash may cut the last one. */
function readBatches(
  disk: Disk,
  metadataLog: string,
  names: readonly string[],
  take: (batch: CommittedBatch) => void,
): boolean {
  let isWhole = true;
  for (const name of names) {
    try {
      const file = disk.openSync(join(metadataLog, name), 'read');
      try {
        const steps = scanSteps(file, 0, file.sizeSync(), batch => {
          if (!batch.isValid()) return false;
          take(decodeBatch(batch));
          return true;
        });
        const { outcome } = runNow(steps);
        isWhole &&= outcome === 'end' || (outcome === 'incomplete' && name === names.at(-1));
      } finally {
        file.closeSync();
      }
    } catch {
      // The node that owns the log reports the corruption when it starts.
      isWhole = false;
    }
  }
  return isWhole;
}

function noteOwners({ records, controlRecords }: CommittedBatch, { voters, nodes }: Owners): void {
  for (const control of controlRecords) {
    if (control.type !== 'voters') continue;
    voters.clear();
    for (const { id, directoryId } of control.voters.voters)
      voters.set(id, directoryId === ZERO_UUID ? undefined : directoryId);
  }
  for (const value of records) {
    const { type, data } = decodeMetadataRecord(value);
    if (type === 'RegisterControllerRecord' && !nodes.has(data.controllerId))
      nodes.set(data.controllerId, undefined);
    if (type === 'RegisterBrokerRecord')
      nodes.set(data.brokerId, data.logDirs.length === 1 ? data.logDirs[0] : undefined);
  }
}
