import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Cluster, createCluster } from '../../../src/cluster/create-cluster.ts';
import { deleteRecords } from '../../../src/common/client/admin/delete-records.ts';
import { promoteMirror } from '../../../src/common/client/admin/mirror-promotion.ts';
import { alterMirror, describeMirror, describeMirrors } from '../../../src/common/client/admin/mirrors.ts';
import type { ClusterClient } from '../../../src/common/client/cluster/cluster-client.ts';
import { commitOffsets, committedOffsets } from '../../../src/common/client/cluster/group-offsets.ts';
import type { SimRandom } from '../../support/runtime/sim-random.ts';
import { readTopic } from '../../support/clients/kcat-records.ts';
import { clientAt } from '../../support/records/searching.ts';
import { runTool } from '../../support/commands/tool-runner.ts';
import { KeyedTopic } from './keyed-topic.ts';
import { PATIENCE_MS, type Fleet } from './fleet.ts';

const MIRROR = 'east';
const GROUP = 'mirrored-group';
/** The copies take these times over, which are as short as the fleet's. */
const TIMES = { 'segment.ms': 5_000, 'delete.retention.ms': 4_000, 'max.compaction.lag.ms': 5_000 };
/** The source does not compact. With such times, a gap after a routine outage would rightly stop the copy. */
const PROPERTIES = { 'log.cleaner.backoff.ms': 3_600_000 };

/** A broker in this process, whose two topics the fleet mirrors from its upgrade to the end of the month. */
export class MirroredSource {
  /** Is compacted. Both topics are written at the source until the promotion, and at the fleet afterwards. */
  readonly table: KeyedTopic;
  /** Loses its records to DeleteRecords. */
  readonly queue: KeyedTopic;
  private readonly fleet: Fleet;
  private readonly cluster: Cluster;
  private readonly client: ClusterClient;
  private committed: number | undefined;
  private isPromoted = false;

  private constructor(fleet: Fleet, cluster: Cluster) {
    const bootstrap = (): string => (this.isPromoted ? fleet.bootstrap : cluster.bootstrapServers);
    this.fleet = fleet;
    this.cluster = cluster;
    this.client = clientAt(cluster.bootstrapServers);
    this.table = new KeyedTopic('mirrored-table', 0, bootstrap);
    this.queue = new KeyedTopic('mirrored-queue', 0, bootstrap);
  }

  static async start(fleet: Fleet): Promise<MirroredSource> {
    const topics = {
      'mirrored-table': { partitions: 2, configs: { ...TIMES, 'cleanup.policy': 'compact' } },
      'mirrored-queue': { partitions: 1, configs: TIMES },
    };
    return new MirroredSource(fleet, await createCluster({ brokers: 1, topics, properties: PROPERTIES }));
  }

  get topics(): KeyedTopic[] {
    return [this.table, this.queue];
  }

  /** Returns when the copies have their replicas. */
  async createMirror(): Promise<void> {
    const { fleet, cluster } = this;
    await Promise.all(this.topics.map(topic => topic.write(20)));
    writeFileSync(
      join(fleet.options.folder, `${MIRROR}.properties`),
      `bootstrap.servers=${cluster.bootstrapServers}\n`,
    );
    await fleet.admin('the mirror and its topics', async client => {
      const [mirror] = await describeMirrors(client, MIRROR);
      if (mirror?.topics.length === this.topics.length) return;
      throw new Error(
        JSON.stringify(mirror ?? (await runTool(['mirror', 'create', MIRROR, '-b', fleet.bootstrap]))),
      );
    });
  }

  /** Deletes keys, and the records of the queue once they are copied. A group commits the queue's end. */
  async change(random: SimRandom): Promise<void> {
    const { fleet, client, table, queue } = this;
    await table.deleteKeys(random);
    await queue.deleteRecords(async offset => {
      await fleet.admin(`the copy of ${queue.name} up to offset ${offset}`, async own => {
        const copy = (await describeMirror(own, MIRROR)).partitions.find(({ topic }) => topic === queue.name);
        if (copy?.endOffset !== offset) throw new Error(JSON.stringify(copy));
      });
      const point = { topic: queue.name, partition: 0, offset };
      await commitOffsets(client, GROUP, [point]);
      this.committed = offset;
      const [result] = (await deleteRecords(client, [point])).values();
      if (result !== offset) throw new Error(`the source's log starts at ${result}`);
    });
  }

  /** Makes a planned promotion while the writers wait, and deletes the mirror. Describes what differs from the source. */
  promote(): Promise<string[]> {
    const { fleet, table, queue } = this;
    const promote = async (): Promise<string[]> => {
      const promoted = await fleet.admin('the promotion', async client => {
        const result = await promoteMirror(client, MIRROR, { isForced: false, timeoutMs: PATIENCE_MS / 4 });
        if (result.outcome !== 'promoted') throw new Error(JSON.stringify(result.obstacles));
        return result.mirror;
      });
      await fleet.admin('the deletion of the mirror', client =>
        alterMirror(client, promoted, 'delete', { topics: [] }),
      );
      this.isPromoted = true;
      return this.differences();
    };
    return table.inTurn(() => queue.inTurn(promote));
  }

  async close(): Promise<void> {
    this.client.close();
    await this.cluster.close();
  }

  private async differences(): Promise<string[]> {
    const { fleet, cluster, queue, committed } = this;
    const problems: string[] = [];
    const [original, copy] = await Promise.all(
      [cluster.bootstrapServers, fleet.bootstrap].map(async each =>
        JSON.stringify(await readTopic(each, queue.name)),
      ),
    );
    if (copy !== original) problems.push(`the copy of ${queue.name} has ${copy}, and its source ${original}`);
    const [found] = (
      await fleet.admin(`the offsets of ${GROUP}`, client => committedOffsets(client, GROUP))
    ).values();
    if (found?.offset !== committed)
      problems.push(`${GROUP} has the offset ${found?.offset}, not ${committed}`);
    return problems;
  }
}
