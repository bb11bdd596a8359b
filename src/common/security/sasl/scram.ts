import { timingSafeEqual } from 'node:crypto';
import { type SaslClient, SaslError, type SaslServer, toldSaslError } from './sasl-mechanism.ts';
import {
  clientKey,
  hashOf,
  hmac,
  SCRAM_ITERATIONS_MAX,
  SCRAM_ITERATIONS_MIN,
  type ScramKeys,
  type ScramMechanism,
  type ScramPassword,
  serverKey,
} from './scram-credential.ts';
import type { ScramDecoys } from './scram-decoys.ts';
import {
  type ClientFirstMessage,
  parseClientFinal,
  parseClientFirst,
  parseServerFinal,
  parseServerFirst,
  saslName,
  TOKEN_EXTENSION,
} from './scram-messages.ts';

/** The SCRAM credential of a valid delegation token. */
export interface DelegationTokenCredential {
  readonly keys: ScramKeys;
  /** The token's owner. A client that logs in with the token acts as this user. */
  readonly owner: string;
  /** When the token ends, wall clock, ms. */
  readonly expiresAtMs: number;
}

export interface ScramServerOptions {
  /** `undefined` for a user without credentials of this mechanism. */
  credentialOf(user: string): ScramKeys | undefined;
  /** `undefined` for an unknown or expired token. The keys must use `salt`, the same salt that unknown tokens get. */
  tokenOf(tokenId: string, salt: Buffer): DelegationTokenCredential | undefined;
  /** Printable ASCII without commas, never the same twice. */
  readonly nonce: string;
  /** A secret of this node from which the credentials of unknown users are made up. */
  readonly decoySecret: Buffer;
  readonly decoys: ScramDecoys;
}

/**
 * The server's half of SCRAM (RFC 5802, RFC 7677).
 *
 * ```text
 *  client's first message ──► nonce, salt, iterations ──► client's proof ──► server's signature: complete
 * ```
 *
 * An unknown user gets a salt too, the same one each time, and fails at the proof like a wrong password: neither the
 * answers nor their time tell who exists.
 */
export class ScramServer implements SaslServer {
  private readonly mechanism: ScramMechanism;
  private readonly options: ScramServerOptions;
  private challenge:
    | {
        readonly first: ClientFirstMessage;
        readonly token: DelegationTokenCredential | undefined;
        readonly keys: ScramKeys;
        readonly isKnown: boolean;
        readonly nonce: string;
        readonly message: string;
      }
    | undefined;
  private authenticated: string | undefined;
  private authenticatedToken: DelegationTokenCredential | undefined;

  constructor(mechanism: ScramMechanism, options: ScramServerOptions) {
    this.mechanism = mechanism;
    this.options = options;
  }

  get userName(): string | undefined {
    return this.authenticated;
  }

  get claimedUser(): string | undefined {
    const { challenge } = this;
    return challenge?.isKnown ? (challenge.token?.owner ?? challenge.first.user) : undefined;
  }

  get credentialExpiresAtMs(): number | undefined {
    return this.authenticatedToken?.expiresAtMs;
  }

  get isTokenAuthenticated(): boolean {
    return this.authenticatedToken !== undefined;
  }

  get tokenId(): string | undefined {
    return this.isTokenAuthenticated ? this.challenge!.first.user : undefined;
  }

  evaluateResponse(response: Buffer): Buffer {
    return Buffer.from(this.challenge === undefined ? this.begin(response) : this.finish(response), 'utf8');
  }

  private begin(response: Buffer): string {
    const first = parseClientFirst(response);
    if (first.authorizationId !== '' && first.authorizationId !== first.user) {
      throw toldSaslError(
        'Authentication failed: Client requested an authorization id that is different from username',
      );
    }
    const { decoys, decoySecret } = this.options;
    const decoy = first.isToken
      ? decoys.ofToken(decoySecret, first.user)
      : decoys.ofUser(decoySecret, first.user);
    const token = first.isToken ? this.options.tokenOf(first.user, decoy.salt) : undefined;
    const known = first.isToken ? token?.keys : this.options.credentialOf(first.user);
    const keys = known ?? decoy;
    const nonce = first.nonce + this.options.nonce;
    const message = `r=${nonce},s=${keys.salt.toString('base64')},i=${keys.iterations}`;
    this.challenge = { first, token, keys, isKnown: known !== undefined, nonce, message };
    return message;
  }

  private finish(response: Buffer): string {
    const { mechanism } = this;
    const { first, token, keys, isKnown, nonce, message } = this.challenge!;
    const final = parseClientFinal(response);
    // Old versions of librdkafka put their own nonce in front once more. The proof still covers the server's.
    if (final.nonce !== nonce && final.nonce !== first.nonce + nonce)
      throw new SaslError("the client's proof is for another nonce");
    const signed = `${first.bare},${message},${final.withoutProof}`;
    const signature = hmac(mechanism, keys.storedKey, signed);
    if (final.proof.length !== signature.length) throw new SaslError("the client's proof has a wrong length");
    const isProven = timingSafeEqual(hashOf(mechanism, xor(signature, final.proof)), keys.storedKey);
    if (!isProven || !isKnown) {
      const what = first.isToken ? 'the delegation token is unknown or has expired' : 'the user is unknown';
      throw new SaslError(`${what}, or the password is wrong`);
    }
    this.authenticated = token?.owner ?? first.user;
    this.authenticatedToken = token;
    return `v=${hmac(mechanism, keys.serverKey, signed).toString('base64')}`;
  }
}

/** The client's half of SCRAM. */
export class ScramClient implements SaslClient {
  private readonly mechanism: ScramMechanism;
  private readonly password: ScramPassword;
  private readonly nonce: string;
  private readonly bare: string;
  private expectedSignature: Buffer | undefined;

  /**
   * `nonce`: printable ASCII without commas, never the same twice. `isToken`: the user is the id of a delegation token,
   * and the password its HMAC in base64.
   */
  constructor(
    mechanism: ScramMechanism,
    user: string,
    password: ScramPassword,
    nonce: string,
    isToken = false,
  ) {
    this.mechanism = mechanism;
    this.password = password;
    this.nonce = nonce;
    this.bare = `n=${saslName(user)},r=${this.nonce}${isToken ? `,${TOKEN_EXTENSION}` : ''}`;
  }

  initialResponse(): Buffer {
    return Buffer.from(`n,,${this.bare}`, 'utf8');
  }

  evaluateChallenge(challenge: Buffer): Buffer | undefined {
    if (this.expectedSignature === undefined) return this.prove(challenge);
    const signature = parseServerFinal(challenge);
    const expected = this.expectedSignature;
    if (signature.length !== expected.length || !timingSafeEqual(signature, expected)) {
      throw new SaslError('the server does not know the password: it is not the one it claims to be');
    }
    return undefined;
  }

  private prove(challenge: Buffer): Buffer {
    const { mechanism } = this;
    const { nonce, salt, iterations } = parseServerFirst(challenge);
    if (!nonce.startsWith(this.nonce)) throw new SaslError('the server answers to another nonce');
    if (iterations < SCRAM_ITERATIONS_MIN || iterations > SCRAM_ITERATIONS_MAX) {
      throw new SaslError(
        `the server asks for ${iterations} iterations; between ${SCRAM_ITERATIONS_MIN} and ${SCRAM_ITERATIONS_MAX} are allowed`,
      );
    }
    const salted = this.password.salted(salt, iterations);
    const key = clientKey(mechanism, salted);
    const withoutProof = `c=${Buffer.from('n,,').toString('base64')},r=${nonce}`;
    const signed = `${this.bare},${challenge.toString('utf8')},${withoutProof}`;
    const proof = xor(key, hmac(mechanism, hashOf(mechanism, key), signed));
    this.expectedSignature = hmac(mechanism, serverKey(mechanism, salted), signed);
    return Buffer.from(`${withoutProof},p=${proof.toString('base64')}`, 'utf8');
  }
}

function xor(left: Buffer, right: Buffer): Buffer {
  const result = Buffer.alloc(left.length);
  for (let index = 0; index < left.length; index++) result[index] = left[index]! ^ right[index]!;
  return result;
}
