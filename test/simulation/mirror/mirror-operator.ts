import { deleteRecords } from '../../../src/common/client/admin/delete-records.ts';
import { ElectionType, electLeaders } from '../../../src/common/client/admin/elections.ts';
import { promoteMirror } from '../../../src/common/client/admin/mirror-promotion.ts';
import {
  alterMirror,
  checkSource,
  createMirror,
  describeMirror,
  describeMirrors,
  type MirrorStatus,
} from '../../../src/common/client/admin/mirrors.ts';
import { alterReassignments } from '../../../src/common/client/admin/reassignments.ts';
import { createPartitions, createTopics } from '../../../src/common/client/admin/topics.ts';
import type { ClusterClient } from '../../../src/common/client/cluster/cluster-client.ts';
import { Errors, errorCodeOf, KafkaError } from '../../../src/common/protocol/errors.ts';
import type { MirrorNote, MirrorSelection } from '../../../src/common/protocol/mirror-structs.ts';
import type { TopicDraft } from '../backup/backup-options.ts';
import type { SimRandom } from '../../support/runtime/sim-random.ts';
import type { World } from '../world.ts';
import { MIRROR, type MirrorStage } from './mirror-stage.ts';

const RETRY_MS = 200;
const PROMOTION_MS = 3_000;

export const EVERYTHING: MirrorSelection = {
  topics: ['*'],
  excludedTopics: [],
  groups: ['*'],
  excludedGroups: [],
  copiesAcls: false,
  replicationFactor: -1,
  localSettings: [],
};

/** The operator of one cluster, with the client of the commands. */
export class Operator {
  readonly world: World;
  readonly client: ClusterClient;
  /** Why the last attempt has failed, or what it waits for. */
  obstacle = '';
  private readonly random: SimRandom;

  constructor(stage: MirrorStage, world: World, name: string) {
    this.world = world;
    this.client = stage.admin(world, name);
    this.random = world.randomFor(name);
  }

  /** Runs `work` once. Resolves with `undefined` if the cluster refuses or does not answer. */
  async attempt<Value>(work: () => Promise<Value>): Promise<Value | undefined> {
    try {
      return await work();
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error;
      this.obstacle = error.message;
      return undefined;
    }
  }

  /** Repeats `work` until it has a result. The caller has the time limit. */
  async insist<Value>(work: () => Promise<Value | undefined>): Promise<Value> {
    for (;;) {
      const value = await this.attempt(work);
      if (value !== undefined) return value;
      await this.client.pause(RETRY_MS);
    }
  }

  async createTopic({
    name,
    partitions,
    configs,
  }: Pick<TopicDraft, 'name' | 'partitions' | 'configs'>): Promise<void> {
    const settings = new Map(Object.entries(configs).map(([key, value]) => [key, String(value)]));
    await this.insist(async () => {
      await createTopics(this.client, [{ name, partitions, configs: settings }]).catch(error => {
        if (errorCodeOf(error) !== Errors.TOPIC_ALREADY_EXISTS) throw error;
      });
      return true;
    });
  }

  createMirror(selection: MirrorSelection): Promise<MirrorStatus> {
    return this.insist(async () => {
      const [created] = await describeMirrors(this.client, MIRROR);
      if (created !== undefined) return created;
      const { notes, sourceClusterId } = await checkSource(this.client, MIRROR, selection);
      const problems = notes.filter(({ level }) => level === 'problem');
      this.waitsFor(problems);
      if (problems.length === 0) await createMirror(this.client, MIRROR, sourceClusterId, selection);
      return undefined;
    });
  }

  status(): Promise<MirrorStatus> {
    return describeMirror(this.client, MIRROR);
  }

  async alter(action: 'pause' | 'resume'): Promise<void> {
    this.world.note(`the operator tries to ${action} the mirror`);
    await alterMirror(this.client, await this.status(), action);
  }

  /** Resolves with the report of the promotion. A late request may have paused the mirror. */
  promote(isForced: boolean): Promise<MirrorStatus> {
    return this.insist(async () => {
      const options = { isForced, timeoutMs: PROMOTION_MS, onWait: this.waitsFor };
      const { outcome, obstacles, mirror } = await promoteMirror(this.client, MIRROR, options);
      this.waitsFor(obstacles);
      if (mirror.state === 'paused') await this.alter('resume');
      return outcome === 'promoted' ? mirror : undefined;
    });
  }

  /** Gives a random partition other replicas, or another leader. Resolves with its topic if a broker gets a new replica. */
  async moveSomething(): Promise<string | undefined> {
    const { world, random, client } = this;
    const all = [...(world.metadata()?.topics.topics() ?? [])].flatMap(({ name: topic, partitions }) =>
      partitions.map(({ replicas }, partition) => ({ topic, partition, replicas })),
    );
    if (all.length === 0) return undefined;
    const { topic, partition, replicas: before } = random.pick(all);
    const left = world.nodes.filter(({ isBroker }) => isBroker).map(({ id }) => id);
    const replicas = Array.from(
      { length: world.options.replicationFactor },
      () => left.splice(random.below(left.length), 1)[0]!,
    );
    world.note(`${topic}-${partition} is reassigned from ${before.join(' ')} to ${replicas.join(' ')}`);
    const refusals = await alterReassignments(client, [{ topic, partition, replicas }]);
    await electLeaders(client, ElectionType.PREFERRED, [{ topic, partition }]);
    return refusals.size === 0 && replicas.some(id => !before.includes(id)) ? topic : undefined;
  }

  async grow(name: string, count: number): Promise<void> {
    this.world.note(`${name} gets ${count} partitions`);
    await createPartitions(this.client, [{ name, count }]);
  }

  async trim(topic: string, partition: number, offset: number): Promise<void> {
    this.world.note(`the records of ${topic}-${partition} below ${offset} are deleted`);
    await deleteRecords(this.client, [{ topic, partition, offset }]);
  }

  private readonly waitsFor = (notes: readonly MirrorNote[]): void => {
    this.obstacle = notes.map(({ topic, group, text }) => `${topic}${group} ${text}`).join('; ');
  };
}
