import { compactVerify, type CompactVerifyGetKey, errors } from 'jose';
import type { Logger } from '../../base/logger.ts';
import type { SignedTokenChecks } from '../../config/login/oauth-config.ts';
import type { Runtime } from '../../runtime/runtime.ts';
import { retriableSaslError, SaslError } from '../sasl/sasl-mechanism.ts';
import { KeySet } from './key-set.ts';
import {
  type Claims,
  lacks,
  parseClaims,
  partsOf,
  type ProvenToken,
  provenBy,
  shown,
  timeOf,
  type TokenValidator,
} from './token-claims.ts';

/** Asymmetric algorithms only. With a symmetric one, anyone who can verify a token could forge one. */
const ALGORITHMS = [
  ...['RS256', 'RS384', 'RS512', 'PS256', 'PS384', 'PS512'],
  ...['ES256', 'ES384', 'ES512', 'EdDSA', 'Ed25519'],
];
/** How many keys without an id are tried for a token without a key id. */
const NAMELESS_KEYS_MAX = 8;
const KEYS_TIMEOUT_MS = 10_000;

/** Checks signature, issuer, audience and times of JSON Web Tokens. */
export class SignedTokenValidator implements TokenValidator {
  private readonly runtime: Runtime;
  private readonly checks: SignedTokenChecks;
  private readonly keys: KeySet;

  /** Begins to read the keys. */
  constructor(runtime: Runtime, logger: Logger, checks: SignedTokenChecks) {
    const { keysUrl: url, tlsValues, proxies, refreshMs, retryBackoffMs, retryBackoffMaxMs } = checks;
    const waits = { refreshMs, retryBackoffMs, retryBackoffMaxMs, expireMs: checks.strimzi?.keysExpireMs };
    this.runtime = runtime;
    this.checks = checks;
    this.keys = new KeySet(runtime, logger, {
      url,
      tlsValues,
      proxies,
      timeoutMs: KEYS_TIMEOUT_MS,
      ...waits,
    });
  }

  close(): void {
    this.keys.close();
  }

  async validate(token: string): Promise<ProvenToken> {
    const header = parseClaims(Buffer.from(partsOf(token)[0]!, 'base64url'));
    const algorithm = header.get('alg');
    if (!ALGORITHMS.includes(algorithm as string)) {
      const hint = algorithm === 'none' ? 'it has no signature' : `allowed are ${ALGORITHMS.join(', ')}`;
      throw new SaslError(`the token has the algorithm ${shown(algorithm)}: ${hint}`);
    }
    const claims = parseClaims(await this.signedPayload(token, header));
    if (timeOf(claims, 'iat') === undefined) throw lacks('iat', 'when it was issued');
    const proven = provenBy(claims, this.checks, this.runtime.clock.wallMs());
    this.checkSource(claims);
    return proven;
  }

  /** The payload, if the signature is right. */
  private async signedPayload(token: string, header: Claims): Promise<Uint8Array> {
    try {
      return await verified(token, await this.keys.current());
    } catch (error) {
      if (!(error instanceof errors.JWKSNoMatchingKey)) throw this.refusal(error, header);
    }
    const mayBeNew = await this.keys.renewed();
    try {
      return await verified(token, await this.keys.current());
    } catch (error) {
      throw this.refusal(error, header, mayBeNew);
    }
  }

  private refusal(error: unknown, header: Claims, isRenewed = true): SaslError {
    if (error instanceof SaslError) return error;
    const { keysUrl } = this.checks;
    const key = shown(header.get('kid'));
    if (error instanceof errors.JWKSNoMatchingKey) {
      if (this.keys.isFailing)
        return retriableSaslError(
          `the token is signed with the unknown key ${key}, and the keys cannot be read again`,
        );
      const look = isRenewed ? 'they were read again for it' : 'they were read again a moment ago';
      return new SaslError(
        `the token is signed with the key ${key}, which is not among those at ${keysUrl}; ${look}. ` +
          'Does it come from another identity provider?',
      );
    }
    if (error instanceof errors.JWSSignatureVerificationFailed) {
      return new SaslError(`the signature of the token is not that of the key ${key} at ${keysUrl}`);
    }
    const reason = error instanceof Error ? error.message : String(error);
    return new SaslError(`the signature of the token cannot be checked: ${reason}`);
  }

  private checkSource(claims: Claims): void {
    const { issuer, audiences, strimzi } = this.checks;
    if (issuer !== undefined && claims.get('iss') !== issuer) {
      throw new SaslError(
        `the token is from the issuer ${shown(claims.get('iss'))}; sasl.oauthbearer.expected.issuer is ${issuer}`,
      );
    }
    const given = claims.get('aud');
    const named: readonly unknown[] = Array.isArray(given) ? given : [given];
    if (strimzi?.audience !== undefined && !named.includes(strimzi.audience)) {
      throw new SaslError(
        `the token is for the audience ${shown(given)}; oauth.check.audience asks for ${strimzi.audience}`,
      );
    }
    if (audiences.length > 0 && !audiences.some(each => named.includes(each))) {
      const expected = `sasl.oauthbearer.expected.audience is ${audiences.join(',')}`;
      throw new SaslError(`the token is for the audience ${shown(given)}; ${expected}`);
    }
  }
}

/** The payload of a token that one of the keys has signed. Throws errors of jose. */
async function verified(token: string, keys: CompactVerifyGetKey): Promise<Uint8Array> {
  const options = { algorithms: ALGORITHMS };
  // A key id that is null counts as absent.
  const keyOf: CompactVerifyGetKey = ({ kid, ...header }, input) =>
    keys(kid === null || kid === undefined ? header : { ...header, kid }, input);
  try {
    return (await compactVerify(token, keyOf, options)).payload;
  } catch (error) {
    if (!(error instanceof errors.JWKSMultipleMatchingKeys)) throw error;
    let tried = 0;
    for await (const key of error) {
      if (tried++ === NAMELESS_KEYS_MAX) break;
      try {
        return (await compactVerify(token, key, options)).payload;
      } catch (failure) {
        if (!(failure instanceof errors.JWSSignatureVerificationFailed)) throw failure;
      }
    }
    throw new errors.JWSSignatureVerificationFailed();
  }
}
