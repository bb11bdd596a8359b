import type { Runtime } from '../../../src/common/runtime/runtime.ts';
import { TurnBudget } from '../../../src/common/runtime/turn-budget.ts';

/**
 * The budget for a runtime whose clock stands still while code runs. Each step of a loop counts as `stepMs`, so that long
 * loops yield as they do in a real process.
 */
export function steppingBudget(runtime: Pick<Runtime, 'clock' | 'timers'>, stepMs = 0.01): TurnBudget {
  let steps = 0;
  return new TurnBudget({
    clock: { monotonicMs: () => runtime.clock.monotonicMs() + stepMs * steps++ },
    timers: { soon: callback => runtime.timers.soon(callback) },
  });
}
