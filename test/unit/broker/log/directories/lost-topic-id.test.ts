import { describe, expect, it } from 'vitest';
import { ManualRuntime } from '../../../../support/manual-runtime.ts';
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
    expect((await reopen())!.local).toMatchObject({
      topicId: TOPIC_ID,
      logEndOffset: 1,
      hasLostTopicId: false,
    });
  });

  it('counts as lost if a power failure has spared only the records', async () => {
    const { disk, reopen } = await logWithRecord('page-cache');
    disk.setContent(`${DIRECTORY}/partition.metadata`, Buffer.alloc(0));
    disk.crash('keep');
    expect((await reopen())!.local).toMatchObject({
      topicId: undefined,
      logEndOffset: 1,
      hasLostTopicId: true,
    });
  });
});
