import { afterEach, describe, expect, test, vi } from 'vitest';
import type { BrokerLogManagerOptions } from '../../../../../src/broker/server/services/broker-log-manager.ts';
import { silentLogger } from '../../../../../src/common/base/logger.ts';
import { DirectoryLanes } from '../../../../../src/broker/log/disk/directory-lanes.ts';
import { KafkaMetadataLog } from '../../../../../src/broker/quorum/kafka-metadata-log.ts';
import { ManualRuntime } from '../../../../support/runtime/manual-runtime.ts';
import { MemoryFile } from '../../../../support/runtime/memory-disk.ts';
import { batchOf, closeManager, LOG_CONFIG, openManager } from '../log-fixture.ts';

afterEach(() => vi.restoreAllMocks());

/** Makes the next close of a `.log` file below `directory` report a lost write, as NFS does. */
function failNextClose(directory: string, code = 'EIO'): void {
  const { closeSync } = MemoryFile.prototype;
  const spy = vi.spyOn(MemoryFile.prototype, 'closeSync').mockImplementation(function (this: MemoryFile) {
    closeSync.call(this);
    if (!this.path.startsWith(directory) || !this.path.endsWith('.log')) return;
    spy.mockRestore();
    throw Object.assign(new Error(`${code}: close`), { code });
  });
}

async function twoDirectories(options: Partial<BrokerLogManagerOptions>) {
  const runtime = new ManualRuntime();
  const manager = await openManager(runtime, LOG_CONFIG, { logDirs: ['/a', '/b'], ...options });
  const [bad, good] = ['/a', '/b'].map((logDir, partition) =>
    manager.getOrCreateLog({ topic: 't', partition }, undefined, undefined, logDir),
  );
  bad!.appendAsLeader(batchOf(), 0);
  await runtime.settle();
  return { runtime, manager, bad: bad!, good: good! };
}

describe('an error of close() takes the directory of that file offline, and no other', () => {
  test.each([
    ['evicted', 'EIO', { maxOpenFiles: 1 }],
    ['evicted', 'ENOSPC', { maxOpenFiles: 1 }],
    ['parked', 'EIO', { maxDescriptors: 1 }],
    ['parked', 'EDQUOT', { maxDescriptors: 1 }],
  ])('when the file is %s (%s)', async (_, code, options) => {
    const { runtime, manager, bad, good } = await twoDirectories(options);
    failNextClose('/a', code);
    good.appendAsLeader(batchOf(), 0);
    await runtime.settle();
    expect(manager.onlineLogDirs).toEqual(['/b']);
    expect([good.logEndOffset, bad.isOffline, manager.hasFullLogDirs]).toEqual([1, true, false]);
  });

  test('before another append of the same turn is acknowledged there', async () => {
    const { runtime, bad, good } = await twoDirectories({ maxOpenFiles: 1 });
    failNextClose('/a');
    for (const log of [good, bad]) log.appendAsLeader(batchOf(), 0);
    await runtime.settle();
    expect([good.logEndOffset, bad.logEndOffset]).toEqual([1, 1]);
  });

  test('when the broker stops: the next start recovers that directory', async () => {
    const { runtime, manager } = await twoDirectories({});
    failNextClose('/a');
    await closeManager({ runtime, manager });
    expect(manager.onlineLogDirs).toEqual(['/b']);
    const markers = runtime.disk.paths().filter(path => path.includes('cleanshutdown'));
    expect(markers).toEqual(['/b/.kafka_cleanshutdown']);
  });
});

test('an error while a file is parked fails its directory, even if the file is then only closed', async () => {
  const runtime = new ManualRuntime();
  runtime.disk.makeDirectorySync('/a');
  const lanes = new DirectoryLanes(runtime, ['/a'], { maxDescriptors: 1 });
  const errors: Error[] = [];
  lanes.laneOf('/a').changes.onFailure = error => errors.push(error);
  const file = lanes.openSync('/a/0.log', 'write');
  failNextClose('/a');
  const other = lanes.openSync('/a/1.log', 'write');
  file.closeSync();
  expect(() => other.syncSync()).toThrow('EIO');
  await runtime.settle();
  expect(errors).toHaveLength(1);
});

describe('an error of close() in the metadata log', () => {
  const append = (log: KafkaMetadataLog) => log.appendAsLeader(batchOf({ partitionLeaderEpoch: 1 }), 1);
  function openLog(): KafkaMetadataLog {
    const log = KafkaMetadataLog.open(new ManualRuntime(), silentLogger, {
      metadataLogDir: '/a',
      baseConfig: LOG_CONFIG,
      segmentBytes: 100,
      segmentMs: 600_000,
      retentionBytes: -1,
      retentionMs: -1,
      isObserver: false,
    });
    append(log);
    return log;
  }

  test('fails the appends that follow the eviction', () => {
    const log = openLog();
    failNextClose('/a');
    expect(() => {
      for (let i = 0; i < 40; i++) append(log);
    }).toThrow('EIO');
  });

  test('fails its close', async () => {
    const log = openLog();
    failNextClose('/a');
    await expect(log.close()).rejects.toThrow('EIO');
  });
});
