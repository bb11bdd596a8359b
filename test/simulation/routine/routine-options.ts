import type { SimRandom } from '../sim-random.ts';
import { drawOptions, type FaultKind, type WorldOptions } from '../world-options.ts';

/** The faults that the fault model calls routine. `wipe` replaces a broker, and `slowLoop` is a busy machine. */
const ROUTINE: readonly FaultKind[] = [
  'restart',
  'kill',
  'crashPoint',
  'powerLoss',
  'pause',
  'slowLoop',
  'wipe',
  'longAbsence',
];

/** Draws the options of a seed with routine events only: three replicas, two of them in sync, and all healing on. */
export function drawRoutineOptions(random: SimRandom): WorldOptions {
  let drawn: WorldOptions;
  do drawn = drawOptions(random);
  while (
    drawn.lossAllowed ||
    drawn.replicationFactor !== 3 ||
    drawn.minInsyncReplicas !== 2 ||
    drawn.nodes.length > 5 ||
    (drawn.nodes.filter(({ isBroker }) => isBroker).length === 3 && random.chance(0.8))
  );
  // The default times of handovers and elections stay: the faults are shorter than real ones already.
  const properties = new Map([...drawn.properties].filter(([key]) => !key.startsWith('healing.')));
  properties.set('healing.resync.wait.ms', String(random.pick([300, 1_000])));
  properties.set('healing.keep.ms', String(random.pick([500, 3_000, 8_000])));
  properties.set('log.segment.delete.delay.ms', String(random.pick([100, 2_000])));
  properties.set('log.cleaner.backoff.ms', '300');
  const theme = random.chance(0.5) ? 'longAbsence' : undefined;
  return {
    ...drawn,
    isRoutine: true,
    properties,
    faults: new Set(ROUTINE.filter(kind => (kind === 'longAbsence' ? kind === theme : random.chance(0.8)))),
    favourites: [],
    theme,
    faultIntervalMs: random.scaled(300, 1_500),
    safetyMs: random.between(10_000, 16_000),
    descriptorLimit: undefined,
  };
}
