import type { Steps } from '../../../../src/broker/coordinator/runtime/coordinator-shard.ts';

/** Takes all steps without a pause. */
export function resultOf<T>(steps: Steps<T>): T {
  for (;;) {
    const step = steps.next();
    if (step.done === true) return step.value;
  }
}
