import { expect, test } from 'vitest';
import { volumeQueueMetrics } from '../../../../../src/broker/server/metrics/volume-queue-metrics.ts';
import { MetricPage } from '../../../../../src/common/base/metrics/metric-page.ts';
import { samplesOf } from '../../../../support/metrics/scrape.ts';
import { ManualRuntime } from '../../../../support/runtime/manual-runtime.ts';
import { keyedBatch } from '../../log/cleaner/cleaner-fixture.ts';
import { ManualPaging, MIB } from '../../log/disk/paced-volume.ts';
import { LOG_DIR, openLog } from '../../log/log-fixture.ts';

test('the metrics show the transfers of a directory, in a queue of the configured size', async () => {
  const runtime = new ManualRuntime();
  const paging = new ManualPaging();
  Object.assign(runtime.disk, { parallelOperations: 16, pagingAt: () => paging });
  const config = { segmentBytes: 16 * MIB, maxMessageBytes: 4 * MIB };
  const { manager, log } = await openLog(config, runtime, { queueBytes: () => MIB });
  const live = (): (number | undefined)[] => {
    const page = new MetricPage();
    Array.from(volumeQueueMetrics(manager)(page));
    const samples = samplesOf(page.take());
    return ['waiting_bytes', 'bytes_total', 'transfers_total', 'wait_seconds_total'].map(name =>
      samples.get(`odradek_log_directory_queue_${name}{logDirectory="${LOG_DIR}",kind="live"}`),
    );
  };
  expect(live()).toEqual([0, 0, 0, 0]);
  log.appendAsLeader(keyedBatch([['key', 'x'.repeat(2 * MIB)]]), 0);
  runtime.turn();
  await runtime.pass(50);
  expect(live()).toEqual([MIB, MIB, 2, 0]);
  await paging.drain(() => runtime.settle(), MIB);
  expect(live()).toEqual([0, 2 * MIB, 4, 0.1]);
});
