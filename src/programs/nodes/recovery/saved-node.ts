import { join } from 'node:path';
import { ToolError } from '../../../common/base/tool-error.ts';
import { isUuid, type Uuid, ZERO_UUID } from '../../../common/base/uuid.ts';
import type { KafkaConfig } from '../../../common/config/kafka-config.ts';
import { readMetaProperties } from '../../../broker/log/directories/meta-properties.ts';
import { LOCK_FILE } from '../../../broker/log/format/log-file-names.ts';
import { FileQuorumStateStore } from '../../../broker/raft/storage/quorum-state-store.ts';
import type { VoterEndpoint } from '../../../broker/raft/voter-set.ts';
import { type Disk, type DiskLock, LockedError } from '../../../common/runtime/runtime.ts';
import {
  METADATA_DIRECTORY,
  QUORUM_STATE_FILE,
  RECOVERY_MARKER,
} from '../../../broker/quorum/metadata-log-names.ts';
import { inUseError } from '../format/storage-errors.ts';
import { directoriesOf } from '../format/storage-formatter.ts';
import { endOf, type MetadataCopy, readMetadataCopy, writeMetadataCopy } from './metadata-copy.ts';

const DESCRIPTION_FILE = 'node.json';

/** The part of a stopped node that a recovery of the quorum compares with the other nodes. */
export interface SavedNode {
  readonly nodeId: number;
  readonly clusterId: string;
  /** The id of the directory with the metadata log. */
  readonly directoryId: Uuid;
  readonly isBroker: boolean;
  /** The addresses of its controller; none if it has no controller. */
  readonly endpoints: readonly VoterEndpoint[];
  /** The latest epoch of the quorum that the node has heard of. */
  readonly epoch: number;
  /** Empty if the node is a replacement that has never run. */
  readonly log: MetadataCopy;
}

/** Runs `work` while no process can start on the node's directories. Throws {@link ToolError} if the node runs. */
export function whileStopped<T>(disk: Disk, config: KafkaConfig, work: () => T): T {
  const locks: DiskLock[] = [];
  try {
    for (const directory of directoriesOf(config)) {
      if (disk.statSync(directory) !== undefined) locks.push(disk.lockSync(join(directory, LOCK_FILE)));
    }
    return work();
  } catch (error) {
    if (!(error instanceof LockedError)) throw error;
    if (error.holderPid === undefined) throw inUseError(error);
    throw new ToolError(`node ${config.nodeId} is running, as process ${error.holderPid}: stop it first`);
  } finally {
    for (const lock of locks) lock.release();
  }
}

/** Reads who a node is from its configuration and its `meta.properties`. */
export function readIdentity(disk: Disk, config: KafkaConfig): Omit<SavedNode, 'epoch' | 'log'> {
  const { nodeId, metadataLogDir, processRoles } = config;
  const identity = readMetaProperties(disk, metadataLogDir);
  if (identity?.nodeId !== nodeId) {
    throw new ToolError(
      `${metadataLogDir} is not formatted for node ${nodeId}. Mount its disk; if this node replaces a lost one, ` +
        "run 'odradek storage format' with the id of the cluster first",
    );
  }
  const listeners = processRoles.has('controller') ? config.advertisedControllerListeners : [];
  return {
    nodeId,
    clusterId: identity.clusterId,
    directoryId: identity.directoryId ?? ZERO_UUID,
    isBroker: processRoles.has('broker'),
    endpoints: listeners.map(({ listenerName, host, port }) => ({ name: listenerName, host, port })),
  };
}

/** Reads a stopped node from its own directories. */
export function readNode(disk: Disk, config: KafkaConfig): SavedNode {
  const folder = join(config.metadataLogDir, METADATA_DIRECTORY);
  return {
    ...readIdentity(disk, config),
    epoch: new FileQuorumStateStore(disk, join(folder, QUORUM_STATE_FILE)).read()?.epoch ?? 0,
    log: readMetadataCopy(disk, folder),
  };
}

/** Copies a stopped node's metadata to `folder`/node-ID. Returns the node. */
export function saveNode(disk: Disk, config: KafkaConfig, folder: string): SavedNode {
  return whileStopped(disk, config, () => {
    if (disk.statSync(join(config.metadataLogDir, RECOVERY_MARKER)) !== undefined) {
      throw new ToolError(
        `a recovery of node ${config.nodeId} was interrupted: run it again, with the same folder`,
      );
    }
    const node = readNode(disk, config);
    const target = join(folder, `node-${node.nodeId}`);
    // The description is written last: a folder without it is from an interrupted run.
    if (disk.statSync(join(target, DESCRIPTION_FILE)) !== undefined) {
      throw new ToolError(`${target} exists already. To begin again, save all nodes into a new folder`);
    }
    const { log, ...description } = node;
    writeMetadataCopy(disk, target, log);
    const text = JSON.stringify({ ...description, endOffset: String(endOf(log).offset) }, null, 2);
    disk.replaceFileSync(join(target, DESCRIPTION_FILE), Buffer.from(`${text}\n`));
    return node;
  });
}

/** Reads the nodes that {@link saveNode} has put into `folder`, by ascending id. */
export function readSavedNodes(disk: Disk, folder: string): SavedNode[] {
  const entries = disk.statSync(folder) === undefined ? [] : disk.readDirectorySync(folder);
  const names = entries.map(({ name }) => name).filter(name => /^node-\d+$/.test(name));
  if (names.length === 0)
    throw new ToolError(`${folder} has no saved node: run 'odradek quorum save' on each node`);
  return names.map(name => readSavedNode(disk, join(folder, name))).sort((a, b) => a.nodeId - b.nodeId);
}

function readSavedNode(disk: Disk, folder: string): SavedNode {
  const incomplete = new ToolError(`${folder} is incomplete or corrupt: copy it from its node again`);
  const path = join(folder, DESCRIPTION_FILE);
  if (disk.statSync(path) === undefined) throw incomplete;
  const log = readMetadataCopy(disk, folder);
  try {
    const { nodeId, clusterId, directoryId, isBroker, endpoints, epoch, endOffset } = JSON.parse(
      disk.readFileSync(path).toString('utf8'),
    );
    const isSound =
      folder.endsWith(`node-${nodeId}`) &&
      Number.isInteger(nodeId) &&
      Number.isInteger(epoch) &&
      typeof clusterId === 'string' &&
      isUuid(directoryId) &&
      Array.isArray(endpoints) &&
      endOffset === String(endOf(log).offset);
    if (isSound) return { nodeId, clusterId, directoryId, isBroker, endpoints, epoch, log };
  } catch (error) {
    if (!(error instanceof SyntaxError || error instanceof TypeError)) throw error;
  }
  throw incomplete;
}
