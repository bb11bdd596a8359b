import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { Errors } from '../../../src/common/protocol/errors.ts';
import { SASL_HANDSHAKE } from '../../../src/common/protocol/messages/17-sasl-handshake.ts';
import { SASL_AUTHENTICATE } from '../../../src/common/protocol/messages/36-sasl-authenticate.ts';
import type { ServiceTicket } from '../../../src/common/runtime/kerberos.ts';
import { NodeRuntime } from '../../../src/common/runtime/node/node-runtime.ts';
import { TICKET_TAG } from '../../../src/common/security/kerberos/gssapi.ts';
import { ServiceTickets } from '../../../src/common/security/kerberos/service-tickets.ts';
import type { BrokerProcess } from '../../support/processes/broker-process.ts';
import { temporaryFolder } from '../../support/processes/broker-target.ts';
import { askMetadata } from '../../support/processes/cluster-process.ts';
import { odradek } from '../../support/processes/odradek-process.ts';
import { projectRoot } from '../../support/checkout/project.ts';
import { runCommand } from '../../support/processes/run-command.ts';
import { framed } from '../../support/wire/frames.ts';
import { WireClient } from '../../support/wire/wire-client.ts';
import { CACHE_CLIENT, command, createNodes, NODE } from './nodes.ts';
import { Realm } from './realm.ts';

/* A broker and a controller in two processes, which log in by Kerberos, and all that goes wrong with tickets. */

/** The library waits about 27 s for a silent KDC. Whatever takes less than this has not waited for it. */
const NOT_HELD_UP_MS = 20_000;
const SHORT_LIFETIME_S = 8;
const NO_LAYER = Buffer.from([1, 0, 0, 0]);
const REFUSED = { errorCode: Errors.SASL_AUTHENTICATION_FAILED };

const folder = temporaryFolder('kerberos-failures');
let realm: Realm;
let controller: BrokerProcess;
let broker: BrokerProcess;

beforeAll(async () => {
  realm = await Realm.start(folder.path);
  await realm.add(NODE, 'alice', 'web/localhost');
  await realm.newKey('web/localhost', realm.keytabOf(NODE));
  const cluster = await createNodes(realm, 'nodes', [
    { id: 1, roles: ['controller'], launch: odradek() },
    { id: 2, roles: ['broker'], launch: odradek() },
  ]);
  [controller, broker] = [cluster.node(1).process, cluster.node(2).process];
  await controller.start();
  await broker.start();
});

afterAll(async () => {
  await broker?.dispose();
  await controller?.dispose();
  await realm?.dispose();
  folder.remove();
});

async function ticketFor(service = 'kafka'): Promise<ServiceTicket> {
  const kerberos = await new NodeRuntime().loadKerberos(realm.configFile);
  return await kerberos.fetchTicket(
    { keytab: realm.keytabOf('alice'), principal: 'alice' },
    service,
    'localhost',
  );
}

/** A connection after its handshake. */
async function connection(version = 1) {
  const client = await WireClient.open(broker.port, { patienceMs: NOT_HELD_UP_MS });
  onTestFinished(() => client.close());
  await client.send(SASL_HANDSHAKE, version, { mechanism: 'GSSAPI' });
  const send = (authBytes: Buffer) => client.send(SASL_AUTHENTICATE, 2, { authBytes });
  return { client, send };
}

/** Returns the last answer of a login. `choose` makes the client's second message from the wrapped choice. */
async function logIn(ticket: ServiceTicket, choose = (wrap: (choice: Buffer) => Buffer) => wrap(NO_LAYER)) {
  const { client, send } = await connection();
  const { token, context } = await ticket.beginLogin();
  const offer = await send(token);
  if (offer.errorCode !== Errors.NONE) return { ...offer, client };
  expect(context.unwrap(offer.authBytes)).toEqual(NO_LAYER);
  return { ...(await send(choose(choice => context.wrap(choice)))), client };
}

/** Creating a topic needs the broker's login at the controller. */
async function expectTopicCreated(name: string, clientFile = realm.clientFile('alice')): Promise<void> {
  expect(await command(broker.bootstrap, clientFile, 'topic', 'create', name)).toMatchObject({ exitCode: 0 });
}

async function restart(node: BrokerProcess): Promise<void> {
  await node.stop();
  await node.start();
}

describe('a listener', () => {
  test('closes the connection without an answer when a first message comes twice', async () => {
    const { token } = await (await ticketFor()).beginLogin();
    expect(await (await connection()).send(token)).toMatchObject({ errorCode: Errors.NONE });
    await expect((await connection()).send(token)).rejects.toMatchObject({ kind: 'closed' });
    expect(readFileSync(broker.logFile, 'utf8')).toContain('Request is a replay');
  });

  test('refuses first messages that are no ticket', async () => {
    const { token } = await (await ticketFor()).beginLogin();
    const emptySpnego = Buffer.from('601b06062b0601050502a011300fa00d300b06092a864886f712010202', 'hex');
    const corrupt = Buffer.from(token).fill(0, token.length - 40, token.length - 30);
    for (const message of [Buffer.alloc(0), emptySpnego, token.subarray(0, 300), corrupt]) {
      expect(await (await connection()).send(message)).toMatchObject(REFUSED);
      // A login keeps the delay after the next failure short.
      await logIn(await ticketFor());
    }
  });

  test('refuses a ticket for another service of its keytab', async () => {
    expect((await logIn(await ticketFor('web'))).errorMessage).toContain(`the ticket is not for ${NODE}@`);
  });

  test('refuses a choice that is not wrapped, or that asks for a security layer', async () => {
    const ticket = await ticketFor();
    expect(await logIn(ticket, () => NO_LAYER)).toMatchObject(REFUSED);
    expect(await logIn(ticket, wrap => wrap(Buffer.from([4, 0, 16, 0])))).toMatchObject(REFUSED);
    expect(await logIn(ticket)).toMatchObject({ errorCode: Errors.NONE, sessionLifetimeMs: 0 });
  });

  test('does not answer the last message of a login without headers', async () => {
    const { client } = await connection(0);
    const { token, context } = await (await ticketFor()).beginLogin();
    client.writeBytes(framed(token));
    expect(context.unwrap((await client.receive())!)).toEqual(NO_LAYER);
    client.writeBytes(framed(context.wrap(NO_LAYER)));
    expect((await askMetadata(client)).brokers).toHaveLength(1);
  });
});

describe('a new key', () => {
  test('in the keytab works without a restart, beside the old one', async () => {
    const old = await ticketFor();
    await realm.newKey(NODE);
    for (const ticket of [old, await ticketFor()]) expect((await logIn(ticket)).errorCode).toBe(Errors.NONE);
  });

  test('that replaces the old ones refuses old tickets, and nodes get new ones', async () => {
    const old = await ticketFor();
    rmSync(realm.keytabOf(NODE));
    await realm.newKey(NODE);
    expect((await logIn(old)).errorMessage).toContain(`key version 3 of ${NODE}@`);
    await restart(controller);
    await expectTopicCreated('new-key');
    expect(readFileSync(broker.logFile, 'utf8')).toContain('key version 2');
  });
});

describe('a silent KDC', () => {
  test('does not hold up clients and nodes that have tickets', async () => {
    const file = join(folder.path, 'cache.properties');
    writeFileSync(file, CACHE_CLIENT);
    await realm.kinit('alice');
    await expectTopicCreated('before-silence', file);
    realm.pause();
    onTestFinished(() => realm.resume());
    // The controller waits for the KDC from its start on, because it logs in at its own listener.
    await restart(controller);
    const begunMs = performance.now();
    await expectTopicCreated('in-silence', file);
    expect(performance.now() - begunMs).toBeLessThan(NOT_HELD_UP_MS);
  });

  test('does not hold up the stop of a node that waits for it, and the node starts once it answers', async () => {
    await broker.stop();
    realm.pause();
    onTestFinished(() => realm.resume());
    const waits = () => readFileSync(broker.logFile, 'utf8').split('the KDC has not answered').length;
    const startWaiting = async () => {
      const before = waits();
      const started = broker.start().then(
        () => true,
        () => false,
      );
      await expect.poll(waits).toBeGreaterThan(before);
      return { started };
    };
    const first = await startWaiting();
    expect(await broker.stop()).toBeLessThan(NOT_HELD_UP_MS / 2);
    expect(await first.started).toBe(false);
    const second = await startWaiting();
    realm.resume();
    expect(await second.started).toBe(true);
  });

  test('does not hold up a login whose ticket is due for renewal, which is renewed later', async () => {
    await realm.administer('modprinc', '-maxlife', `${2 * SHORT_LIFETIME_S}s`, 'web/localhost');
    const sources = [{ keytab: realm.keytabOf('alice'), principal: 'alice' }];
    const login = { configFile: realm.configFile, sources, serviceName: 'web' };
    const tickets = new ServiceTickets(new NodeRuntime(), login, 'localhost');
    const tagOfNextLogin = async () => (await tickets.createClient()).initialResponse()[0];
    await tagOfNextLogin();
    realm.pause();
    onTestFinished(() => realm.resume());
    await sleep(SHORT_LIFETIME_S * 1000 + 500);
    expect(await tagOfNextLogin()).toBe(TICKET_TAG);
    realm.resume();
    await sleep(SHORT_LIFETIME_S * 1000);
    // The first ticket has expired by now.
    realm.pause();
    expect(await tagOfNextLogin()).toBe(TICKET_TAG);
  });

  test('is named by a command, which does not wait for the library', async () => {
    realm.pause();
    onTestFinished(() => realm.resume());
    const args = ['doctor', broker.bootstrap, '--command-config', realm.clientFile('alice')];
    const options = { allowedExitCodes: [1], timeoutMs: NOT_HELD_UP_MS };
    const { exitCode, stdout } = await runCommand(join(projectRoot, 'bin/odradek.mjs'), args, options);
    expect(stdout).toContain('the KDC has not answered within 4 s');
    expect(exitCode).toBe(1);
  });
});

test('a connection outlives its ticket, and a node whose ticket has expired gets a new one', async () => {
  await realm.administer('modprinc', '-maxlife', `${SHORT_LIFETIME_S}s`, NODE);
  await restart(broker);
  const { client } = await logIn(await ticketFor());
  await sleep((SHORT_LIFETIME_S + 1) * 1000);
  expect((await askMetadata(client)).brokers).toHaveLength(1);
  await restart(controller);
  await expectTopicCreated('after-expiry');
});
