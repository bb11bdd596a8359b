import { createLocalJWKSet, type CompactVerifyGetKey } from 'jose';
import { Backoff } from '../../base/backoff.ts';
import type { Logger } from '../../base/logger.ts';
import { withoutSecrets } from '../../config/values/secret-text.ts';
import type { Runtime, Timer } from '../../runtime/runtime.ts';
import { retriableSaslError } from '../sasl/sasl-mechanism.ts';
import { askServer, type Endpoint, pathOf, readSmallFile } from './endpoint.ts';
import { parseKeySet } from './public-keys.ts';

export interface KeySetOptions extends Endpoint {
  /** The interval between key refreshes. */
  readonly refreshMs: number;
  /** The backoff after a failed refresh. It doubles up to `retryBackoffMaxMs`. */
  readonly retryBackoffMs: number;
  readonly retryBackoffMaxMs: number;
  /** The time after the last successful refresh at which the keys are no longer used. Default: never. */
  readonly expireMs?: number | undefined;
}

/** The shortest refresh interval, since `refreshMs` may be 0. */
const REFRESH_MIN_MS = 1_000;
/** Tokens with unknown keys trigger at most one refresh in this period. */
const UNKNOWN_KEY_PERIOD_MS = 10_000;

/**
 * The public keys of the token issuers (JWKS, RFC 7517), read from a server or a file.
 *
 * ```text
 *  start ──► looking ──read──► known ──refreshMs, or a token with another key──► looking, with the known keys in use
 *               ▲ └──failed──► waiting (backoff) ──┐
 *               └──────────────────────────────────┘
 * ```
 *
 * A failed refresh keeps the known keys, until `expireMs`. A file is read again as soon as it has changed.
 */
export class KeySet {
  private readonly runtime: Runtime;
  private readonly logger: Logger;
  private readonly options: KeySetOptions;
  private readonly path: string | undefined;
  private known: CompactVerifyGetKey | undefined;
  /** When {@link known} was read. Monotonic clock, ms. */
  private readMs = 0;
  private fileModifiedMs: number | undefined;
  private looking: Promise<void> | undefined;
  private timer: Timer | undefined;
  private failures = 0;
  private lastProblem: string | undefined;
  /** When a token with an unknown key may next trigger a refresh. Monotonic clock, ms. */
  private unknownKeyFromMs = Number.NEGATIVE_INFINITY;
  private isClosed = false;

  /** Starts loading the keys at once. */
  constructor(runtime: Runtime, logger: Logger, options: KeySetOptions) {
    this.runtime = runtime;
    this.logger = logger;
    this.options = options;
    this.path = pathOf(options.url);
    this.look();
  }

  /** Whether the last attempt to read the keys has failed. */
  get isFailing(): boolean {
    return this.failures > 0;
  }

  close(): void {
    this.isClosed = true;
    this.timer?.cancel();
  }

  /** Returns the keys, or throws an error that says why there are none. Waits for the first load. */
  async current(): Promise<CompactVerifyGetKey> {
    if (this.path !== undefined && this.modifiedMs(this.path) !== this.fileModifiedMs) await this.look();
    const { expireMs = Number.POSITIVE_INFINITY } = this.options;
    if (this.runtime.clock.monotonicMs() - this.readMs > expireMs) this.known = undefined;
    if (this.known === undefined) await this.looking;
    if (this.known === undefined) {
      throw retriableSaslError(
        `the keys at ${withoutSecrets(this.options.url)} cannot be read: ${this.lastProblem}`,
      );
    }
    return this.known;
  }

  /**
   * Refreshes the keys for a token with an unknown key. Returns true if there may be new keys now, and false if it was
   * too early for a refresh.
   */
  async renewed(): Promise<boolean> {
    const nowMs = this.runtime.clock.monotonicMs();
    // Tokens that arrive during a refresh share it.
    if (this.looking === undefined) {
      if (nowMs < this.unknownKeyFromMs) return false;
      this.unknownKeyFromMs = nowMs + UNKNOWN_KEY_PERIOD_MS;
    }
    await this.look();
    return true;
  }

  private look(): Promise<void> {
    this.looking ??= this.read().finally(() => {
      this.looking = undefined;
    });
    return this.looking;
  }

  /** Never rejects. */
  private async read(): Promise<void> {
    this.timer?.cancel();
    const { refreshMs, retryBackoffMs, retryBackoffMaxMs } = this.options;
    const url = withoutSecrets(this.options.url);
    let nextMs = Math.max(refreshMs, REFRESH_MIN_MS);
    try {
      const keys = createLocalJWKSet(parseKeySet(await this.load()));
      if (this.known === undefined || this.failures > 0)
        this.logger.info('the keys of tokens are read', { url });
      this.known = keys;
      this.readMs = this.runtime.clock.monotonicMs();
      this.failures = 0;
    } catch (error) {
      this.lastProblem = error instanceof Error ? error.message : String(error);
      nextMs = new Backoff(retryBackoffMs, retryBackoffMaxMs).delayMs(this.failures);
      // Log only the first failure, so that a long outage does not flood the log.
      if (this.failures++ === 0 && !this.isClosed) {
        const consequence =
          this.known === undefined
            ? 'nobody can log in by OAUTHBEARER until then'
            : `the known keys stay in use${this.options.expireMs === undefined ? '' : ' until they expire'}`;
        this.logger.warn('the keys of tokens cannot be read; this is tried again', {
          url,
          reason: this.lastProblem,
          consequence,
        });
      }
    }
    if (!this.isClosed) this.timer = this.runtime.timers.after(Math.max(1, nextMs), () => void this.look());
  }

  private async load(): Promise<string> {
    const { path, runtime } = this;
    if (path !== undefined) {
      this.fileModifiedMs = this.modifiedMs(path);
      return readSmallFile(runtime, path);
    }
    const { status, text } = await askServer(runtime, this.options, { method: 'GET', headers: {} });
    if (status !== 200) throw new Error(`the server answers with status ${status}, not with keys`);
    return text;
  }

  private modifiedMs(path: string): number | undefined {
    return this.runtime.disk.statSync(path)?.modifiedMs;
  }
}
