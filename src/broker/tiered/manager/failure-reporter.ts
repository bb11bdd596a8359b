import { LimitedLogger, type LogFields } from '../../../common/base/logger.ts';
import type { WorkKind } from './replica-term.ts';
import type { TierContext } from './tier-context.ts';

const LOG_PERIOD_MS = 60_000;

const FAILURES: Readonly<Record<WorkKind, string>> = {
  catalog: 'The list of remote segments cannot be read, so nothing is copied or deleted',
  history: 'The leader epochs cannot be read back from the tier',
  copy: 'A segment cannot be copied to the tier, and stays on the local disk',
  audit: 'The remote segments cannot be checked, so their local copies stay on the disk',
  deletion: 'Segments cannot be deleted in the tier',
};

/** Counts and logs failures. An outage hits all partitions, so each kind of work logs one line a minute. */
export class FailureReporter {
  private readonly context: TierContext;
  private readonly limited: LimitedLogger;
  /** The kinds whose latest step has failed. */
  private readonly failing = new Set<WorkKind>();

  constructor(context: TierContext) {
    this.context = context;
    this.limited = new LimitedLogger(
      context.logger,
      () => context.runtime.clock.monotonicMs(),
      LOG_PERIOD_MS,
    );
  }

  onSuccess(kind: WorkKind): void {
    if (this.failing.delete(kind))
      this.limited.info(`${kind} works`, 'work on the tier goes on', { work: kind });
  }

  /** Returns a sentence for the status. */
  report(kind: WorkKind, error: unknown, fields: LogFields): string {
    const { totals } = this.context;
    this.failing.add(kind);
    if (kind === 'copy') totals.copyErrors++;
    if (kind === 'deletion') totals.deleteErrors++;
    const reason = error instanceof Error ? error.message : String(error);
    const text = FAILURES[kind];
    this.limited.warn(kind, `${text[0]!.toLowerCase()}${text.slice(1)}; trying again`, { ...fields, reason });
    return `${text}: ${reason.replace(/\.$/, '')}.`;
  }
}
