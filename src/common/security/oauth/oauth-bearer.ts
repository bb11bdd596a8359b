import { isExtension } from '../../config/login/oauth-config.ts';
import { type SaslClient, SaslError, type SaslServer, toldSaslError } from '../sasl/sasl-mechanism.ts';
import type { Claims, ProvenToken, TokenValidator } from './token-claims.ts';

const SEPARATOR = '\x01';
/** The client's answer to a refusal. */
const ACKNOWLEDGEMENT = Buffer.from(SEPARATOR);
/** Kafka tells every client the same, whatever is wrong with its token. */
const REFUSAL = '{"status":"invalid_token"}';

/**
 * The server's half of OAUTHBEARER (RFC 7628).
 *
 * ```text
 *  client's token ──good──► empty answer: complete
 *               └──refused──► {"status":"invalid_token"} ──client's %x01──► failed
 * ```
 */
export class OAuthBearerServer implements SaslServer {
  private readonly validator: TokenValidator;
  private proven: ProvenToken | undefined;
  private refused: SaslError | undefined;

  constructor(validator: TokenValidator) {
    this.validator = validator;
  }

  get userName(): string | undefined {
    return this.proven?.user;
  }

  get credentialExpiresAtMs(): number | undefined {
    return this.proven?.expiresAtMs;
  }

  get claims(): Claims | undefined {
    return this.proven?.claims;
  }

  get refusal(): SaslError | undefined {
    return this.refused;
  }

  evaluateResponse(response: Buffer): Promise<Buffer> {
    if (this.refused !== undefined) throw this.refused;
    const { token, authorizationId } = parseTokenMessage(response);
    return this.check(token, authorizationId);
  }

  private async check(token: string, authorizationId: string): Promise<Buffer> {
    let proven: ProvenToken;
    try {
      proven = await this.validator.validate(token);
    } catch (error) {
      if (!(error instanceof SaslError) || error.closesSilently) throw error;
      this.refused = new SaslError(error.message, REFUSAL);
      return Buffer.from(REFUSAL);
    }
    if (authorizationId !== '' && authorizationId !== proven.user) {
      throw toldSaslError(
        "Authentication failed: Client requested an authorization id that is different from the token's principal name",
      );
    }
    this.proven = proven;
    return Buffer.alloc(0);
  }
}

/** The client's half of OAUTHBEARER. */
export class OAuthBearerClient implements SaslClient {
  private readonly token: string;
  private readonly extensions: ReadonlyMap<string, string>;
  private isRefused = false;

  constructor(token: string, extensions: ReadonlyMap<string, string>) {
    this.token = token;
    this.extensions = extensions;
  }

  initialResponse(): Buffer {
    const pairs = [['auth', `Bearer ${this.token}`], ...this.extensions];
    const lines = pairs.map(([name, value]) => `${name}=${value}${SEPARATOR}`);
    return Buffer.from(`n,,${SEPARATOR}${lines.join('')}${SEPARATOR}`, 'utf8');
  }

  evaluateChallenge(challenge: Buffer): Buffer | undefined {
    if (this.isRefused) throw new SaslError('the server has refused the token');
    if (challenge.length === 0) return undefined;
    this.isRefused = true;
    return ACKNOWLEDGEMENT;
  }
}

interface TokenMessage {
  readonly token: string;
  /** Empty for none. */
  readonly authorizationId: string;
}

/**
 * Parses the client's first message: `n,[a=authorization id],%x01(name=value%x01)*%x01`, where `auth=Bearer token` is
 * one of the pairs and the others are extensions. Throws {@link SaslError}.
 */
export function parseTokenMessage(message: Buffer): TokenMessage {
  const [header, ...pairs] = message.toString('utf8').split(SEPARATOR);
  const authorizationId = /^n,(?:a=((?:[^=,]|=2C|=3D)+))?,$/.exec(header!);
  // The last pair and the message each end with a separator.
  if (authorizationId === null || pairs.length < 3 || pairs.pop() !== '' || pairs.pop() !== '') {
    throw malformed('it is not of the form of RFC 7628');
  }
  let authorization: string | undefined;
  for (const pair of pairs) {
    const equals = pair.indexOf('=');
    const [name, value] = [pair.slice(0, Math.max(0, equals)), pair.slice(equals + 1)];
    if (name === 'auth') authorization = value;
    else if (!isExtension(name, value)) throw malformed('an extension has a wrong name or value');
  }
  if (authorization === undefined) throw malformed('it has no auth');
  const token = /^bearer +([-_.a-zA-Z0-9]+)$/i.exec(authorization)?.[1];
  if (token === undefined) throw malformed("auth is not 'Bearer' and a token");
  return { token, authorizationId: (authorizationId[1] ?? '').replaceAll('=2C', ',').replaceAll('=3D', '=') };
}

function malformed(reason: string): SaslError {
  return new SaslError(`the first message of OAUTHBEARER is malformed: ${reason}`);
}
