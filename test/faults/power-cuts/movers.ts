import { setTimeout as sleep } from 'node:timers/promises';
import { describeLogDirs, moveReplicas } from '../../../src/common/client/admin/log-dirs.ts';
import { listReassignments, reassign } from '../../../src/common/client/admin/reassignments.ts';
import { listPartitions } from '../../../src/common/client/admin/topics.ts';
import type { SimRandom } from '../../support/runtime/sim-random.ts';
import { partitionsOf, TOPIC_NAMES } from './history.ts';
import type { Load } from './load.ts';
import type { Site, SiteNode } from './site.ts';

/** Adds an operator who moves one replica after the other to the node's other log directory. */
export function addDiskMover(load: Load, { id, process, logDirs }: SiteNode, random: SimRandom): void {
  const client = load.connect();
  const broker = { id, host: process.host, port: process.port };
  load.add(`the move between the disks of broker ${id}`, async () => {
    await sleep(random.below(300));
    const replica = random.pick(partitionsOf(random.pick(TOPIC_NAMES)));
    const copies = async () =>
      (await describeLogDirs(client, broker, false, [replica])).flatMap(({ path, replicas }) =>
        replicas.map(({ isFuture }) => ({ path, isFuture })),
      );
    const source = (await load.persist(copies)).find(({ isFuture }) => !isFuture);
    if (source === undefined) return undefined;
    const directory = logDirs.find(path => path !== source.path)!;
    const hasMoved = async () => {
      const found = await copies();
      // A reassignment has taken the replica from this broker.
      if (found.length === 0) return undefined;
      if (found.some(({ isFuture }) => isFuture)) return false;
      if (found.every(({ path }) => path === directory)) return 'moves between disks';
      // The move has not begun, or a cut has taken back its beginning.
      await moveReplicas(client, broker, [{ ...replica, directory }]);
      return false;
    };
    return load.persist(hasMoved);
  });
}

/** Adds an operator who replaces one replica after the other of the topic `moving` with one on the third broker. */
export function addReassigner(load: Load, { nodes }: Site, random: SimRandom): void {
  const client = load.connect();
  load.add('the reassignment', async () => {
    await sleep(random.below(300));
    const { topic, partition } = random.pick(partitionsOf('moving'));
    const present = async () =>
      (await listPartitions(client)).find(each => each.topic === topic && each.partition === partition)
        ?.replicas ?? false;
    const before = await load.persist(present);
    const added = nodes.find(({ id }) => !before.includes(id));
    // The broker's metadata does not have the end of the last reassignment yet.
    if (added === undefined) return undefined;
    const replicas = before.with(random.below(before.length), added.id);
    await load.persist(() => reassign(client, [{ topic, partition, replicas }]));
    await load.persist(
      async () => (await listReassignments(client)).length === 0 && `${await present()}` === `${replicas}`,
    );
    return 'reassignments';
  });
}
