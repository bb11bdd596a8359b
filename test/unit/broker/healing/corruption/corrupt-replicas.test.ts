import { expect, test } from 'vitest';
import { checkerOf } from '../../../../../src/broker/healing/corruption/log-checker.ts';
import { UnfitReplicas } from '../../../../../src/broker/replication/unfit-replicas.ts';
import { declareCorruptUnfit } from '../../../../../src/broker/healing/corruption/corrupt-replicas.ts';
import { corruptionMetrics } from '../../../../../src/broker/server/metrics/corruption-metrics.ts';
import { MetricPage } from '../../../../../src/common/base/metrics/metric-page.ts';
import { filledLog, finished, flip } from './corruption-fixture.ts';

test('a replica is unfit to lead, and its offsets are counted, for as long as it has corrupt records', async () => {
  const { log, manager, runtime, size } = await filledLog(8);
  const unfit = new UnfitReplicas();
  const afterFlip = async (slot: number): Promise<unknown[]> => {
    flip(runtime, slot * size + 70);
    await finished(runtime, checkerOf(log).check(log.segments.active, 'scrub'));
    const page = new MetricPage();
    Array.from(corruptionMetrics(runtime.clock, manager)(page));
    const count = /^odradek_damaged_offsets (\d+)$/m.exec(page.take())?.[1];
    return [count, ...Array.from(unfit.all(), ({ reason }) => reason)];
  };
  await afterFlip(5);
  declareCorruptUnfit(manager, unfit);
  expect([...unfit.all()]).toHaveLength(1);
  expect(await afterFlip(1)).toEqual(['4', 'offsets 2 to 3 are corrupt']);
  expect(await afterFlip(1)).toEqual(['2', 'offsets 10 to 11 are corrupt']);
  expect(await afterFlip(5)).toEqual(['0']);
});
