import { describe, expect, test } from 'vitest';
import type { LogConfig } from '../../../../../src/common/config/topic/log-config.ts';
import { CLEAN_SHUTDOWN_FILE } from '../../../../../src/broker/log/format/log-file-names.ts';
import { ManualRuntime } from '../../../../support/runtime/manual-runtime.ts';
import { appendKeyed, openCompacted, readKeyed } from '../cleaner/cleaner-fixture.ts';
import {
  closeManager,
  LOG_CONFIG,
  LOG_DIR,
  type OpenedLog,
  openLog,
  openManager,
  TP,
} from '../log-fixture.ts';

function fill(opened: OpenedLog, count: number): void {
  for (let i = 0; i < count; i++) appendKeyed(opened, [['key', 'v'.repeat(100)]], { timestamp: 1000 });
}

describe('retention', () => {
  test('waits until the cleanup is started', async () => {
    const opened = await openLog({ retentionMs: 1000 }, new ManualRuntime(), { retentionCheckMs: 100 });
    const { log, manager, runtime } = opened;
    fill(opened, 3);
    await runtime.pass(1000);
    expect(log.logStartOffset).toBe(0);
    manager.startCleanup();
    await runtime.pass(1000);
    expect(log.logStartOffset).toBe(3);
  });

  test('uses the new configuration of a log that the update of all logs has not reached yet', async () => {
    const runtime = new ManualRuntime();
    let config = { ...LOG_CONFIG, retentionMs: 1000 };
    const manager = await openManager(runtime, config, { configOf: () => config });
    for (let partition = 1; partition <= 1024; partition++) manager.getOrCreateLog({ ...TP, partition });
    const log = manager.getOrCreateLog(TP);
    fill({ runtime, manager, log }, 3);
    // The check pauses before every 64th log. It has reached its last pause when the configuration changes.
    const checked = manager.cleanupLogs();
    for (let pause = 1; pause < 16; pause++) {
      runtime.turn();
      await Promise.resolve();
    }
    config = LOG_CONFIG;
    manager.updateAllConfigs();
    await runtime.settle();
    await checked;
    expect(log.logStartOffset).toBe(0);
  });
});

describe('a compaction that has begun', () => {
  test.each<Partial<LogConfig>>([
    { cleanupPolicy: new Set(['delete']) },
    { unreadableKeys: ['segment.ms'] },
    { minCompactionLagMs: 2 ** 62 },
  ])('removes no more records after the change %o', async change => {
    const opened = await openCompacted({}, new ManualRuntime(), { maxBytesPerSecond: 20_000 });
    const { log, runtime } = opened;
    fill(opened, 200);
    await runtime.pass(1000);
    expect(log.compaction.cleanerCheckpoint).toBe(0);
    log.updateConfig({ ...log.config, ...change });
    for (let i = 0; i < 10; i++) await runtime.pass(1000);
    expect(await readKeyed(log)).toHaveLength(200);
  });
});

describe('a log that is not loaded', () => {
  test.each([true, false])(
    'is due for recovery after a clean stop only if it was before: %s',
    async crashed => {
      const opened = await openLog();
      const { runtime } = opened;
      const marker = `${LOG_DIR}/${CLEAN_SHUTDOWN_FILE}`;
      fill(opened, 3);
      await closeManager(opened);
      if (crashed) runtime.disk.removeFileSync(marker);
      const manager = await openManager(runtime, { ...LOG_CONFIG, remoteStorageEnable: true });
      expect(() => manager.getOrCreateLog(TP)).toThrow('remote.storage.enable');
      await closeManager({ runtime, manager });
      expect(runtime.disk.statSync(marker) === undefined).toBe(crashed);
    },
  );
});
