import { readdirSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import { errorName } from '../../../src/common/protocol/errors.ts';
import { METADATA } from '../../../src/common/protocol/messages/03-metadata.ts';
import { DESCRIBE_ACLS } from '../../../src/common/protocol/messages/29-describe-acls.ts';
import { CREATE_DELEGATION_TOKEN } from '../../../src/common/protocol/messages/38-create-delegation-token.ts';
import { DESCRIBE_DELEGATION_TOKEN } from '../../../src/common/protocol/messages/41-describe-delegation-token.ts';
import { DESCRIBE_USER_SCRAM_CREDENTIALS } from '../../../src/common/protocol/messages/50-describe-user-scram-credentials.ts';
import { createTopic } from '../../support/clients/client-records.ts';
import type { BrokerProcess } from '../../support/processes/broker-process.ts';
import type { SingleNodeOptions } from '../../support/processes/cluster-process.ts';
import { freePort } from '../../support/processes/free-ports.ts';
import { builtRelease, GATE_RELEASES, LAST_RELEASE } from '../../support/checkout/released-odradek.ts';
import { runCommand } from '../../support/processes/run-command.ts';
import { WireClient } from '../../support/wire/wire-client.ts';
import { logInByScram } from '../../support/wire/sasl-login.ts';
import { onSameDirectory } from '../../support/stored-data/same-directory.ts';

/* The users, ACLs and delegation tokens that a release stored still decide who logs in and who may do what. */

const TOPICS = ['orders', 'orders-secret', 'payroll'];
const PATIENCE_MS = 90_000;
/** In a filter of ACLs: any resource type, pattern type, operation or permission. */
const ANY = 1;

/** The listener PLAINTEXT is the administrator's. Users log in at `loginPort`. */
async function securedOptions(loginPort: number, snapshotBytes: number): Promise<Partial<SingleNodeOptions>> {
  const [port, controllerPort] = [await freePort(), await freePort()];
  const listeners = `PLAINTEXT://127.0.0.1:${port},USERS://127.0.0.1:${loginPort}`;
  const properties = {
    listeners: `${listeners},CONTROLLER://127.0.0.1:${controllerPort}`,
    'advertised.listeners': listeners,
    'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,USERS:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT',
    'sasl.enabled.mechanisms': 'SCRAM-SHA-256,SCRAM-SHA-512',
    'delegation.token.secret.key': 'a secret',
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users': 'User:ANONYMOUS',
    'metadata.log.max.record.bytes.between.snapshots': `${snapshotBytes}`,
  };
  return {
    port,
    controllerPort,
    properties,
    formatArguments: ['--add-scram', 'SCRAM-SHA-256=[name=alice,password=first]'],
  };
}

/** Stores users and ACLs with the scripts of the release, and changes and removes some of them again. */
async function fill(commit: string, { bootstrap }: BrokerProcess): Promise<void> {
  const root = await builtRelease(commit);
  const script = (name: string, args: string) =>
    runCommand(`${root}/bin/${name}`, ['--bootstrap-server', bootstrap, ...args.split(' ')]);
  const user = (name: string, change: string) =>
    script('kafka-configs.sh', `--alter --entity-type users --entity-name ${name} ${change}`);
  const acls = (args: string) => script('kafka-acls.sh', args);
  for (const topic of TOPICS) await createTopic(bootstrap, topic, 1);
  await user('bob', '--add-config SCRAM-SHA-512=[password=old]');
  await user('bob', '--add-config SCRAM-SHA-512=[iterations=8192,password=new]');
  await user('carol', '--add-config SCRAM-SHA-256=[password=gone]');
  await user('carol', '--delete-config SCRAM-SHA-256');
  await acls(
    '--add --allow-principal User:alice --operation Read --topic orders --resource-pattern-type prefixed',
  );
  await acls('--add --deny-principal User:alice --operation All --topic orders-secret');
  await acls('--add --allow-principal User:bob --allow-host 127.0.0.1 --operation Write --topic payroll');
  await acls('--add --allow-principal User:bob --operation Read --topic orders');
  await acls('--remove --force --allow-principal User:bob --operation Read --topic orders');
}

/** Creates a delegation token of alice. Returns the name and the password that log in with it. */
async function createToken(loginPort: number): Promise<[string, string]> {
  const { client } = await logInByScram(loginPort, 'alice', 'first');
  const body = { renewers: [{ principalType: 'User', principalName: 'bob' }], maxLifetimeMs: -1 };
  const token = await client.send(CREATE_DELEGATION_TOKEN, 2, body);
  client.close();
  expect(errorName(token.errorCode)).toBe('NONE');
  return [token.tokenId, Buffer.from(token.hmac).toString('base64')];
}

/** The users and ACLs as the administrator sees them, each as a line of JSON. */
async function listings({ port }: BrokerProcess) {
  const client = await WireClient.open(port, { patienceMs: PATIENCE_MS });
  const users = await client.send(DESCRIBE_USER_SCRAM_CREDENTIALS, 0, { users: null });
  const acls = await client.send(DESCRIBE_ACLS, 3, {
    resourceTypeFilter: ANY,
    resourceNameFilter: null,
    patternTypeFilter: ANY,
    principalFilter: null,
    hostFilter: null,
    operation: ANY,
    permissionType: ANY,
  });
  client.close();
  const lines = (items: readonly unknown[]) => items.map(item => JSON.stringify(item)).sort();
  return { users: lines(users.results), acls: lines(acls.resources) };
}

async function tokensOfAlice(loginPort: number) {
  const { client } = await logInByScram(loginPort, 'alice', 'first');
  const answer = await client.send(DESCRIBE_DELEGATION_TOKEN, 3, {
    owners: null,
  });
  client.close();
  return answer.tokens;
}

async function visibleTopics(client: WireClient): Promise<string[]> {
  const answer = await client.send(METADATA, 12, { topics: null });
  client.close();
  return answer.topics.map(({ name }) => name!).sort();
}

/** The topics that each login may see. */
async function decisions(loginPort: number, token: readonly [string, string]) {
  const topicsOf = (name: string, password: string, options = {}) =>
    logInByScram(loginPort, name, password, options).then(
      ({ client }) => visibleTopics(client),
      () => 'refused',
    );
  const sha512 = { mechanismName: 'SCRAM-SHA-512' };
  return {
    alice: await topicsOf('alice', 'first'),
    token: await topicsOf(...token, { isToken: true }),
    bob: await topicsOf('bob', 'new', sha512),
    formerPassword: await topicsOf('bob', 'old', sha512),
    deletedUser: await topicsOf('carol', 'gone'),
  };
}

/** Whether the metadata log has a snapshot beside the one at offset 0 that formatting may write. */
function hasSnapshot({ dataDirectory }: BrokerProcess): boolean {
  const files = readdirSync(`${dataDirectory}/__cluster_metadata-0`);
  return files.some(name => name.endsWith('.checkpoint') && Number.parseInt(name, 10) > 0);
}

const DECISIONS = {
  alice: ['orders'],
  token: ['orders'],
  bob: ['payroll'],
  formerPassword: 'refused',
  deletedUser: 'refused',
};

describe.each(GATE_RELEASES.filter(({ format }) => format >= 2))(
  'the users, ACLs and tokens of release $commit',
  ({ commit }) => {
    test.each([
      { place: 'the metadata log', snapshotBytes: 20_000_000, end: 'kill' },
      { place: 'a snapshot', snapshotBytes: 1, end: 'stop' },
    ] as const)(
      'are read from $place by this version, and after a rollback to the last release',
      async ({ snapshotBytes, end }) => {
        const loginPort = await freePort();
        const { released, current } = await onSameDirectory(
          commit,
          await securedOptions(loginPort, snapshotBytes),
        );
        await released.start();
        const token = await createToken(loginPort);
        await fill(commit, released);
        const viewOf = async (broker: BrokerProcess) => ({
          ...(await listings(broker)),
          tokens: await tokensOfAlice(loginPort),
          decisions: await decisions(loginPort, token),
        });
        const written = await viewOf(released);
        expect([written.users.length, written.acls.length, written.tokens.length]).toEqual([2, 3, 1]);
        expect(written.decisions).toEqual(DECISIONS);
        await released[end]();
        expect(hasSnapshot(released)).toBe(snapshotBytes === 1);

        await current.start();
        expect(await viewOf(current)).toEqual(written);
        if (commit !== LAST_RELEASE) return;

        await current[end]();
        await released.start();
        expect(await viewOf(released)).toEqual(written);
      },
    );
  },
);
