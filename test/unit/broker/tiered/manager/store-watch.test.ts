import { expect, test } from 'vitest';
import { MemoryLogger } from '../../../../../src/common/base/logger.ts';
import { AivenLayout } from '../../../../../src/broker/tiered/layout/aiven-layout.ts';
import { StoreWatch } from '../../../../../src/broker/tiered/manager/store-watch.ts';
import { brokerConfig } from '../../../../support/config/broker-config.ts';
import { ManualRuntime } from '../../../../support/runtime/manual-runtime.ts';
import { MemoryStore } from '../../../../support/tier/memory-store.ts';

test('a missing right is named once a restored cluster takes the store over, logged once, and dropped when it is given', async () => {
  const [runtime, logger, bucket, config] = [
    new ManualRuntime(),
    new MemoryLogger(),
    new MemoryStore(),
    brokerConfig(),
  ];
  let isReadOnly = true;
  bucket.fault = ({ operation }) => (operation === 'remove' ? { fail: 'denied' } : undefined);
  const watch = new StoreWatch({
    ...{ runtime, logger, brokerId: 1, keyPrefix: '', config: () => config, isReadOnly: () => isReadOnly },
    clusterId: 'cluster',
    store: new AivenLayout(bucket, '', 1024),
  });
  watch.start();
  await runtime.pass(60_000);
  watch.onMetadataUpdate();
  expect([watch.problem, bucket.count('list'), bucket.count('put')]).toEqual([undefined, 2, 0]);

  isReadOnly = false;
  watch.onMetadataUpdate();
  for (let i = 0; i < 3; i++) await runtime.pass(60_000);
  expect(watch.problem).toMatch(/^Cannot remove .*denied\.$/);
  expect([bucket.count('remove'), logger.messages('error').length]).toEqual([4, 1]);

  bucket.fault = () => undefined;
  await runtime.pass(60_000);
  expect(watch.problem).toBeUndefined();
  watch.close();
  expect(runtime.pendingTimers).toBe(0);
});

test.each([false, true])(
  'an idle broker notices an outage after its start, and its end (read-only: %s)',
  async isReadOnly => {
    const [runtime, logger, bucket, config] = [
      new ManualRuntime(),
      new MemoryLogger(),
      new MemoryStore(),
      brokerConfig(),
    ];
    const watch = new StoreWatch({
      ...{ runtime, logger, brokerId: 1, keyPrefix: '', config: () => config, isReadOnly: () => isReadOnly },
      clusterId: 'cluster',
      store: new AivenLayout(bucket, '', 1024),
    });
    watch.start();
    await runtime.pass(3_600_000);
    bucket.fault = () => ({ fail: 'unavailable' });
    await runtime.pass(30_000);
    expect(watch.problem).toContain('unavailable');
    bucket.fault = () => undefined;
    await runtime.pass(30_000);
    expect(watch.problem).toBeUndefined();
  },
);

test('the checks of two clusters in one prefix do not disturb each other', async () => {
  const [runtime, logger, config] = [new ManualRuntime(), new MemoryLogger(), brokerConfig()];
  const bucket = new MemoryStore();
  const start = (clusterId: string, link: MemoryStore): StoreWatch => {
    const watch = new StoreWatch({
      ...{
        runtime,
        logger,
        clusterId,
        brokerId: 1,
        keyPrefix: '',
        config: () => config,
        isReadOnly: () => false,
      },
      store: new AivenLayout(link, '', 1024),
    });
    watch.start();
    return watch;
  };
  const slow = bucket.connect();
  const release = slow.hold(({ operation }) => operation === 'readRange');
  const watches = [start('first', slow), start('second', bucket.connect())];
  await runtime.settle();
  // The second check has removed its object while the first one still waits to read its own.
  expect([bucket.count('put'), bucket.count('remove'), bucket.keys().length]).toEqual([2, 1, 1]);
  release();
  await runtime.settle();
  expect([bucket.count('remove'), bucket.keys()]).toEqual([2, []]);
  expect(watches.map(({ problem }) => problem)).toEqual([undefined, undefined]);
  expect(logger.messages('info')).toEqual(['the store of the tier works', 'the store of the tier works']);
  expect(logger.messages('error')).toEqual([]);
});
