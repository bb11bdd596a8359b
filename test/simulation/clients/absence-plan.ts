import { CHANGELOG_TOPIC, COMPACTED_TOPIC } from '../checkers/compaction.ts';
import { History } from '../checkers/history.ts';
import type { SimRandom } from '../../support/runtime/sim-random.ts';
import type { SimClient, WorldView } from '../simulation-types.ts';
import { hasTheme, type WorldOptions } from '../world-options.ts';
import type { ClusterClient } from './cluster-client.ts';
import type { TopicPlan } from './sim-admin.ts';
import type { KeyedWriterSettings } from './sim-keyed-writer.ts';
import { drawLogAdmin, SimLogAdmin } from './sim-log-admin.ts';
import {
  SimTransactionalProducer,
  type TransactionalProducerSettings,
} from './sim-transactional-producer.ts';

/** Two compacted topics that lose their tombstones and markers within moments, and their writers. */
export interface AbsencePlan {
  readonly keyed: KeyedWriterSettings;
  readonly changelog: TopicPlan;
  readonly producers: readonly TransactionalProducerSettings[];
}

/** `undefined` without the theme `longAbsence`. */
export function drawAbsence(random: SimRandom, options: WorldOptions): AbsencePlan | undefined {
  if (!hasTheme(options, 'longAbsence')) return undefined;
  const planOf = (topic: string): TopicPlan => ({
    topic,
    partitions: 1,
    configs: [
      { name: 'cleanup.policy', value: 'compact' },
      { name: 'min.insync.replicas', value: String(options.minInsyncReplicas) },
      { name: 'internal.segment.bytes', value: String(random.between(700, 1_500)) },
      { name: 'min.cleanable.dirty.ratio', value: '0.1' },
      { name: 'delete.retention.ms', value: String(random.pick([0, 200])) },
      { name: 'file.delete.delay.ms', value: String(random.pick([1, 100])) },
    ],
  });
  const keyed = { keys: 10, slides: true, tombstones: 0.4, thinkMs: 40, valueBytes: 20, maxBatches: 300 };
  return {
    keyed: { plan: planOf(COMPACTED_TOPIC), ...keyed },
    changelog: planOf(CHANGELOG_TOPIC),
    producers: Array.from({ length: random.between(1, 2) }, (_, index) => ({
      topic: CHANGELOG_TOPIC,
      transactionalId: `changelog-${index}`,
      isAlone: true,
      newestVersion: 2,
      isLibrdkafka: false,
      transactionTimeoutMs: 2_000,
      thinkMs: 60,
      valueBytes: 20,
      keys: 3,
      maxTransactions: 100,
      aborts: 0.4,
      abandons: 0,
      oversleeps: 0,
      crashes: 0,
      cuts: 0,
      isCareful: true,
      offsets: 0,
      mayLose: options.lossAllowed || options.uncleanElection,
    })),
  };
}

/** The writers of the changelog, and an admin who moves both topics between log directories. */
export function absenceClients(
  world: WorldView,
  { producers }: AbsencePlan,
  makeClient: (name: string, topics: readonly string[]) => ClusterClient,
): SimClient[] {
  // The checkers of the shared history expect every record of a transaction to stay.
  const history = new History(() => world.nowMs);
  const clients: SimClient[] = producers.map(settings => {
    const cluster = makeClient(settings.transactionalId, [CHANGELOG_TOPIC]);
    return new SimTransactionalProducer(cluster, settings, history, () => {});
  });
  const topics = [COMPACTED_TOPIC, CHANGELOG_TOPIC];
  const mover = drawLogAdmin(world.randomFor('compacted mover'), topics, world.options.nodes, false);
  if (mover !== undefined)
    clients.push(new SimLogAdmin(makeClient('compacted-mover', topics), mover, history));
  return clients;
}
