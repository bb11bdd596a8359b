import { join } from 'node:path';
import { ToolError } from '../../../common/base/tool-error.ts';
import { uuidToBytes } from '../../../common/base/uuid.ts';
import type { KafkaConfig } from '../../../common/config/kafka-config.ts';
import {
  META_PROPERTIES_FILE,
  readMetaProperties,
  writeMetaProperties,
} from '../../../broker/log/directories/meta-properties.ts';
import { strayDirectoryName } from '../../../broker/log/format/log-file-names.ts';
import type { Disk } from '../../../common/runtime/runtime.ts';
import {
  METADATA_DIRECTORY,
  METADATA_PARTITION,
  RECOVERY_MARKER,
} from '../../../broker/quorum/metadata-log-names.ts';
import { directoriesOf } from '../format/storage-formatter.ts';
import { endOf, writeMetadataCopy } from './metadata-copy.ts';
import { isCoveredBy, type RecoveryPlan } from './recovery-plan.ts';
import { readNode, whileStopped } from './saved-node.ts';

/**
 * Gives a stopped node the log and the cluster id of a plan. Returns the folder that keeps its old metadata log and
 * `meta.properties`; the node and Apache Kafka ignore it. Partitions are not touched.
 *
 *     1. write the marker                          from here on, the node refuses to start
 *     2. rename the metadata log to the backup     skipped if the backup exists
 *     3. write the new metadata log
 *     4. write the cluster id into each directory
 *     5. remove the marker
 *
 * After an interruption the same call finishes the work. After a success it changes only directories that were not
 * mounted the first time.
 */
export function recoverNode(disk: Disk, config: KafkaConfig, plan: RecoveryPlan): string {
  const { metadataLogDir } = config;
  const marker = join(metadataLogDir, RECOVERY_MARKER);
  const folder = join(metadataLogDir, METADATA_DIRECTORY);
  const backupName = strayDirectoryName(METADATA_PARTITION, uuidToBytes(plan.clusterId).toString('hex'));
  const backup = join(metadataLogDir, backupName);
  const exists = (path: string) => disk.statSync(path) !== undefined;
  whileStopped(disk, config, () => {
    checkDirectories(disk, config, plan);
    if (exists(marker)) checkSamePlan(disk.readFileSync(marker).toString('utf8'), plan);
    else if (readMetaProperties(disk, metadataLogDir)?.clusterId !== plan.clusterId) {
      checkNode(disk, config, plan, backup);
      disk.replaceFileSync(marker, Buffer.from(plan.clusterId));
    }
    if (exists(marker)) {
      if (!exists(backup)) {
        disk.makeDirectorySync(folder);
        const identity = disk.readFileSync(join(metadataLogDir, META_PROPERTIES_FILE));
        disk.replaceFileSync(join(folder, META_PROPERTIES_FILE), identity);
        disk.renameSync(folder, backup);
        disk.syncDirectorySync(metadataLogDir);
      }
      // With the backup in place, this folder can only be from an interrupted step 3.
      disk.removeTreeSync(folder);
      writeMetadataCopy(disk, folder, plan.log);
      disk.syncDirectorySync(metadataLogDir);
    }
    for (const directory of directoriesOf(config)) {
      const properties = readMetaProperties(disk, directory);
      if (properties === undefined || properties.clusterId === plan.clusterId) continue;
      writeMetaProperties(disk, directory, { ...properties, clusterId: plan.clusterId });
    }
    disk.removeFileSync(marker);
    disk.syncDirectorySync(metadataLogDir);
  });
  return backup;
}

function checkDirectories(disk: Disk, config: KafkaConfig, plan: RecoveryPlan): void {
  for (const directory of directoriesOf(config)) {
    const clusterId = readMetaProperties(disk, directory)?.clusterId;
    if (clusterId === undefined || clusterId === plan.source.clusterId || clusterId === plan.clusterId)
      continue;
    throw new ToolError(
      `${directory} has the cluster id ${clusterId}, but the saved nodes have ${plan.source.clusterId}. If this node ` +
        'was recovered with other saved nodes, undo that first, as docs/operators/OPERATIONS.md describes',
    );
  }
}

function checkSamePlan(begun: string, { clusterId }: RecoveryPlan): void {
  if (begun === clusterId) return;
  throw new ToolError(
    `an interrupted recovery of this node leads to the cluster id ${begun}, but these saved nodes lead to ` +
      `${clusterId}: run it again with the folder of the first run`,
  );
}

function checkNode(disk: Disk, config: KafkaConfig, plan: RecoveryPlan, backup: string): void {
  const node = readNode(disk, config);
  if (!isCoveredBy(node, plan.source.log)) {
    throw new ToolError(
      `node ${node.nodeId} has metadata, up to offset ${endOf(node.log).offset}, that the log of node ` +
        `${plan.source.nodeId} lacks. With that log it could set topics aside, so nothing was changed. If no node is ` +
        'recovered yet, save this one too. Otherwise keep its directories, and replace it as a dead node',
    );
  }
  const isSaved = plan.nodes.some(
    ({ nodeId, directoryId }) => nodeId === node.nodeId && directoryId === node.directoryId,
  );
  if (node.endpoints.length > 0 && !isSaved) {
    throw new ToolError(
      `controller ${node.nodeId} is not among the saved nodes, so nothing was changed. If no node is recovered yet, ` +
        'save this one too. Otherwise keep its directories, and replace it as a dead controller',
    );
  }
  const atRisk = plan.partitionsAtRisk.find(({ completeOn }) => completeOn.includes(node.nodeId));
  if (atRisk !== undefined && !isSaved) {
    throw new ToolError(
      `broker ${node.nodeId} is not among the saved nodes, and may have the only copy of records of ${atRisk.name}. It ` +
        'would lose them, so nothing was changed. If no node is recovered yet, save this one too. Otherwise keep its ' +
        'directories, and replace it as a dead broker',
    );
  }
  if (disk.statSync(backup) !== undefined) {
    throw new ToolError(`${backup} is left from an earlier recovery: move it out of the log directory first`);
  }
}
