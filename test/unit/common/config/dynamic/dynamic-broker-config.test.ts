import { describe, expect, test } from 'vitest';
import { DynamicBrokerConfig } from '../../../../../src/common/config/dynamic/dynamic-broker-config.ts';
import type { KafkaConfig } from '../../../../../src/common/config/kafka-config.ts';
import { brokerConfig } from '../../../../support/config/broker-config.ts';
import { MINIMAL_LINES, machineWith, readConfig } from '../../../../support/config/config-of-text.ts';

const NONE: ReadonlyMap<string, string> = new Map();
const set = (values: Record<string, string>): Map<string, string> => new Map(Object.entries(values));

describe('the configuration of a running broker', () => {
  test('has the value of the narrower place, and goes back to the wider one when that is removed', () => {
    const config = new DynamicBrokerConfig(
      brokerConfig('log.retention.hours=1\nlog.segment.bytes=2000000\n'),
    );
    const retention = (): number => config.current.effectiveNumber('log.retention.ms');
    expect(retention()).toBe(3_600_000);
    config.update(set({ 'log.retention.ms': '5000', 'log.segment.bytes': '3000000' }), NONE);
    expect(retention()).toBe(5000);
    config.update(
      set({ 'log.retention.ms': '5000', 'log.segment.bytes': '3000000' }),
      set({ 'log.retention.ms': '7000' }),
    );
    expect(retention()).toBe(7000);
    expect(config.current.int('log.segment.bytes')).toBe(3_000_000);
    config.update(NONE, set({ 'log.retention.ms': '7000' }));
    expect(config.current.int('log.segment.bytes')).toBe(2_000_000);
    config.update(NONE, NONE);
    expect(retention()).toBe(3_600_000);
    expect(config.current.unchecked.layers('log.retention.ms').map(layer => layer.source.kind)).toEqual([
      'default',
    ]);
  });

  test('reports no private key that was set in place of a path', () => {
    const name = 'listener.name.plaintext.ssl.keystore.location';
    const pasted = set({ [name]: '-----BEGIN PRIVATE KEY-----\nabcd\n-----END PRIVATE KEY-----' });
    const changes = new DynamicBrokerConfig(brokerConfig()).update(NONE, pasted);
    expect(changes).toEqual([{ name, from: null, to: '(hidden)' }]);
  });

  test('tells those who hold on to a value, once for each change, with what was before', () => {
    const config = new DynamicBrokerConfig(brokerConfig());
    const heard: [number | undefined, number][] = [];
    config.subscribe((now, before) =>
      heard.push([before?.int('max.connections.per.ip'), now.int('max.connections.per.ip')]),
    );
    expect(config.update(set({ 'max.connections.per.ip': '3' }), NONE)).toEqual([
      { name: 'max.connections.per.ip', from: '2147483647', to: '3' },
    ]);
    // The same value of another place changes nothing for anybody.
    expect(config.update(NONE, set({ 'max.connections.per.ip': '3' }))).toEqual([]);
    expect(config.current.unchecked.source('max.connections.per.ip').kind).toBe('dynamic-broker');
    config.update(NONE, NONE);
    expect(heard).toEqual([
      [undefined, 2147483647],
      [2147483647, 3],
      [3, 2147483647],
    ]);
  });

  test('gives topics without values of their own one configuration, made anew only when it changes', () => {
    const config = new DynamicBrokerConfig(brokerConfig());
    const before = config.logConfig(NONE);
    expect(config.logConfig(NONE)).toBe(before);
    config.update(set({ 'log.retention.ms': '5000' }), NONE);
    expect(config.logConfig(NONE).retentionMs).toBe(5000);
    expect(config.logConfig(set({ 'retention.ms': '9' })).retentionMs).toBe(9);
    expect(config.logConfig(set({ 'retention.bytes': '9' })).retentionMs).toBe(5000);
  });

  test('has limits of one listener, stronger than those of all', () => {
    const config = new DynamicBrokerConfig(brokerConfig('listener.name.plaintext.max.connections=9\n'));
    config.update(set({ 'max.connections': '20' }), set({ 'listener.name.plaintext.max.connections': '5' }));
    expect(config.current.listenerInt('PLAINTEXT', 'max.connections')).toBe(5);
    config.update(set({ 'max.connections': '20' }), NONE);
    expect(config.current.listenerInt('PLAINTEXT', 'max.connections')).toBe(9);
    expect(config.current.listenerInt('CONTROLLER', 'max.connections')).toBe(20);
  });

  test('passes over what a running broker does not change, and what does not parse', () => {
    const config = new DynamicBrokerConfig(brokerConfig());
    const listeners = config.current.brokerListeners;
    const changes = config.update(
      NONE,
      set({
        listeners: 'PLAINTEXT://:1',
        'num.partitions': '9',
        'log.segment.bytes': 'x',
        'no.such.key': '1',
      }),
    );
    expect(changes).toEqual([]);
    expect(config.current.brokerListeners).toEqual(listeners);
    expect(config.current.int('num.partitions')).toBe(1);
  });

  test('has the directories that get no new partitions, of those that there are', () => {
    const config = new DynamicBrokerConfig(brokerConfig('log.dirs=/a,/b\n'));
    expect(config.current.cordonedLogDirs).toEqual([]);
    config.update(NONE, set({ 'cordoned.log.dirs': '/b,/gone' }));
    expect(config.current.cordonedLogDirs).toEqual(['/b']);
    config.update(NONE, set({ 'cordoned.log.dirs': '*' }));
    expect(config.current.cordonedLogDirs).toEqual(['/a', '/b']);
    config.update(set({ 'cordoned.log.dirs': '/a' }), NONE);
    config.update(NONE, NONE);
    expect(config.current.cordonedLogDirs).toEqual([]);
  });

  test('leaves out only the value that contradicts the rest', () => {
    const config = new DynamicBrokerConfig(brokerConfig());
    config.update(set({ 'log.retention.ms': '5000', 'max.connections.per.ip': '0' }), NONE);
    expect(config.logConfig(NONE)).toMatchObject({ retentionMs: 5000, unreadableKeys: [] });
    expect(config.current.int('max.connections.per.ip')).toBe(2147483647);
    expect([...config.current.unreadable.keys()]).toEqual(['max.connections.per.ip']);
  });

  test('keeps values that need each other beside a bad one, in any order', () => {
    const pair = [
      ['max.connections.per.ip', '0'],
      ['max.connections.per.ip.overrides', '10.0.0.1:5'],
    ] as const;
    for (const values of [pair, pair.toReversed()]) {
      const config = new DynamicBrokerConfig(brokerConfig());
      config.update(new Map([...values, ['log.roll.ms', '0']]), NONE);
      expect([...config.current.unreadable.keys()]).toEqual(['log.roll.ms']);
      expect(config.logConfig(NONE).retentionMs).toBe(604_800_000);
    }
  });

  test.each([
    ['log.retention.ms', '0', 'retention.ms', '5'],
    ['log.retention.bytes', '1G', 'retention.bytes', '5'],
    ['log.cleanup.policy', 'archive', 'cleanup.policy', 'delete'],
    ['log.cleaner.delete.retention.ms', '', 'delete.retention.ms', '5'],
    ['log.cleaner.min.compaction.lag.ms', '1h', 'min.compaction.lag.ms', '5'],
  ])('deletes nothing from the topics that inherit %s=%s', (key, value, topicKey, ownValue) => {
    const config = new DynamicBrokerConfig(brokerConfig('log.retention.bytes=9\n'));
    expect(config.logConfig(NONE).unreadableKeys).toEqual([]);
    config.update(set({ [key]: value }), NONE);
    expect(config.logConfig(NONE)).toMatchObject({
      retentionMs: -1,
      retentionBytes: -1,
      unreadableKeys: [topicKey],
    });
    expect(config.logConfig(set({ [topicKey]: ownValue })).unreadableKeys).toEqual([]);
    // A stronger value hides the bad one.
    config.update(set({ [key]: value }), set({ [key]: ownValue }));
    expect(config.logConfig(NONE).unreadableKeys).toEqual([]);
  });

  test('reads what Apache Kafka accepts for brokers', () => {
    const config = new DynamicBrokerConfig(brokerConfig());
    config.update(set({ 'log.retention.ms': '-2', 'log.segment.bytes': '1000' }), NONE);
    expect(config.logConfig(NONE)).toMatchObject({ retentionMs: -1, segmentBytes: 1000, unreadableKeys: [] });
  });

  test('keeps a key for a part that there is not, and does not show a secret', () => {
    const config = new DynamicBrokerConfig(brokerConfig());
    const name = 'listener.name.plaintext.ssl.keystore.password';
    expect(config.update(NONE, set({ [name]: 'hunter2' }))).toEqual([{ name, from: null, to: null }]);
    expect(config.current.unchecked.text(name)).toBe('hunter2');
    const rate = 'leader.replication.throttled.rate';
    expect(config.update(set({ [rate]: '5' }), set({ [name]: 'hunter2' }))).toEqual([
      { name: rate, from: null, to: '5' },
    ]);
  });
});

describe('a reference in a dynamic value', () => {
  const JAAS = 'listener.name.plaintext.plain.sasl.jaas.config';
  const LOGIN = 'org.apache.kafka.common.security.plain.PlainLoginModule required user_a="hunter2";';
  const machine = machineWith({ '/secrets/a': `jaas=${LOGIN}`, '/etc/b': `jaas=${LOGIN}` }, { JAAS: LOGIN });
  const reference = (inner: string): string => `\${${inner}}`;

  function resolved(lines: string, key: string, inner: string): KafkaConfig {
    const config = new DynamicBrokerConfig(readConfig(MINIMAL_LINES + lines, machine).config!);
    // Providers that are set in the same way count for nothing.
    config.update(set({ 'config.providers': 'file,env' }), set({ [key]: reference(inner) }));
    return config.current;
  }

  test.each([
    ['config.providers=file', 'file:/secrets/a:jaas'],
    ['config.providers=env', 'env:JAAS'],
    ['config.providers=f\nconfig.providers.f.class=x.FileConfigProvider', 'f:/etc/b:jaas'],
  ])('is resolved with %j', (lines, inner) => {
    expect(resolved(lines, JAAS, inner).unchecked.text(JAAS)).toBe(LOGIN);
  });

  test.each([
    ['', 'file:/secrets/a:jaas', 'does not name file'],
    ['config.providers=file', 'env:JAAS', 'does not name env'],
    [
      'config.providers=file\nconfig.providers.file.param.allowed.paths=/secrets',
      'file:/secrets/../etc/b:jaas',
      'leaves /etc/b out',
    ],
  ])('is not resolved with %j: %s', (lines, inner, reason) => {
    const config = resolved(lines, JAAS, inner);
    expect(config.unchecked.text(JAAS)).toBeNull();
    expect(config.unreadable.get(JAAS)).toContain(reason);
  });

  test.each(['max.connections', 'max.connections.per.ip.overrides'])(
    'does not disclose a file through %s',
    key => {
      const reason = resolved('config.providers=file', key, 'file:/secrets/a:jaas').unreadable.get(key);
      expect(reason).toBe('the reference leads to a value that this key cannot have');
    },
  );
});
