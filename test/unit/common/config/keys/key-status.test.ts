import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { modernGroupConfigOf } from '../../../../../src/broker/coordinator/group/modern/modern-group-config.ts';
import { shareDeliveryConfig } from '../../../../../src/broker/share-delivery/delivery-config.ts';
import { BROKER_KEYS, brokerKeyFallbacks } from '../../../../../src/common/config/keys/broker-keys.ts';
import { STORE_KEYS } from '../../../../../src/common/config/keys/store-keys.ts';
import { TOPIC_KEYS } from '../../../../../src/common/config/keys/topic-keys.ts';
import { projectRoot } from '../../../../support/checkout/project.ts';

const sources = join(projectRoot, 'src');

function textOf(directory: string): string {
  return readdirSync(directory, { withFileTypes: true })
    .map(entry => {
      const path = join(directory, entry.name);
      if (!entry.isDirectory()) return readFileSync(path, 'utf8');
      // There every key is named.
      return path === join(sources, 'common/config') ? '' : textOf(path);
    })
    .join('\n');
}

/** The keys that some part of the broker asks for by name, or that give the values of topics. */
function usedKeys(): Set<string> {
  const text =
    textOf(sources) +
    [
      'kafka-config.ts',
      'topic/topic-config.ts',
      'properties/config-references.ts',
      'login/sasl-config.ts',
      'login/oauth-config.ts',
      'login/kerberos-config.ts',
      'tier/tier-config.ts',
    ]
      .map(name => readFileSync(join(sources, 'common/config', name), 'utf8'))
      .join('\n');
  const quoted = new Set([...text.matchAll(/'([a-z]+(?:\.[a-z]+)*)'/g)].map(match => match[1]!));
  for (const { inherits } of TOPIC_KEYS.values()) {
    if (inherits !== undefined) for (const { key } of brokerKeyFallbacks(inherits.name)) quoted.add(key);
  }
  // These functions put the names of their keys together.
  const recording = { int: (key: string) => quoted.add(key).size, string: (key: string) => key };
  for (const type of ['consumer', 'share', 'streams'] as const) modernGroupConfigOf(recording as never, type);
  const bounded = ['record.lock.duration.ms', 'delivery.count.limit', 'partition.max.record.locks'];
  for (const own of [[], bounded])
    shareDeliveryConfig(recording, new Map(own.map(key => [`share.${key}`, '1'])), false);
  return quoted;
}

test('a key that counts as supported is used by some part of the broker', () => {
  const used = usedKeys();
  const unused = [...BROKER_KEYS.values()].filter(
    key => key.status.kind === 'supported' && !used.has(key.name),
  );
  expect(unused.map(key => key.name)).toEqual([]);
});

test('a key of the store that counts as supported is read', () => {
  const text = ['tier/tier-config.ts', 'tier/s3-config.ts']
    .map(name => readFileSync(join(sources, 'common/config', name), 'utf8'))
    .join();
  const unread = STORE_KEYS.filter(
    ({ name, status }) => status.kind === 'supported' && !text.includes(`'${name}'`),
  );
  expect(unread.map(key => key.name)).toEqual([]);
});
