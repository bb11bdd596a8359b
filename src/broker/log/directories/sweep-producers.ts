import type { Runtime } from '../../../common/runtime/runtime.ts';
import { IdleSweep } from '../../memory/idle-sweep.ts';
import type { UnifiedLog } from '../unified-log.ts';

/** Removes the expired producers of `logs` every `intervalMs`, and sooner if memory is short. */
export function sweepProducers(
  runtime: Runtime,
  logs: () => Iterable<UnifiedLog>,
  intervalMs: number,
): IdleSweep {
  function* steps(nowMs: number): Generator<void, void> {
    for (const log of logs()) yield* log.producerState.expirySteps(nowMs);
  }
  const sweep = async (): Promise<void> => {
    await runtime.turns.background.each(steps(runtime.clock.wallMs()), () => {});
  };
  return new IdleSweep(runtime, () => intervalMs, sweep);
}
