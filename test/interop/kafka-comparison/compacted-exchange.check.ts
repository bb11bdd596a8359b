import { createHash } from 'node:crypto';
import { readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { createTopic } from '../../support/clients/client-records.ts';
import type { BrokerProcess } from '../../support/processes/broker-process.ts';
import { launchOf, NEIGHBOURS, targetName, temporaryFolder } from '../../support/processes/broker-target.ts';
import { ClusterProcess } from '../../support/processes/cluster-process.ts';
import { deleteRecords } from '../../support/wire/delete-records.ts';
import {
  lastValues,
  type ReadRecord,
  readTopic,
  type WrittenRecord,
  writeTopic,
} from '../../support/clients/kcat-records.ts';
import { activeSegmentStart, cleanedUpTo, segmentFiles } from '../../support/logs/log-directory-files.ts';
import { until } from '../../support/runner/until.ts';
import { allFiles, complaintsIn, dump } from './dump-log-segments.ts';

const CODECS = ['none', 'gzip', 'snappy', 'lz4', 'zstd'];
const KEYS = 300;
const RECORDS_PER_CODEC = 2_000;
/** Base64 of it is a value: what compresses well would fill no segment. */
const VALUE_BYTES = 600;
const SEGMENT_BYTES = '1048576';
const PATIENCE = { timeout: 120_000, interval: 100 };

/** Compacted; compacted and deleted from by retention; deleted from by retention and DeleteRecords. */
const TOPICS = ['kept', 'both', 'cut'] as const;
const CUT_AT = 700;
const DAY_MS = '86400000';

const TOPIC_CONFIGS: Readonly<Record<(typeof TOPICS)[number], Readonly<Record<string, string>>>> = {
  kept: { 'cleanup.policy': 'compact' },
  both: { 'cleanup.policy': 'compact,delete', 'retention.bytes': '400000' },
  cut: { 'cleanup.policy': 'delete', 'retention.bytes': '2097152' },
};

/** What both brokers are told, so that all is done soon. */
const PROPERTIES = {
  'offsets.topic.num.partitions': '1',
  'log.cleaner.backoff.ms': '200',
  'log.cleaner.dedupe.buffer.size': '8388608',
  'log.retention.check.interval.ms': '500',
  'log.initial.task.delay.ms': '500',
};

/** Records for one turn, the same each time: a third of the keys' last records are tombstones. */
function historyOf(turn: string): WrittenRecord[] {
  return Array.from({ length: RECORDS_PER_CODEC * CODECS.length }, (_, index) => {
    const key = `key-${(index * 7919) % KEYS}`;
    if (index % 3 === 0) return { key, value: null };
    // A hash function that gives as many bytes as one wants.
    const bytes = createHash('shake256', { outputLength: VALUE_BYTES })
      .update(`${turn}-${index}`)
      .digest('base64');
    return { key, value: `${turn}-${index}-${bytes}` };
  });
}

async function fill(broker: BrokerProcess, topic: string, history: readonly WrittenRecord[]): Promise<void> {
  for (const [index, codec] of CODECS.entries()) {
    const part = history.slice(index * RECORDS_PER_CODEC, (index + 1) * RECORDS_PER_CODEC);
    const headers = [`codec=${codec}`, 'empty='];
    await writeTopic(broker.bootstrap, topic, part, { codec, headers, partition: 0 });
  }
}

/** Whether the cleaner has come to the active segment, or retention has deleted all before it. */
function isClean({ dataDirectory }: BrokerProcess, topic: string): boolean {
  const end = activeSegmentStart(dataDirectory, topic, 0);
  const isAlone = segmentFiles(dataDirectory, topic, 0).length === 1;
  return end > 0 && (isAlone || cleanedUpTo(dataDirectory, topic, 0) >= end);
}

async function untilClean(broker: BrokerProcess): Promise<void> {
  for (const topic of ['kept', 'both']) {
    await until(`${topic} is compacted by ${broker.name}`, () => isClean(broker, topic), PATIENCE);
  }
}

type Contents = Map<string, ReadRecord[]>;

async function readAll({ bootstrap }: BrokerProcess): Promise<Contents> {
  const found: Contents = new Map();
  for (const topic of TOPICS) found.set(topic, await readTopic(bootstrap, topic));
  return found;
}

/** Whether retention has nothing to delete: without its first segment the log would be shorter than it may be. */
function isRetained({ dataDirectory }: BrokerProcess, topic: (typeof TOPICS)[number]): boolean {
  const [, ...others] = segmentFiles(dataDirectory, topic, 0);
  const sizes = others.map(
    // One that was there a moment ago may be deleted by now.
    name => statSync(join(dataDirectory, `${topic}-0`, name), { throwIfNoEntry: false })?.size ?? 0,
  );
  const limit = Number(TOPIC_CONFIGS[topic]['retention.bytes'] ?? Number.POSITIVE_INFINITY);
  return others.length === 0 || sizes.reduce((sum, size) => sum + size, 0) < limit;
}

/** What is there when compaction and retention have done their work. */
async function settled(broker: BrokerProcess): Promise<Contents> {
  for (const topic of TOPICS)
    await until(`${topic} is as short as it may be`, () => isRetained(broker, topic), PATIENCE);
  return readAll(broker);
}

function expectCompacted(contents: Contents, history: readonly WrittenRecord[]): void {
  const kept = contents.get('kept') ?? [];
  expect(lastValues(kept)).toEqual(lastValues(history));
  expect(kept.length).toBeLessThan(history.length / 2);
  expect(kept.length).toBeGreaterThan(lastValues(history).size);
  const offsets = kept.map(({ offset }) => offset);
  expect(offsets).toEqual([...new Set(offsets)].sort((a, b) => a - b));
}

/**
 * A batch that compaction left without records keeps its last timestamp, and may have an entry in the time index: the tool
 * finds a mismatch with the time of no record, -1. It says so of what Apache Kafka has compacted too.
 */
function withoutEmptied(text: string): string {
  return text.replaceAll(
    /^Found timestamp mismatch in :.*\n(\s+Index timestamp: \d+, log timestamp: -1\n)+/gm,
    '',
  );
}

/** Everything that the tool has to say of the logs and indexes of the topics, of a broker that does not run. */
async function expectNoComplaints({ dataDirectory }: BrokerProcess): Promise<void> {
  const files = TOPICS.flatMap(topic => allFiles(join(dataDirectory, `${topic}-0`)));
  const logs = files.filter(path => path.endsWith('.log'));
  const others = files.filter(path => /\.(index|timeindex|snapshot)$/.test(path));
  const text = await dump(logs, '--deep-iteration', '--print-data-log');
  expect(complaintsIn(text)).toEqual([]);
  expect(text.match(/^\| offset: /gm)?.length).toBeGreaterThan(100);
  expect(complaintsIn(withoutEmptied(await dump(others)))).toEqual([]);
  const indexes = others.filter(path => !path.endsWith('.snapshot'));
  expect(complaintsIn(withoutEmptied(await dump(indexes, '--verify-index-only')))).toEqual([]);
}

/** Warnings of either broker that it did not believe what it found of compacted logs. */
function doubts({ logFile }: BrokerProcess): string[] {
  const pattern = /(reset|invalid|corrupt|recover|not compacted|uncleanable|fail).*\b(kept|both|cut)-0/i;
  return readFileSync(logFile, 'utf8')
    .split('\n')
    .filter(line => pattern.test(line));
}

const [newest, before] = NEIGHBOURS;

/** The first broker has the directory again at the end, so that each pair goes both ways. */
describe.each([
  { first: targetName(), second: newest.neighbour, release: newest.release },
  { first: before.neighbour, second: targetName(), release: before.release },
])('a directory that $first has compacted and deleted from', ({ first, second, release }) => {
  test(`has the same contents for ${second}, whose cleaner goes on where the other one was`, async () => {
    const folder = temporaryFolder('compacted-exchange');
    const options = { workDirectory: folder.path, properties: PROPERTIES };
    const broker = await ClusterProcess.createSingle(await launchOf(first, release), options);
    try {
      await broker.start();
      for (const topic of TOPICS) {
        const usual = {
          'segment.bytes': SEGMENT_BYTES,
          'min.cleanable.dirty.ratio': '0.01',
          'delete.retention.ms': DAY_MS,
          'file.delete.delay.ms': '200',
        };
        await createTopic(broker.bootstrap, topic, 1, { ...usual, ...TOPIC_CONFIGS[topic] });
      }
      const history = historyOf('first');
      for (const topic of TOPICS) await fill(broker, topic, history);
      await untilClean(broker);
      await deleteRecords(broker.port, 'cut', 0, history.length - CUT_AT);
      const written = await settled(broker);
      expectCompacted(written, history);
      expect(written.get('cut')?.[0]?.offset).toBe(history.length - CUT_AT);
      const upTo = cleanedUpTo(broker.dataDirectory, 'kept', 0);
      await broker.stop();
      await expectNoComplaints(broker);

      broker.switchTo(await launchOf(second));
      await broker.start();
      expect(await readAll(broker)).toEqual(written);
      expect(cleanedUpTo(broker.dataDirectory, 'kept', 0)).toBe(upTo);
      const more = historyOf('second');
      for (const topic of TOPICS) await fill(broker, topic, more);
      await untilClean(broker);
      const grown = await settled(broker);
      expectCompacted(grown, [...history, ...more]);
      expect(cleanedUpTo(broker.dataDirectory, 'kept', 0)).toBeGreaterThan(upTo);
      expect(doubts(broker)).toEqual([]);
      await broker.stop();
      await expectNoComplaints(broker);

      broker.switchTo(await launchOf(first));
      await broker.start();
      expect(await readAll(broker)).toEqual(grown);
      expect(doubts(broker)).toEqual([]);
      expect(segmentFiles(broker.dataDirectory, 'cut', 0)[0]).not.toBe('00000000000000000000.log');
    } finally {
      await broker.dispose();
      folder.remove();
    }
  });
});
