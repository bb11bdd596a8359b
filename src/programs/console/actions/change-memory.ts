import { hash } from 'node:crypto';
import { ExpiringMap } from '../../../common/runtime/expiring-map.ts';
import type { Runtime } from '../../../common/runtime/runtime.ts';
import { wrong } from '../input.ts';
import { ProblemError } from '../problem.ts';
import { Attempt } from './attempt.ts';

/** A change is remembered for this long after its id was issued, after each pause, and after its end. */
export const CHANGE_MS = 10 * 60_000;
const CHANGES_MAX = 128;
/** A paused write holds the bytes of its records. */
const PAUSED_MAX = 4;

interface Entry {
  readonly attempt: Attempt;
  /** The digest of the first request. */
  digest?: string;
  isDone?: boolean;
}

/**
 * Makes each change of a session take effect once, however often it is requested.
 *
 * The memory issues the ids itself, and refuses an id that it does not know. So a request that comes after its change
 * was forgotten, in another session, or after a restart of the console, fails instead of making the change again.
 */
export class ChangeMemory {
  private readonly runtime: Runtime;
  private readonly entries: ExpiringMap<Entry>;
  /** The ids of the paused changes, the oldest first. */
  private readonly paused = new Set<string>();

  constructor(runtime: Runtime) {
    this.runtime = runtime;
    this.entries = new ExpiringMap(runtime.clock, CHANGES_MAX);
  }

  issueId(): string {
    const id = this.runtime.random.bytes(16).toString('base64url');
    this.entries.set(id, { attempt: new Attempt({ mayPause: true }) }, CHANGE_MS);
    return id;
  }

  /** Answers a request for the change `id`. Without an id, each request is a change of its own. */
  async once<Result>(
    id: string | undefined,
    request: object,
    work: (attempt: Attempt) => Promise<Result>,
  ): Promise<Result> {
    if (id === undefined) return await new Attempt({ mayPause: false }).answer(work);
    const entry = this.entries.get(id);
    if (entry === undefined) throw forgotten();
    const digest = hash('sha256', JSON.stringify(request));
    entry.digest ??= digest;
    if (entry.digest !== digest) throw wrong('changeId', 'new, or come with the same request as before');
    if (entry.isDone) return await entry.attempt.answer(work);
    this.paused.delete(id);
    this.entries.set(id, entry, Number.POSITIVE_INFINITY);
    try {
      const result = await entry.attempt.answer(work);
      entry.isDone = true;
      return result;
    } catch (error) {
      if (error instanceof ProblemError && error.problem.unsettled) this.notePause(id);
      throw error;
    } finally {
      this.entries.set(id, entry, CHANGE_MS);
    }
  }

  sweep(): void {
    this.entries.sweep();
  }

  private notePause(id: string): void {
    this.paused.add(id);
    if (this.paused.size <= PAUSED_MAX) return;
    const [oldest] = this.paused;
    this.paused.delete(oldest!);
    this.entries.delete(oldest!);
  }
}

function forgotten(): ProblemError {
  return new ProblemError(
    'stale-preview',
    'This change is too old, or belongs to another session. This request has done nothing.',
    'An earlier attempt may have taken effect. Look at the present state before you make the change anew.',
  );
}
