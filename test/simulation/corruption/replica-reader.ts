import { committedRecords, fetchCommitted } from '../clients/committed-fetch.ts';
import { createTopic, ifAnswered } from '../clients/plain-requests.ts';
import { SimWorker, type WorkerSettings } from '../clients/sim-worker.ts';
import type { ClusterNode } from '../sim-node.ts';
import type { World } from '../world.ts';
import { logOf, PLACE, RETENTION_MS, type WrittenLog } from './written-log.ts';

const SEGMENT_BYTES = 5_000;

interface ReplicaReaderSettings extends WorkerSettings {
  readonly world: World;
  readonly written: WrittenLog;
}

/**
 * Reads with `read_committed` from any replica, and compares each answer with the {@link WrittenLog} (T4). An error is
 * no fault while corruption lasts. In the end every replica must give all of its records.
 */
export class ReplicaReader extends SimWorker<ReplicaReaderSettings> {
  protected override async work(): Promise<void> {
    const { cluster } = this;
    const { world, written } = this.settings;
    if (cluster.partitionsOf(PLACE.topic).length === 0) {
      const configs = [
        { name: 'retention.ms', value: String(RETENTION_MS) },
        { name: 'index.interval.bytes', value: '200' },
        { name: 'internal.segment.bytes', value: String(SEGMENT_BYTES) },
      ];
      const { replicationFactor } = world.options;
      return createTopic(cluster, {
        name: PLACE.topic,
        numPartitions: 1,
        replicationFactor,
        assignments: [],
        configs,
      });
    }
    const node = cluster.random.pick(world.nodes.filter(({ isBroker }) => isBroker));
    // Reads find corruption, so only the newest records are read, where it matters for transactions.
    await this.read(node, Math.max(0, written.committed.length - cluster.random.below(100)));
  }

  protected override async finish(): Promise<void> {
    const { cluster } = this;
    const { world, written, thinkMs } = this.settings;
    for (const node of world.nodes.filter(({ isBroker }) => isBroker)) {
      for (let next = 0; next < written.committed.length;) {
        await cluster.sleep(thinkMs);
        await cluster.freshMetadata();
        next = await this.read(node, Math.max(next, Number(logOf(node)?.logStartOffset ?? 0)));
      }
    }
  }

  /** Resolves with the offset to read next. */
  private async read({ id }: ClusterNode, from: number): Promise<number> {
    const { cluster } = this;
    const { world, written } = this.settings;
    const [partition] = cluster.partitionsOf(PLACE.topic);
    const fetching =
      partition && fetchCommitted(cluster, { ...partition, leader: id }, from, { meetsCorruption: true });
    const fetched = fetching && (await ifAnswered(fetching));
    if (fetched === undefined) return from;
    const { records, position } = committedRecords(fetched, from);
    const [got, wanted] = [records, written.recordsBetween(from, Number(position))].map(list =>
      list.map(({ offset, value }) => `'${value}' at ${offset}`),
    ) as [string[], string[]];
    const wrong = got.find(each => !wanted.includes(each));
    const skipped = wanted.find(each => !got.includes(each));
    if (wrong !== undefined || skipped !== undefined) {
      const what =
        wrong === undefined ? `hid the committed record ${skipped}` : `gave the uncommitted record ${wrong}`;
      world.violation({ invariant: 'T4', message: `broker ${id} ${what}` });
    }
    return Number(position);
  }
}
