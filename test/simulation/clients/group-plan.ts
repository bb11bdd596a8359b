import { GROUPED_TOPIC } from '../checkers/consumer-groups.ts';
import type { SimRandom } from '../../support/runtime/sim-random.ts';
import type { WorldOptions } from '../world-options.ts';
import type { GroupAdminSettings } from './sim-group-admin.ts';
import type { GroupMemberSettings } from './sim-group-member.ts';
import type { KeyedWriterSettings } from './sim-keyed-writer.ts';

/** A topic, and the members of a group that divide its partitions, by one protocol or by both. */
export interface GroupPlan {
  readonly writer: KeyedWriterSettings;
  readonly admin: GroupAdminSettings;
  readonly members: readonly GroupMemberSettings[];
}

/** `undefined` in most seeds. */
export function drawConsumerGroup(random: SimRandom, options: WorldOptions): GroupPlan | undefined {
  if (!random.chance(0.5)) return undefined;
  const partitions = random.between(1, 3);
  const configs = [{ name: 'min.insync.replicas', value: String(options.minInsyncReplicas) }];
  const patterns = random.pick([0, 0.5, 1]);
  const assignor = random.pick(['uniform', 'range']);
  const classics = random.pick([0, 0.5, 1]);
  return {
    writer: {
      plan: { topic: GROUPED_TOPIC, partitions, configs },
      keys: 1,
      tombstones: 0,
      thinkMs: 100,
      valueBytes: 20,
      maxBatches: 100,
    },
    admin: { partitionsMax: partitions + 2, replicationFactor: options.replicationFactor, thinkMs: 2_000 },
    members: Array.from({ length: random.between(2, 4) }, () => ({
      protocol: random.chance(classics) ? 'classic' : 'consumer',
      assignor,
      hasPattern: random.chance(patterns),
      isStatic: random.chance(0.3),
      thinkMs: random.pick([30, 100]),
      pauses: random.pick([0, 0.02]),
      restarts: random.pick([0, 0.02, 0.05]),
      mayLose: options.lossAllowed || options.uncleanElection,
      meetsCorruption: options.faults.has('rot'),
    })),
  };
}
