import type { SimRandom } from '../../support/runtime/sim-random.ts';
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
  properties.set('log.cleaner.backoff.ms', '500');
  // An idle cluster must be cheap, because these seeds wait for periods to end.
  properties.set('replica.fetch.wait.max.ms', '250');
  properties.set('replica.fetch.max.bytes', '2000');
  properties.set('metadata.max.idle.interval.ms', '2000');
  properties.set('replica.high.watermark.checkpoint.interval.ms', '2000');
  properties.set('log.flush.offset.checkpoint.interval.ms', '3000');
  properties.set('log.retention.check.interval.ms', '3000');
  const theme = random.chance(0.5) ? 'longAbsence' : undefined;
  return {
    ...drawn,
    isRoutine: true,
    // A tombstone expires by the clock of the broker that compacted it first.
    nodes: drawn.nodes.map(node => ({ ...node, wallOffsetMs: 0 })),
    nodeProperties: undefined,
    properties,
    faults: new Set(ROUTINE.filter(kind => (kind === 'longAbsence' ? kind === theme : random.chance(0.8)))),
    favourites: [],
    theme,
    faultIntervalMs: random.scaled(300, 1_500),
    safetyMs: random.between(10_000, 16_000),
    descriptorLimit: undefined,
  };
}
