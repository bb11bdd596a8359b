import { LimitedLogger, type Logger } from '../../../common/base/logger.ts';
import type { Runtime } from '../../../common/runtime/runtime.ts';
import { within } from '../../../common/runtime/waits.ts';
import type { RunWithin } from '../../controller/policies.ts';

/** A module of the user that has been loaded, with the key that names it. */
export interface LoadedModule<Module> {
  readonly key: string;
  readonly path: string;
  readonly module: Module;
}

export interface ModuleSurroundings {
  readonly runtime: Pick<Runtime, 'clock' | 'timers'>;
  readonly logger: Logger;
  readonly runWithin: RunWithin;
}

/** The unchecked value that a module returned, or the reason why there is none. */
export type Reply = { readonly value: unknown } | { readonly problem: string };

/** The time for which a call may hold the event loop. It is wall-clock time, so it leaves room for a busy machine. */
const RUN_MAX_MS = 500;
/** The time in which a promise must settle. A login may need two modules, and has 30 s. */
const WAIT_MAX_MS = 5_000;
/** The most promises of one module that are awaited at a time. */
const WAITING_MAX = 10_000;
/** An aborted call counts for this long: against its user, and towards {@link ABORTS_MAX}. */
const ABORT_COUNTS_MS = 10_000;
/** With this many aborted calls no guarded call starts, so loops take at most a fifth of the event loop's time. */
const ABORTS_MAX = 4;
const LOG_PERIOD_MS = 10_000;
const MESSAGE_MAX = 500;

/** Calls one module, which may throw, loop or never answer, and logs its failures. No method throws or rejects. */
export class ModuleCalls {
  private readonly source: { readonly key: string; readonly path: string };
  private readonly surroundings: ModuleSurroundings;
  private readonly logger: LimitedLogger;
  private aborts: { readonly user: string; readonly untilMs: number }[] = [];
  private waiting = 0;
  /** Whether any call has been aborted since the start. */
  hasLooped = false;

  constructor({ key, path }: LoadedModule<unknown>, loggerName: string, surroundings: ModuleSurroundings) {
    const { logger, runtime } = surroundings;
    this.source = { key, path };
    this.surroundings = surroundings;
    this.logger = new LimitedLogger(
      logger.child(loggerName),
      () => runtime.clock.monotonicMs(),
      LOG_PERIOD_MS,
    );
  }

  /** Calls the module without a time limit. */
  unguarded(call: () => unknown): Reply {
    try {
      const value = call();
      // An unhandled rejection would end the process.
      if (value instanceof Promise) value.catch(() => {});
      return { value };
    } catch (error) {
      return thrown(error);
    }
  }

  /** Calls the module for `user`, and aborts it if it does not return. The watchdog costs about 0.1 ms. */
  guarded(user: string, call: () => unknown): Reply {
    const { runtime, runWithin } = this.surroundings;
    this.aborts = this.aborts.filter(({ untilMs }) => untilMs > runtime.clock.monotonicMs());
    if (this.aborts.length >= ABORTS_MAX || this.aborts.some(each => each.user === user)) {
      return { problem: `it is not called, because it was aborted in the last ${ABORT_COUNTS_MS / 1000} s` };
    }
    let reply: Reply | undefined;
    runWithin(RUN_MAX_MS, () => {
      reply = this.unguarded(call);
    });
    if (reply !== undefined) return reply;
    this.hasLooped = true;
    this.aborts.push({ user, untilMs: runtime.clock.monotonicMs() + ABORT_COUNTS_MS });
    return { problem: `it did not return within ${RUN_MAX_MS} ms, and was aborted` };
  }

  /** Like {@link guarded}, and waits for the value if the module returns a promise. */
  async awaited(user: string, call: () => unknown): Promise<Reply> {
    if (this.waiting >= WAITING_MAX)
      return { problem: `it has not answered ${WAITING_MAX} earlier calls yet` };
    const reply = this.guarded(user, call);
    if ('problem' in reply) return reply;
    const settled = (async () => ({ value: await reply.value }))().catch(thrown);
    this.waiting++;
    const answer = await within<Reply>(this.surroundings.runtime.timers, WAIT_MAX_MS, settled);
    this.waiting--;
    return answer ?? { problem: `it did not answer within ${WAIT_MAX_MS / 1000} s` };
  }

  /** Logs a failure. The text before a colon is the kind of failure, which is logged once in a period. */
  report(problem: string): void {
    const message = 'a module does not work as it should, so access is denied';
    this.logger.error(problem.split(':', 1)[0]!, message, {
      ...this.source,
      problem: problem.slice(0, MESSAGE_MAX),
    });
  }
}

export function thrown(error: unknown): { readonly problem: string } {
  try {
    return { problem: `it threw: ${String(error)}` };
  } catch {
    return { problem: 'it threw: a value that cannot be printed' };
  }
}

/** The problem with a reply that is not a boolean. It names only the type, because the value may be a secret. */
export function notBoolean(reply: Reply): string {
  if ('problem' in reply) return reply.problem;
  const { value } = reply;
  const type = value instanceof Promise ? 'a promise' : value === null ? 'null' : typeof value;
  return `it must return true or false: it returned ${type}`;
}
