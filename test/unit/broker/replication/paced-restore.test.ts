import { expect, test } from 'vitest';
import { installBatches } from '../../../../src/broker/replication/append/install-batches.ts';
import { Errors } from '../../../../src/common/protocol/errors.ts';
import { RecordBatch } from '../../../../src/common/record/record-batch.ts';
import { KIB, ManualPaging, MIB } from '../log/disk/paced-volume.ts';
import { batch, TestCluster } from './replication-fixture.ts';

const LIVE = 1;
const RUN_BYTES = 256 * KIB;

/** Partition 0 is being restored on the brokers 1 and 2. Only `pacedId` has a volume that the test controls. */
async function restoreOn(pacedId: number) {
  const cluster = new TestCluster([1, 2], { logConfig: { segmentBytes: 16 * MIB, maxMessageBytes: MIB } });
  const paging = new ManualPaging();
  Object.assign(cluster.broker(pacedId).disk, { parallelOperations: 16, pagingAt: () => paging });
  await cluster.start({ replicas: [1, 2] }, { replicas: [1, 2] });
  const mark = (restoreMark: string): void => {
    for (const { log } of cluster.brokers.values()) log.updateConfig({ ...log.config, restoreMark });
  };
  mark('mark');
  const leader = cluster.broker(1);
  const restored = { runs: 0 };
  const restore = async (runs: number): Promise<void> => {
    for (; restored.runs < runs; restored.runs++) {
      const records = batch(1, RUN_BYTES);
      new RecordBatch(records).setBaseOffset(restored.runs);
      const installation = { fromOffset: restored.runs, logStartOffset: 0, records };
      await installBatches(cluster.clock.timers, leader.partition(), installation);
    }
  };
  const counts = cluster.broker(pacedId).logManager.queueCountsOf(cluster.logDirs[0]!);
  return { cluster, leader, paging, mark, restore, restored, counts };
}

test.for([
  ['leader', 1],
  ['follower', 2],
] as const)(
  "a restore waits for the turns of a copy at the %s's volume, and producers do not",
  async ([, id]) => {
    const { cluster, leader, paging, restore, restored, counts } = await restoreOn(id);
    void restore(8);
    await cluster.run(200);
    expect(restored.runs).toBeLessThanOrEqual(3);
    const live = leader.append(batch(), -1, LIVE);
    await cluster.run(50);
    expect(live.result).toMatchObject({ errorCode: Errors.NONE });

    await paging.drain(() => cluster.run(50));
    expect(restored.runs).toBe(8);
    expect(counts.copy.startedBytes).toBe(8 * RUN_BYTES);
    expect(counts.live.startedBytes).toBe(0);
    cluster.expectSameLogs(1, 2);
  },
);

test('the follower of a restored topic returns to the live fetcher', async () => {
  const { cluster, leader, paging, mark, restore } = await restoreOn(2);
  const { fetchers } = cluster.broker(2).replicaManager;
  void restore(2);
  await paging.drain(() => cluster.run(600));
  expect(fetchers.size).toBe(2);
  mark('');
  const first = leader.append(batch());
  await cluster.run(2_000);
  expect(first.result).toMatchObject({ errorCode: Errors.NONE, baseOffset: 2 });
  expect(fetchers.size).toBe(1);
});
