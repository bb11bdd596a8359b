import { X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from 'node:tls';
import { alterConfigs, ConfigType } from '../../../src/common/client/admin/configs.ts';
import { deleteRecords } from '../../../src/common/client/admin/delete-records.ts';
import { ElectionType, electLeaders } from '../../../src/common/client/admin/elections.ts';
import { describeLogDirs, moveReplicas } from '../../../src/common/client/admin/log-dirs.ts';
import { alterReassignments } from '../../../src/common/client/admin/reassignments.ts';
import {
  deleteTopicById,
  listTopics,
  type PartitionDescription,
} from '../../../src/common/client/admin/topics.ts';
import { Errors } from '../../../src/common/protocol/errors.ts';
import { NUMBERED_TOPIC } from '../../support/traffic/numbered-transactions.ts';
import { createTopic } from '../../support/processes/cluster-process-admin.ts';
import { COMPACT } from './applications.ts';
import { type Scene, shuffled } from './scene.ts';
import type { Fleet } from './fleet.ts';

/** The routine events that an operator causes through the cluster's APIs. Most return before they take effect. */
export const CHORES = {
  async move(scene) {
    await reassign(scene, await somePartitions(scene), 3);
  },

  /** Each reassignment replaces the one before it, so replicas also return to brokers that they have just left. */
  async moveRepeatedly(scene) {
    const partitions = await somePartitions(scene);
    for (let count = 0; count < 4; count++) {
      await reassign(scene, partitions, 3);
      await sleep(scene.random.below(1_200));
    }
  },

  moveThrottled: scene => whileThrottled(scene, partitions => reassign(scene, partitions, 3)),

  cancelMove: scene => whileThrottled(scene, partitions => reassign(scene, partitions, null)),

  async changeReplicationFactor(scene) {
    const all = await movablePartitions(scene);
    const { topic, replicas } = scene.random.pick(all);
    const partitions = all.filter(each => each.topic === topic);
    await reassign(scene, partitions, replicas.length === 3 ? 4 : 3);
  },

  /** Half of these moves are cancelled or reversed at once. */
  async moveBetweenDisks({ fleet, random, note }) {
    await fleet.admin('a move between disks', async client => {
      const broker = fleet.addressOf(random.pick(fleet.responsive));
      const disks = (await describeLogDirs(client, broker)).filter(({ isCordoned }) => !isCordoned);
      const [from, to] = shuffled(random, disks);
      if (from === undefined || to === undefined) throw new Error(`broker ${broker.id} has one disk`);
      const replicas = shuffled(random, from.replicas).slice(0, 3);
      for (const directory of random.chance(0.5) ? [to.path] : [to.path, from.path]) {
        note(`${replicas.map(nameOf)} to ${directory}`);
        const places = replicas.map(({ topic, partition }) => ({ topic, partition, directory }));
        await moveReplicas(client, broker, places);
        await sleep(random.below(500));
      }
    });
  },

  async electLeaders({ fleet }) {
    await fleet.admin('an election', client => electLeaders(client, ElectionType.PREFERRED, undefined));
  },

  async changeCleanupPolicy({ fleet, applications, random, note }) {
    for (const topic of [applications.changing.name, NUMBERED_TOPIC]) {
      const policy = random.pick(['delete', 'compact', 'compact', 'compact,delete']);
      note(`${topic}: ${policy}`);
      await configureTopic(fleet, topic, { 'cleanup.policy': policy });
    }
  },

  async deleteKeys({ applications: { table, changing, solo }, random }) {
    await Promise.all([table, changing, solo].map(topic => topic.deleteKeys(random.fork(topic.name))));
  },

  deleteRecords: ({ fleet, applications: { queue } }) =>
    queue.deleteRecords(offset =>
      fleet.admin(`the deletion of the records below ${offset}`, async client => {
        const [result] = (
          await deleteRecords(client, [{ topic: queue.name, partition: 0, offset }])
        ).values();
        if (result !== offset) throw new Error(`the log starts at ${result}`);
      }),
    ),

  async changeMirroredTopics({ applications, random }) {
    await applications.source?.change(random);
  },

  /** Deletes a topic. In half of the cases the name is used again at once. */
  async deleteTopic(scene) {
    const { fleet, applications, random, note } = scene;
    const { passing } = applications;
    if (passing.size === 0) await createPassingTopics(scene);
    const topic = random.pick([...passing.values()]);
    passing.delete(topic.name);
    note(topic.tracer);
    const found = await fleet.admin(`the id of ${topic.name}`, async client => {
      const state = (await listTopics(client)).find(({ name }) => name === topic.name);
      if (state === undefined) throw new Error('the topic is unknown');
      return state;
    });
    // A deletion by name that arrives late could strike the next topic with this name.
    await fleet.admin(`the deletion of ${topic.name}`, client =>
      deleteTopicById(client, found).catch(error => {
        if (error.code !== Errors.UNKNOWN_TOPIC_ID) throw error;
      }),
    );
    applications.deletedTopics.push(topic.tracer);
    await fleet.admin(`the end of ${topic.name} on all brokers`, async client => {
      for (const id of fleet.responsive) {
        const topics = await listTopics(client, fleet.addressOf(id));
        if (topics.some(each => each.id === found.id)) throw new Error(`broker ${id} still has it`);
      }
    });
    if (random.chance(0.5)) await createPassingTopic(scene, topic.name);
    else applications.freeNames.push(topic.name);
  },

  createTopics: createPassingTopics,

  /** Returns when each broker that runs presents its new certificate. */
  async renewCertificates({ fleet }) {
    const renewed = new Map([...fleet.machines.keys()].map(id => [id, fleet.renewCertificate(id)]));
    await fleet.admin('the use of the new certificates', async () => {
      for (const id of fleet.responsive) {
        if ((await fingerprintAt(fleet, id)) !== new X509Certificate(renewed.get(id)!).fingerprint256)
          throw new Error(`broker ${id} presents the old one`);
      }
    });
  },
} satisfies Record<string, (scene: Scene) => Promise<void>>;

export function nameOf({ topic, partition }: { topic: string; partition: number }): string {
  return `${topic}-${partition}`;
}

export function configureTopic(
  fleet: Fleet,
  topic: string,
  configs: Record<string, string | null>,
): Promise<void> {
  return fleet.admin(`${JSON.stringify(configs)} for ${topic}`, client =>
    alterConfigs(client, ConfigType.topic, topic, new Map(Object.entries(configs))).catch(error => {
      if (error.code !== Errors.UNKNOWN_TOPIC_OR_PARTITION) throw error;
    }),
  );
}

async function createPassingTopics(scene: Scene): Promise<void> {
  for (const name of scene.applications.freeNames.splice(0)) await createPassingTopic(scene, name);
}

async function createPassingTopic({ fleet, applications, random, note }: Scene, name: string): Promise<void> {
  const topic = applications.newTopic(name);
  await fleet.placing(async members => {
    const assignments = [0, 1].map(() => shuffled(random, members).slice(0, 3));
    note(`${topic.tracer} on ${assignments.join(' and ')}`);
    const configs = random.chance(0.5) ? COMPACT : {};
    await createTopic(fleet.cluster, { name, partitions: assignments.length, assignments, configs });
  });
  // librdkafka fails its records if one broker knows the new topic, and the next one that it asks does not yet.
  await fleet.admin(`the start of ${name} on all brokers`, async client => {
    for (const id of fleet.responsive) {
      const topics = await listTopics(client, fleet.addressOf(id));
      if (!topics.some(each => each.name === name)) throw new Error(`broker ${id} does not have it yet`);
    }
  });
  await topic.write(50);
  applications.passing.set(name, topic);
}

/** All partitions with several replicas, including those of the internal topics. */
async function movablePartitions({ fleet, applications }: Scene): Promise<PartitionDescription[]> {
  const partitions = (await fleet.partitions()).filter(({ topic }) => topic !== applications.solo.name);
  return partitions.sort((a, b) => nameOf(a).localeCompare(nameOf(b)));
}

async function somePartitions(scene: Scene): Promise<PartitionDescription[]> {
  return shuffled(scene.random, await movablePartitions(scene)).slice(0, 5);
}

/** Gives each partition `factor` random replicas, also on a broker that is down. `null` cancels the reassignments. */
function reassign(
  { fleet, random, note }: Scene,
  partitions: readonly PartitionDescription[],
  factor: number | null,
): Promise<void> {
  return fleet.placing(members => {
    const targets = partitions.map(({ topic, partition }) => ({
      topic,
      partition,
      replicas: factor === null ? null : shuffled(random, members).slice(0, factor),
    }));
    note(targets.map(each => `${nameOf(each)} to ${each.replicas}`).join('; '));
    const harmless: number[] = [Errors.NO_REASSIGNMENT_IN_PROGRESS, Errors.UNKNOWN_TOPIC_OR_PARTITION];
    return fleet.admin('a reassignment', async client => {
      for (const refusal of (await alterReassignments(client, targets)).values())
        if (!harmless.includes(refusal.code)) throw refusal;
    });
  });
}

/** Begins throttled reassignments, and runs `work` while they copy. */
async function whileThrottled(
  scene: Scene,
  work: (partitions: readonly PartitionDescription[]) => Promise<void>,
): Promise<void> {
  const partitions = await somePartitions(scene);
  const throttle = async (replicas: string | null) => {
    for (const topic of new Set(partitions.map(each => each.topic))) {
      await configureTopic(scene.fleet, topic, {
        'leader.replication.throttled.replicas': replicas,
        'follower.replication.throttled.replicas': replicas,
      });
    }
  };
  await throttle('*');
  await reassign(scene, partitions, 3);
  await sleep(scene.random.between(500, 2_000));
  await work(partitions);
  await sleep(scene.random.below(1_500));
  await throttle(null);
}

function fingerprintAt(fleet: Fleet, id: number): Promise<string> {
  const ca = readFileSync(join(fleet.options.folder, 'authority.pem'));
  return new Promise((resolve, reject) => {
    const socket = connect({ host: '127.0.0.1', port: fleet.machines.get(id)!.tlsPort, ca }, () => {
      resolve(socket.getPeerCertificate().fingerprint256);
      socket.destroy();
    });
    socket.on('error', reject);
  });
}
