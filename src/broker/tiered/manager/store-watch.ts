import type { Timer } from '../../../common/runtime/runtime.ts';
import { holderOf } from '../owner/owner-records.ts';
import { tokenIntervalMs } from '../owner/token-chain.ts';
import { checkStore } from '../store/store-check.ts';
import type { TierContext } from './tier-context.ts';
import { backoffMs } from './work-queue.ts';

/** The time between two checks that pass, in intervals of the broker's tokens: 30 s by default. */
const CHECK_INTERVALS = 3;

export interface StoreWatchOptions
  extends Pick<TierContext, 'runtime' | 'logger' | 'config' | 'store' | 'brokerId' | 'isReadOnly'> {
  readonly keyPrefix: string;
  /** Clusters that share a prefix must not remove each other's test objects. */
  readonly clusterId: string;
}

/**
 * Checks the store in the background for as long as the broker runs, so that an idle broker notices an outage too. The
 * other work does not wait for a check: copying needs no right to delete.
 */
export class StoreWatch {
  /** The failures of the latest check, as sentences. */
  problem: string | undefined;
  private readonly options: StoreWatchOptions;
  /** Whether the latest check was one without writes; `undefined` before the start. */
  private wasReadOnly: boolean | undefined;
  /** The kinds of the failures that were logged last. */
  private logged: string | undefined;
  private failures = 0;
  private timer: Timer | undefined;
  private hasWarned = false;
  private isChecking = false;
  private isClosed = false;

  constructor(options: StoreWatchOptions) {
    this.options = options;
  }

  start(): void {
    void this.check();
  }

  onMetadataUpdate(): void {
    if (this.wasReadOnly === !this.options.isReadOnly()) void this.check();
  }

  close(): void {
    this.isClosed = true;
    this.timer?.cancel();
  }

  private async check(): Promise<void> {
    if (this.isChecking || this.isClosed) return;
    const { runtime, logger, config, store, keyPrefix, brokerId, clusterId } = this.options;
    const isReadOnly = this.options.isReadOnly();
    this.timer?.cancel();
    this.wasReadOnly = isReadOnly;
    this.isChecking = true;
    const onWarning = (reason: string): void => {
      if (!this.hasWarned) logger.warn('the store of the tier refuses an optional request', { reason });
      this.hasWarned = true;
    };
    const errors = await checkStore(store.objects, {
      keyPrefix,
      nodeId: `${brokerId}.${holderOf(clusterId)}`,
      isReadOnly,
      onWarning,
    }).catch((error: Error) => [{ failure: error.name, message: error.message }]);
    this.isChecking = false;
    if (this.isClosed) return;
    const kinds = errors.map(({ failure }) => failure).join();
    const sentences = errors.map(({ message }) => `${message.replace(/\.$/, '')}.`);
    this.problem = errors.length === 0 ? undefined : sentences.join(' ');
    if (kinds !== this.logged) {
      if (errors.length === 0)
        logger.info('the store of the tier works', { store: store.objects.name, isReadOnly });
      for (const reason of sentences) {
        logger.error(
          'the check of the store has failed; local records are served, and the check is repeated',
          { reason },
        );
      }
    }
    this.logged = kinds;
    this.failures = errors.length === 0 ? 0 : this.failures + 1;
    const usualMs = CHECK_INTERVALS * tokenIntervalMs(config());
    const delayMs =
      errors.length === 0 ? usualMs : Math.min(usualMs, backoffMs(runtime, config(), this.failures));
    this.timer = runtime.timers.after(delayMs, () => void this.check());
    if (errors.length === 0) this.onMetadataUpdate();
  }
}
