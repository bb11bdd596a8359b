import { expect, test } from 'vitest';
import { defaultBootstrapRecords } from '../../../../../src/broker/metadata/records/bootstrap-metadata.ts';
import { METADATA_VERSION_LATEST } from '../../../../../src/broker/metadata/metadata-version.ts';
import { drainedSinceMs } from '../../../../../src/broker/metadata/drain-marks.ts';
import { markRecord } from '../../../../../src/broker/metadata/replacement-marks.ts';
import { ControllerHarness } from '../../controller/support/controller-harness.ts';

test('a drain of 0.2.0 gets a start time that outlasts a failover, and the time of a drain that it has ended goes', async () => {
  const harness = await ControllerHarness.started([1, 2], {
    bootstrap: [
      ...defaultBootstrapRecords(METADATA_VERSION_LATEST),
      markRecord(1, 'node.drained', 'true'),
      markRecord(2, 'node.drained.since.ms', '1600000000000'),
    ],
  });
  const { clock: runtime, loader } = harness;
  const intervalMs = harness.config.int('broker.heartbeat.interval.ms');
  const startMs = runtime.clock.wallMs();
  runtime.advance(intervalMs);
  await runtime.settle();
  expect(drainedSinceMs(loader.image().configs, 1)).toBe(startMs + intervalMs);
  expect(loader.image().configs.broker(2).size).toBe(0);

  harness.restartController();
  runtime.advance(3 * intervalMs);
  await runtime.settle();
  expect(drainedSinceMs(loader.image().configs, 1)).toBe(startMs + intervalMs);
  expect(loader.image().configs.broker(1).get('node.drained')).toBe('true');
});
