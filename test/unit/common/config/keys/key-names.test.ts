import { describe, expect, expectTypeOf, test } from 'vitest';
import { listenerKey, mechanismKey } from '../../../../../src/common/config/keys/broker-keys.ts';
import { STORE_KEYS } from '../../../../../src/common/config/keys/store-keys.ts';
import type { LogConfig } from '../../../../../src/common/config/topic/log-config.ts';
import { PrefixedKeys } from '../../../../../src/common/config/tier/prefixed-keys.ts';
import { topicText } from '../../../../../src/common/config/keys/topic-keys.ts';
import { MINIMAL_LINES, readConfig } from '../../../../support/config/config-of-text.ts';

/* `npm run lint` checks the types in this file: it fails if a line that expects an error compiles. */

const config = readConfig(`${MINIMAL_LINES}listener.name.plaintext.max.connections=7\nplugin.key=x`).config!;
const store = new PrefixedKeys(config, 'rsm.config.', STORE_KEYS);

/** Reads that must not compile. They never run. */
function refusedReads(name: string): void {
  // @ts-expect-error: a misspelt key
  config.int('num.partitons');
  // @ts-expect-error: a misspelt key
  config.isSet('log.dirz');
  // @ts-expect-error: a misspelt key from a template
  config.int('group.share.session.timeouts.ms');
  // @ts-expect-error: a misspelt key of a listener
  config.text('listener.name.plaintext.max.conections');
  // @ts-expect-error: a misspelt key of a listener
  listenerKey('PLAINTEXT', 'max.conections');
  // @ts-expect-error: a misspelt key of the store
  store.string('storage.s3.regoin');
  // @ts-expect-error: a misspelt key of a topic
  topicText(new Map(), 'cleanup.polcy');
  // @ts-expect-error: a topic's key is not the broker's
  config.long('retention.ms');
  // @ts-expect-error: a BOOLEAN
  config.int('auto.create.topics.enable');
  // @ts-expect-error: a LIST
  config.int('listeners');
  // @ts-expect-error: a LONG, from the table of topic keys
  config.int('log.retention.bytes');
  // @ts-expect-error: a PASSWORD
  config.string('ssl.key.password');
  // @ts-expect-error: an INT
  store.boolean('chunk.size');
  // @ts-expect-error: any text
  config.text(name);
}

describe('the name of a key', () => {
  test('does not compile if it is misspelt, or read as another type', () => {
    expectTypeOf(refusedReads).toBeFunction();
  });

  test('is made for a listener and for its mechanism in lower case', () => {
    expect(config.text(listenerKey('PLAINTEXT', 'max.connections'))).toBe('7');
    expect(mechanismKey('SASL', 'PLAIN', 'sasl.jaas.config')).toBe(
      'listener.name.sasl.plain.sasl.jaas.config',
    );
  });

  test('may be any text in an unchecked read', () => {
    expect(['plugin.key', 'num.partitons'].map(name => config.unchecked.text(name))).toEqual(['x', null]);
  });

  test("gives the field of a log's configuration its type", () => {
    expectTypeOf<LogConfig['segmentMs']>().toEqualTypeOf<number>();
    expectTypeOf<LogConfig['remoteCopyDisable']>().toEqualTypeOf<boolean>();
    expectTypeOf<LogConfig['leaderReplicationThrottledReplicas']>().toEqualTypeOf<readonly string[]>();
  });
});
