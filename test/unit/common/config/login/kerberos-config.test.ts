import { describe, expect, test } from 'vitest';
import { inspectKafkaConfig } from '../../../../../src/common/config/loader/config-loader.ts';
import { KerberosRules } from '../../../../../src/common/config/login/kerberos-rules.ts';
import { kerberosUsesOf, parseSaslCredentials } from '../../../../../src/common/config/login/sasl-config.ts';
import { parsePropertiesFile } from '../../../../../src/common/config/properties/properties-file.ts';
import { propertiesOf, snippetWith } from '../../../../support/manual/document-snippets.ts';

const RULES_KEY = 'sasl.kerberos.principal.to.local.rules';
const MANUAL_RULES = propertiesOf(snippetWith('@CORP.EXAMPLE.COM'))[RULES_KEY]!.split(',');
const JAAS_KEY = 'listener.name.clients.gssapi.sasl.jaas.config';
const MODULE = 'com.sun.security.auth.module.Krb5LoginModule required';
const KEYTAB = `${MODULE} useKeyTab=true keyTab="k.keytab" principal="kafka/h@A.COM"`;
const NODE = `process.roles=broker,controller
node.id=1
listeners=CLIENTS://h:9092,C://h:9093
listener.security.protocol.map=CLIENTS:SASL_PLAINTEXT,C:PLAINTEXT
inter.broker.listener.name=CLIENTS
controller.listener.names=C
controller.quorum.voters=1@h:9093
sasl.kerberos.service.name=kafka
${JAAS_KEY}=${KEYTAB};
`;

function inspect(lines: string) {
  const machine = {
    environment: { KAFKA_OPTS: '-Djava.security.krb5.conf=krb5.conf' },
    readFile: () => new Uint8Array(),
    has: () => false,
  };
  const file = parsePropertiesFile('f', Buffer.from(NODE + lines));
  return inspectKafkaConfig({ file, overrides: [], workingDirectory: '/etc', hostName: 'h', machine });
}

describe('a node with Kerberos', () => {
  test('accepts logins and logs in with one key, and with the krb5.conf of KAFKA_OPTS', () => {
    const key = { keytab: '/etc/k.keytab', principal: 'kafka/h@A.COM' };
    expect(kerberosUsesOf(inspect('').config!)).toMatchObject([
      {
        listenerName: 'CLIENTS',
        service: { key, configFile: '/etc/krb5.conf', rulesText: 'DEFAULT' },
        login: { sources: [key], configFile: '/etc/krb5.conf', serviceName: 'kafka' },
      },
    ]);
  });

  test.each([
    [
      `${JAAS_KEY}=${MODULE} useTicketCache=true;`,
      /gssapi.sasl.jaas.config needs the options useKeyTab=true/,
    ],
    [`${JAAS_KEY}=a.PlainLoginModule required;`, /com.sun.security.auth.module.Krb5LoginModule/],
    [`${JAAS_KEY}=${KEYTAB} serviceName=other;`, /^sasl.kerberos.service.name differs from the JAAS option/],
    ['sasl.kerberos.service.name=', /^sasl.kerberos.service.name must be the first part/],
    [
      `${RULES_KEY}=RULE:[1:$1]((a|b).*)`,
      /^sasl.kerberos.principal.to.local.rules has the rule .* no \) inside/,
    ],
    [`listener.name.clients.${RULES_KEY}=RULE:[1:$1]s/(?=a)//`, /^listener.name.clients.* which is refused/],
    [`${RULES_KEY}=RULE:[1:$1]([a-z&&[^b]]+)`, /a character class has \[ or && inside/],
  ])('has one problem with %s', (line, problem) => {
    const problems = inspect(line).problems.map(({ key, message }) => `${key} ${message}`);
    expect(problems).toEqual([expect.stringMatching(problem)]);
  });
});

test('a node without GSSAPI starts whatever the keys of Kerberos hold', () => {
  const { config, problems } = inspect(`listener.security.protocol.map=CLIENTS:PLAINTEXT,C:PLAINTEXT
config.providers=env
config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider
sasl.kerberos.service.name=\${env:UNSET}
listener.name.clients.${RULES_KEY}=
${RULES_KEY}=nonsense`);
  expect(problems).toEqual([]);
  expect(kerberosUsesOf(config!)).toEqual([]);
});

describe('a client with Kerberos', () => {
  const parse = (jaas: string | undefined) =>
    parseSaslCredentials('GSSAPI', jaas, new Map(), path => `/in/${path}`);

  test('tries its ticket cache before its keytab', () => {
    const sources = [{ cache: 'FILE:/in/cache', principal: 'kafka/h@A.COM' }, { keytab: '/in/k.keytab' }];
    expect(parse(`${KEYTAB} useTicketCache=true ticketCache=cache serviceName=k;`)).toMatchObject({
      value: { kerberosLogin: { sources, serviceName: 'k' } },
    });
  });

  test.each([undefined, 'a.PlainLoginModule required username=a password=b;'])(
    'learns that GSSAPI is the default mechanism: %s',
    jaas => {
      expect(parse(jaas)).toMatchObject({
        problem: expect.stringContaining('is the default of sasl.mechanism'),
      });
    },
  );
});

test.each([
  ['kafka/h1@A.COM', { value: 'kafka' }],
  ['ALICE@CORP.EXAMPLE.COM', { value: 'alice' }],
  ['alice@a.com', { problem: 'no rule applies' }],
  ['alice@CORP.EXAMPLE.COM.EVIL', { problem: 'no rule applies' }],
  ['@A.COM', { problem: "rule 2 gives '', which is empty or has / or @" }],
  ['a/b/c@A.COM', { ok: false }],
  ['al\\@x.org@A.COM', { ok: false }],
])('the rules of the manual map %s to %o', (principal, expected) => {
  const rules = KerberosRules.parse(MANUAL_RULES);
  expect(rules.ok && rules.value.userOf(principal, 'A.COM')).toMatchObject(expected);
});
