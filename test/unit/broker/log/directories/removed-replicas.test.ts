import { expect, test } from 'vitest';
import { batchOf, openLog, TP } from '../log-fixture.ts';

test.each([
  ['stays', 1, 5],
  ['is removed too', 1, 3],
  ['is removed too', 4, 4],
])(
  'if the leader %s, a removed replica with the high watermark %i claims the offsets up to %i',
  async (leader, highWatermark, end) => {
    const { log, manager, runtime } = await openLog();
    log.appendAsLeader(batchOf({ count: 3 }), 0);
    for (let count = 0; count < 2; count++) log.appendAsLeader(batchOf(), 1);
    await runtime.settle();
    log.updateHighWatermark(highWatermark);
    manager.asyncDelete(TP, { isLeaderRemoved: leader !== 'stays' });
    expect([...manager.removed.waiting]).toMatchObject([{ start: 0, end }]);
  },
);
