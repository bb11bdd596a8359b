import { expect, test } from 'vitest';
import { filledLog, finished } from '../../healing/corruption/corruption-fixture.ts';
import { closeManager, openLog, TP } from '../log-fixture.ts';

test('a warm look-up by time reads one header and its batches, and calls nothing else', async () => {
  const filled = await filledLog(60, 2100, { segmentBytes: 200_000 });
  const { runtime } = filled;
  await closeManager(filled);
  const log = (await openLog(filled.log.config, runtime)).manager.getOrCreateLog(TP);
  await finished(runtime, Promise.resolve(log.fetchOffsetByTimestamp(1020, 'logEnd')));
  runtime.disk.counts.clear();
  expect(log.fetchOffsetByTimestamp(1020, 'logEnd')).toMatchObject({ offset: 40 });
  expect([...runtime.disk.counts]).toEqual([['read', 2]]);
});
