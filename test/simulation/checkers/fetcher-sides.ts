import type { FetcherPartition } from '../../../src/broker/replication/follower/fetcher-partition.ts';
import type { Partition } from '../../../src/broker/replication/partition/partition.ts';
import type { Inner } from '../../support/faults/patch.ts';
import type { WorldView } from '../simulation-types.ts';

/**
 * R1: a replica has one fetcher at a time, also while it moves between those that catch up and those in sync. A gap or a
 * repeat that a move has left is found by the comparison of the replicas' logs.
 */
export class FetcherSides {
  private readonly sides = new WeakMap<Partition, { leaderEpoch: number; catchesUp: boolean }>();

  check(world: WorldView): void {
    for (const node of world.nodes) {
      const fetched = new Set<Partition>();
      for (const fetcher of (node.server?.services?.replicaManager.fetchers.all() ?? []) as Iterable<Inner>) {
        const { catchesUp } = fetcher.options;
        for (const { partition, leaderEpoch } of fetcher.partitions.values() as Iterable<FetcherPartition>) {
          if (fetched.has(partition))
            world.violation({ invariant: 'R1', message: `${partition.name} has two fetchers on ${node.id}` });
          fetched.add(partition);
          const before = this.sides.get(partition);
          if (before?.leaderEpoch === leaderEpoch && before.catchesUp !== catchesUp)
            world.sometimes(
              catchesUp ? 'a partition began to catch up apart' : 'a partition left those that catch up',
            );
          this.sides.set(partition, { leaderEpoch, catchesUp });
        }
      }
    }
  }
}
