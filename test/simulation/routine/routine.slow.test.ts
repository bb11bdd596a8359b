import { expect, test } from 'vitest';
import { runSeed } from '../run-seed.ts';
import { SimRandom } from '../../support/runtime/sim-random.ts';
import { drawRoutineOptions } from './routine-options.ts';

const SEED = 2;

test('a routine seed fails if removed replicas stay on their disks', async () => {
  const drawn = drawRoutineOptions(new SimRandom(SEED, 'routine options'));
  const properties = new Map([...drawn.properties, ['log.segment.delete.delay.ms', '3600000']]);
  const world = { ...drawn, properties, faults: new Set([]), theme: undefined, safetyMs: 6_000 };
  const { violations } = await runSeed(SEED, { world });
  expect(violations).toEqual([{ invariant: 'leftover', message: expect.stringContaining('delete') }]);
});
