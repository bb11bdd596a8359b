import { describe, expect, test } from 'vitest';
import { PredecessorSession } from '../../src/broker/membership/predecessor-session.ts';
import { RegistrationGate } from '../../src/broker/membership/registration-gate.ts';
import { VoterPlace } from '../../src/broker/quorum/voter-place.ts';
import { Partition } from '../../src/broker/replication/partition/partition.ts';
import { type Inner, patch } from '../support/faults/patch.ts';
import { runCopies } from './copied-machines.ts';

const FIRST_SEED = Number(process.env['SEED'] ?? 1);
/** `SEEDS=200` makes a campaign of the first test. */
const SEEDS_MIN = Number(process.env['SEEDS'] ?? 6);
const SEEDS_MAX = 60;
const OPTIONS = { timeout: Math.max(300_000, SEEDS_MIN * 20_000) };

const WANTED = [
  'a process has lost its registration',
  'a copy of a voter runs',
  'a controller reports two processes',
];

const DEFECTS: readonly [name: string, caughtBy: readonly string[], apply: () => () => void][] = [
  [
    'a process takes roles under the registration of another one',
    ['R10'],
    () =>
      patch(
        RegistrationGate,
        'onMetadataUpdate',
        () =>
          function (this: Inner, ...update: Inner[]) {
            for (const publisher of this.publishers) publisher.onMetadataUpdate(...update);
          },
      ),
  ],
  [
    'a copy ends the session of its original',
    ['R16'],
    () => patch(PredecessorSession, 'hasEnded', () => () => true),
  ],
  [
    'a copied voter needs no confirmation',
    ['M13', 'M4', 'M5'],
    () => patch(VoterPlace, 'adopt', () => () => true),
  ],
  [
    'a leader counts the fetches of a process that is registered in another quorum',
    ['R3', 'R4'],
    () =>
      patch(
        Partition,
        'updateFollowerFetchState',
        update =>
          function (this: Inner, id: number, fetch: Inner) {
            const registered = this.context.cluster().broker(id)?.epoch ?? -1;
            return update.call(this, id, { ...fetch, brokerEpoch: Math.min(fetch.brokerEpoch, registered) });
          },
      ),
  ],
];

describe('a copy of a machine beside its original', () => {
  test('breaks no invariant, and is reported', OPTIONS, async () => {
    const missing = new Set(WANTED);
    for (let count = 0; count < SEEDS_MIN || (missing.size > 0 && count < SEEDS_MAX); count++) {
      const { violations, reached, seed, timeline } = await runCopies(FIRST_SEED + count);
      expect(violations, `seed ${seed}\n${timeline.join('\n')}`).toEqual([]);
      for (const state of reached.keys()) missing.delete(state);
    }
    expect([...missing]).toEqual([]);
  });

  test.for(DEFECTS)(
    'is found by the checkers if %s',
    OPTIONS,
    async ([, caughtBy, apply], { onTestFinished }) => {
      onTestFinished(apply());
      for (let seed = 1; seed <= SEEDS_MAX; seed++) {
        const [violation] = (await runCopies(seed)).violations;
        if (violation !== undefined && caughtBy.includes(violation.invariant)) return;
      }
      expect.unreachable('no seed has failed');
    },
  );
});
