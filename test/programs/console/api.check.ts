import { afterAll, beforeAll, describe } from 'vitest';
import type { ClusterClient } from '../../../src/common/client/cluster/cluster-client.ts';
import { type StartedTarget, startTarget, targetName } from '../../support/processes/broker-target.ts';
import { freePorts } from '../../support/processes/free-ports.ts';
import { startTestConsole, type TestConsole } from '../../support/console/test-console.ts';
import { clientAt } from '../../support/console/console-fixture.ts';
import { DATA_PROPERTIES, describeData } from '../../support/console/data-suite.ts';
import { describeRights } from '../../support/console/rights-suite.ts';

/* The slow tests run the same suites against Odradek, so the default here is Apache Kafka. */
const name = process.env['TARGET'] === undefined ? 'apache-kafka-4.4.0' : targetName();

const USERS = ['admin', 'nobody', 'looker'].map(user => `user_${user}="${user}-secret"`).join(' ');

let target: StartedTarget;
let served: TestConsole;
let client: ClusterClient;

beforeAll(async () => {
  const [port, controllerPort, loginPort] = (await freePorts(3)) as [number, number, number];
  const listeners = `PLAINTEXT://127.0.0.1:${port},LOGIN://127.0.0.1:${loginPort}`;
  const properties = {
    ...DATA_PROPERTIES,
    listeners: `${listeners},CONTROLLER://127.0.0.1:${controllerPort}`,
    'advertised.listeners': listeners,
    'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,LOGIN:SASL_PLAINTEXT',
    'sasl.enabled.mechanisms': 'PLAIN',
    'listener.name.login.plain.sasl.jaas.config': `org.apache.kafka.common.security.plain.PlainLoginModule required ${USERS};`,
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users': 'User:ANONYMOUS;User:admin',
  };
  target = await startTarget('console-api', { port, controllerPort, properties }, name);
  served = await startTestConsole({ bootstrap: `127.0.0.1:${loginPort}`, mechanisms: ['PLAIN'] });
  client = clientAt(target.broker.bootstrap);
});

afterAll(async () => {
  client?.close();
  await target?.dispose();
  await served?.close();
});

describe(`the API against ${name}`, () => {
  describeRights(() => ({ url: served.url, client }));
  describe('without logins', () => describeData(() => target.broker.bootstrap, name === 'odradek'));
});
