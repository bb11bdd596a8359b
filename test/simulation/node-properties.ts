import type { SimRandom } from '../support/runtime/sim-random.ts';

/** The keys in which a node's file differs from the shared keys. `undefined`: the file lacks the key. */
export type OwnProperties = ReadonlyMap<string, string | undefined>;

interface Roles {
  readonly id: number;
  readonly isBroker: boolean;
  readonly isController: boolean;
}

/**
 * The keys that Apache Kafka reads from a broker's file only.
 * Its controller checks the settings of groups by its own `group.*`.
 */
const OF_BROKERS =
  /^(default\.replication\.factor|num\.|auto\.create\.|replica\.|offsets\.|share\.|transaction|add\.partitions\.|max\.incremental\.|log\.(cleaner|index|retention)\.|broker\.heartbeat\.)/;
/** The keys that Apache Kafka reads from a controller's file only. */
const OF_CONTROLLERS = /^(auto\.leader\.|leader\.imbalance\.|metadata\.max\.idle\.)/;

/** Keys in which the brokers of a cluster may differ without harm, with the range of their values. */
const TUNED: readonly (readonly [key: string, low: number, high: number])[] = [
  ['replica.fetch.max.bytes', 1_000, 100_000],
  ['num.replica.fetchers', 1, 3],
  ['log.index.interval.bytes', 16, 4_096],
  ['log.flush.interval.messages', 1, 100],
  ['metadata.log.max.record.bytes.between.snapshots', 500, 20_000],
];

/**
 * In two of three seeds each node has a file of its own. A node with one role lacks the keys of the other role, and the
 * brokers are tuned differently.
 */
export function drawNodeProperties(
  random: SimRandom,
  nodes: readonly Roles[],
  shared: ReadonlyMap<string, string>,
): ReadonlyMap<number, OwnProperties> | undefined {
  if (random.chance(1 / 3)) return undefined;
  const draw = ({ isBroker, isController }: Roles): OwnProperties => {
    const own = new Map<string, string | undefined>();
    for (const key of shared.keys())
      if ((!isBroker && OF_BROKERS.test(key)) || (!isController && OF_CONTROLLERS.test(key)))
        own.set(key, undefined);
    for (const [key, low, high] of isBroker ? TUNED : [])
      if (random.chance(0.3)) own.set(key, String(Math.round(random.scaled(low, high))));
    return own;
  };
  return new Map(nodes.map(node => [node.id, draw(node)]));
}
