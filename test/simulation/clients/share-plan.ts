import { LOCK_MS, SHARED_TOPIC } from '../checkers/share-groups.ts';
import type { SimRandom } from '../../support/runtime/sim-random.ts';
import type { WorldOptions } from '../world-options.ts';
import type { KeyedWriterSettings } from './sim-keyed-writer.ts';
import type { ShareAdminSettings } from './sim-share-admin.ts';
import type { ShareMemberSettings } from './sim-share-consumer.ts';

/** A topic with keyed records, and the members of a share group that divide them. */
export interface SharePlan {
  readonly writer: KeyedWriterSettings;
  readonly admin: ShareAdminSettings;
  readonly members: readonly ShareMemberSettings[];
}

const GROUP = 'sharers';

/** `undefined` in most seeds. */
export function drawShareGroup(
  random: SimRandom,
  {
    minInsyncReplicas,
    lossAllowed,
    uncleanElection,
    faults,
  }: Pick<WorldOptions, 'minInsyncReplicas' | 'lossAllowed' | 'uncleanElection' | 'faults'>,
): SharePlan | undefined {
  if (!random.chance(0.35)) return undefined;
  const partitions = random.between(1, 2);
  const ordersKeys = random.chance(0.7);
  const plan = {
    writer: {
      plan: {
        topic: SHARED_TOPIC,
        partitions,
        configs: [{ name: 'min.insync.replicas', value: String(minInsyncReplicas) }],
      },
      keys: random.pick([1, 4, 20]),
      tombstones: 0,
      thinkMs: random.pick([20, 100]),
      valueBytes: 20,
      maxBatches: 100,
    },
    admin: {
      group: GROUP,
      ordersKeys,
      partitionsMax: random.chance(0.5) ? partitions + 2 : partitions,
      thinkMs: 3_000,
    },
    members: Array.from({ length: random.between(2, 4) }, () => ({
      group: GROUP,
      thinkMs: random.pick([5, 50]),
      workMs: random.pick([1, 20, LOCK_MS / 3]),
      maxRecords: random.pick([1, 5, 50]),
      releases: random.pick([0, 0.05, 0.2]),
      renews: random.pick([0, 0, 0.1]),
      pauses: random.pick([0, 0.02]),
      restarts: random.pick([0, 0.02, 0.05]),
      mayLose: lossAllowed || uncleanElection,
      meetsCorruption: faults.has('rot'),
    })),
  };
  return { ...plan, admin: { ...plan.admin, backoffMode: random.pick(['off', 'fixed', 'exponential']) } };
}
