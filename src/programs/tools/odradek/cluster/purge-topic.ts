import { TOKEN_INTERVAL_MAX_MS } from '../../../../broker/tiered/owner/token-chain.ts';
import { RetryTimer } from '../../../../common/client/cluster/retry-timer.ts';
import {
  BackupFolder,
  type BackupObject,
  listBackups,
} from '../../../../broker/backup/format/backup-folder.ts';
import { BackupHistory } from '../../../../broker/backup/points/backup-history.ts';
import { bytesText } from '../../../../common/base/text/bytes-text.ts';
import type { Uuid } from '../../../../common/base/uuid.ts';
import { type BrokerTierReport, describeTier } from '../../../../common/client/admin/tier.ts';
import { type ClusterClient, topLevel } from '../../../../common/client/cluster/cluster-client.ts';
import { Errors } from '../../../../common/protocol/errors.ts';
import { METADATA } from '../../../../common/protocol/messages/03-metadata.ts';
import { readNodes } from '../../../nodes/configuration-files.ts';
import { backupNameOf } from '../../../restore/rehearsal/live-backup.ts';
import {
  type BackupStore,
  decrypt,
  keyOf,
  readMetadata,
  withBackupStore,
} from '../../../restore/source/restore-source.ts';
import { type ToolContext, ToolError } from '../../frame/tool-context.ts';
import { type AdminArguments, withCluster } from '../../frame/with-cluster.ts';
import { max64, type Offset } from '../../../../common/base/int64.ts';
import { askApiVersions } from '../../../../common/client/admin/features.ts';
import { restoreMarks } from '../../../../common/client/admin/configs.ts';
import { parseMark } from '../../../restore/topic/restore-mark.ts';

/** The pins, the owner and the restores are checked again after this many objects. */
const DELETIONS_AT_ONCE = 1_000;
/** The time for which the command waits while a broker watches the store's owner, and the pause between two looks. */
const WATCH_MAX_MS = 6 * TOKEN_INTERVAL_MAX_MS;
const POLL_MS = 200;
const NO_BROKER = 'no broker is serving. Run this again when one is';

export interface PurgeArguments extends AdminArguments {
  readonly topic: string;
  readonly configs: readonly string[];
  readonly override: readonly string[];
  readonly execute: boolean;
}

/**
 * `odradek cluster purge-topic`: removes the records of a deleted topic from the store. A full store takes no new
 * backup, so its newest one would keep them for ever. The command writes nothing to the store.
 */
export async function purgeTopic(context: ToolContext, args: PurgeArguments): Promise<number> {
  const { topic } = args;
  const purge = async (client: ClusterClient, store: BackupStore): Promise<void> => {
    await confirmOwner(context, client);
    const folder = new BackupFolder(store.segments.objects, store.root, await backupNameOf(client));
    context.complain(`Reading the manifests of ${folder.name}`);
    const { partitionCounts, knownAt, users } = await readUses(store, folder, topic);
    if (partitionCounts.size === 0)
      throw new ToolError(`${folder.placeOf(store.root + folder.name)} has no topic ${topic}`);
    const ids = await deletedAmong(client, [...partitionCounts.keys()], knownAt);
    if (ids.length === 0)
      throw new ToolError(`the topic ${topic} exists. Only a deleted topic can be purged`);
    const backups = [...(await listBackups(folder.store, folder.root)).keys()].map(name =>
      folder.sibling(name),
    );
    const harmlessPins = new Set<string>();
    const refuseNeeded = async (): Promise<void> => {
      for (const backup of backups) await refusePinned(store, backup, ids, harmlessPins);
      await refuseRestoring(client, await confirmOwner(context, client), topic);
    };
    await refuseNeeded();
    const isPurged = (id: Uuid): boolean => ids.includes(id);
    const topicsIn = ({ name }: BackupObject): Uuid[] => [...(users.get(name) ?? [])];
    const stored = (await folder.listObjects()).filter(each => topicsIn(each).some(isPurged));
    const objects = stored.filter(each => topicsIn(each).every(isPurged));
    const shared = stored.filter(each => !topicsIn(each).every(isPurged));
    if (shared.length > 0)
      context.complain(
        `Records of ${topic} stay in ${amountOf(shared)} that other topics need too, until their restore points ` +
          'expire. If the store stays full, see "When the store is full" in docs/operators/BACKUP.md.',
      );
    const what = `${amountOf(objects)} of the backup and any remote segments of the deleted topic ${topic} (id ${ids.join(', ')})`;
    if (!args.execute) {
      context.print(`--execute would remove ${what}. No restore point could bring the topic back.`);
      return;
    }
    const keys = objects.map(({ key }) => key);
    while (keys.length > 0) {
      await refuseNeeded();
      await folder.store.remove(keys.splice(0, DELETIONS_AT_ONCE));
    }
    for (const topicId of ids) {
      for (let partition = 0; partition < partitionCounts.get(topicId)!; partition++) {
        await refuseNeeded();
        await store.segments.removePartition({ topic, topicId, partition });
      }
    }
    context.print(`Removed ${what}. To restore a point that had the topic, use --skip-damaged.`);
  };
  const nodes = readNodes(context, args.configs, args.override);
  await withCluster(context, args, client =>
    withBackupStore(context.runtime, nodes, store => purge(client, store), { isWritable: args.execute }),
  );
  return 0;
}

function amountOf(objects: readonly BackupObject[]): string {
  return `${objects.length} objects (${bytesText(objects.reduce((sum, each) => sum + each.sizeInBytes, 0))})`;
}

/**
 * Resolves with the brokers' reports once each has confirmed that this cluster owns the store. A copy that has just
 * started does not know yet that its original runs.
 */
async function confirmOwner(context: ToolContext, client: ClusterClient): Promise<BrokerTierReport[]> {
  const retry = new RetryTimer(client.runtime, WATCH_MAX_MS, POLL_MS);
  for (let isFirst = true; ; isFirst = false) {
    const reports = await describeTier(client);
    requireOwner(reports);
    const broker = reports.find(({ state }) => state!.isWatchingOwner)?.broker;
    if (broker === undefined) return refuseProbation(reports);
    if (retry.isExpired)
      throw new ToolError(
        `broker ${broker} has not found out whether this cluster owns the store. 'odradek why tier' names the problems of the store`,
      );
    if (isFirst)
      context.complain(`Waiting while broker ${broker} watches whether a copy of it uses the store`);
    await retry.pause();
  }
}

/** One broker that has stayed in its place shows that the cluster is no copy. */
function refuseProbation(reports: BrokerTierReport[]): BrokerTierReport[] {
  if (reports.some(({ state }) => state!.probationLeftMs <= 0)) return reports;
  throw new ToolError(
    "this cluster has started in a new place, so it may be a copy whose original needs the topic. If it owns the store, run 'odradek cluster take-over' first",
  );
}

/** A cluster that was restored from this one, or its original, may still have the topic. */
function requireOwner(reports: readonly BrokerTierReport[]): void {
  if (reports.length === 0) throw new ToolError(NO_BROKER);
  for (const { broker, state, error } of reports) {
    const problem = error?.message ?? (state!.isReadOnly ? 'the cluster was restored' : state!.ownerProblem);
    if (problem !== null)
      throw new ToolError(`broker ${broker} does not confirm that this cluster owns the store: ${problem}`);
  }
}

/**
 * Finds the ids that `topic` has had, each with its number of partitions, and the topics in each object. All these ids
 * were created by the metadata offset `knownAt`.
 */
async function readUses(store: BackupStore, folder: BackupFolder, topic: string) {
  const key = keyOf(store);
  const partitionCounts = new Map<Uuid, number>();
  const users = new Map<string, Set<Uuid>>();
  const read = new Set<string>();
  let knownAt: Offset = -1;
  for (const object of await folder.listManifests()) {
    const { manifests, corrupt } = await folder.readState([object]);
    // The brokers may have removed an expired manifest meanwhile.
    if (corrupt.length > 0 && (await folder.listManifests()).some(each => each.key === object.key))
      throw new ToolError(`${corrupt[0]}. It may need any object: put a good copy there, or remove it`);
    for (const { entries, metadataObject, metadataOffset } of manifests) {
      for (const { topicId, pieces } of entries)
        for (const piece of pieces)
          users.set(piece.object, (users.get(piece.object) ?? new Set<Uuid>()).add(topicId));
      if (read.has(metadataObject)) continue;
      read.add(metadataObject);
      const image = await decrypt(folder, metadataObject, key);
      const found = image instanceof Error ? undefined : image.topics.topic(topic);
      if (found === undefined) continue;
      knownAt = max64(knownAt, metadataOffset);
      partitionCounts.set(found.id, Math.max(found.partitions.length, partitionCounts.get(found.id) ?? 0));
    }
  }
  return { partitionCounts, knownAt, users };
}

/** The ids that every broker calls unknown. A topic that ACLs hide has another error. */
async function deletedAmong(client: ClusterClient, ids: readonly Uuid[], knownAt: Offset): Promise<Uuid[]> {
  const brokers = await client.brokers();
  if (brokers.size === 0) throw new ToolError(NO_BROKER);
  const body = { topics: ids.map(topicId => ({ topicId, name: null })), allowAutoTopicCreation: false };
  let deleted = [...ids];
  for (const [broker, address] of brokers) {
    // A broker also calls an id unknown if it has not read its creation yet. The epoch is its metadata offset.
    if ((await askApiVersions(client, address)).finalizedFeaturesEpoch < knownAt)
      throw new ToolError(
        `broker ${broker} has older metadata than the backup, so the topic may still exist. Run this again when it has caught up`,
      );
    const { topics } = await client.askAt(address, 'describe the topic', METADATA, body, topLevel);
    deleted = deleted.filter(id =>
      topics.some(({ topicId, errorCode }) => topicId === id && errorCode === Errors.UNKNOWN_TOPIC_ID),
    );
  }
  return deleted;
}

/** A restore from a full store has no pin, because it could not write one. */
async function refuseRestoring(
  client: ClusterClient,
  reports: readonly BrokerTierReport[],
  topic: string,
): Promise<void> {
  const names = new Set<string>();
  for (const { broker, state } of reports) {
    if (!state?.restoringTopics)
      throw new ToolError(
        `broker ${broker} does not report unfinished restores: ${state?.noTierReason ?? 'upgrade it first'}`,
      );
    for (const name of state.restoringTopics) names.add(name);
  }
  for (const name of names) {
    const mark = name === '' ? undefined : (await restoreMarks(client, [name])).get(name);
    if (mark === undefined)
      throw new ToolError(
        `the restore of ${name || 'a topic that you may not describe'} may need these records. Run this again ` +
          'when it has ended, or with the permissions Describe and DescribeConfigs on that topic',
      );
    if (parseMark(mark)?.topic === topic)
      throw new ToolError(
        `the restore of ${name} needs these records. Finish it, or delete the topic ${name}`,
      );
  }
}

/**
 * The backups of related clusters share their remote segments, so the pins of all backups count. `harmless` collects the
 * keys of the pins that were read.
 */
async function refusePinned(
  store: BackupStore,
  backup: BackupFolder,
  ids: readonly Uuid[],
  harmless: Set<string>,
): Promise<void> {
  if ((await backup.listPins()).every(({ key }) => harmless.has(key))) return;
  const history = await BackupHistory.read(backup);
  for (const pin of history.pins) {
    const { entries, state } = await history.needsOf(pin);
    const kept = Array.from(entries.values(), ({ topicId }) => topicId).concat(
      history.soundContentOf(pin).uncoveredTopics,
    );
    // The last manifest of a broker that is down also has topics that were deleted before the pin.
    const mayHaveTopic = () =>
      readMetadata(backup, state, keyOf(store), false).then(
        ({ image, corrupt }) => corrupt.size > 0 || ids.some(id => image.topics.topicById(id) !== undefined),
        () => true,
      );
    if (kept.some(id => ids.includes(id)) && (await mayHaveTopic()))
      throw new ToolError(
        `the pin ${pin.label} keeps this topic. If you do not need it, release it first with odradek cluster points ` +
          `--from=${backup.name} --release ${pin.label}`,
      );
    harmless.add(pin.key);
  }
}
