import { describe, expect, test } from 'vitest';
import { PlainClient, PlainServer } from '../../../../../src/common/security/sasl/plain.ts';

const PASSWORDS = new Map([
  ['alice', 'a secret'],
  ['bob', 'пароль'],
]);

describe('PLAIN', () => {
  test('logs a user in by name and password', () => {
    for (const [user, password] of PASSWORDS) {
      const server = new PlainServer(PASSWORDS);
      expect(server.evaluateResponse(new PlainClient(user, password).initialResponse())).toEqual(
        Buffer.alloc(0),
      );
      expect(server.userName).toBe(user);
    }
  });

  test('takes an authorization id that is the name of the user', () => {
    const server = new PlainServer(PASSWORDS);
    server.evaluateResponse(Buffer.from('alice\0alice\0a secret'));
    expect(server.userName).toBe('alice');
  });

  test.each([
    ['\0alice\0A secret', 'Authentication failed: Invalid username or password'],
    ['\0carol\0a secret', 'Authentication failed: Invalid username or password'],
    ['\0__proto__\0a', 'Authentication failed: Invalid username or password'],
    ['\0\0a secret', 'Authentication failed: username not specified'],
    ['\0alice\0', 'Authentication failed: password not specified'],
    ['bob\0alice\0a secret', /authorization id that is different from username/],
    ['alice', 'a PLAIN message has 1 parts, not 3'],
    ['\0alice\0a\0secret', 'a PLAIN message has 4 parts, not 3'],
  ])('refuses %j', (message, text) => {
    const server = new PlainServer(PASSWORDS);
    expect(() => server.evaluateResponse(Buffer.from(message))).toThrow(text);
    expect(server.userName).toBeUndefined();
  });
});
