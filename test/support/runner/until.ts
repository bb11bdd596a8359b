import { clearTimeout, setTimeout } from 'node:timers';
import { setTimeout as sleep } from 'node:timers/promises';
import { inspect } from 'node:util';

/** The time limit of a wait. It has the form of the options of `expect.poll`, so one constant serves both. */
export interface Patience {
  /** The time in ms after which a look that does not hold is the last one. Default: 15 s. */
  readonly timeout?: number;
  /** The pause in ms between two looks. Default: 10 ms. */
  readonly interval?: number;
}

export interface WaitOptions<Seen> extends Patience {
  /** Whether the result of a look ends the wait. Default: whether the result is truthy. */
  readonly holds?: (seen: Seen) => boolean;
  /** More text for the error, such as the ends of the brokers' logs. */
  readonly details?: () => string;
  /** A look that is still running after `timeout` counts as hanging once it has taken this many ms. Default: 150 s. */
  readonly lookTimeout?: number;
}

type Look<Seen> = () => Seen | Promise<Seen>;

const TIMEOUT_MS = 15_000;
const INTERVAL_MS = 10;
/** Longer than the limit of a command that a look may run, whose error says more, and shorter than that of a test. */
const LOOK_TIMEOUT_MS = 150_000;

/**
 * Repeats `look` until its result holds, and returns that result. After the time limit it rejects with an error that
 * names `what` and shows the last result. An error of `look` ends the wait at once, and so does a look that hangs.
 */
export async function until<Seen>(
  what: string,
  look: Look<Seen>,
  options: WaitOptions<Seen> = {},
): Promise<NonNullable<Seen>> {
  const { holds, seen } = await repeat(what, look, options);
  if (!holds) throw timeoutError(what, inspect(seen, { depth: 6 }), options);
  return seen!;
}

/**
 * Repeats `attempt` until it no longer throws, and returns its result. The attempt usually has an `expect`, so the error
 * after the time limit shows the value that it last saw.
 */
export async function untilPasses<Result>(
  attempt: Look<Result>,
  options: Omit<WaitOptions<never>, 'holds'> & { readonly what?: string } = {},
): Promise<Result> {
  const run = async () => attempt();
  const look = async () => (await Promise.allSettled([run()]))[0];
  const { what = 'an attempt that passes' } = options;
  const { seen } = await repeat(what, look, { ...options, holds: ({ status }) => status === 'fulfilled' });
  if (seen.status === 'fulfilled') return seen.value;
  throw timeoutError(what, String(seen.reason), options, seen.reason);
}

/** Waits as {@link until} does, but returns the last result after the time limit too, for a caller that judges it. */
export async function lastSeen<Seen>(look: Look<Seen>, options: WaitOptions<Seen> = {}): Promise<Seen> {
  return (await repeat('a result', look, options)).seen;
}

async function repeat<Seen>(
  what: string,
  look: Look<Seen>,
  options: WaitOptions<Seen>,
): Promise<{ holds: boolean; seen: Seen }> {
  const {
    timeout = TIMEOUT_MS,
    interval = INTERVAL_MS,
    lookTimeout = LOOK_TIMEOUT_MS,
    holds = Boolean,
  } = options;
  const deadlineMs = performance.now() + timeout;
  let last: { readonly seen: Seen } | undefined;
  for (;;) {
    const seen = await within(Math.max(lookTimeout, deadlineMs - performance.now()), look());
    if (seen === HANGS) {
      const before = last === undefined ? 'nothing' : inspect(last.seen, { depth: 6 });
      throw timeoutError(what, `${before}, and then a look did not end`, options);
    }
    if (holds(seen)) return { holds: true, seen };
    if (performance.now() > deadlineMs) return { holds: false, seen };
    last = { seen };
    await sleep(interval);
  }
}

const HANGS = Symbol('hangs');

async function within<Seen>(limitMs: number, result: Seen | Promise<Seen>): Promise<Seen | typeof HANGS> {
  let timer: NodeJS.Timeout | undefined;
  const limit = new Promise<typeof HANGS>(resolve => {
    timer = setTimeout(resolve, limitMs, HANGS);
  });
  try {
    return await Promise.race([result, limit]);
  } finally {
    clearTimeout(timer);
  }
}

function timeoutError(
  what: string,
  seen: string,
  { timeout = TIMEOUT_MS, details }: WaitOptions<never>,
  cause?: unknown,
): Error {
  const lines = [`not within ${timeout} ms: ${what}`, `last seen: ${seen}`, details?.()];
  return new Error(lines.filter(Boolean).join('\n'), { cause });
}
