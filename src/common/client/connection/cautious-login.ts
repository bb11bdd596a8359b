import { silentLogger } from '../../base/logger.ts';
import { formatHostAndPort, type HostAndPort } from '../../config/listeners.ts';
import type { SaslCredentials } from '../../config/login/sasl-config.ts';
import { Errors, KafkaError } from '../../protocol/errors.ts';
import type { Runtime } from '../../runtime/runtime.ts';
import { type AskOnConnection, SaslLogin } from './sasl-login.ts';

/** A server's pause after a refusal doubles from the first value to the second. */
const PAUSE_MS = 15_000;
const PAUSE_MAX_MS = 300_000;
/** The key of a refusal that counts for all brokers. */
const EVERYWHERE = '';

interface Refusal {
  readonly address: string;
  readonly message: string;
  readonly pauseMs: number;
  /** Monotonic. */
  readonly untilMs: number;
}

/**
 * The login of a client's file. A directory can lock an account after a few wrong passwords, so a refused login is not
 * sent again: by a command never, and by a server only after a pause.
 *
 * Until a broker has accepted the login, connections log in one at a time, and a refusal counts for all brokers. A
 * later refusal counts only for its broker, whose list of users may differ from that of the others.
 */
export class CautiousLogin extends SaslLogin {
  override readonly isRefusalFinal: boolean;
  private readonly refusals = new Map<string, Refusal>();
  private wasAccepted = false;
  /** Resolves when the logins that have begun before the first acceptance have ended. */
  private turn: Promise<unknown> = Promise.resolve();

  constructor(runtime: Runtime, credentials: SaslCredentials, isServer: boolean) {
    super(runtime, silentLogger, credentials);
    this.isRefusalFinal = !isServer;
  }

  override async logIn(to: HostAndPort, ask: AskOnConnection): Promise<number> {
    if (this.wasAccepted) return await this.attempt(to, ask);
    const earlier = this.turn;
    const { promise, resolve } = Promise.withResolvers<void>();
    this.turn = promise;
    try {
      await earlier;
      if (this.wasAccepted) resolve();
      return await this.attempt(to, ask);
    } finally {
      resolve();
    }
  }

  private async attempt(to: HostAndPort, ask: AskOnConnection): Promise<number> {
    const { clock } = this.runtime;
    const address = formatHostAndPort(to);
    const key = this.wasAccepted ? address : EVERYWHERE;
    const last = this.refusals.get(key);
    if (last !== undefined && clock.monotonicMs() < last.untilMs) {
      const source =
        last.address === address ? '' : ` (${last.address} said so, and no other broker was asked)`;
      throw new KafkaError(Errors.SASL_AUTHENTICATION_FAILED, last.message + source);
    }
    try {
      const lifetimeMs = await super.logIn(to, ask);
      this.wasAccepted = true;
      this.refusals.delete(key);
      return lifetimeMs;
    } catch (error) {
      // An error with a cause has arisen on this side, such as a missing ticket.
      if (error instanceof KafkaError && error.code === Errors.SASL_AUTHENTICATION_FAILED && !error.cause) {
        const next = Math.min(last === undefined ? PAUSE_MS : 2 * last.pauseMs, PAUSE_MAX_MS);
        const pauseMs = this.isRefusalFinal ? Number.POSITIVE_INFINITY : next;
        const untilMs = clock.monotonicMs() + pauseMs;
        this.refusals.set(key, { address, message: error.message, pauseMs, untilMs });
      }
      throw error;
    }
  }
}
