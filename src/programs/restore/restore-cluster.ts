import { join } from 'node:path';
import { sizeOfPieces } from '../../broker/backup/format/backup-format.ts';
import type { Offset } from '../../common/base/int64.ts';
import { CheckpointFile } from '../../broker/log/disk/checkpoint-file.ts';
import {
  HIGH_WATERMARK_CHECKPOINT,
  LOG_START_OFFSET_CHECKPOINT,
} from '../../broker/log/format/log-file-names.ts';
import { topicPartitionKey } from '../../broker/log/format/topic-partition.ts';
import { InternalTopic } from '../../broker/metadata/topic-name.ts';
import { delayOf } from '../../common/config/topic/topic-config.ts';
import type { Disk } from '../../common/runtime/runtime.ts';
import { METADATA_DIRECTORY } from '../../broker/quorum/metadata-log-names.ts';
import {
  type CatalogRecord,
  catalogBatches,
  catalogPartitionOf,
  finishedSegmentRecords,
} from '../../broker/tiered/catalog/catalog-records.ts';
import { type RemoteSegment, SegmentState } from '../../broker/tiered/remote-segment.ts';
import { mapLimited } from '../../common/base/slots.ts';
import { writeMetadataCopy } from '../nodes/recovery/metadata-copy.ts';
import { type NewCluster, planCluster } from './directories/new-cluster.ts';
import type { NewNode, NodeDirectories } from './directories/new-nodes.ts';
import { correctionsOf } from './directories/offset-corrections.ts';
import { type PartitionPlan, planPartition } from './source/partition-plan.ts';
import { PieceReader } from './source/piece-reader.ts';
import { ReplicaFiles } from './directories/replica-files.ts';
import type { RestoreSource } from './source/restore-source.ts';
import { type BatchSample, writeRestoredLog } from './directories/restored-log.ts';
import { withRestoredMirrors } from './directories/restored-mirrors.ts';
import { cutSoundly, type SoundCut } from './cut/sound-cut.ts';

const PARTITIONS_AT_ONCE = 8;

export interface RestoreProgress {
  readonly step: 'segments' | 'transactions' | 'records' | 'history' | 'offsets';
  /** Partitions; in the step `records`, bytes. The restore of one topic counts backups, and then offsets. */
  readonly done: number;
  readonly total: number;
}

export interface RestoreOptions {
  /** All nodes of the new cluster. */
  readonly nodes: readonly NewNode[];
  /** The locked directories of the nodes on this machine. */
  readonly local: readonly NodeDirectories[];
  readonly takesOver: boolean;
  readonly skipsDamaged: boolean;
  onProgress(progress: RestoreProgress): void;
}

export interface Restored extends SoundCut {
  readonly source: RestoreSource;
  readonly clusterId: string;
  /** The last batch of each partition that was written on this machine, by name. */
  readonly samples: ReadonlyMap<string, BatchSample>;
  /** The bytes of records that were downloaded for this machine. */
  readonly sizeInBytes: number;
}

/**
 * Writes the directories of the local nodes, which the caller then flushes and finishes. `__transaction_state` stays
 * empty: no transaction is open any more, and each transactional id gets a new producer id.
 */
export async function restoreCluster(
  disk: Disk,
  source: RestoreSource,
  options: RestoreOptions,
): Promise<Restored & Pick<NewCluster, 'catalogId'>> {
  const { newestMs } = source;
  const { catalogPlans, reader, ...state } = await planRestore(source, options);
  const { plans, oldestMs, cut } = state;
  const image = await withRestoredMirrors(source, plans, oldestMs);
  // The order decides the places of the replicas.
  const all = [...plans, ...catalogPlans].sort((a, b) => compareNames(a.partition.topic, b.partition.topic));
  const cluster = planCluster({ ...source, image }, options.nodes, all, options.takesOver);
  for (const directories of options.local) {
    const { node } = directories;
    await directories.begin(cluster.clusterId, path => cluster.directoryIdOf(node, path));
    writeMetadataCopy(disk, join(node.metadataLogDir, METADATA_DIRECTORY), cluster.metadata);
  }
  const logs = localLogs(all, cluster, options.local);
  const catalog = catalogRecords(plans, catalogPlans.length, newestMs);
  const endOffsets = new Map(plans.map(({ name, endOffset }) => [name, endOffset]));
  const endOf = (topic: string, partition: number) => endOffsets.get(topicPartitionKey({ topic, partition }));
  const sizeInBytes = logs.reduce((sum, { plan }) => sum + sizeOfPieces(plan.pieces), 0);
  const onBytes = counter(options, 'records', sizeInBytes);
  const samples = new Map<string, BatchSample>();
  const written = await mapLimited(logs, PARTITIONS_AT_ONCE, async ({ plan, logDirs }) => {
    const { topic, partition } = plan.partition;
    const files = new ReplicaFiles(disk, plan, logDirs);
    const corrections = correctionsOf(topic, { image, oldestMs, endOf });
    const input = { reader, cut: cut.partitions.get(plan.name), corrections, timeMs: newestMs, onBytes };
    const isDelayed = delayOf(image.configs.topic(topic)) > 0;
    const sample = await writeRestoredLog(plan, files, { ...input, isDelayed });
    if (sample !== undefined) samples.set(plan.name, sample);
    if (topic === InternalTopic.REMOTE_LOG_METADATA) {
      for (const batch of catalogBatches(catalog[partition]!, newestMs)) files.append(batch);
    }
    await files.finish();
    return { plan, logDirs, endOffset: files.nextOffset };
  });
  for (const logDir of options.local.flatMap(({ node }) => node.logDirs)) {
    const own = written.filter(({ logDirs }) => logDirs.includes(logDir));
    const checkpoint = (name: string, offsetOf: (log: (typeof own)[number]) => Offset): void => {
      const lines = own.map(
        log => `${log.plan.partition.topic} ${log.plan.partition.partition} ${offsetOf(log)}`,
      );
      disk.replaceFileSync(join(logDir, name), CheckpointFile.format(lines));
    };
    checkpoint(LOG_START_OFFSET_CHECKPOINT, ({ plan }) => plan.logStartOffset);
    checkpoint(HIGH_WATERMARK_CHECKPOINT, ({ endOffset }) => endOffset);
  }
  return {
    source,
    clusterId: cluster.clusterId,
    catalogId: cluster.catalogId,
    ...state,
    samples,
    sizeInBytes,
  };
}

/**
 * Decides the restored state of the topics that `isWanted` accepts, and writes nothing. Transactions are whole only if
 * `__transaction_state` is among these topics. `plans` has all their partitions but those of the catalog.
 */
export async function planRestore(
  source: RestoreSource,
  options: Pick<RestoreOptions, 'skipsDamaged' | 'onProgress'>,
  isWanted: (topic: string) => boolean = () => true,
) {
  const all = await planPartitions(source, options, isWanted);
  const isOfCatalog = ({ partition }: PartitionPlan) => partition.topic === InternalTopic.REMOTE_LOG_METADATA;
  const newest = all.filter(plan => !isOfCatalog(plan));
  const reader = new PieceReader(source, options.skipsDamaged);
  const state = await cutSoundly(source, newest, reader, counter(options, 'transactions', newest.length));
  return { ...state, catalogPlans: all.filter(isOfCatalog), reader };
}

function counter(options: Pick<RestoreOptions, 'onProgress'>, step: RestoreProgress['step'], total: number) {
  let done = 0;
  return (count = 1): void => options.onProgress({ step, done: (done += count), total });
}

function compareNames(a: string, b: string): number {
  return Number(a > b) - Number(a < b);
}

function planPartitions(
  source: RestoreSource,
  options: Pick<RestoreOptions, 'onProgress'>,
  isWanted: (topic: string) => boolean,
): Promise<PartitionPlan[]> {
  const topics = [...source.image.topics.topics()]
    .filter(({ name }) => isWanted(name))
    .sort((a, b) => compareNames(a.name, b.name));
  const partitions = topics.flatMap(({ name, id, partitions }) =>
    partitions.map((registration, partition) => ({
      id: { topic: name, topicId: id, partition },
      registration,
    })),
  );
  const onPlanned = counter(options, 'segments', partitions.length);
  return mapLimited(partitions, PARTITIONS_AT_ONCE, async ({ id, registration }) => {
    const plan = await planPartition(source, id, registration);
    onPlanned();
    return plan;
  });
}

/** The logs to write on this machine. Neighbours in the result have their pieces in the same shared objects. */
function localLogs(plans: readonly PartitionPlan[], cluster: NewCluster, local: readonly NodeDirectories[]) {
  const ids = new Set(local.map(({ node }) => node.nodeId));
  const logs = plans.flatMap(plan => {
    const logDirs = cluster.replicas
      .get(plan.name)!
      .flatMap(({ nodeId, logDir }) => (ids.has(nodeId) ? [logDir] : []));
    return logDirs.length === 0 ? [] : [{ plan: asWritten(plan, cluster), logDirs }];
  });
  const placeOf = ({ plan }: (typeof logs)[number]): string => plan.pieces.at(-1)?.object ?? '';
  return logs.sort((a, b) => compareNames(placeOf(a), placeOf(b)));
}

function asWritten(plan: PartitionPlan, { catalogId }: NewCluster): PartitionPlan {
  const { partition } = plan;
  if (partition.topic === InternalTopic.REMOTE_LOG_METADATA)
    return { ...plan, partition: { ...partition, topicId: catalogId } };
  if (partition.topic !== InternalTopic.TRANSACTION_STATE) return plan;
  return { ...plan, logStartOffset: 0, baseOffset: 0, endOffset: 0, epochs: [], pieces: [] };
}

/** The records for each of the `count` partitions of the catalog. Obsolete segments are deleted after the take-over. */
function catalogRecords(
  plans: readonly PartitionPlan[],
  count: number,
  changedMs: number,
): CatalogRecord[][][] {
  const groups = Array.from({ length: count }, (): CatalogRecord[][] => []);
  const finished = (segment: RemoteSegment) =>
    finishedSegmentRecords({ ...segment, brokerId: -1, changedMs });
  for (const { partition, segments, obsolete } of plans) {
    const own = groups[catalogPartitionOf(partition, count)]!;
    for (const segment of segments) own.push(finished(segment));
    for (const segment of obsolete) {
      const [added, updated] = finished(segment);
      own.push([added!, { ...updated!, state: SegmentState.DELETE_STARTED } as CatalogRecord]);
    }
  }
  return groups;
}
