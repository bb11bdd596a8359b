import {
  BackupFolder,
  type BackupObject,
  listBackups,
} from '../../../../broker/backup/format/backup-folder.ts';
import { BackupHistory } from '../../../../broker/backup/points/backup-history.ts';
import { bytesText } from '../../../../common/base/text/bytes-text.ts';
import type { Uuid } from '../../../../common/base/uuid.ts';
import { describeTier } from '../../../../common/client/admin/tier.ts';
import { type ClusterClient, topLevel } from '../../../../common/client/cluster/cluster-client.ts';
import { Errors } from '../../../../common/protocol/errors.ts';
import { MetadataRequest, MetadataResponse } from '../../../../common/protocol/messages/03-metadata.ts';
import { readNodes } from '../../../nodes/configuration-files.ts';
import { backupNameOf } from '../../../nodes/restore/rehearsal/live-backup.ts';
import {
  type BackupStore,
  decrypt,
  keyOf,
  withBackupStore,
} from '../../../nodes/restore/source/restore-source.ts';
import { type ToolContext, ToolError } from '../../frame/tool-context.ts';
import { type AdminArguments, withCluster } from '../../frame/with-cluster.ts';

const METADATA = { request: MetadataRequest, response: MetadataResponse };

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
    await requireOwner(client);
    const folder = new BackupFolder(store.segments.objects, store.root, await backupNameOf(client));
    context.complain(`Reading the manifests of ${folder.name}`);
    const { partitionCounts, users } = await readUses(store, folder, topic);
    if (partitionCounts.size === 0)
      throw new ToolError(`${folder.placeOf(store.root + folder.name)} has no topic ${topic}`);
    const ids = await deletedAmong(client, [...partitionCounts.keys()]);
    if (ids.length === 0)
      throw new ToolError(`the topic ${topic} exists. Only a deleted topic can be purged`);
    await refusePinned(folder, ids);
    const isPurged = (id: Uuid): boolean => ids.includes(id);
    const topicsIn = ({ name }: BackupObject): Uuid[] => [...(users.get(name) ?? [])];
    const stored = (await folder.survey()).objects.filter(each => topicsIn(each).some(isPurged));
    const objects = stored.filter(each => topicsIn(each).every(isPurged));
    const shared = stored.filter(each => !topicsIn(each).every(isPurged));
    if (shared.length > 0)
      context.complain(
        `Records of ${topic} stay in ${amountOf(shared)} that other topics need too, until their restore points ` +
          'expire. If the store stays full, give it more space.',
      );
    const what = `${amountOf(objects)} of the backup and any remote segments of the deleted topic ${topic} (id ${ids.join(', ')})`;
    if (!args.execute) {
      context.print(`--execute would remove ${what}. No restore point could bring the topic back.`);
      return;
    }
    await requireOwner(client);
    await folder.store.remove(objects.map(({ name }) => folder.objectKey(name)));
    for (const topicId of ids)
      for (let partition = 0; partition < partitionCounts.get(topicId)!; partition++)
        await store.segments.removePartition({ topic, topicId, partition });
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

/** A cluster that was restored from this one, or its original, may still have the topic. */
async function requireOwner(client: ClusterClient): Promise<void> {
  for (const { broker, state, error } of await describeTier(client)) {
    const problem = error?.message ?? (state!.isReadOnly ? 'the cluster was restored' : state!.ownerProblem);
    if (problem !== null)
      throw new ToolError(`broker ${broker} does not confirm that this cluster owns the store: ${problem}`);
  }
}

/** Finds the ids that `topic` has had, each with its number of partitions, and the topics in each object. */
async function readUses(store: BackupStore, folder: BackupFolder, topic: string) {
  const key = keyOf(store);
  const partitionCounts = new Map<Uuid, number>();
  const users = new Map<string, Set<Uuid>>();
  const read = new Set<string>();
  for (const object of await folder.listManifests()) {
    const { manifests, damaged } = await folder.readState([object]);
    // The brokers may have removed an expired manifest meanwhile.
    if (damaged.length > 0 && (await folder.listManifests()).some(each => each.key === object.key))
      throw new ToolError(`${damaged[0]}. It may need any object: put a good copy there, or remove it`);
    for (const { entries, metadataObject } of manifests) {
      for (const { topicId, pieces } of entries)
        for (const piece of pieces)
          users.set(piece.object, (users.get(piece.object) ?? new Set<Uuid>()).add(topicId));
      if (read.has(metadataObject)) continue;
      read.add(metadataObject);
      const image = await decrypt(folder, metadataObject, key);
      const found = image instanceof Error ? undefined : image.topics.topic(topic);
      if (found !== undefined)
        partitionCounts.set(found.id, Math.max(found.partitions.length, partitionCounts.get(found.id) ?? 0));
    }
  }
  return { partitionCounts, users };
}

/** The ids that every broker calls unknown. A topic that ACLs hide has another error. */
async function deletedAmong(client: ClusterClient, ids: readonly Uuid[]): Promise<Uuid[]> {
  const brokers = await client.brokers();
  if (brokers.size === 0) throw new ToolError('no broker is serving. Run this again when one is');
  const body = { topics: ids.map(topicId => ({ topicId, name: null })), allowAutoTopicCreation: false };
  let deleted = [...ids];
  for (const address of brokers.values()) {
    const { topics } = await client.askAt(address, 'describe the topic', METADATA, body, topLevel);
    deleted = deleted.filter(id =>
      topics.some(({ topicId, errorCode }) => topicId === id && errorCode === Errors.UNKNOWN_TOPIC_ID),
    );
  }
  return deleted;
}

/** The backups of related clusters share their remote segments, so the pins of all backups count. */
async function refusePinned(folder: BackupFolder, ids: readonly Uuid[]): Promise<void> {
  for (const name of (await listBackups(folder.store, folder.root)).keys()) {
    const history = await BackupHistory.read(folder.sibling(name));
    for (const pin of history.pins) {
      const { entries } = await history.needsOf(pin);
      if (![...entries.values()].some(({ topicId }) => ids.includes(topicId))) continue;
      throw new ToolError(
        `the pin ${pin.label} keeps this topic. If you do not need it, release it first with odradek cluster points ` +
          `--from=${name} --release ${pin.label}`,
      );
    }
  }
}
