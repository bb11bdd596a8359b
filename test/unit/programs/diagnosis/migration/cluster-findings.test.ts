import { describe, expect, test } from 'vitest';
import { OWN_TOPIC_KEY_NAMES, TOPIC_KEYS } from '../../../../../src/common/config/keys/topic-keys.ts';
import { configFindings } from '../../../../../src/programs/diagnosis/migration/broker-findings.ts';
import { changingDefaults } from '../../../../../src/programs/diagnosis/migration/own-defaults.ts';
import {
  featureFindings,
  topicFindings,
} from '../../../../../src/programs/diagnosis/migration/cluster-findings.ts';
import type { MigrationFinding } from '../../../../../src/programs/diagnosis/migration/finding.ts';

const lines = (findings: readonly MigrationFinding[]): string[] =>
  findings.map(({ result, detail }) => `${result}: ${detail}`);

describe('the configuration of a running broker', () => {
  const SECURED = {
    'process.roles': 'broker',
    'node.id': '1',
    listeners: 'INSIDE://:9092,CORP://:9094',
    'listener.security.protocol.map': 'INSIDE:PLAINTEXT,CORP:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT',
    'inter.broker.listener.name': 'INSIDE',
    'controller.listener.names': 'CONTROLLER',
    'controller.quorum.voters': '9@controller:9093',
    'sasl.enabled.mechanisms': 'PLAIN',
    'listener.name.corp.plain.sasl.jaas.config': null,
  };
  const judge = (more: Record<string, string | null>): string[] =>
    lines(
      configFindings(
        Object.entries({ ...SECURED, ...more }).map(([name, value]) => ({
          name,
          isSensitive: value === null,
          readOnly: true,
          layers: [{ source: 'start', value }],
        })),
      ),
    );

  test('names the defaults that will change, and not a key that is set or a value that the cluster keeps', () => {
    const keys = (...given: string[]) =>
      changingDefaults(
        given.map(name => ({
          name,
          isSensitive: false,
          readOnly: true,
          layers: [{ source: 'start', value: '2' }],
        })),
      ).flatMap(({ names }) => names);
    expect(keys()).toEqual(expect.arrayContaining(['default.replication.factor', 'log.durability']));
    expect([keys(), keys('log.retention.ms')].map(each => each.includes('log.retention.hours'))).toEqual([
      true,
      false,
    ]);
    expect(keys()).not.toContain('min.insync.replicas');
    expect(keys('default.replication.factor')).not.toContain('default.replication.factor');
  });

  test('passes although its secrets are hidden, and lists keys without effect', () => {
    expect(judge({ 'num.io.threads': '16' })).toEqual([
      expect.stringMatching(/^ok/),
      'warning: these keys will have no effect: num.io.threads',
    ]);
  });

  test('shows Java plug-ins and a rule of Kerberos that it cannot read in one run', () => {
    const found = judge({
      'sasl.enabled.mechanisms': 'PLAIN,GSSAPI',
      'sasl.kerberos.principal.to.local.rules': 'RULE:[1:$1]s/(?=a)//',
      'authorizer.class.name': 'org.apache.ranger.RangerKafkaAuthorizer',
      'principal.builder.class': 'com.example.Builder',
    });
    expect(found.sort()).toEqual([
      expect.stringMatching(/^blocker: authorizer\.class\.name .*Ranger/),
      expect.stringMatching(/^blocker: principal\.builder\.class .*com\.example\.Builder/),
      expect.stringMatching(/^blocker: sasl\.kerberos\.principal\.to\.local\.rules has the rule/),
    ]);
  });

  test.each([
    ['authorizer.class.name', 'authorizer.module'],
    ['principal.builder.class', 'principal.module'],
    ['listener.name.corp.plain.sasl.server.callback.handler.class', 'password.module'],
    ['create.topic.policy.class.name', 'create.topic.policy'],
  ])('points from the class in %s to %s', (key, module) => {
    const entries = Object.entries({ ...SECURED, [key]: 'com.example.Own' }).map(([name, value]) => ({
      name,
      isSensitive: value === null,
      readOnly: true,
      layers: [{ source: 'start' as const, value }],
    }));
    expect(configFindings(entries)).toMatchObject([
      { result: 'blocker', names: [key], advice: expect.stringContaining(`write a module for ${module} (`) },
    ]);
  });

  test("passes Strimzi's classes, although their options are hidden", () => {
    const strimzi = 'io.strimzi.kafka.oauth.server';
    const found = judge({
      'principal.builder.class': `${strimzi}.OAuthKafkaPrincipalBuilder`,
      'listener.name.corp.sasl.enabled.mechanisms': 'OAUTHBEARER,PLAIN',
      'listener.name.corp.oauthbearer.sasl.jaas.config': null,
      'listener.name.corp.oauthbearer.sasl.server.callback.handler.class': `${strimzi}.JaasServerOauthValidatorCallbackHandler`,
    });
    expect(found).toEqual([expect.stringMatching(/^ok/)]);
  });

  test('accepts a listener with Kerberos, whose JAAS entry it cannot see', () => {
    expect(judge({ 'sasl.enabled.mechanisms': 'GSSAPI' })).toEqual([expect.stringMatching(/^ok: /)]);
  });

  test('blocks while a migration from ZooKeeper runs', () => {
    expect(judge({ 'zookeeper.metadata.migration.enable': 'true' })[0]).toMatch(/^blocker: .*not finalized/);
  });
});

test.each([
  [{ 'metadata.version': 7 }, /^ok: .*3\.3-IV3/],
  [{ 'metadata.version': 33, 'share.version': 2, 'kraft.version': 1 }, /^ok: .*4\.4-IV2/],
  [{}, /^blocker: .*ZooKeeper/],
  [{ 'metadata.version': 5 }, /^blocker: metadata\.version is at level 5/],
  [{ 'metadata.version': 999 }, /^blocker: metadata\.version is at level 999/],
  [{ 'confluent.metadata.version': 121 }, /^blocker: confluent.* does not know this feature/],
])('the feature levels %j', (levels, expected) => {
  expect(lines(featureFindings(new Map(Object.entries(levels))))).toEqual([expect.stringMatching(expected)]);
});

test('values without effect are warnings that name their topics', () => {
  const settings = new Map([
    [
      'plain',
      new Map([
        ['remote.storage.enable', 'false'],
        ['segment.bytes', '100'],
      ]),
    ],
    ['archive', new Map([['remote.storage.enable', 'true']])],
    [
      'old',
      new Map([
        ['message.format.version', '2.8'],
        ['cleanup.policy', 'shred'],
      ]),
    ],
  ]);
  expect(topicFindings(settings)).toMatchObject([
    { result: 'warning', detail: 'message.format.version is kept, and has no effect: old' },
    {
      result: 'warning',
      names: ['old'],
      detail: expect.stringMatching(/^cleanup\.policy .*no record expires/),
    },
  ]);
});

test.each([...OWN_TOPIC_KEY_NAMES])(
  'warns of topics that use %s, and not of those with its default',
  name => {
    const { type, defaultText } = TOPIC_KEYS.get(name)!;
    const settings = new Map([
      ['changed', new Map([[name, type === 'BOOLEAN' ? `${defaultText === 'false'}` : '17']])],
      ['usual', new Map([[name, defaultText!]])],
    ]);
    expect(
      topicFindings(settings).filter(({ advice }) => advice?.includes('goes back to Apache Kafka')),
    ).toMatchObject([{ result: 'warning', names: ['changed'] }]);
  },
);

test('warns of topics with a delay, which Apache Kafka does not keep', () => {
  const settings = new Map([
    ['retries', new Map([['delivery.delay.ms', '5000']])],
    ['clicks', new Map([['delivery.delay.ms', '0']])],
  ]);
  expect(topicFindings(settings)).toMatchObject([
    { result: 'warning', names: ['retries'], detail: expect.stringContaining('delivers them at once') },
  ]);
});

test('warns of topics that demand valid records, which Apache Kafka does not check', () => {
  const settings = new Map([
    ['orders', new Map([['confluent.key.schema.validation', 'true']])],
    ['clicks', new Map([['value.schema.bytes.validation', 'false']])],
  ]);
  expect(topicFindings(settings)).toMatchObject([
    { result: 'warning', names: ['orders'], detail: expect.stringContaining('Apache Kafka checks none') },
  ]);
});
