import { expect, test } from 'vitest';
import { batchOf, openLog, TP } from '../log-fixture.ts';

test.each([
  ['follower', 1, 5],
  ['leader', 1, 3],
  ['leader', 4, 4],
])(
  'a removed %s with the high watermark %i claims the offsets up to %i',
  async (role, highWatermark, end) => {
    const { log, manager, runtime } = await openLog();
    log.appendAsLeader(batchOf({ count: 3 }), 0);
    for (let count = 0; count < 2; count++) log.appendAsLeader(batchOf(), 1);
    await runtime.settle();
    log.updateHighWatermark(highWatermark);
    manager.asyncDelete(TP, { wasLeader: role === 'leader' });
    expect([...manager.removed.waiting]).toMatchObject([{ start: 0, end }]);
  },
);
