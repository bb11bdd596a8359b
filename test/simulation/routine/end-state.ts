import type { CauseJournal } from '../../../src/common/base/cause-journal.ts';
import type { Uuid } from '../../../src/common/base/uuid.ts';
import { type DiskListing, deletedBytes, unusedPaths } from '../../support/logs/leftovers.ts';
import type { ClusterNode } from '../sim-node.ts';
import type { World } from '../world.ts';

/** Describes the directories and files that no replica uses. */
export function unusedPathsIn(world: World): string[] {
  const topics = world.metadata()?.topics.topics();
  if (topics === undefined) return ['there is no active controller'];
  const placement = [...topics].flatMap(({ name, partitions }) =>
    partitions.map(({ replicas }, index) => [`${name}-${index}`, replicas] as const),
  );
  return unusedPaths(listDisks(world), new Map(placement));
}

/**
 * The part of the end state that also holds after other faults, and before any period has passed. Describes each
 * directory of a topic that no longer exists, unless its deletion is scheduled.
 */
export function directoriesOfDeletedTopics(world: World): string[] {
  const topics = new Set(Array.from(world.metadata()?.topics.topics() ?? [], ({ name }) => name));
  return listDisks(world).flatMap(({ broker, root, directories }) =>
    directories
      .filter(name => !name.endsWith('-delete') && !name.startsWith('__cluster_metadata'))
      .filter(name => !topics.has(name.replace(/-\d+(\..*)?$/, '')))
      .map(name => `broker ${broker} has kept ${root}/${name} of a deleted topic`),
  );
}

export function topicIdsIn(world: World): Set<Uuid> {
  return new Set(Array.from(world.metadata()?.topics.topics() ?? [], ({ id }) => id));
}

export function deletedBytesIn(world: World, deleted: ReadonlySet<string>): string[] {
  return deletedBytes(listDisks(world), deleted);
}

/** Describes the healing that waits for an operator. It raises the alert KafkaHealingBlocked. */
export function blockedHealing({ nodes }: World): string[] {
  return nodes.flatMap(node =>
    (journalOf(node)?.open() ?? [])
      .filter(({ state }) => state === 'blocked')
      .map(({ subject, message }) => `${node.process.name} is blocked at ${subject.name}: ${message}`),
  );
}

/** Describes the acts of a running node that raise the alert KafkaHealedItself. */
export function alertingActs(node: ClusterNode): string[] {
  const journal = journalOf(node);
  return [...(journal?.counts ?? [])].flatMap(([act, { faults }]) => {
    if (faults === 0) return [];
    const { subject, message } = journal!.acts().findLast(each => each.act === act)!;
    return [`${node.process.name} raises an alert for a ${act}, last at ${subject.name}: ${message}`];
  });
}

function journalOf({ server }: ClusterNode) {
  return server && (Reflect.get(server, 'causes') as CauseJournal).healing;
}

function listDisks({ nodes }: World): DiskListing[] {
  return nodes
    .filter(({ isBroker }) => isBroker)
    .flatMap(({ id, disk, logDirs }) =>
      logDirs.map(root => ({
        broker: id,
        root,
        directories: disk.storage
          .readDirectorySync(root)
          .flatMap(entry => (entry.isDirectory ? entry.name : [])),
        files: disk
          .paths()
          .filter(path => path.startsWith(`${root}/`))
          .map(path => ({ path: path.slice(root.length + 1), read: () => disk.contentOf(path) })),
      })),
    );
}
