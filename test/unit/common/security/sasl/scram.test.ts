import { describe, expect, test } from 'vitest';
import { SaslError } from '../../../../../src/common/security/sasl/sasl-mechanism.ts';
import { ScramClient, ScramServer } from '../../../../../src/common/security/sasl/scram.ts';
import {
  SCRAM_MECHANISMS,
  saltedPassword,
  type ScramKeys,
  scramKeys,
  type ScramMechanism,
  ScramPassword,
  scramMechanism,
  scramText,
} from '../../../../../src/common/security/sasl/scram-credential.ts';
import { ScramDecoys } from '../../../../../src/common/security/sasl/scram-decoys.ts';

const SHA_256 = scramMechanism('SCRAM-SHA-256')!;
const SECRET = Buffer.alloc(32, 7);

function keysOf(mechanism: ScramMechanism, password: string, salt: Buffer): ScramKeys {
  return scramKeys(mechanism, saltedPassword(mechanism, password, salt, 4096), salt, 4096);
}

function serverFor(
  mechanism: ScramMechanism,
  users: Record<string, ScramKeys>,
  nonce = 'server',
): ScramServer {
  const known = new Map(Object.entries(users));
  return new ScramServer(mechanism, {
    credentialOf: user => known.get(user),
    tokenOf: id =>
      id === 'token' ? { keys: known.get('token')!, owner: 'alice', expiresAtMs: 5 } : undefined,
    nonce,
    decoySecret: SECRET,
    decoys: new ScramDecoys(mechanism, [...known.values()]),
  });
}

/** Runs a login. Gives the user, or throws what either side throws. */
function logIn(
  mechanism: ScramMechanism,
  server: ScramServer,
  user: string,
  password: string,
  isToken = false,
): string | undefined {
  const client = new ScramClient(mechanism, user, new ScramPassword(mechanism, password), 'client', isToken);
  let message: Buffer | undefined = client.initialResponse();
  while (message !== undefined) message = client.evaluateChallenge(server.evaluateResponse(message));
  return server.userName;
}

/** Returns the refusal of `action`. Any other error is a defect, and fails the test. */
function errorOf(action: () => unknown): SaslError | undefined {
  try {
    action();
  } catch (error) {
    if (error instanceof SaslError) return error;
    throw error;
  }
  return undefined;
}

describe('SCRAM', () => {
  test('exchanges the messages of RFC 7677, section 3', () => {
    const salt = Buffer.from('W22ZaJ0SNY7soEsUEjb6gQ==', 'base64');
    const users = { user: keysOf(SHA_256, 'pencil', salt) };
    const server = serverFor(SHA_256, users, '%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0');
    const client = new ScramClient(
      SHA_256,
      'user',
      new ScramPassword(SHA_256, 'pencil'),
      'rOprNGfwEbeRWgbNEkqO',
    );

    const first = client.initialResponse();
    expect(first.toString()).toBe('n,,n=user,r=rOprNGfwEbeRWgbNEkqO');
    const challenge = server.evaluateResponse(first);
    expect(challenge.toString()).toBe(
      'r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096',
    );
    const proof = client.evaluateChallenge(challenge)!;
    expect(proof.toString()).toBe(
      'c=biws,r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,' +
        'p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=',
    );
    const signature = server.evaluateResponse(proof);
    expect(signature.toString()).toBe('v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=');
    expect(client.evaluateChallenge(signature)).toBeUndefined();
    expect(server.userName).toBe('user');
  });

  test.each(SCRAM_MECHANISMS)(
    '$name takes names with signs of its own and passwords in any script',
    mechanism => {
      const server = serverFor(mechanism, { 'a=b,c': keysOf(mechanism, 'пароль', Buffer.from('salt')) });
      expect(logIn(mechanism, server, 'a=b,c', 'пароль')).toBe('a=b,c');
    },
  );

  test('logs in with a delegation token as its owner, until it ends', () => {
    const known = { token: keysOf(SHA_256, 'hmac', Buffer.from('salt')) };
    const server = serverFor(SHA_256, known);
    expect(logIn(SHA_256, server, 'token', 'hmac', true)).toBe('alice');
    expect([server.isTokenAuthenticated, server.credentialExpiresAtMs]).toEqual([true, 5]);
    for (const [id, password] of [
      ['token', 'guess'],
      ['other', 'hmac'],
    ] as const) {
      expect(errorOf(() => logIn(SHA_256, serverFor(SHA_256, known), id, password, true))?.message).toBe(
        'the delegation token is unknown or has expired, or the password is wrong',
      );
    }
  });

  test('does not tell by the salt whether there is a token', () => {
    const decoys = new ScramDecoys(SHA_256, []);
    const options = { credentialOf: () => undefined, nonce: 'server', decoySecret: SECRET, decoys };
    const known = (_id: string, salt: Buffer) => {
      return { keys: keysOf(SHA_256, 'hmac', salt), owner: 'alice', expiresAtMs: 5 };
    };
    const challenges = [known, () => undefined].map(tokenOf =>
      new ScramServer(SHA_256, { ...options, tokenOf })
        .evaluateResponse(Buffer.from('n,,n=token,r=x,tokenauth=true'))
        .toString(),
    );
    expect(challenges[0]).toBe(challenges[1]);
  });

  test('knows a user from a token with the same name', () => {
    const known = { alice: keysOf(SHA_256, 'secret', Buffer.from('salt')) };
    const server = serverFor(SHA_256, known);
    expect(logIn(SHA_256, server, 'alice', 'secret')).toBe('alice');
    expect([server.isTokenAuthenticated, server.credentialExpiresAtMs]).toEqual([false, undefined]);
    expect(errorOf(() => logIn(SHA_256, serverFor(SHA_256, known), 'alice', 'secret', true))?.message).toBe(
      'the delegation token is unknown or has expired, or the password is wrong',
    );
  });

  test('answers an unknown user like a wrong password, and with the same salt each time', () => {
    const users = { alice: keysOf(SHA_256, 'secret', Buffer.from(scramText(Buffer.alloc(17, 255)))) };
    const wrong = errorOf(() => logIn(SHA_256, serverFor(SHA_256, users), 'alice', 'guess'));
    const unknown = errorOf(() => logIn(SHA_256, serverFor(SHA_256, users), 'bob', 'guess'));
    expect(wrong?.message).toBe('the user is unknown, or the password is wrong');
    expect([unknown?.message, unknown?.clientMessage]).toEqual([wrong?.message, wrong?.clientMessage]);

    const challengeOf = (user: string): string =>
      serverFor(SHA_256, users)
        .evaluateResponse(Buffer.from(`n,,n=${user},r=x`))
        .toString();
    expect(challengeOf('bob')).toBe(challengeOf('bob'));
    expect(challengeOf('bob')).not.toBe(challengeOf('carol'));
    expect(challengeOf('bob')).toHaveLength(challengeOf('alice').length);
  });

  test.each([
    '',
    'y,,n=user,r=x',
    'p=tls-unique,,n=user,r=x',
    'n,,n=,r=x',
    'n,,n=a=b,r=x',
    'n,,n=müller,r=x',
    'n,,n=user',
    'n,,n=user,r=',
    '\0user\0hunter2',
  ])('refuses a first message that is none, and does not repeat it: %j', message => {
    const error = errorOf(() => serverFor(SHA_256, {}).evaluateResponse(Buffer.from(message)));
    expect(error?.name).toBe('SaslError');
    expect(error?.message).toMatch(/is malformed$/);
  });

  test('refuses another authorization id than the user', () => {
    const error = errorOf(() => serverFor(SHA_256, {}).evaluateResponse(Buffer.from('n,a=admin,n=user,r=x')));
    expect(error?.clientMessage).toMatch(/authorization id that is different from username/);
  });

  test.each(['c=biws,r=other,p=AAAA', 'c=biws,r=xserver', 'c=biws,r=xserver,p=AAAA', 'r=xserver,p=AAAA'])(
    'refuses a final message that proves nothing: %s',
    message => {
      const server = serverFor(SHA_256, { user: keysOf(SHA_256, 'p', Buffer.from('salt')) });
      server.evaluateResponse(Buffer.from('n,,n=user,r=x'));
      expect(errorOf(() => server.evaluateResponse(Buffer.from(message)))?.name).toBe('SaslError');
      expect(server.userName).toBeUndefined();
    },
  );

  test('refuses the recorded messages of an earlier login', () => {
    const users = { alice: keysOf(SHA_256, 'secret', Buffer.from('salt')) };
    const client = new ScramClient(SHA_256, 'alice', new ScramPassword(SHA_256, 'secret'), 'client');
    const first = client.initialResponse();
    const recorded = serverFor(SHA_256, users, 'one');
    const proof = client.evaluateChallenge(recorded.evaluateResponse(first))!;
    recorded.evaluateResponse(proof);
    expect(recorded.userName).toBe('alice');

    const nonceReplaced = Buffer.from(proof.toString().replace('r=clientone', 'r=clienttwo'));
    const nonceRepeated = Buffer.from(proof.toString().replace('r=clientone', 'r=clientclienttwo'));
    for (const message of [proof, nonceReplaced, nonceRepeated]) {
      const server = serverFor(SHA_256, users, 'two');
      server.evaluateResponse(first);
      expect(errorOf(() => server.evaluateResponse(message))?.name).toBe('SaslError');
      expect(server.userName).toBeUndefined();
    }
  });

  test('a password is salted anew for another salt or count only', () => {
    const password = new ScramPassword(SHA_256, 'p');
    const first = password.salted(Buffer.from('a'), 4096);
    expect(password.salted(Buffer.from('a'), 4096)).toBe(first);
    expect(password.salted(Buffer.from('a'), 4097)).toEqual(
      saltedPassword(SHA_256, 'p', Buffer.from('a'), 4097),
    );
    expect(password.salted(Buffer.from('b'), 4097)).toEqual(
      saltedPassword(SHA_256, 'p', Buffer.from('b'), 4097),
    );
  });

  test('a client refuses a server that does not know the password, and too few or many iterations', () => {
    const answers = (...messages: string[]) => {
      const client = new ScramClient(SHA_256, 'user', new ScramPassword(SHA_256, 'p'), 'x');
      return errorOf(() => {
        for (const message of messages) client.evaluateChallenge(Buffer.from(message));
      })?.message;
    };
    expect(answers('r=xy,s=AAAA,i=4096', 'v=AAAA')).toMatch(/does not know the password/);
    expect(answers('r=xy,s=AAAA,i=1')).toMatch(/1 iterations/);
    expect(answers('r=xy,s=AAAA,i=999999999')).toMatch(/999999999 iterations/);
    expect(answers('r=yx,s=AAAA,i=4096')).toMatch(/another nonce/);
    expect(answers('e=other-error')).toMatch(/malformed/);
  });
});
