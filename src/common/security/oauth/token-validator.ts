import type { Logger } from '../../base/logger.ts';
import type { TokenChecks, UnsecuredTokenChecks } from '../../config/login/oauth-config.ts';
import type { Runtime } from '../../runtime/runtime.ts';
import { SaslError } from '../sasl/sasl-mechanism.ts';
import {
  parseClaims,
  partsOf,
  type ProvenToken,
  provenBy,
  scopesOf,
  type TokenValidator,
} from './token-claims.ts';

export function createTokenValidator(runtime: Runtime, logger: Logger, checks: TokenChecks): TokenValidator {
  if (checks.kind === 'unsecured') {
    logger.warn('a listener takes unsecured tokens: each client is who it says. This is for tests only');
    return new UnsecuredTokenValidator(runtime, checks);
  }
  // A node without such a listener starts sooner without the modules of jose.
  const loading = import('./signed-tokens.ts').then(
    ({ SignedTokenValidator }) => new SignedTokenValidator(runtime, logger, checks),
  );
  return {
    validate: async token => (await loading).validate(token),
    close: () => void loading.then(validator => validator.close()),
  };
}

/** Accepts unsigned tokens. Their claims are not verified. */
export class UnsecuredTokenValidator implements TokenValidator {
  private readonly runtime: Runtime;
  private readonly checks: UnsecuredTokenChecks;

  constructor(runtime: Runtime, checks: UnsecuredTokenChecks) {
    this.runtime = runtime;
    this.checks = checks;
  }

  close(): void {}

  async validate(token: string): Promise<ProvenToken> {
    const [header, payload, signature] = partsOf(token);
    if (parseClaims(Buffer.from(header!, 'base64url')).get('alg') !== 'none' || signature !== '') {
      throw new SaslError('the token is signed, and this listener is configured for unsecured ones only');
    }
    const claims = parseClaims(Buffer.from(payload!, 'base64url'));
    const proven = provenBy(claims, this.checks, this.runtime.clock.wallMs());
    const { scopeClaim, requiredScope } = this.checks;
    const scopes = scopesOf(claims, scopeClaim).flatMap(scope => scope.split(/\s+/));
    const missing = requiredScope.find(scope => !scopes.includes(scope));
    if (missing !== undefined) throw new SaslError(`the token lacks the scope ${missing}`);
    return proven;
  }
}
