import { expect, test } from 'vitest';
import { ManualRuntime } from '../../../../support/runtime/manual-runtime.ts';
import { markerOf } from '../log-fixture.ts';
import { appendKeyed, openCompacted, readKeyed } from './cleaner-fixture.ts';

const ABORTS = 5_000;

test('a step of a cleaning stays small with many aborts and producers, and transactions may span steps', async () => {
  const runtime = new ManualRuntime();
  const { run } = runtime.executor;
  let largestStep = 0;
  runtime.executor.run = (task, input) => {
    largestStep = Math.max(largestStep, JSON.stringify(input).length);
    return run(task, input);
  };
  const opened = await openCompacted({ segmentBytes: 2 ** 30, indexIntervalBytes: 4096 }, runtime);
  const { log } = opened;
  const write = (producerId: number, key: string, value: string, baseSequence = 0) =>
    appendKeyed(opened, [[key, value]], {
      producerId,
      producerEpoch: 0,
      baseSequence,
      isTransactional: true,
    });
  const end = (producerId: number, isCommit: boolean) =>
    log.appendAsLeader(markerOf(producerId, 0, isCommit), 0, { origin: 'coordinator' });

  appendKeyed(opened, [
    ['a', 'old'],
    ['b', 'old'],
  ]);
  write(1, 'a', 'aborted');
  write(2, 'b', 'committed');
  // Each transaction is still open at the marker of the one before.
  write(10, 'a', 'aborted');
  for (let id = 10; id < 10 + ABORTS; id++) {
    write(id + 1, 'a', 'aborted');
    end(id, false);
  }
  write(1, 'b', 'aborted', 1);
  for (const id of [10 + ABORTS, 1, 2]) end(id, id === 2);
  write(1, 'c', 'committed', 2);
  end(1, true);
  runtime.turn();
  log.roll();
  appendKeyed(opened, [['d', 'active']]);
  for (let second = 0; second < 5; second++) await runtime.pass(1000);

  const left = await readKeyed(log, 0, 100_000);
  expect(left.map(({ key, value }) => `${key} ${value}`)).toEqual([
    'a old',
    'b committed',
    'c committed',
    'd active',
  ]);
  expect(await log.queries.collectAbortedTxns(0, log.logEndOffset)).toHaveLength(ABORTS + 2);
  expect(largestStep).toBeLessThan(200_000);
});
