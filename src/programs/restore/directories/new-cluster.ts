import { createHash } from 'node:crypto';
import { add64, max64 } from '../../../common/base/int64.ts';
import { randomUuid, type Uuid } from '../../../common/base/uuid.ts';
import {
  REPLACES_KEY,
  RESTORED_FROM_KEY,
  RETENTION_PAUSED_KEY,
} from '../../../common/config/dynamic/dynamic-broker-keys.ts';
import { ReplicaPlacer } from '../../../broker/controller/partitions/replica-placer.ts';
import { ConfigResourceType } from '../../../broker/metadata/config-resource.ts';
import type { MetadataImage } from '../../../broker/metadata/image/metadata-image.ts';
import { type MetadataRecord, metadataRecord } from '../../../broker/metadata/records/metadata-record.ts';
import { encodeMetadataRecord } from '../../../broker/metadata/records/metadata-record-serde.ts';
import {
  LeaderRecoveryState,
  NO_LEADER,
  partitionRecord,
} from '../../../broker/metadata/image/partition-registration.ts';
import { recordVersionAt } from '../../../broker/metadata/records/record-levels.ts';
import { InternalTopic } from '../../../broker/metadata/topic-name.ts';
import { encodeSnapshot } from '../../../broker/raft/storage/snapshot-file.ts';
import { VoterSet, voterNode } from '../../../broker/raft/voter-set.ts';
import type { Random } from '../../../common/runtime/runtime.ts';
import type { MetadataCopy } from '../../nodes/recovery/metadata-copy.ts';
import { SKIPPED_PRODUCER_IDS } from '../../nodes/recovery/recovery-plan.ts';
import type { NewNode } from './new-nodes.ts';
import type { PartitionPlan } from '../source/partition-plan.ts';
import type { RestoreSource } from '../source/restore-source.ts';

/*
 * Each machine works out the new cluster by itself, so nothing here may depend on its clock or on chance. The new ids
 * are hashes of the plan: machines that have read different states of the backup cannot form one cluster.
 */

const RECORDS_PER_BATCH = 1_000;
const SNAPSHOT_EPOCH = 1;
/** These name brokers of the original cluster. */
export const THROTTLE_KEYS = [
  'leader.replication.throttled.replicas',
  'follower.replication.throttled.replicas',
];

export interface Replica {
  readonly nodeId: number;
  readonly logDir: string;
}

export interface NewCluster {
  readonly clusterId: Uuid;
  /** The catalog is written anew, and gets a new topic id. So the cluster also gets a backup of its own. */
  readonly catalogId: Uuid;
  /** The metadata log of every node. */
  readonly metadata: MetadataCopy;
  /** By the name of the partition. */
  readonly replicas: ReadonlyMap<string, readonly Replica[]>;
  directoryIdOf(node: NewNode, directory: string): Uuid;
}

/** `plans` has all partitions, sorted by topic and partition. */
export function planCluster(
  source: RestoreSource,
  nodes: readonly NewNode[],
  plans: readonly PartitionPlan[],
  takesOver: boolean,
): NewCluster {
  const { image, newestMs } = source;
  const seed = seedOf(source, nodes, plans, takesOver);
  const idOf = (purpose: string): Uuid => randomUuid(randomFrom(`${seed} ${purpose}`).bytes);
  // Paths are left out: they can be relative to another working directory on each machine.
  const directoryIdOf = (node: NewNode, directory: string): Uuid =>
    idOf(`directory ${node.nodeId} ${node.logDirs.indexOf(directory)}`);
  const catalogId = idOf('catalog');
  const replicas = placeReplicas(nodes, plans, randomFrom(`${seed} replicas`));

  const version = recordVersionAt('PartitionRecord', image.features.metadataVersion);
  const topics = plans.flatMap(({ partition: { topic, topicId: oldId, partition }, name, leaderEpoch }) => {
    const topicId = topic === InternalTopic.REMOTE_LOG_METADATA ? catalogId : oldId;
    const own = replicas.get(name)!;
    const ids = own.map(({ nodeId }) => nodeId);
    // All replicas get the same records. The first one that starts is elected.
    const registration = {
      replicas: ids,
      directories: own.map(({ nodeId, logDir }) =>
        directoryIdOf(nodes.find(node => node.nodeId === nodeId)!, logDir),
      ),
      isr: ids,
      removingReplicas: [],
      addingReplicas: [],
      elr: [],
      lastKnownElr: [],
      leader: NO_LEADER,
      leaderRecoveryState: LeaderRecoveryState.RECOVERED,
      leaderEpoch,
      partitionEpoch: 0,
    };
    const record = metadataRecord(
      'PartitionRecord',
      partitionRecord(topicId, partition, registration, version),
      version,
    );
    return partition === 0 ? [metadataRecord('TopicRecord', { name: topic, topicId }), record] : [record];
  });
  const settings = new Map([
    [REPLACES_KEY, source.folder.name],
    [RETENTION_PAUSED_KEY, 'true'],
  ]);
  if (!takesOver) settings.set(RESTORED_FROM_KEY, source.folder.name);
  const records = [...metadataRecords(image, topics, settings)].map(encodeMetadataRecord);
  const batches = Array.from({ length: Math.ceil(records.length / RECORDS_PER_BATCH) }, (_, index) =>
    records.slice(index * RECORDS_PER_BATCH, (index + 1) * RECORDS_PER_BATCH),
  );
  const voters = nodes.flatMap(node =>
    node.voterEndpoints === undefined
      ? []
      : [voterNode(node.nodeId, directoryIdOf(node, node.metadataLogDir), node.voterEndpoints)],
  );
  const header = {
    lastContainedLogTimestamp: newestMs,
    kraftVersion: voters.length > 0 ? 1 : 0,
    voters: voters.length > 0 ? new VoterSet(voters) : undefined,
  };
  const snapshot = encodeSnapshot(SNAPSHOT_EPOCH, header, batches, () => newestMs);
  return {
    clusterId: idOf(`cluster ${createHash('sha256').update(snapshot).digest('hex')}`),
    catalogId,
    metadata: { start: { offset: records.length, epoch: SNAPSHOT_EPOCH }, snapshot, batches: [] },
    replicas,
    directoryIdOf,
  };
}

/** The records of the image without the nodes of the original cluster and their settings. `settings` are cluster-wide. */
function* metadataRecords(
  image: MetadataImage,
  topics: readonly MetadataRecord[],
  settings: ReadonlyMap<string, string>,
): Iterable<MetadataRecord> {
  const { metadataVersion } = image.features;
  yield* image.features.records();
  yield* topics;
  for (const record of image.configs.records()) {
    if (record.type !== 'ConfigRecord') continue;
    const { resourceType, resourceName, name } = record.data;
    const isOfOneBroker = resourceType === ConfigResourceType.BROKER && resourceName !== '';
    const isReplaced = resourceType === ConfigResourceType.BROKER && settings.has(name);
    if (!isOfOneBroker && !THROTTLE_KEYS.includes(name) && !isReplaced) yield record;
  }
  for (const [name, value] of settings) {
    const resource = { resourceType: ConfigResourceType.BROKER, resourceName: '' };
    yield metadataRecord('ConfigRecord', { ...resource, name, value });
  }
  yield* image.clientQuotas.records();
  const nextProducerId = add64(max64(image.producerIds.nextProducerId, 0), SKIPPED_PRODUCER_IDS);
  yield metadataRecord('ProducerIdsRecord', { brokerId: -1, brokerEpoch: -1, nextProducerId });
  yield* image.acls.records();
  yield* image.scram.records(metadataVersion);
  yield* image.delegationTokens.records(metadataVersion);
}

/** Places as the controller would. A partition keeps its number of replicas if there are enough brokers. */
function placeReplicas(
  nodes: readonly NewNode[],
  plans: readonly PartitionPlan[],
  random: Random,
): Map<string, Replica[]> {
  const brokers = new Map(
    nodes.filter(({ isBroker }) => isBroker).map(node => [node.nodeId, { node, count: 0 }]),
  );
  const placeable = [...brokers.values()].map(({ node: { nodeId, rack, host } }) => ({
    id: nodeId,
    rack,
    listeners: new Map([['', { name: '', host, port: 0, securityProtocol: 0 }]]),
    fenced: false,
    inControlledShutdown: false,
    directories: [],
    cordonedDirectories: null,
  }));
  const placer = new ReplicaPlacer(random);
  return new Map(
    plans.map(({ name, replicationFactor }) => {
      const spec = { partitionCount: 1, replicationFactor: Math.min(replicationFactor, brokers.size) };
      const replicas = placer.place(placeable, spec)[0]!.replicas.map(nodeId => {
        const broker = brokers.get(nodeId)!;
        const { logDirs } = broker.node;
        return { nodeId, logDir: logDirs[broker.count++ % logDirs.length]! };
      });
      return [name, replicas];
    }),
  );
}

/** The other backups count too: a second restore must not get the name of the backup that the first one has begun. */
function seedOf(
  { folder, backups, survey }: RestoreSource,
  nodes: readonly NewNode[],
  plans: readonly PartitionPlan[],
  takesOver: boolean,
): string {
  const manifests = survey.manifests.map(({ object }) => object.name).sort();
  const hash = createHash('sha256');
  hash.update(
    JSON.stringify([folder.name, backups, manifests, takesOver, nodes.map(({ addresses }) => addresses)]),
  );
  for (const { name, logStartOffset, baseOffset, endOffset, segments, obsolete } of plans) {
    const ids = [...segments, ...obsolete].map(({ id }) => id);
    hash.update(`${name} ${logStartOffset} ${baseOffset} ${endOffset} ${ids.join()}\n`);
  }
  return hash.digest('hex');
}

function randomFrom(seed: string): Random {
  const hash = createHash('sha256').update(seed);
  const bytes = (size: number): Buffer => hash.update('.').copy().digest().subarray(0, size);
  return { bytes, below: bound => bytes(6).readUIntBE(0, 6) % bound };
}
