import { describe, expect, it } from 'vitest';
import { encodeDataBatch } from '../../../../src/broker/raft/storage/raft-batch.ts';
import { HistoryCheck, OtherHistoryError } from '../../../../src/broker/quorum/history-check.ts';
import { Errors } from '../../../../src/common/protocol/errors.ts';

const firstBatch = (text: string) =>
  encodeDataBatch([Buffer.from(text)], { baseOffset: 0, epoch: 1, timestamp: 0 });

function answer(records?: Buffer, more: object = {}) {
  return {
    message: { type: 'fetchResponse', error: Errors.NONE, epoch: 1, ...more },
    records,
    endpoints: [],
  };
}

/** Returns a function that admits one response of a leader, which gives `answers` to the probes. */
function leaderWith(...answers: object[]) {
  const check = new HistoryCheck({
    readFirstBatch: () => firstBatch('own'),
    fetch: async () => answers.shift() as never,
  });
  return async () =>
    check.admit({ type: 'fetch', to: 1 } as never, answer() as never, { host: 'leader', port: 1 });
}

describe('the leader of the metadata quorum', () => {
  it.each([
    ['the same first batch', answer(firstBatch('own'))],
    ['a snapshot in its place', answer(undefined, { snapshotId: { offset: 5, epoch: 1 } })],
  ])('is asked once if it has %s', async (_, probed) => {
    const admit = leaderWith(probed);
    expect([await admit(), await admit()]).toEqual([answer(), answer()]);
  });

  it('is asked again if it sends neither', async () => {
    const admit = leaderWith(answer(), answer(firstBatch('other')));
    await expect(admit()).rejects.toThrow('first batch');
    await expect(admit()).rejects.toThrow(OtherHistoryError);
  });
});
