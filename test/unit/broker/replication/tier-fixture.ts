import type { LogConfig } from '../../../../src/common/config/topic/log-config.ts';
import type { RecordBatchOptions } from '../../../../src/common/record/record-batch-builder.ts';
import { NOW_MS } from '../../../support/runtime/manual-runtime.ts';
import { batchOf } from '../log/log-fixture.ts';
import { FakeTier } from '../tiered/local/fake-tier.ts';
import { TestCluster } from './replication-fixture.ts';

export const RECORD_BYTES = 1_000;

/** A cluster whose topic is tiered, and keeps only its active segments on the disks. */
export class TieredCluster extends TestCluster {
  readonly tier = new FakeTier();

  constructor(
    brokerIds: readonly number[],
    options: { lines?: string; logDirs?: readonly string[]; logConfig?: Partial<LogConfig> } = {},
  ) {
    const logConfig = { remoteStorageEnable: true, localRetentionBytes: 1, ...options.logConfig };
    super(brokerIds, { ...options, logConfig });
    this.remoteOf = this.tier.of;
  }

  leaderOf(partition = 0) {
    return this.broker(this.partitions[partition]!.leader);
  }

  /** Appends one record, by default with a timestamp that grows with the offset, in a segment of its own. */
  async write(partition = 0, options: RecordBatchOptions & { timestamp?: number } = {}): Promise<void> {
    const log = this.leaderOf(partition).partition(partition).log!;
    log.roll();
    const timestamp = NOW_MS + Number(log.logEndOffset);
    this.leaderOf(partition).append(
      batchOf({ valueBytes: RECORD_BYTES, timestamp, ...options }),
      1,
      partition,
    );
    await this.clock.settle();
  }

  /** Copies the closed segments of a partition, and lets its leader delete them. */
  async offload(partition = 0): Promise<void> {
    const leader = this.leaderOf(partition);
    const log = leader.partition(partition).log!;
    // The audit of a transaction index takes turns of the event loop.
    const copied = this.tier.copy(log);
    await this.clock.settle();
    await copied;
    await leader.logManager.cleanupTieredLog(log);
  }

  /** Lets the requests to the store wait until the returned function is called. */
  holdStore(isHeld: (partition: number) => boolean = () => true): () => void {
    let release = (): void => {};
    const held = new Promise<void>(resolve => {
      release = resolve;
    });
    this.tier.beforeRequest = partition => (isHeld(partition) ? held : undefined);
    return release;
  }
}

/** One broker with `count` partitions. Each has the offsets 0 to 2 only in the tier, and 3 on the disk. */
export async function offloadedPartitions(count: number, lines = ''): Promise<TieredCluster> {
  const cluster = new TieredCluster([1], { lines });
  await cluster.start(...Array.from({ length: count }, () => ({ replicas: [1] })));
  for (let partition = 0; partition < count; partition++) {
    for (let offset = 0; offset < 4; offset++) await cluster.write(partition);
    await cluster.offload(partition);
  }
  return cluster;
}
