import { within } from '../../../common/runtime/waits.ts';
import type { BrokerServices } from '../services/broker-services.ts';

/** A request that names partitions on several disks waits no longer than this for one that hangs. */
const WAIT_MAX_MS = 250;

/**
 * Resolves when the only replicas among these partitions have committed the records that they have answered with
 * `acks=1`; returns `undefined` if they have now. In Apache Kafka such a record is committed with its answer, so a client
 * may expect it in the end offset that it asks for next.
 */
export function ownSyncs(
  { replicaManager, runtime }: BrokerServices,
  topics: readonly {
    readonly name: string;
    readonly partitions: readonly { readonly partitionIndex: number }[];
  }[],
): Promise<unknown> | undefined {
  const syncs: Promise<void>[] = [];
  for (const { name, partitions } of topics) {
    for (const { partitionIndex } of partitions) {
      const partition = replicaManager.partition(name, partitionIndex);
      const log = partition?.registration.replicas.length === 1 ? partition.log : undefined;
      if (log !== undefined && log.durableEndOffset < log.logEndOffset)
        syncs.push(new Promise(resolve => log.writes.whenDurable(() => resolve())));
    }
  }
  return syncs.length === 0 ? undefined : within(runtime.timers, WAIT_MAX_MS, Promise.all(syncs));
}
