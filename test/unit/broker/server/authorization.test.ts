import { Kafka, logLevel } from 'kafkajs';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { CREATE_ACLS } from '../../../../src/common/protocol/messages/30-create-acls.ts';
import { fetchHandler } from '../../../../src/broker/server/handlers/01-fetch.ts';
import type { RequestContext } from '../../../../src/broker/server/network/request-context.ts';
import { TestBroker } from '../../../support/in-process/test-broker.ts';
import { sendOnce } from '../../../support/wire/wire-client.ts';

/* What users may do who have logged in, with kafkajs over real sockets. */

const LOGIN = 'org.apache.kafka.common.security.plain.PlainLoginModule required';
const AUTHORIZER = 'org.apache.kafka.metadata.authorizer.StandardAuthorizer';

test('a node whose principal has no rights does not start, and says what it lacks', async () => {
  const properties = { 'authorizer.class.name': AUTHORIZER, 'super.users': 'User:admin' };
  await expect(TestBroker.start({ properties })).rejects.toThrow(
    'name the principal of the broker in super.users',
  );
});

describe('a user who may write to one topic', () => {
  let broker: TestBroker;
  let kafka: Kafka;

  beforeAll(async () => {
    broker = await TestBroker.start({
      properties: {
        listeners: 'PLAINTEXT://127.0.0.1:0,CLIENTS://127.0.0.1:0,CONTROLLER://127.0.0.1:0',
        'advertised.listeners': 'PLAINTEXT://127.0.0.1:0,CLIENTS://127.0.0.1:0',
        'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CLIENTS:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT',
        'sasl.enabled.mechanisms': 'PLAIN',
        'listener.name.clients.plain.sasl.jaas.config': `${LOGIN} user_alice="a secret";`,
        'authorizer.class.name': AUTHORIZER,
        'super.users': 'User:ANONYMOUS',
      },
    });
    const admin = new Kafka({ brokers: [broker.bootstrap], logLevel: logLevel.NOTHING }).admin();
    await admin.connect();
    await admin.createTopics({ topics: [{ topic: 'orders' }, { topic: 'secret' }] });
    await admin.disconnect();
    const acl = { resourceType: 2, resourceName: 'orders', principal: 'User:alice', host: '*', operation: 4 };
    const body = { creations: [{ ...acl, permissionType: 3 }] };
    await sendOnce(broker.port, CREATE_ACLS, 3, body);
    kafka = new Kafka({
      brokers: [`127.0.0.1:${broker.portOf('CLIENTS')}`],
      sasl: { mechanism: 'plain', username: 'alice', password: 'a secret' },
      logLevel: logLevel.NOTHING,
      retry: { retries: 0 },
    });
  });

  afterAll(async () => {
    await broker?.close();
  });

  test('writes to that one only', async () => {
    const producer = kafka.producer();
    await producer.connect();
    await producer.send({ topic: 'orders', messages: [{ value: 'v' }] });
    await expect(producer.send({ topic: 'secret', messages: [{ value: 'v' }] })).rejects.toThrow(
      'Not authorized',
    );
    await producer.disconnect();
  });

  test('does not count as a node of the cluster by the requests of one', () => {
    const isNode = (principal: string): boolean => {
      const context = { principal, clientAddress: '127.0.0.1', apiVersion: 12 } as RequestContext;
      return fetchHandler.isExempt(context, { replicaId: 1 }, broker.services);
    };
    expect([isNode('User:alice'), isNode('User:ANONYMOUS')]).toEqual([false, true]);
  });

  test("does not count as a node by the client id of a broker's channel, unlike a broker", () => {
    const isNode = (principal: string, clientId: string): boolean => {
      const context = { principal, clientId, clientAddress: '127.0.0.1', apiVersion: 12 } as RequestContext;
      return fetchHandler.isExempt(context, { replicaId: -1 }, broker.services);
    };
    expect(isNode('User:alice', 'broker-2-tier-catalog')).toBe(false);
    expect(isNode('User:ANONYMOUS', 'broker-2-tier-catalog')).toBe(true);
    expect(isNode('User:ANONYMOUS', 'broker-2-orders')).toBe(false);
  });

  test('sees no other, and may create and delete none', async () => {
    const admin = kafka.admin();
    await admin.connect();
    expect(await admin.listTopics()).toEqual(['orders']);
    // The request goes to the controller with the name of the user, not with that of the broker.
    await expect(admin.createTopics({ topics: [{ topic: 'new' }] })).rejects.toMatchObject({
      errors: [{ type: 'TOPIC_AUTHORIZATION_FAILED' }],
    });
    await expect(admin.deleteTopics({ topics: ['orders'] })).rejects.toMatchObject({
      type: 'TOPIC_AUTHORIZATION_FAILED',
    });
    await admin.disconnect();
    expect([...broker.services.metadata().topics.byName.keys()].sort()).toEqual(['orders', 'secret']);
  });
});
