import { createHash } from 'node:crypto';
import { describe, expect, it } from 'vitest';
import { localLogOf } from '../../../../support/logs/local-log-of.ts';
import { ManualRuntime } from '../../../../support/runtime/manual-runtime.ts';
import { batchOf, DIRECTORY, LOG_CONFIG, openManager, TP } from '../log-fixture.ts';

const TOPIC_ID = 'AAAAAAAAAAAAAAAAAAAAEA';

async function logWithRecord(durability: 'fsync' | 'page-cache') {
  const runtime = new ManualRuntime();
  const log = (await openManager(runtime, { ...LOG_CONFIG, durability })).getOrCreateLog(TP, TOPIC_ID);
  log.appendAsLeader(batchOf(), 0);
  await runtime.settle();
  const reopen = async () => (await openManager(new ManualRuntime({ disk: runtime.disk }))).getLog(TP)!;
  return { log, disk: runtime.disk, reopen };
}

describe('the topic id of a new log', () => {
  it.each(['fsync', 'page-cache'] as const)('is on disk when its records are (%s)', async durability => {
    const { log, disk, reopen } = await logWithRecord(durability);
    if (durability === 'page-cache') await log.flush();
    disk.crash('lose');
    expect(localLogOf((await reopen())!)).toMatchObject({
      topicId: TOPIC_ID,
      logEndOffset: 1,
      hasLostTopicId: false,
    });
  });

  it('is on disk soon after its first record, so a later power failure does not spare only the record', async () => {
    const ids = new Set<unknown>();
    for (let seed = 0; seed < 128; seed++) {
      const { disk, reopen } = await logWithRecord('page-cache');
      let draws = 0;
      disk.crash(() => createHash('sha256').update(`${seed} ${draws++}`).digest().readUInt8() / 256);
      const log = await reopen();
      if (log?.logEndOffset === 1) ids.add(log.topicId);
    }
    expect([...ids]).toEqual([TOPIC_ID]);
  });

  it('is synced once, and not for a log without records', async () => {
    const runtime = new ManualRuntime();
    const manager = await openManager(runtime, { ...LOG_CONFIG, durability: 'page-cache' });
    const operations: string[] = [];
    runtime.disk.fault = (operation, path) => void operations.push(`${operation} ${path}`);
    const log = manager.getOrCreateLog(TP, TOPIC_ID);
    const sync = `sync ${DIRECTORY}/partition.metadata`;
    const write = `write ${DIRECTORY}/00000000000000000000.log`;
    await runtime.settle();
    expect(operations).not.toContain(sync);
    for (let round = 0; round < 2; round++) {
      log.appendAsLeader(batchOf(), 0);
      log.appendAsLeader(batchOf(), 0);
      await runtime.settle();
    }
    expect(operations.filter(each => each === sync || each === write)).toEqual([write, sync, write]);
  });

  it('holds up no append while its sync hangs, but holds up a flush', async () => {
    const runtime = new ManualRuntime();
    const manager = await openManager(runtime, { ...LOG_CONFIG, durability: 'page-cache' });
    const logs = Array.from({ length: 40 }, (_, partition) =>
      manager.getOrCreateLog({ ...TP, partition }, TOPIC_ID),
    );
    let syncs = 0;
    runtime.disk.hangs = path => path.endsWith('partition.metadata') && ++syncs > 0;
    for (const log of logs) log.appendAsLeader(batchOf(), 0);
    await runtime.settle();
    expect([logs.map(log => log.logEndOffset), syncs]).toEqual([logs.map(() => 1), 1]);
    const last = logs.at(-1)!;
    void last.flush();
    await runtime.settle();
    expect([last.checkpoints.recoveryPoint, syncs]).toEqual([0, 2]);
  });

  it('counts as lost if a power failure has spared only the records', async () => {
    const { disk, reopen } = await logWithRecord('page-cache');
    disk.setContent(`${DIRECTORY}/partition.metadata`, Buffer.alloc(0));
    disk.crash('keep');
    expect(localLogOf((await reopen())!)).toMatchObject({
      topicId: undefined,
      logEndOffset: 1,
      hasLostTopicId: true,
    });
  });
});
