import { ToolError } from '../../../common/base/tool-error.ts';
import { KafkaError } from '../../../common/protocol/errors.ts';
import { sleep } from '../../../common/runtime/waits.ts';
import { isRefusal } from '../../diagnosis/refusals.ts';
import type { NodeContext } from '../node-context.ts';

/** The pause between two looks grows with the time waited, up to the second value. */
const POLL_MS = 100;
const POLL_MAX_MS = 2_000;
/** A wait prints its reason after this time, and then at each {@link REPEAT_MS}. */
const SILENCE_MS = 3_000;
const REPEAT_MS = 15_000;
/** A lack that needs an operator ends the wait after this time. */
const STUCK_MS = 30_000;

/** The reason why a wait goes on. */
export interface Lack {
  readonly reason: string;
  /** The last sentence of the error if the wait is given up. */
  readonly advice?: string;
  /** A step that has not been seen before counts as progress, and the time limit begins again. */
  readonly step?: string;
  /** Nothing is known to be under way that would end the lack. */
  readonly isStuck?: boolean;
}

/**
 * Looks until there is no lack, and prints the reason meanwhile. `first` is the lack until the first look has ended. A
 * look that fails keeps the last lack. Throws {@link ToolError} after `seconds` without progress.
 */
export async function waitPatiently(
  { runtime: { clock, timers }, print }: Pick<NodeContext, 'runtime' | 'print'>,
  seconds: number,
  first: Lack,
  look: () => Promise<Lack | undefined>,
): Promise<void> {
  const startMs = clock.monotonicMs();
  const steps = new Set<string | undefined>([undefined]);
  let [lack, failure, progressMs, movingMs] = [first, '', startMs, startMs];
  // A timer prints the reason, because one request can take most of a minute.
  const tell = (): void => {
    print(`Waiting: ${lack.reason}${failure}`);
    timer = timers.after(REPEAT_MS, tell);
  };
  let timer = timers.after(SILENCE_MS, tell);
  try {
    for (;;) {
      try {
        const found = await look();
        if (found === undefined) return;
        [lack, failure] = [found, ''];
      } catch (error) {
        if (!(error instanceof KafkaError) || isRefusal(error)) throw error;
        failure = ` (${error.message})`;
      }
      const nowMs = clock.monotonicMs();
      if (!steps.has(lack.step)) progressMs = nowMs;
      steps.add(lack.step);
      if (lack.isStuck !== true) movingMs = nowMs;
      const waitedMs = nowMs - startMs;
      if (nowMs - progressMs >= seconds * 1_000 || nowMs - movingMs >= STUCK_MS) {
        const advice = lack.advice ?? first.advice ?? '';
        throw new ToolError(
          `${lack.reason}${failure}. Waited ${Math.round(waitedMs / 1_000)} s. ${advice}`.trim(),
        );
      }
      await sleep(timers, Math.min(POLL_MS + waitedMs / 20, POLL_MAX_MS));
    }
  } finally {
    timer.cancel();
  }
}
