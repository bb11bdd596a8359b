import { generateKeyPairSync } from 'node:crypto';
import { expect, test } from 'vitest';
import { hasKeyMaterial, withoutSecrets } from '../../../../../src/common/config/values/secret-text.ts';

const rsa = generateKeyPairSync('rsa', { modulusLength: 1024 }).privateKey;
const ec = generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey;
const ed25519 = generateKeyPairSync('ed25519').privateKey;

test.each([
  ['RSA in PKCS#8', rsa.export({ format: 'der', type: 'pkcs8' })],
  ['RSA in PKCS#1', rsa.export({ format: 'der', type: 'pkcs1' })],
  ['EC in PKCS#8', ec.export({ format: 'der', type: 'pkcs8' })],
  ['EC in SEC1', ec.export({ format: 'der', type: 'sec1' })],
  ['Ed25519', ed25519.export({ format: 'der', type: 'pkcs8' })],
  ['PEM', Buffer.from(ec.export({ format: 'pem', type: 'pkcs8' }))],
])('a private key in base64 is hidden: %s', (_format, bytes) => {
  expect(withoutSecrets(`'/srv/${bytes.toString('base64')}' is wrong`)).toBe("'/srv/(hidden)' is wrong");
});

test.each([
  '/opt/MIDDLEWARE/kafka/config/ssl/production/cluster1/broker1/certs/keystore.jks',
  'PLAINTEXT://localhost:9092,CONTROLLER://[::1]:9093',
  '1@localhost:9093,2@localhost:9094',
])('an ordinary value is shown as it is: %s', text => {
  expect([withoutSecrets(text), hasKeyMaterial(text)]).toEqual([text, false]);
});
