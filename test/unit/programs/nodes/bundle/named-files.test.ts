import { expect, test } from 'vitest';
import { BROKER_KEYS } from '../../../../../src/common/config/keys/broker-keys.ts';
import { STORE_KEYS } from '../../../../../src/common/config/keys/store-keys.ts';
import { parsePropertiesFile } from '../../../../../src/common/config/properties/properties-file.ts';
import { movedValues } from '../../../../../src/programs/nodes/bundle/named-files.ts';

const moved = (text: string) => [
  ...movedValues(parsePropertiesFile('file', Buffer.from(text)), ({ path }) => `/new/${path}`).values(),
];
const reference = (text: string) => `\${${text}}`;
const LOGIN = 'listener.name.x.gssapi.sasl.jaas.config';

test.each([
  ['listener.name.x.ssl.truststore.location=a b.jks ', '/new/a b.jks'],
  ['listener.name.x.password.module=a.mjs', '/new/a.mjs'],
  ['listener.name.x.oauthbearer.sasl.oauthbearer.jwks.endpoint.url=file:///a', 'file:///new//a'],
  [
    `${LOGIN}=M required useKeyTab=true keyTab="a b" principal="c";`,
    'M required useKeyTab=true keyTab="/new/a b" principal="c";',
  ],
  [
    `${LOGIN}=M required keyTab='FILE:a' oauth.ssl.truststore.location=b;`,
    "M required keyTab='FILE:/new/a' oauth.ssl.truststore.location=/new/b;",
  ],
  [`ssl.keystore.key=${reference('file:a')}`, reference('file:/new/a')],
  [`ssl.key.password=${reference('file:a:key')}`, reference('file:/new/a:key')],
  [`ssl.keystore.location=${reference('directory:a:b')}`, reference('directory:/new/a:b')],
  [
    `config.providers=v\nconfig.providers.v.class=FileConfigProvider\nbackup.key=${reference('v:a:k')}`,
    reference('v:/new/a:k'),
  ],
])('%s names a file', (text, expected) => {
  expect(moved(text)).toEqual([expected]);
});

test.each([
  'log.dirs=data',
  'ssl.keystore.location=',
  `ssl.keystore.location=${reference('env:STORE')}`,
  'sasl.oauthbearer.jwks.endpoint.url=https://example.com/keys',
  'some.plugin.file=a',
])('%s names no file', text => {
  expect(moved(text)).toEqual([]);
});

test('every key that is described as a file or a module is found', () => {
  const keys = [
    ...BROKER_KEYS.values(),
    ...STORE_KEYS.map(key => ({ ...key, name: `rsm.config.${key.name}` })),
  ].filter(
    ({ type, status, documentation }) =>
      type === 'STRING' &&
      status.kind === 'supported' &&
      /^(A|The) (?!directory)(\w+ ){0,3}(file|module) /.test(documentation),
  );
  expect(keys.length).toBeGreaterThan(10);
  expect(keys.filter(({ name }) => moved(`${name}=a`).length === 0).map(({ name }) => name)).toEqual([]);
});
