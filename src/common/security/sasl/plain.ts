import { createHmac, timingSafeEqual } from 'node:crypto';
import { type SaslClient, SaslError, type SaslServer, toldSaslError } from './sasl-mechanism.ts';

/** A user that no table of passwords can hold: names are not empty. */
const NOBODY = '';

/** Resolves to whether the password is right. May reject with {@link SaslError}. */
type PasswordCheck = (user: string, password: string) => Promise<boolean>;

/**
 * The server's half of PLAIN (RFC 4616): one message, `authorization id NUL user NUL password`. Kafka takes an
 * authorization id only if it is the user's name.
 */
export class PlainServer implements SaslServer {
  claimedUser: string | undefined;
  private readonly passwords: ReadonlyMap<string, string>;
  private readonly checkOther: PasswordCheck | undefined;
  private authenticated: string | undefined;

  /** `passwords` by user name. `checkOther` decides about the users that have none there. */
  constructor(passwords: ReadonlyMap<string, string>, checkOther?: PasswordCheck) {
    this.passwords = passwords;
    this.checkOther = checkOther;
  }

  get userName(): string | undefined {
    return this.authenticated;
  }

  evaluateResponse(response: Buffer): Buffer | Promise<Buffer> {
    const parts = response.toString('utf8').split('\0');
    const [authorizationId, user, password] = parts;
    if (parts.length !== 3) {
      throw new SaslError(`a PLAIN message has ${parts.length} parts, not 3`);
    }
    if (user === '') throw toldSaslError('Authentication failed: username not specified');
    const expected = this.passwords.get(user!);
    if (expected !== undefined) this.claimedUser = user;
    if (password === '') throw toldSaslError('Authentication failed: password not specified');
    if (expected === undefined && this.checkOther !== undefined) {
      return this.checkOther(user!, password!).then(isRight =>
        this.conclude(user!, authorizationId!, isRight),
      );
    }
    // Compare for an unknown user too, so that timing does not reveal which users exist.
    const isEqual = equalTexts(expected ?? NOBODY, password!);
    return this.conclude(user!, authorizationId!, expected !== undefined && isEqual);
  }

  private conclude(user: string, authorizationId: string, isRight: boolean): Buffer {
    if (!isRight) throw toldSaslError('Authentication failed: Invalid username or password');
    this.claimedUser = user;
    if (authorizationId !== '' && authorizationId !== user) {
      throw toldSaslError(
        'Authentication failed: Client requested an authorization id that is different from username',
      );
    }
    this.authenticated = user;
    return Buffer.alloc(0);
  }
}

/** The client's half of PLAIN. */
export class PlainClient implements SaslClient {
  private readonly user: string;
  private readonly password: string;

  constructor(user: string, password: string) {
    this.user = user;
    this.password = password;
  }

  initialResponse(): Buffer {
    return Buffer.from(`\0${this.user}\0${this.password}`, 'utf8');
  }

  evaluateChallenge(): undefined {
    return undefined;
  }
}

/** Compares fixed-length digests, so that timing reveals neither a common prefix nor the length. */
export function equalTexts(expected: string, given: string): boolean {
  const digest = (text: string): Buffer => createHmac('sha256', 'PLAIN').update(text, 'utf8').digest();
  return timingSafeEqual(digest(expected), digest(given));
}
