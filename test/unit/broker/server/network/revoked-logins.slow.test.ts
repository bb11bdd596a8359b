import { expect, onTestFinished, test } from 'vitest';
import { METADATA } from '../../../../../src/common/protocol/messages/03-metadata.ts';
import { CREATE_DELEGATION_TOKEN } from '../../../../../src/common/protocol/messages/38-create-delegation-token.ts';
import { EXPIRE_DELEGATION_TOKEN } from '../../../../../src/common/protocol/messages/40-expire-delegation-token.ts';
import { INCREMENTAL_ALTER_CONFIGS } from '../../../../../src/common/protocol/messages/44-incremental-alter-configs.ts';
import { ALTER_USER_SCRAM_CREDENTIALS } from '../../../../../src/common/protocol/messages/51-alter-user-scram-credentials.ts';
import { saltedPassword, scramMechanism } from '../../../../../src/common/security/sasl/scram-credential.ts';
import { TestBroker } from '../../../../support/in-process/test-broker.ts';
import { until, untilPasses } from '../../../../support/runner/until.ts';
import { logInByPlain, logInByScram } from '../../../../support/wire/sasl-login.ts';
import { sendOnce, type WireClient } from '../../../../support/wire/wire-client.ts';

const PLAIN_USERS = 'listener.name.apps.plain.sasl.jaas.config';
const entryOf = (...users: string[]) =>
  `PlainLoginModule required ${users.map(user => `user_${user}="secret"`).join(' ')};`;

function credentialOf(name: string, password: string) {
  const [salt, iterations] = [Buffer.from('salt'), 4096];
  const salted = saltedPassword(scramMechanism('SCRAM-SHA-256')!, password, salt, iterations);
  return { name, mechanism: 1, iterations, salt, saltedPassword: salted };
}

const isServed = async (client: WireClient) =>
  (await client.trySend(METADATA, 12, { topics: [] })) !== undefined;

test('removing a user or a token closes its connections, and no others', async () => {
  const broker = await TestBroker.start({
    properties: {
      listeners: 'PLAINTEXT://127.0.0.1:0,APPS://127.0.0.1:0,CONTROLLER://127.0.0.1:0',
      'advertised.listeners': 'PLAINTEXT://127.0.0.1:0,APPS://127.0.0.1:0',
      'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,APPS:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT',
      'sasl.enabled.mechanisms': 'PLAIN,SCRAM-SHA-256',
      [PLAIN_USERS]: entryOf('carol', 'dave'),
      'delegation.token.secret.key': 'secret',
    },
  });
  onTestFinished(() => broker.close());
  const port = broker.portOf('APPS');
  const upsertions = ['alice', 'bob'].map(name => credentialOf(name, 'secret'));
  await sendOnce(broker.port, ALTER_USER_SCRAM_CREDENTIALS, 0, { deletions: [], upsertions });
  const scram = (user: string, password = 'secret', isToken = false) =>
    untilPasses(() => logInByScram(port, user, password, { isToken }));
  const [alice, bob] = [(await scram('alice')).client, (await scram('bob')).client];
  const [carol, dave] = [
    await logInByPlain(port, 'carol', 'secret'),
    await logInByPlain(port, 'dave', 'secret'),
  ];
  const withToken = async () => {
    const { tokenId, hmac } = await bob.send(CREATE_DELEGATION_TOKEN, 2, { renewers: [], maxLifetimeMs: -1 });
    return { hmac, ...(await scram(tokenId, hmac.toString('base64'), true)) };
  };
  const [ended, kept] = [await withToken(), await withToken()];

  const change = {
    deletions: [{ name: 'alice', mechanism: 1 }],
    upsertions: [credentialOf('bob', 'another')],
  };
  await sendOnce(broker.port, ALTER_USER_SCRAM_CREDENTIALS, 0, change);
  await bob.send(EXPIRE_DELEGATION_TOKEN, 2, { hmac: ended.hmac, expiryTimePeriodMs: -1 });
  const configs = [{ name: PLAIN_USERS, configOperation: 0, value: entryOf('dave') }];
  await sendOnce(broker.port, INCREMENTAL_ALTER_CONFIGS, 1, {
    resources: [{ resourceType: 4, resourceName: '1', configs }],
  });

  for (const client of [alice, ended.client, carol])
    await until('the connection is closed', async () => !(await isServed(client)));
  expect(await Promise.all([bob, kept.client, dave].map(isServed))).toEqual([true, true, true]);
});
