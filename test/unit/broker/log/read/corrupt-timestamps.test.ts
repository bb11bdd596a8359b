import { expect, test } from 'vitest';
import { Errors } from '../../../../../src/common/protocol/errors.ts';
import { ManualRuntime, NOW_MS } from '../../../../support/runtime/manual-runtime.ts';
import { batchOf, closeManager, DIRECTORY, openLog } from '../log-fixture.ts';

const STEM = `${DIRECTORY}/${'0'.repeat(20)}`;
const MAX_TIMESTAMP_POSITION = 35;
const CONFIG = { indexIntervalBytes: 0 };
const CASES = [0, 2, 4].flatMap(corrupt =>
  [true, false].flatMap(hasIndex => [0, 2].map(later => ({ corrupt, hasIndex, later }))),
);

test.each(CASES)(
  'a look-up does not skip a batch with a lowered timestamp: %j',
  async ({ corrupt, hasIndex, later }) => {
    const opened = await openLog(CONFIG);
    for (let offset = 0; offset < 5 + later; offset++) {
      opened.log.appendAsLeader(batchOf({ timestamp: NOW_MS + offset }), 0);
      if (offset === 4) opened.log.roll();
    }
    await closeManager(opened);
    const { disk } = opened.runtime;
    disk.corrupt(`${STEM}.log`, corrupt * batchOf().length + MAX_TIMESTAMP_POSITION, Buffer.alloc(8));
    if (!hasIndex) disk.removeFileSync(`${STEM}.timeindex`);
    const { log } = await openLog(CONFIG, new ManualRuntime({ disk }));
    log.updateHighWatermark(log.logEndOffset);
    const lookUp = async (offset: number) => log.fetchOffsetByTimestamp(NOW_MS + offset);
    await expect(lookUp(corrupt)).rejects.toMatchObject({ code: Errors.CORRUPT_MESSAGE });
    if (later > 0) expect(await lookUp(6)).toMatchObject({ offset: 6 });
  },
);
