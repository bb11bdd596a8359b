import { readFileSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import {
  BROKER_KEYS,
  brokerKeyFallbacks,
  isSensitiveBrokerKey,
  recognizeBrokerKey,
} from '../../../../../src/common/config/keys/broker-keys.ts';
import { parseConfigValue } from '../../../../../src/common/config/values/config-value.ts';
import { DYNAMIC_BROKER_KEYS } from '../../../../../src/common/config/dynamic/dynamic-broker-keys.ts';
import type { KeyDefinition } from '../../../../../src/common/config/keys/key-definition.ts';
import { TOPIC_KEYS } from '../../../../../src/common/config/keys/topic-keys.ts';
import { GROUP_RESOURCE_KEYS } from '../../../../../src/common/config/keys/resource-keys.ts';
import { AUTHORIZER_KEYS, OWN_KEYS } from '../../../../support/config/own-keys.ts';

/** Rows of a table printed from the definitions of Apache Kafka 4.4.0. */
function reference(name: string): Map<string, string[]> {
  const text = readFileSync(new URL(`../reference/${name}`, import.meta.url), 'utf8');
  const rows = text
    .trimEnd()
    .split('\n')
    .slice(1)
    .map(line => line.split('\t'));
  return new Map(rows.map(([key, ...rest]) => [key!, rest]));
}

/** A default as the table has it: lists in brackets, an object for "must be given". */
function defaultOf(key: KeyDefinition): string {
  if (key.defaultText === undefined) return '(none)';
  if (key.defaultText === null) return 'null';
  return key.type === 'LIST' ? `[${key.defaultText.split(',').join(', ')}]` : key.defaultText;
}

function cells(type: string, defaultText: string): string[] {
  return [type, defaultText.startsWith('java.lang.Object@') ? '(none)' : defaultText];
}

const OWN_DYNAMIC_KEYS = [
  'log.compressed.batch.validation',
  'log.dirs.min.free.bytes',
  'log.dirs.queue.bytes',
  'backup.restored.from',
  'backup.max.bytes.per.second',
  'odradek.mirror.max.bytes.per.second',
  'backup.replaces',
  'backup.retention.paused',
  'node.drained',
  'node.drained.since.ms',
];

test('the keys of groups are those of Apache Kafka, with its types, and those of key order and back-off', () => {
  const ours = [...GROUP_RESOURCE_KEYS.values()].map(({ name, type }) => [name, [type]]);
  expect(Object.fromEntries(ours)).toEqual({
    ...Object.fromEntries(reference('group-configs.tsv')),
    'share.key.order.enable': ['BOOLEAN'],
    'share.release.backoff.mode': ['STRING'],
    'share.release.backoff.ms': ['INT'],
    'share.release.backoff.max.ms': ['INT'],
  });
});

describe('the keys of the broker', () => {
  const expected = reference('broker-configs.tsv');

  test('are those of Apache Kafka, with its types, defaults and importances', () => {
    const ours = new Map<string, string[]>();
    for (const key of BROKER_KEYS.values()) {
      if (key.internal || [...OWN_KEYS, ...AUTHORIZER_KEYS].includes(key.name)) continue;
      ours.set(key.name, [key.type, defaultOf(key), key.importance]);
    }
    const theirs = new Map(
      [...expected].map(([name, [type, text, importance]]) => [name, [...cells(type!, text!), importance]]),
    );
    expect(Object.fromEntries(ours)).toEqual({
      ...Object.fromEntries(theirs),
      'default.replication.factor': ['INT', '3', 'MEDIUM'],
    });
  });

  test('can be changed in a running broker if Apache Kafka can change them', () => {
    const ours = [...BROKER_KEYS.values(), ...DYNAMIC_BROKER_KEYS.values()]
      .filter(({ name, updateMode }) => updateMode !== 'read-only' && !OWN_DYNAMIC_KEYS.includes(name))
      .filter(({ name }) => !name.startsWith('healing.'))
      .map(({ name, updateMode }) => [name, [updateMode]]);
    expect(Object.fromEntries(ours)).toEqual(Object.fromEntries(reference('dynamic-configs.tsv')));
  });

  test('have each a default that is valid', () => {
    for (const key of BROKER_KEYS.values()) {
      if (key.defaultText === undefined) continue;
      // Kafka allows "no brokers known" as a default though it refuses an empty list in a file.
      expect(parseConfigValue(key, key.defaultText), key.name).toMatchObject({ ok: true });
    }
  });

  test('have each a sentence of documentation, and a reason if they do nothing', () => {
    for (const key of [...BROKER_KEYS.values(), ...TOPIC_KEYS.values()]) {
      expect(key.documentation, key.name).toMatch(/^[A-Z'].{10,}\.$/s);
      if (key.status.kind !== 'supported') expect(key.status.reason, key.name).toMatch(/^[a-z].{10,}[^.]$/);
    }
  });

  test('are found with their neighbours when they are misspelt', () => {
    const nearestOf = (name: string): string | undefined => {
      const recognized = recognizeBrokerKey(name);
      return recognized.kind === 'unknown' ? recognized.nearest : `${name} is known`;
    };
    expect(nearestOf('num.partitons')).toBe('num.partitions');
    expect(nearestOf('log.retention.hour')).toBe('log.retention.hours');
    expect(nearestOf('advertised.listner')).toBe('advertised.listeners');
    expect(nearestOf('xyzzy')).toBeUndefined();
    expect(nearestOf('__proto__')).toBeUndefined();
    expect(nearestOf('listener.name.external.ssl.keystore.locaton')).toBe(
      'listener.name.external.ssl.keystore.location',
    );
  });

  test('are recognised for one listener, and as obsolete', () => {
    expect(recognizeBrokerKey('listener.name.internal.ssl.keystore.location')).toMatchObject({
      kind: 'listener',
    });
    expect(recognizeBrokerKey('listener.name.internal.ssl.provider')).toMatchObject({
      kind: 'other',
      status: { kind: 'no-effect' },
    });
    for (const name of [
      'scram-sha-256.sasl.jaas.config',
      'plain.connections.max.reauth.ms',
      'sasl.enabled.mechanisms',
    ]) {
      expect(recognizeBrokerKey(`listener.name.external.${name}`)).toMatchObject({ kind: 'listener' });
    }
    expect(recognizeBrokerKey('listener.name.external.sasl.jaas.config')).toMatchObject({
      status: { kind: 'no-effect' },
    });
    expect(recognizeBrokerKey('listener.name.external.connections.max.idle.ms')).toMatchObject({
      status: { kind: 'no-effect' },
    });
    expect(recognizeBrokerKey('listener.name.external.max.connections')).toMatchObject({ kind: 'listener' });
    for (const name of ['zookeeper.connect', 'broker.id.generation.enable', 'log.message.format.version']) {
      expect(recognizeBrokerKey(name)).toMatchObject({ status: { kind: 'no-effect' } });
    }
  });

  test('hide passwords, and keys that nobody knows', () => {
    expect(isSensitiveBrokerKey('ssl.keystore.password')).toBe(true);
    expect(isSensitiveBrokerKey('listener.name.a.ssl.keystore.password')).toBe(true);
    expect(isSensitiveBrokerKey('listener.name.a.plain.sasl.jaas.config')).toBe(true);
    expect(isSensitiveBrokerKey('my.plugin.token')).toBe(true);
    expect(isSensitiveBrokerKey('listener.name.a.ssl.keystore.location')).toBe(false);
    expect(isSensitiveBrokerKey('num.partitions')).toBe(false);
  });

  test('that stand for one thing in several units are joined', () => {
    expect(brokerKeyFallbacks('log.retention.ms').map(each => each.key)).toEqual([
      'log.retention.ms',
      'log.retention.minutes',
      'log.retention.hours',
    ]);
    expect(brokerKeyFallbacks('num.partitions')).toEqual([{ key: 'num.partitions', factor: 1 }]);
  });
});

describe('the keys of topics', () => {
  test("are mirrored, except for those of replication, the tier, the disks and the cluster's state", () => {
    const isLocal = (name: string): boolean =>
      /^(min\.insync|unclean|leader|follower|remote|local|flush|file|preallocate|backup|odradek|internal)\b/.test(
        name,
      );
    const wrong = [...TOPIC_KEYS.values()].filter(({ name, isMirrored }) => isMirrored && isLocal(name));
    expect(wrong.map(({ name }) => name)).toEqual([]);
    const ofKafka = [...TOPIC_KEYS.values()].filter(
      ({ name, isOdradekOnly }) => !isOdradekOnly && !isLocal(name),
    );
    expect(ofKafka.filter(key => !key.isMirrored).map(({ name }) => name)).toEqual([]);
  });

  test('are those of Apache Kafka, with its types and defaults, unless they have isOdradekOnly', () => {
    const shared = [...TOPIC_KEYS.values()].filter(key => !key.isOdradekOnly);
    const ours = new Map(shared.map(key => [key.name, [key.type, defaultOf(key)]]));
    const theirs = new Map(
      [...reference('topic-configs.tsv')].map(([name, [type, text]]) => [name, cells(type!, text!)]),
    );
    expect(Object.fromEntries(ours)).toEqual(Object.fromEntries(theirs));
  });
});
