import { createPrivateKey, X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import { readStore } from '../../../../../src/common/security/tls/read-store.ts';
import type { StorePasswords } from '../../../../../src/common/security/tls/store-contents.ts';

/* The stores were made by keytool of Java 17 and openssl 3.0. They hold the keys of nobody. */

const RIGHT: StorePasswords = { store: 'store-secret', key: undefined };

function file(name: string): Buffer {
  return readFileSync(new URL(`stores/${name}`, import.meta.url));
}

describe.each([
  ['key.jks', { store: 'store-secret', key: 'key-secret' }, ['broker']],
  ['key.jceks', { store: 'store-secret', key: 'key-secret' }, ['broker']],
  ['java.p12', RIGHT, ['broker']],
  ['java-before-2021.p12', RIGHT, ['broker']],
  ['openssl.p12', RIGHT, ['broker', 'Authority']],
  ['openssl-legacy.p12', RIGHT, ['broker', 'Authority']],
  ['encrypted.pem', { store: undefined, key: 'key-secret' }, ['broker', 'Authority']],
  ['encrypted-traditional.pem', { store: undefined, key: 'key-secret' }, ['broker']],
] as const)('the key store %s', (name, passwords, chain) => {
  test('gives its key with the chain of certificates', () => {
    const { keys, trusted } = readStore(file(name), passwords);
    expect(trusted).toEqual([]);
    expect(keys).toHaveLength(1);
    const [{ privateKey, certificates }] = keys as [(typeof keys)[0]];
    const parsed = certificates.map(der => new X509Certificate(der));
    expect(parsed.map(({ subject }) => /CN=(.*)/.exec(subject)![1])).toEqual(chain);
    const key = createPrivateKey({ key: privateKey, format: 'der', type: 'pkcs8' });
    expect(parsed[0]!.checkPrivateKey(key)).toBe(true);
  });

  test('says that a password is another one', () => {
    const wrong = { store: passwords.store && 'wrong', key: passwords.key && 'wrong' };
    expect(() => readStore(file(name), wrong)).toThrow(/password is another one/);
  });

  test('says that it is corrupt wherever it is cut', () => {
    const content = file(name);
    for (let length = 0; length < content.length - 100; length += 7) {
      try {
        const { keys } = readStore(content.subarray(0, length), passwords);
        // PEM that is cut between two certificates is whole.
        expect(name).toMatch(/pem$/);
        expect(keys.length).toBeLessThanOrEqual(1);
      } catch (error) {
        expect((error as Error).name).toBe('StoreError');
      }
    }
  });
});

test.each(['trust.jks', 'trust.p12'])('the trust store %s gives its certificates', name => {
  const { keys, trusted } = readStore(file(name), RIGHT);
  expect(keys).toEqual([]);
  expect(trusted.map(der => new X509Certificate(der).subject)).toEqual(['C=DE\nO=Example\nCN=broker']);
});

test('a Java trust store opens without its password', () => {
  expect(readStore(file('trust.jks'), { store: undefined, key: undefined }).trusted).toHaveLength(1);
});

test('a key whose password is not that of its store says so', () => {
  expect(() => readStore(file('key.jks'), RIGHT)).toThrow(
    /key 'broker': its password .* \(ssl.key.password\)/,
  );
});

test('an encrypted PEM key without a password says what is missing', () => {
  const none = { store: undefined, key: undefined };
  expect(() => readStore(file('encrypted.pem'), none)).toThrow(
    /no password is given for it \(ssl.key.password\)/,
  );
});

test('PEM without line breaks, as in a properties file, is read', () => {
  const line = file('encrypted.pem').toString().replaceAll('\n', ' ');
  const { keys } = readStore(Buffer.from(line), { store: undefined, key: 'key-secret' });
  expect(keys[0]!.certificates).toHaveLength(2);
});

test('a JCEKS store with a secret key says how to remove that entry', () => {
  expect(() => readStore(file('secret-key.jceks'), RIGHT)).toThrow(/secret key 'aes'.*keytool -delete/);
});

describe('a PEM key with an old encryption', () => {
  const read = (name: string, key: string): Buffer | undefined =>
    readStore(file(name), { store: undefined, key }).keys[0]?.privateKey;

  test.each([
    ...['md5-des', 'sha1-des', 'md5-rc2-64', 'sha1-rc2-64', 'sha1-rc2-40', 'sha1-rc2-128'],
    ...['sha1-rc4-40', 'sha1-rc4-128', 'sha1-2des', 'sha1-3des'],
  ])('is read with its password only: %s', scheme => {
    const name = `old-encryptions/pbe-${scheme}.pem`;
    expect(read(name, 'key-secret')).toEqual(read('hierarchy/alice.pem', ''));
    expect(() => read(name, 'wrong')).toThrow(/password is another one/);
  });

  test.each(['pbes2-des', 'traditional-des'])(
    'that is not supported does not blame the password: %s',
    name => {
      expect(() => read(`old-encryptions/${name}.pem`, 'key-secret')).toThrow(
        /^holds a key with an encryption that is not supported.*openssl pkcs8 -topk8/,
      );
    },
  );
});

test('another file is no store', () => {
  expect(() => readStore(Buffer.from('hello'), RIGHT)).toThrow(/in no format that is known/);
  expect(() => readStore(Buffer.from([0x30, 0x80, 1, 2]), RIGHT)).toThrow(/no key store/);
});
