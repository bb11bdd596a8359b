import { afterAll, beforeAll, expect, test } from 'vitest';
import type { MigrationFinding } from '../../../src/programs/diagnosis/migration/finding.ts';
import { type StartedTarget, startTarget } from '../../support/processes/broker-target.ts';
import { freePorts } from '../../support/processes/free-ports.ts';
import { runTool } from '../../support/commands/tool-runner.ts';

/* `odradek migrate check` on a broker of Apache Kafka that uses what Odradek lacks. */

const SECURITY = 'org.apache.kafka.common.security';
/** A server that only accepts logins does not contact a Kerberos server, and reads its keytab at the first login. */
const KERBEROS =
  'com.sun.security.auth.module.Krb5LoginModule required isInitiator=false useKeyTab=true storeKey=true ' +
  'doNotPrompt=true keyTab="none.keytab" principal="kafka/localhost@EXAMPLE.TEST";';

let target: StartedTarget;

beforeAll(async () => {
  const [port, controllerPort, corp, apps] = (await freePorts(4)) as [number, number, number, number];
  const listeners = `PLAINTEXT://127.0.0.1:${port},CORP://127.0.0.1:${corp},APPS://127.0.0.1:${apps}`;
  const properties = {
    listeners: `${listeners},CONTROLLER://127.0.0.1:${controllerPort}`,
    'advertised.listeners': listeners,
    'listener.security.protocol.map':
      'PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,CORP:SASL_PLAINTEXT,APPS:SASL_PLAINTEXT',
    'sasl.kerberos.service.name': 'kafka',
    'listener.name.corp.gssapi.sasl.jaas.config': KERBEROS,
    'listener.name.apps.sasl.enabled.mechanisms': 'PLAIN',
    'listener.name.apps.plain.sasl.jaas.config': `${SECURITY}.plain.PlainLoginModule required user_a="hunter2";`,
    'listener.name.apps.plain.sasl.server.callback.handler.class': `${SECURITY}.plain.internals.PlainServerCallbackHandler`,
  };
  target = await startTarget('blockers', { port, controllerPort, properties }, 'apache-kafka-3.9.1');
  const created = await runTool([
    ...['topic', 'create', 'old', '-c', 'message.format.version=2.8', '-b', target.broker.bootstrap],
  ]);
  expect(created.exitCode).toBe(0);
});

afterAll(() => target?.dispose());

test('names the plug-in and the topic with an old key, accepts Kerberos, and shows no secret', async () => {
  const { bootstrap, configFile } = target.broker;
  const { exitCode, stdout } = await runTool([
    'migrate',
    'check',
    '-b',
    bootstrap,
    '-c',
    configFile,
    '--json',
  ]);
  const findings: MigrationFinding[] = JSON.parse(stdout).findings;
  const blockers = (of: string): string[] =>
    findings
      .filter(({ result, subject }) => result === 'blocker' && subject === of)
      .map(({ detail }) => detail);
  const expected = [/plain\.sasl\.server\.callback\.handler\.class/];
  for (const subject of ['broker 1', 'file']) {
    expect(blockers(subject)).toHaveLength(expected.length);
    expect(blockers(subject)).toEqual(
      expect.arrayContaining(expected.map(each => expect.stringMatching(each))),
    );
  }
  expect(findings).toContainEqual(
    expect.objectContaining({ result: 'warning', subject: 'topics', names: ['old'] }),
  );
  expect(stdout).not.toContain('hunter2');
  expect(exitCode).toBe(2);
});
