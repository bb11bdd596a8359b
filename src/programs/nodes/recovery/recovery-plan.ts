import { createHash } from 'node:crypto';
import { add64, max64, type Timestamp } from '../../../common/base/int64.ts';
import { ToolError } from '../../../common/base/tool-error.ts';
import { randomUuid, type Uuid } from '../../../common/base/uuid.ts';
import { type MetadataRecord, metadataRecord } from '../../../broker/metadata/records/metadata-record.ts';
import { encodeMetadataRecord } from '../../../broker/metadata/records/metadata-record-serde.ts';
import { compareOffsetAndEpoch } from '../../../broker/raft/core/log-summary.ts';
import { encodeControlBatch, encodeDataBatch } from '../../../broker/raft/storage/raft-batch.ts';
import { VoterSet, voterNode } from '../../../broker/raft/voter-set.ts';
import { RecordBatch } from '../../../common/record/record-batch.ts';
import { endOf, type MetadataCopy, replay } from './metadata-copy.ts';
import type { SavedNode } from './saved-node.ts';
import { giveSurvivorsTheLead, type PartitionAtRisk } from './surviving-replicas.ts';

/*
 * A recovery gives every node the same metadata log and a new cluster id.
 *
 * The log is the newest one among the saved nodes, brokers included, so no broker finds its metadata turned back.
 * The new cluster id keeps out every node that was not compared: an old voter cannot vote or lead, and a broker with
 * newer metadata never reads a log that lacks its topics.
 *
 * The plan depends only on the saved nodes, so each machine computes it by itself. The cluster id is a hash of the
 * plan: machines that were given different folders cannot form one cluster with different logs.
 */

/** A broker may have got producer ids whose record no survivor has. This skips 1,000 such blocks (T10). */
export const SKIPPED_PRODUCER_IDS = 1_000_000;
const RECORDS_PER_BATCH = 1_000;

export interface RecoveryPlan {
  readonly nodes: readonly SavedNode[];
  /** The node with the newest log. */
  readonly source: SavedNode;
  /** When the last record of that log was written. */
  readonly timestamp: Timestamp;
  /** The log that every node gets: the source's, and the records of the recovery. */
  readonly log: MetadataCopy;
  readonly clusterId: Uuid;
  readonly voterIds: readonly number[];
  /** Registered brokers that were not saved, or were saved without their data. */
  readonly lostBrokers: readonly number[];
  readonly partitionsAtRisk: readonly PartitionAtRisk[];
}

/** `staticVoters`: the ids in `controller.quorum.voters`. Throws {@link ToolError} if a recovery is wrong or useless. */
export function planRecovery(nodes: readonly SavedNode[], staticVoters: readonly number[]): RecoveryPlan {
  const source = nodes.reduce((best, node) =>
    compareOffsetAndEpoch(endOf(node.log), endOf(best.log)) > 0 ? node : best,
  );
  const foreign = nodes.find(({ clusterId }) => clusterId !== source.clusterId);
  if (foreign !== undefined) {
    throw new ToolError(
      `node ${foreign.nodeId} has the cluster id ${foreign.clusterId}, and node ${source.nodeId} has ${source.clusterId}. ` +
        'Format a replacement with the id of the surviving nodes, and save it again',
    );
  }
  if (!hasRun(source))
    throw new ToolError('no saved node has metadata: save a surviving controller or broker too');
  const conflicting = nodes.find(node => !isCoveredBy(node, source.log));
  if (conflicting !== undefined) {
    throw new ToolError(
      `the logs of node ${conflicting.nodeId} and node ${source.nodeId} diverge, and either may have committed records ` +
        'that the other lacks. Take one of the two out of the folder: it then counts as lost, and keeps its data',
    );
  }
  const { image, voters: oldVoters, timestamp } = replay(source.log);
  const controllers = nodes.filter(({ endpoints }) => endpoints.length > 0);
  const voters = new VoterSet(
    controllers.map(node => voterNode(node.nodeId, node.directoryId, node.endpoints)),
  );
  checkVoters(oldVoters ?? VoterSet.ofIds(staticVoters), oldVoters === undefined, controllers);

  const survivors = new Set(nodes.filter(node => node.isBroker && hasRun(node)).map(({ nodeId }) => nodeId));
  const { records, partitionsAtRisk } = giveSurvivorsTheLead(image, survivors);
  const nextProducerId = add64(max64(image.producerIds.nextProducerId, 0), SKIPPED_PRODUCER_IDS);
  records.push(metadataRecord('ProducerIdsRecord', { brokerId: -1, brokerEpoch: -1, nextProducerId }));
  const log = extended(source.log, timestamp, oldVoters && voters, records);
  return {
    nodes,
    source,
    timestamp,
    log,
    clusterId: clusterIdOf(source, log),
    voterIds: oldVoters === undefined ? staticVoters : voters.ids,
    lostBrokers: [...image.cluster.brokers.keys()].filter(id => !survivors.has(id)).sort((a, b) => a - b),
    partitionsAtRisk,
  };
}

export type RecoverySummary = ReturnType<typeof summaryOf>;

/** A plan as the operator sees it. */
export function summaryOf({
  nodes,
  source,
  timestamp,
  clusterId,
  voterIds,
  lostBrokers,
  partitionsAtRisk,
}: RecoveryPlan) {
  const verdictOn = (node: SavedNode) => {
    if (!hasRun(node)) return 'empty';
    return compareOffsetAndEpoch(endOf(node.log), endOf(source.log)) === 0 ? 'newest' : 'older';
  };
  return {
    nodes: nodes.map(node => ({
      id: node.nodeId,
      roles: [...(node.isBroker ? ['broker'] : []), ...(node.endpoints.length > 0 ? ['controller'] : [])],
      epoch: endOf(node.log).epoch,
      endOffset: endOf(node.log).offset,
      metadata: verdictOn(node),
    })),
    sourceNodeId: source.nodeId,
    lastRecordMs: Number(timestamp),
    clusterId,
    voters: voterIds,
    lostBrokers,
    partitionsAtRisk,
  };
}

function hasRun({ log }: SavedNode): boolean {
  return endOf(log).offset > 0;
}

/** Whether `source` has every record that `node` can have acted on. */
export function isCoveredBy(node: SavedNode, source: MetadataCopy): boolean {
  const end = endOf(node.log);
  const sourceEnd = endOf(source);
  if (compareOffsetAndEpoch(end, sourceEnd) > 0) return false;
  // A snapshot has all committed records below its end.
  if (end.offset <= source.start.offset) return true;
  const isPrefix = source.batches.some(
    batch => batch.nextOffset === end.offset && batch.partitionLeaderEpoch === end.epoch,
  );
  // The logs diverge. The last leader of the source had all committed records (M4), so the node's other records were
  // not committed, unless a later leader has committed them.
  return isPrefix || node.epoch <= sourceEnd.epoch;
}

function checkVoters(old: VoterSet, isStatic: boolean, controllers: readonly SavedNode[]): void {
  const present = controllers.filter(({ nodeId, directoryId }) => old.has({ id: nodeId, directoryId }));
  const surviving = present.filter(hasRun).map(({ nodeId }) => nodeId);
  if (surviving.length >= old.majority) {
    throw new ToolError(
      `nodes ${surviving.join(', ')} are a majority of the voters ${old.ids.join(', ')}, so no recovery is needed. ` +
        'Start them, and replace the other controllers one at a time',
    );
  }
  if (isStatic ? present.length < old.majority : controllers.length === 0) {
    throw new ToolError(
      `the saved controllers are too few to elect a leader: ${isStatic ? old.majority : 1} must be there. Format a ` +
        "replacement for each lost controller, and run 'odradek quorum save' on it",
    );
  }
}

/** Appends the new voters, unless they are static, and `records`. They continue the last epoch of the log. */
function extended(
  log: MetadataCopy,
  timestamp: Timestamp,
  voters: VoterSet | undefined,
  records: readonly MetadataRecord[],
): MetadataCopy {
  const batches = [...log.batches];
  const next = () => {
    const { offset, epoch } = endOf({ ...log, batches });
    return { baseOffset: offset, epoch, timestamp };
  };
  const append = (bytes: Buffer) => batches.push(RecordBatch.at(bytes, 0)!);
  if (voters !== undefined) append(encodeControlBatch([{ type: 'voters', voters }], next()));
  for (let from = 0; from < records.length; from += RECORDS_PER_BATCH) {
    append(encodeDataBatch(records.slice(from, from + RECORDS_PER_BATCH).map(encodeMetadataRecord), next()));
  }
  return { ...log, batches };
}

function clusterIdOf(source: SavedNode, log: MetadataCopy): Uuid {
  const hash = createHash('sha256').update(source.clusterId);
  // The appended batches contain the offset and the epoch at which the source ends.
  for (const { bytes } of log.batches.slice(source.log.batches.length)) hash.update(bytes);
  return randomUuid(size => hash.update('.').copy().digest().subarray(0, size));
}
