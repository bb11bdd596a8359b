import type { DelegationToken } from '../../metadata/image/delegation-token-image.ts';
import type { Clock } from '../../../common/runtime/runtime.ts';
import { tokenHmac, tokenSecretOf } from '../../../common/security/delegation-token.ts';
import type { DelegationTokenCredential } from '../../../common/security/sasl/scram.ts';
import {
  saltedPassword,
  SCRAM_ITERATIONS_MIN,
  type ScramKeys,
  type ScramMechanism,
  scramKeys,
} from '../../../common/security/sasl/scram-credential.ts';
import type { LoginServices } from './login-services.ts';
import { principalParts } from '../../access/kafka-principal.ts';

/** Finds the delegation tokens with which clients log in by SCRAM. The password of a token is its HMAC in base64. */
export class DelegationTokenCredentials {
  private readonly clock: Clock;
  private readonly services: Pick<LoginServices, 'config' | 'metadata'>;
  /** Derived keys by mechanism. They take milliseconds to derive, and every connection needs them. */
  private readonly keys = new WeakMap<DelegationToken, Map<string, ScramKeys>>();

  constructor(clock: Clock, services: Pick<LoginServices, 'config' | 'metadata'>) {
    this.clock = clock;
    this.services = services;
  }

  /**
   * `undefined` if the token is unknown or has expired, or if this node has no secret for tokens. `salt` has to be the same
   * each time for a token and a mechanism.
   */
  find(tokenId: string, mechanism: ScramMechanism, salt: Buffer): DelegationTokenCredential | undefined {
    const secret = tokenSecretOf(this.services.config);
    const token = this.services.metadata().delegationTokens.tokens.get(tokenId);
    if (secret === undefined || token === undefined) return undefined;
    const { type, name: owner } = principalParts(token.owner);
    const expiresAtMs = Math.min(Number(token.expirationTimestamp), Number.MAX_SAFE_INTEGER);
    if (type !== 'User' || expiresAtMs < this.clock.wallMs()) return undefined;
    return { keys: this.keysOf(token, mechanism, secret, salt), owner, expiresAtMs };
  }

  /** Whether a token has expired or is gone. */
  hasEnded(tokenId: string): boolean {
    const token = this.services.metadata().delegationTokens.tokens.get(tokenId);
    return token === undefined || token.expirationTimestamp < this.clock.wallMs();
  }

  private keysOf(token: DelegationToken, mechanism: ScramMechanism, secret: string, salt: Buffer): ScramKeys {
    let ofToken = this.keys.get(token);
    if (ofToken === undefined) this.keys.set(token, (ofToken = new Map()));
    let keys = ofToken.get(mechanism.name);
    if (keys === undefined) {
      const password = tokenHmac(secret, token.tokenId).toString('base64');
      const salted = saltedPassword(mechanism, password, salt, SCRAM_ITERATIONS_MIN);
      ofToken.set(mechanism.name, (keys = scramKeys(mechanism, salted, salt, SCRAM_ITERATIONS_MIN)));
    }
    return keys;
  }
}
