import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Kafka, logLevel, type SASLOptions } from 'kafkajs';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { Errors } from '../../../../src/common/protocol/errors.ts';
import { METADATA } from '../../../../src/common/protocol/messages/03-metadata.ts';
import { SASL_HANDSHAKE } from '../../../../src/common/protocol/messages/17-sasl-handshake.ts';
import { INCREMENTAL_ALTER_CONFIGS } from '../../../../src/common/protocol/messages/44-incremental-alter-configs.ts';
import { ALTER_USER_SCRAM_CREDENTIALS } from '../../../../src/common/protocol/messages/51-alter-user-scram-credentials.ts';
import { ScramClient } from '../../../../src/common/security/sasl/scram.ts';
import {
  saltedPassword,
  ScramPassword,
  scramMechanism,
} from '../../../../src/common/security/sasl/scram-credential.ts';
import { NodeRuntime } from '../../../../src/common/runtime/node/node-runtime.ts';
import { runOdradek } from '../../../../src/programs/tools/odradek/odradek-command.ts';
import type { ToolContext } from '../../../../src/programs/tools/frame/tool-context.ts';
import { TestBroker } from '../../../support/in-process/test-broker.ts';
import { framed } from '../../../support/wire/frames.ts';
import { sendOnce, WireClient } from '../../../support/wire/wire-client.ts';

/* Logins of kafkajs, over real sockets. */

const LOGIN = 'org.apache.kafka.common.security.plain.PlainLoginModule required';

let broker: TestBroker;

beforeAll(async () => {
  broker = await TestBroker.start({
    properties: {
      listeners: 'PLAINTEXT://127.0.0.1:0,CLIENTS://127.0.0.1:0,CONTROLLER://127.0.0.1:0',
      'advertised.listeners': 'PLAINTEXT://127.0.0.1:0,CLIENTS://127.0.0.1:0',
      'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CLIENTS:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT',
      'sasl.enabled.mechanisms': 'PLAIN,SCRAM-SHA-256,SCRAM-SHA-512',
      'listener.name.clients.plain.sasl.jaas.config': `${LOGIN} user_alice="a secret";`,
    },
  });
  const results = await alter({
    upsertions: [upsertion('bob', 'SCRAM-SHA-256'), upsertion('carol', 'SCRAM-SHA-512')],
  });
  expect(results.map(({ errorCode }) => errorCode)).toEqual([0, 0]);
});

afterAll(async () => {
  await broker?.close();
});

function upsertion(name: string, mechanismName: string, iterations = 4096) {
  const mechanism = scramMechanism(mechanismName)!;
  const salt = Buffer.from('some salt');
  return {
    name,
    mechanism: mechanism.type,
    iterations,
    salt,
    saltedPassword: saltedPassword(mechanism, `${name}'s secret`, salt, 4096),
  };
}

async function alter(request: {
  deletions?: { name: string; mechanism: number }[];
  upsertions?: ReturnType<typeof upsertion>[];
}) {
  const body = { deletions: [], upsertions: [], ...request };
  const answer = await sendOnce(broker.port, ALTER_USER_SCRAM_CREDENTIALS, 0, body);
  return answer.results;
}

/** The topics that a client sees, or the error of its login. */
async function topicsFor(sasl: SASLOptions): Promise<string[] | string> {
  const kafka = new Kafka({
    brokers: [`127.0.0.1:${broker.portOf('CLIENTS')}`],
    sasl,
    logLevel: logLevel.NOTHING,
    retry: { retries: 0 },
  });
  const admin = kafka.admin();
  try {
    await admin.connect();
    await admin.createTopics({ topics: [{ topic: 'events' }] });
    return await admin.listTopics();
  } catch (error) {
    return (error as Error).message;
  } finally {
    await admin.disconnect();
  }
}

describe('kafkajs', () => {
  test('logs in by each mechanism', async () => {
    for (const sasl of [
      { mechanism: 'plain', username: 'alice', password: 'a secret' },
      { mechanism: 'scram-sha-256', username: 'bob', password: "bob's secret" },
      { mechanism: 'scram-sha-512', username: 'carol', password: "carol's secret" },
    ] satisfies SASLOptions[]) {
      expect(await topicsFor(sasl), sasl.mechanism).toEqual(['events']);
    }
  });

  test('gets one answer for a wrong password, an unknown user and a user of another mechanism', async () => {
    for (const username of ['alice', 'dave']) {
      expect(await topicsFor({ mechanism: 'plain', username, password: 'wrong' })).toMatch(
        /Invalid username or password/,
      );
    }
    for (const username of ['bob', 'dave', 'carol']) {
      expect(await topicsFor({ mechanism: 'scram-sha-256', username, password: "carol's secret" })).toMatch(
        /invalid credentials with SASL mechanism SCRAM-SHA-256/,
      );
    }
  });

  test('logs in after a restart of the broker, with the credentials of the metadata log', async () => {
    await broker.restart();
    expect(
      await topicsFor({ mechanism: 'scram-sha-256', username: 'bob', password: "bob's secret" }),
    ).toEqual(['events']);
  });
});

test('a client of old logs in by SCRAM with messages that have no header', async () => {
  const client = await WireClient.open(broker.portOf('CLIENTS'));
  expect((await client.send(SASL_HANDSHAKE, 0, { mechanism: 'SCRAM-SHA-256' })).errorCode).toBe(0);
  const mechanism = scramMechanism('SCRAM-SHA-256')!;
  const scram = new ScramClient(mechanism, 'bob', new ScramPassword(mechanism, "bob's secret"), 'nonce');
  let message: Buffer | undefined = scram.initialResponse();
  while (message !== undefined) {
    client.writeBytes(framed(message));
    message = scram.evaluateChallenge((await client.receive())!);
  }
  const answer = await client.send(METADATA, 1, { topics: null });
  expect(answer.topics.map(({ name }) => name)).toContain('events');
  client.close();
});

test('users of PLAIN come and go while the broker runs', async () => {
  const frank = { mechanism: 'plain', username: 'frank', password: 'new' } as const;
  expect(await topicsFor(frank)).toMatch(/Invalid username or password/);
  const set = (value: string) => {
    const configs = [{ name: 'listener.name.clients.plain.sasl.jaas.config', configOperation: 0, value }];
    const resources = [{ resourceType: 4, resourceName: '1', configs }];
    return sendOnce(broker.port, INCREMENTAL_ALTER_CONFIGS, 1, { resources, validateOnly: false });
  };
  expect((await set(`${LOGIN} user_alice="a secret" user_frank="new";`)).responses[0]!.errorCode).toBe(0);
  expect(await topicsFor(frank)).toEqual(['events']);
  const [refused] = (await set(`${LOGIN} user_frank="hunter2"`)).responses;
  expect(refused).toMatchObject({
    errorCode: Errors.INVALID_REQUEST,
    errorMessage: expect.stringMatching(/is not a login: at its end: a semicolon is missing$/),
  });
  expect(await topicsFor(frank)).toEqual(['events']);
  expect((await set(`${LOGIN} user_alice="a secret";`)).responses[0]!.errorCode).toBe(0);
  expect(await topicsFor(frank)).toMatch(/Invalid username or password/);
});

test('the commands of odradek log in with a client file', async () => {
  const printed: string[] = [];
  const context: ToolContext = {
    runtime: new NodeRuntime(),
    workingDirectory: broker.directory,
    hostName: 'localhost',
    environment: {},
    terminal: false,
    print: line => printed.push(line),
    complain: line => printed.push(line),
  };
  const status = (password: string): Promise<void> => {
    const login = `sasl.jaas.config=x.ScramLoginModule required username="bob" password="${password}";`;
    const file = join(broker.directory, 'client.properties');
    writeFileSync(file, `security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-256\n${login}\n`);
    const address = `127.0.0.1:${broker.portOf('CLIENTS')}`;
    return runOdradek(['cluster', 'status', '-b', address, '--command-config', file], '1', context, () => {});
  };
  await status("bob's secret");
  expect(printed.join('\n')).toContain('127.0.0.1');
  await expect(status('wrong')).rejects.toThrow(/refuses the login: .*invalid credentials/);
});

describe('AlterUserScramCredentials', () => {
  test('deletes a credential, after which the user cannot log in', async () => {
    await alter({ upsertions: [upsertion('erin', 'SCRAM-SHA-256')] });
    const login = { mechanism: 'scram-sha-256', username: 'erin', password: "erin's secret" } as const;
    expect(await topicsFor(login)).toEqual(['events']);
    expect(await alter({ deletions: [{ name: 'erin', mechanism: 1 }] })).toEqual([
      { user: 'erin', errorCode: 0, errorMessage: null },
    ]);
    expect(await topicsFor(login)).toMatch(/invalid credentials/);
  });

  test('refuses user by user', async () => {
    const results = await alter({
      deletions: [
        { name: 'nobody', mechanism: 1 },
        { name: 'twice', mechanism: 9 },
        { name: 'bob', mechanism: 1 },
      ],
      upsertions: [
        upsertion('few', 'SCRAM-SHA-256', 4095),
        upsertion('many', 'SCRAM-SHA-512', 16_385),
        upsertion('', 'SCRAM-SHA-512'),
        { ...upsertion('odd', 'SCRAM-SHA-512'), mechanism: 0 },
        upsertion('bob', 'SCRAM-SHA-256'),
        upsertion('both', 'SCRAM-SHA-256'),
        upsertion('both', 'SCRAM-SHA-512'),
        upsertion('good', 'SCRAM-SHA-512', 16_384),
      ],
    });
    expect(Object.fromEntries(results.map(({ user, errorCode }) => [user, errorCode]))).toEqual({
      nobody: Errors.RESOURCE_NOT_FOUND,
      twice: Errors.UNSUPPORTED_SASL_MECHANISM,
      bob: Errors.DUPLICATE_RESOURCE,
      few: Errors.UNACCEPTABLE_CREDENTIAL,
      many: Errors.UNACCEPTABLE_CREDENTIAL,
      '': Errors.UNACCEPTABLE_CREDENTIAL,
      odd: Errors.UNSUPPORTED_SASL_MECHANISM,
      both: Errors.DUPLICATE_RESOURCE,
      good: Errors.NONE,
    });
  });
});
