import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { Kafka, logLevel, type SASLOptions } from 'kafkajs';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { tlsListener } from '../../support/security/tls-listener.ts';
import { runKafkaTool } from '../../support/apache-kafka/apache-kafka.ts';
import { type StartedTarget, startTarget, temporaryFolder } from '../../support/processes/broker-target.ts';
import {
  buildFranzGo,
  fetchKcat,
  fetchPythonClients,
  JAVA_FLAGS,
} from '../../support/clients/client-tools.ts';
import { projectRoot } from '../../support/checkout/project.ts';
import { runCommand } from '../../support/processes/run-command.ts';
import { AUDIENCE, ISSUER, TokenIssuer } from '../../support/security/token-issuer.ts';
import { createTopic } from '../../support/clients/client-records.ts';

/* Every client by every mechanism, with and without TLS. */

const PACKAGE = 'org.apache.kafka.common.security';
const MODULES = {
  PLAIN: `${PACKAGE}.plain.PlainLoginModule required`,
  'SCRAM-SHA-256': `${PACKAGE}.scram.ScramLoginModule required`,
  'SCRAM-SHA-512': `${PACKAGE}.scram.ScramLoginModule required`,
  OAUTHBEARER: `${PACKAGE}.oauthbearer.OAuthBearerLoginModule required`,
};
const [USER, PASSWORD, TOPIC] = ['alice', 'secret', 'logins'];

describe.each(['SASL_PLAINTEXT', 'SASL_SSL'])('%s', protocol => {
  const folder = temporaryFolder('login-matrix');
  const issuer = new TokenIssuer();
  let target: StartedTarget;
  let bootstrap: string;
  /** The file with the certificate of the authority; empty without TLS. */
  let authority: string;

  beforeAll(async () => {
    const { access, options } = await tlsListener(folder.path);
    bootstrap = `127.0.0.1:${access.port}`;
    authority = protocol === 'SASL_SSL' ? access.authorityFile : '';
    const logins = Object.entries(MODULES).map(([mechanism, module]) => [
      `listener.name.ssl.${mechanism.toLowerCase()}.sasl.jaas.config`,
      mechanism === 'PLAIN' ? `${module} user_${USER}="${PASSWORD}";` : `${module};`,
    ]);
    target = await startTarget('login-matrix', {
      ...options,
      formatArguments: [256, 512].flatMap(bits => [
        '--add-scram',
        `SCRAM-SHA-${bits}=[name=${USER},password=${PASSWORD}]`,
      ]),
      properties: {
        ...options.properties,
        ...Object.fromEntries(logins),
        'listener.security.protocol.map': `PLAINTEXT:PLAINTEXT,SSL:${protocol},CONTROLLER:PLAINTEXT`,
        'sasl.enabled.mechanisms': Object.keys(MODULES).join(),
        'sasl.oauthbearer.jwks.endpoint.url': `${await issuer.listen()}/keys`,
        'sasl.oauthbearer.expected.audience': AUDIENCE,
        'sasl.oauthbearer.expected.issuer': ISSUER,
      },
    });
    await createTopic(target.broker.bootstrap, TOPIC, 1);
  });

  afterAll(async () => {
    await target?.dispose();
    issuer.close();
    folder.remove();
  });

  describe.each(Object.entries(MODULES))('%s', (mechanism, module) => {
    const hasToken = mechanism === 'OAUTHBEARER';
    const secret = async () => (hasToken ? issuer.token(USER) : PASSWORD);

    test('Java', async () => {
      const [file, tokenFile] = [join(folder.path, 'client.properties'), join(folder.path, 'token')];
      const tokenUrl = pathToFileURL(tokenFile);
      const token = [
        `sasl.jaas.config=${module};`,
        `sasl.login.callback.handler.class=${PACKAGE}.oauthbearer.OAuthBearerLoginCallbackHandler`,
        `sasl.oauthbearer.token.endpoint.url=${tokenUrl}`,
      ];
      const lines = [
        `security.protocol=${protocol}`,
        `sasl.mechanism=${mechanism}`,
        ...(hasToken ? token : [`sasl.jaas.config=${module} username="${USER}" password="${PASSWORD}";`]),
        ...(authority === '' ? [] : ['ssl.truststore.type=PEM', `ssl.truststore.location=${authority}`]),
      ];
      writeFileSync(file, lines.join('\n'));
      writeFileSync(tokenFile, await secret());
      const javaFlags = [...JAVA_FLAGS, `-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=${tokenUrl}`];
      const args = ['--list', '--bootstrap-server', bootstrap, '--command-config', file];
      const { stdout } = await runKafkaTool('org.apache.kafka.tools.TopicCommand', args, { javaFlags });
      expect(stdout).toContain(`${TOPIC}\n`);
    });

    test('confluent-kafka', async () => {
      const program = join(projectRoot, 'test/interop/clients/python/sasl.py');
      const python = await fetchPythonClients('newest');
      const { stdout } = await runCommand(python, [
        program,
        bootstrap,
        mechanism,
        USER,
        await secret(),
        TOPIC,
        authority,
      ]);
      expect(stdout).toBe('ok\n');
    });

    // kcat cannot be given a signed token.
    if (!hasToken) {
      test('kcat', async () => {
        const settings = [
          ...[`security.protocol=${protocol}`, `sasl.mechanism=${mechanism}`],
          ...[`sasl.username=${USER}`, `sasl.password=${PASSWORD}`],
          ...(authority === '' ? [] : [`ssl.ca.location=${authority}`]),
        ];
        const args = ['-L', '-m', '60', '-b', bootstrap, ...settings.flatMap(each => ['-X', each])];
        expect((await runCommand(await fetchKcat(), args)).stdout).toContain(`topic "${TOPIC}"`);
      });
    }

    test('franz-go', async () => {
      const program = await buildFranzGo('login');
      const login = hasToken ? [await secret()] : [USER, PASSWORD, mechanism];
      const env = { ...process.env, AUTHORITY: authority };
      expect((await runCommand(program, [bootstrap, TOPIC, ...login], { env })).stdout).toBe('ok\n');
    });

    test('kafkajs', async () => {
      const sasl = {
        mechanism: mechanism.toLowerCase(),
        username: USER,
        password: PASSWORD,
        oauthBearerProvider: async () => ({ value: await secret() }),
      } as SASLOptions;
      const ssl = authority !== '' && { ca: readFileSync(authority) };
      const admin = new Kafka({ brokers: [bootstrap], ssl, sasl, logLevel: logLevel.NOTHING }).admin();
      await admin.connect();
      expect(await admin.listTopics().finally(() => admin.disconnect())).toContain(TOPIC);
    });
  });
});
