import { errorName, Errors } from '../../../src/common/protocol/errors.ts';
import { SASL_HANDSHAKE } from '../../../src/common/protocol/messages/17-sasl-handshake.ts';
import { SASL_AUTHENTICATE } from '../../../src/common/protocol/messages/36-sasl-authenticate.ts';
import { PlainClient } from '../../../src/common/security/sasl/plain.ts';
import type { SaslClient } from '../../../src/common/security/sasl/sasl-mechanism.ts';
import { ScramClient } from '../../../src/common/security/sasl/scram.ts';
import { ScramPassword, scramMechanism } from '../../../src/common/security/sasl/scram-credential.ts';
import { WireClient } from './wire-client.ts';

/** Connects and logs in. Rejects with the text of the refusal. */
export async function logIn(port: number, mechanism: string, login: SaslClient): Promise<LoggedIn> {
  const client = await WireClient.open(port);
  try {
    await client.trySend(SASL_HANDSHAKE, 1, { mechanism });
    let authBytes: Buffer | undefined = login.initialResponse();
    for (;;) {
      const answer = await client.trySend(SASL_AUTHENTICATE, 2, { authBytes });
      if (answer === undefined) throw new Error('the connection was closed');
      const { errorCode, errorMessage } = answer;
      if (errorCode !== Errors.NONE) throw new Error(errorMessage ?? errorName(errorCode));
      authBytes = login.evaluateChallenge(answer.authBytes);
      if (authBytes === undefined) return { client, lifetimeMs: Number(answer.sessionLifetimeMs) };
    }
  } catch (error) {
    client.close();
    throw error;
  }
}

export interface LoggedIn {
  readonly client: WireClient;
  /** Of the session; 0 for no end. */
  readonly lifetimeMs: number;
}

export async function logInByPlain(port: number, user: string, password: string): Promise<WireClient> {
  return (await logIn(port, 'PLAIN', new PlainClient(user, password))).client;
}

/** `isToken`: the user is the id of a delegation token, and the password its HMAC in base64. */
export function logInByScram(
  port: number,
  user: string,
  password: string,
  { mechanismName = 'SCRAM-SHA-256', isToken = false } = {},
): Promise<LoggedIn> {
  const mechanism = scramMechanism(mechanismName)!;
  const secret = new ScramPassword(mechanism, password);
  return logIn(port, mechanismName, new ScramClient(mechanism, user, secret, 'nonce', isToken));
}
