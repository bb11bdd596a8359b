import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import type { Partition } from '../../replication/partition/partition.ts';
import type { PartitionWatcher } from '../../replication/partition/partition-waits.ts';
import type { Timers } from '../../../common/runtime/runtime.ts';

/**
 * Waits for a look-up that reads the tier (KIP-1075). Rejects with REQUEST_TIMED_OUT after `timeoutMs`, and with
 * NOT_LEADER_OR_FOLLOWER as soon as the partition gets another leader or leader epoch.
 */
export function awaitRemoteLookup<T>(
  lookup: T | Promise<T>,
  partition: Partition,
  timers: Timers,
  timeoutMs: number,
): Promise<T> {
  let end = (): void => {};
  return new Promise<T>((resolve, reject) => {
    const timer = timers.after(Math.min(timeoutMs, 0x7fff_ffff), () =>
      reject(new KafkaError(Errors.REQUEST_TIMED_OUT, `the tier has not answered in ${timeoutMs} ms`)),
    );
    const watcher: PartitionWatcher = {
      onPartitionProgress(progress) {
        if (progress !== 'role') return;
        reject(new KafkaError(Errors.NOT_LEADER_OR_FOLLOWER, `the leader of ${partition.name} changed`));
      },
    };
    partition.watch(watcher, false);
    end = () => {
      timer.cancel();
      partition.unwatch(watcher);
    };
    Promise.resolve(lookup).then(resolve, reject);
  }).finally(() => end());
}
