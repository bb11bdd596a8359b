import { sleep } from '../../../common/runtime/waits.ts';
import { UploadQuota } from '../../tiered/manager/upload-quota.ts';
import { StoreError } from '../../tiered/store/object-store.ts';
import type { BackupContext } from '../backup-context.ts';

const ATTEMPTS = 3;
const RETRY_PAUSE_MAX_MS = 1_000;
const FIRST_SERIAL_BOUND = 1_000_000_000;

/** Names and writes the objects of one broker: within the rate limit, and again if a request fails. */
export class Uploads {
  /** The bytes that the current round has written. */
  sentBytes = 0;
  private readonly context: BackupContext;
  private readonly quota: UploadQuota;
  /** A write that was given up before a restart may still arrive. The random start keeps it off the new objects. */
  private serial: number;
  private throttledBeforeMs = 0;

  constructor(context: BackupContext) {
    this.context = context;
    this.quota = new UploadQuota(context.runtime, context.currentConfig, 'backup.max.bytes.per.second');
    this.serial = context.runtime.random.below(FIRST_SERIAL_BOUND);
  }

  /** Whether the current round has waited for the rate limit. */
  get isThrottled(): boolean {
    return this.quota.throttledMs > this.throttledBeforeMs;
  }

  beginRound(): void {
    this.sentBytes = 0;
    this.throttledBeforeMs = this.quota.throttledMs;
  }

  nextName(round: number): string {
    return `${this.context.brokerId}-${round}-${this.serial++}`;
  }

  async putRecords(name: string, content: Buffer): Promise<void> {
    await this.quota.take(content.length, () => this.check());
    await this.put(this.context.folder.objectKey(name), content);
  }

  /** Does not wait for the rate limit. Rejects with the error of the last attempt. */
  async put(key: string, content: Buffer): Promise<void> {
    const { store, runtime, config } = this.context;
    const pauseMs = Math.min(RETRY_PAUSE_MAX_MS, config.int('backup.interval.ms') / 10);
    for (let attempt = 1; ; attempt++) {
      this.check();
      try {
        await store.put(key, content);
        this.sentBytes += content.length;
        return;
      } catch (error) {
        const mayPass = error instanceof StoreError && error.failure === 'unavailable';
        if (!mayPass || attempt === ATTEMPTS || !this.context.mayWrite()) throw error;
      }
      await sleep(runtime.timers, pauseMs);
    }
  }

  /** Ends a wait for the rate limit, once the broker may not write any more. */
  interrupt(): void {
    this.quota.interrupt();
  }

  private check(): void {
    if (!this.context.mayWrite()) throw new Error('the broker may not write to the store any more');
  }
}
