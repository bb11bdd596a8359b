import { expect, test } from 'vitest';
import { parseSignOnConfig } from '../../../../../src/programs/console/sign-on/sign-on-config.ts';

function parse(changes: Record<string, string>) {
  const properties = { issuer: 'https://login.example/staff', 'client.id': 'console', ...changes };
  return parseSignOnConfig('oidc.properties', '/etc/console', new Map(Object.entries(properties)));
}

test('the scope always has openid, and paths are relative to the file', () => {
  expect(
    parse({
      scope: 'email  offline_access',
      'parameter.audience': 'kafka',
      'ssl.truststore.location': 'ca.pem',
    }),
  ).toMatchObject({
    scope: 'openid email offline_access',
    parameters: { audience: 'kafka' },
    tlsValues: new Map([['ssl.truststore.location', '/etc/console/ca.pem']]),
  });
});

test.each([
  [{ 'client.id': '' }, 'oidc.properties: client.id is missing'],
  [{ client_secret: 'x' }, 'client_secret is unknown. The keys are issuer, client.id, client.secret'],
  [{ token: 'id' }, 'token must be access_token or id_token'],
  [{ issuer: 'http://login.example' }, 'Only a provider on this machine may have http://'],
  [{ issuer: 'login.example' }, 'write issuer as https://'],
])('%j is refused', (changes, words) => {
  expect(() => parse(changes)).toThrow(words);
});
