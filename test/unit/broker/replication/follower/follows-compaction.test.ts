import { expect, test } from 'vitest';
import { CLEANER_CONFIG, COMPACT, keyedBatch, readKeyed } from '../../log/cleaner/cleaner-fixture.ts';
import { TestCluster } from '../replication-fixture.ts';

test('followers compact what their leader has compacted, on a quiet partition and after an absence', async () => {
  const cluster = new TestCluster([1, 2, 3], {
    lines: 'replica.lag.time.max.ms=1000',
    logConfig: { ...COMPACT, minCleanableDirtyRatio: 1 },
  });
  cluster.cleanerConfig = () => ({ ...CLEANER_CONFIG, backoffMs: 100 });
  const values = async (id: number) => (await readKeyed(cluster.broker(id).log)).map(({ value }) => value);
  await cluster.start({ replicas: [1, 2, 3] });
  const leader = cluster.broker(1);
  leader.append(
    keyedBatch([
      ['a', 'personal'],
      ['b', 'other'],
    ]),
  );
  await cluster.run(200);
  cluster.isLinked = from => from !== 3;
  leader.append(keyedBatch([['a', null]]));
  await cluster.run(3_000);
  expect(await values(2)).toEqual(['personal', 'other', null]);
  leader.logManager.compactNow(leader.log);
  await cluster.run(2_000);
  expect([await values(1), await values(2), await values(3)]).toEqual([
    ['other', null],
    ['other', null],
    ['personal', 'other'],
  ]);
  cluster.isLinked = () => true;
  await cluster.run(35_000);
  expect(await values(3)).toEqual(['other', null]);
});
