import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, test } from 'vitest';
import { INCREMENTAL_ALTER_CONFIGS } from '../../../src/common/protocol/messages/44-incremental-alter-configs.ts';
import { ALTER_CLIENT_QUOTAS } from '../../../src/common/protocol/messages/49-alter-client-quotas.ts';
import { createTopic } from '../../support/clients/client-records.ts';
import type { BrokerProcess } from '../../support/processes/broker-process.ts';
import { deleteRecords } from '../../support/wire/delete-records.ts';
import { writeTopic } from '../../support/clients/kcat-records.ts';
import { activeSegmentStart, cleanedUpTo } from '../../support/logs/log-directory-files.ts';
import { GATE_RELEASES, LAST_RELEASE } from '../../support/checkout/released-odradek.ts';
import { WireClient } from '../../support/wire/wire-client.ts';
import { type BrokerView, viewOf } from '../../support/stored-data/broker-view.ts';
import { fillBroker } from '../../support/stored-data/fill-broker.ts';
import { WireProducer } from '../../support/wire/wire-producer.ts';
import { onSameDirectory } from '../../support/stored-data/same-directory.ts';

/* The records, transactions, offsets and settings that a release stored open whole with this version. */

const CODECS = ['none', 'gzip', 'snappy', 'lz4', 'zstd'] as const;
const SEGMENT_BYTES = `${1024 * 1024}`;
const PATIENCE_MS = 90_000;
const TEST_MS = 300_000;
const PROPERTIES = {
  'offsets.topic.num.partitions': '4',
  'transaction.state.log.num.partitions': '4',
  'log.cleaner.backoff.ms': '100',
  'log.initial.task.delay.ms': '500',
};

/** Some 800 KB of records whose values differ, and compress well. */
function records(label: string, count = 900) {
  return Array.from({ length: count }, (_, index) => ({
    key: `key-${index % 40}`,
    value: `${label}-${index}-${'.'.repeat(2 * index)}`,
  }));
}

/** Waits until the cleaner has nothing left to do: what readers see changes with each of its turns. */
async function allCleaned(dataDirectory: string): Promise<void> {
  const cleaned = () => cleanedUpTo(dataDirectory, 'compacted', 0);
  const wanted = () => activeSegmentStart(dataDirectory, 'compacted', 0);
  for (const deadline = performance.now() + PATIENCE_MS; cleaned() < wanted(); await sleep(100)) {
    if (performance.now() > deadline)
      throw new Error(`'compacted' is clean up to ${cleaned()} of ${wanted()}`);
  }
}

/** The part of a fill that today's programs and the release's protocol have in common. */
async function fill(broker: BrokerProcess): Promise<{ open: WireProducer; idempotent: WireProducer }> {
  const { bootstrap, port, dataDirectory } = broker;
  await fillBroker(broker, 'first', 6);
  for (const codec of CODECS) {
    await createTopic(bootstrap, `codec-${codec}`, 2, { 'segment.bytes': SEGMENT_BYTES });
    await writeTopic(bootstrap, `codec-${codec}`, records(codec), { codec, headers: [`codec=${codec}`] });
  }
  const compacted = { 'cleanup.policy': 'compact', 'min.cleanable.dirty.ratio': '0.01' };
  await createTopic(bootstrap, 'compacted', 1, { ...compacted, 'segment.bytes': SEGMENT_BYTES });
  for (let turn = 0; turn < 4; turn++) await writeTopic(bootstrap, 'compacted', records(`turn-${turn}`));
  await allCleaned(dataDirectory);
  await deleteRecords(port, 'codec-gzip', 0, 100);
  await configure(port);
  return transact(broker);
}

/** A committed, an aborted and an open transaction, in both versions of the protocol, and an idempotent producer. */
async function transact({ bootstrap, port }: BrokerProcess) {
  await createTopic(bootstrap, 'ledger', 2);
  const [first, second] = [1, 2].map(version => `teller-${version}`);
  const old = await WireProducer.open(port, first!);
  const current = await WireProducer.open(port, second!, { transactionVersion: 2 });
  for (const committed of [true, false, true]) {
    await old.addPartitions('ledger', 0, 1);
    for (const partition of [0, 1]) await old.produce('ledger', partition);
    await old.end(committed);
    for (const partition of [0, 1]) await current.produce('ledger', partition);
    await current.end(committed);
  }
  old.close();
  current.close();
  const idempotent = await WireProducer.open(port, null);
  await idempotent.produce('ledger', 0, { gzip: true });
  const open = await WireProducer.open(port, 'open');
  await open.addPartitions('ledger', 0, 1);
  await open.produce('ledger', 1);
  return { open, idempotent };
}

/** Quotas of each kind of entity, and values for a topic, a broker and all brokers. */
async function configure(port: number): Promise<void> {
  const client = await WireClient.open(port, { patienceMs: PATIENCE_MS });
  const quota = (entityType: string, entityName: string | null, key: string, value: number) => ({
    entity: [{ entityType, entityName }],
    ops: [{ key, value, remove: false }],
  });
  const entries = [
    quota('user', 'alice', 'producer_byte_rate', 1e9),
    quota('user', null, 'request_percentage', 1e6),
    quota('client-id', 'rep\u00f6rt', 'consumer_byte_rate', 2e9),
    quota('ip', '127.0.0.9', 'connection_creation_rate', 1000),
  ];
  const quotas = { entries, validateOnly: false };
  const altered = await client.send(ALTER_CLIENT_QUOTAS, 1, quotas);
  const value = (resourceType: number, resourceName: string, name: string, text: string) => ({
    resourceType,
    resourceName,
    configs: [{ name, configOperation: 0, value: text }],
  });
  const resources = [
    value(2, 'codec-lz4', 'retention.ms', '99999999'),
    value(4, '1', 'log.cleaner.threads', '2'),
    value(4, '', 'message.max.bytes', '2000000'),
  ];
  const configs = { resources, validateOnly: false };
  const set = await client.send(INCREMENTAL_ALTER_CONFIGS, 1, configs);
  client.close();
  const codes = [...altered.entries, ...set.responses].map(({ errorCode }) => errorCode);
  expect(codes).toEqual(codes.map(() => 0));
}

/** A view proves something only if everything was stored that it shows. */
function expectFilled(view: BrokerView): void {
  for (const codec of CODECS) expect(view.committed[`codec-${codec}`]!.length).toBeGreaterThan(700);
  expect(view.committed['compacted']!.length).toBeLessThan(1800);
  expect(view.committed['ledger']).toHaveLength(3 * (2 * 2 * 2) + 3);
  expect(view.uncommitted['ledger']).toHaveLength(3 * (3 * 2 * 2) + 3 + 3);
  expect(view.quotas).toHaveLength(4);
  expect(view.configs).toContain('codec-lz4 retention.ms=99999999');
  expect(view.transactions).toHaveLength(3);
  expect(view.groups.length).toBeGreaterThan(2);
  expect(view.producers.length).toBeGreaterThan(10);
}

describe.each(GATE_RELEASES)('a directory that release $commit has written', ({ commit }) => {
  test.each(['stop', 'kill'] as const)(
    'is the same for this version after %s, which goes on with it',
    async end => {
      const { released: before, current: after } = await onSameDirectory(commit, { properties: PROPERTIES });
      await before.start();
      const { open, idempotent } = await fill(before);
      const written = await viewOf(before);
      expectFilled(written);
      await before[end]();

      await after.start();
      expect(await viewOf(after)).toEqual(written);

      // The open transaction ends, and sequences go on where they were.
      await open.reconnect(after.port);
      await open.produce('ledger', 0);
      await open.end(true);
      await idempotent.reconnect(after.port);
      await idempotent.produce('ledger', 0);
      open.close();
      idempotent.close();
      await writeTopic(after.bootstrap, 'compacted', records('later'));
      await allCleaned(after.dataDirectory);
      const grown = await viewOf(after);
      expect(grown.committed['ledger']).toHaveLength(written.committed['ledger']!.length + 3 * 3);
      await after[end]();
      await after.start();
      expect(await viewOf(after)).toEqual(grown);

      if (end === 'kill' || commit !== LAST_RELEASE) return;
      // A rollback: the release goes on with what this version has written.
      await after[end]();
      await before.start();
      expect(await viewOf(before)).toEqual(grown);
    },
    TEST_MS,
  );
});
