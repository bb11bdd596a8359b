/** The server's half of one authentication by a SASL mechanism. */
export interface SaslServer {
  /** Takes the client's next message and returns the answer. Throws {@link SaslError}; the exchange is over then. */
  evaluateResponse(response: Buffer): Buffer | Promise<Buffer>;
  /** The authenticated user; `undefined` until the exchange is complete. */
  readonly userName: string | undefined;
  /** The user that the client claims to be, if that user exists. Any other name may be a mistyped password. */
  readonly claimedUser?: string | undefined;
  /** When the client's credential ends, wall clock, ms; the session ends with it. Left out if it does not end. */
  readonly credentialExpiresAtMs?: number | undefined;
  /** Whether the credential is a delegation token, which cannot be used to obtain tokens. Default: false. */
  readonly isTokenAuthenticated?: boolean;
  /** The id of that delegation token. */
  readonly tokenId?: string | undefined;
  /** The claims of the client's verified token. */
  readonly claims?: ReadonlyMap<string, unknown> | undefined;
  /** Why the client is refused. Set if the last response reported that and the mechanism expects one more message. */
  readonly refusal?: SaslError | undefined;
}

/** The client's half of one authentication. The client speaks first. */
export interface SaslClient {
  initialResponse(): Buffer;
  /** Takes the server's next message. Returns the answer, or `undefined` if the exchange is complete. */
  evaluateChallenge(challenge: Buffer): Buffer | undefined;
}

/** An authentication has failed. The message is for the log of this node; no secret is in it. */
export class SaslError extends Error {
  /** What the client is told; `undefined`: only that its credentials are invalid. */
  readonly clientMessage: string | undefined;
  /** Whether the connection closes without an answer, so that the client tries again. */
  closesSilently = false;

  constructor(message: string, clientMessage?: string) {
    super(message);
    this.name = 'SaslError';
    this.clientMessage = clientMessage;
  }
}

/** A Kerberos login cannot begin, because this side has no ticket for the peer. */
export class NoTicketError extends SaslError {}

/** {@link SaslError} with one text for the log and the client. */
export function toldSaslError(message: string): SaslError {
  return new SaslError(message, message);
}

/** The credentials cannot be checked at present. Clients give up for good on a refusal, so they get no response. */
export function retriableSaslError(message: string): SaslError {
  return Object.assign(new SaslError(message), { closesSilently: true });
}
