import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { type StartedTarget, startTarget } from '../../support/processes/broker-target.ts';
import { atLeast, type JavaClientVersion, NEWEST_JAVA_CLIENT } from '../../support/clients/client-tools.ts';
import { KafkaToolDriver } from '../../support/kafka-tools/kafka-tool-driver.ts';
import {
  createTopic,
  expectContiguous,
  type PrintedRecord,
  tabbedLines,
} from '../../support/clients/client-records.ts';

const PARTITIONS = 3;
const RECORDS_PER_CODEC = 200;
/** Written by the newest client. One that predates zstd is told so (UNSUPPORTED_COMPRESSION_TYPE): it is left out. */
const NEW_TOPIC = 'new-to-old';
const NEW_CODECS = ['none', 'gzip', 'snappy', 'lz4'];

let target: StartedTarget;
/** Runs the programs of the client that is under test. */
let programs: KafkaToolDriver;

/** Declares the tests of some versions of the Java client against one broker. Call it once in a file. */
export function javaClientSuite(versions: readonly JavaClientVersion[]): void {
  beforeAll(async () => {
    target = await startTarget('java');
    await createTopic(target.broker.bootstrap, NEW_TOPIC, PARTITIONS);
    programs = await KafkaToolDriver.ofClient(NEWEST_JAVA_CLIENT);
    for (const codec of NEW_CODECS)
      await produce(NEWEST_JAVA_CLIENT, NEW_TOPIC, `new-${codec}`, `compression.type=${codec}`);
    await programs.close();
  });

  afterAll(async () => {
    await target?.dispose();
  });

  describe.each(versions)('Java client %s', clientTests);
}

function codecsOf(version: JavaClientVersion): string[] {
  const codecs = ['none', 'gzip', 'snappy', 'lz4'];
  if (atLeast(version, '2.1')) codecs.push('zstd');
  return codecs;
}

async function produce(
  version: JavaClientVersion,
  topic: string,
  label: string,
  ...config: string[]
): Promise<void> {
  const args = [target.broker.bootstrap, topic, `${PARTITIONS}`, `${RECORDS_PER_CODEC}`, label, ...config];
  const stdout = await programs.runProgram('producer', version, args);
  expect(tabbedLines(stdout), `acknowledgements of ${label}`).toHaveLength(RECORDS_PER_CODEC);
}

function parseRecords(lines: readonly string[][]): PrintedRecord[] {
  return lines.map(([, partition, offset, key, value]) => ({
    partition: Number(partition),
    offset: Number(offset),
    key: key ?? '',
    value: value ?? '',
  }));
}

async function consumeInTwoLives(version: JavaClientVersion, topic: string, count: number): Promise<void> {
  const group = `group-${topic}`;
  const args = [target.broker.bootstrap, topic, group, `${count}`];
  const stdout = await programs.runProgram('consumer', version, args);
  const lines = tabbedLines(stdout);
  const inGroup = parseRecords(lines.filter(([life]) => life === '1' || life === '2'));
  const secondLife = lines.filter(([life]) => life === '2');
  expect(secondLife.length, 'records left for the second life').toBeGreaterThan(0);
  expect(inGroup).toHaveLength(count);
  expectContiguous(inGroup);
  const labels = codecsOf(version).map(codec => `${version}-${codec}`);
  const expected = labels.flatMap(label =>
    Array.from({ length: RECORDS_PER_CODEC }, (_, i) => value(label, i)),
  );
  expect(inGroup.map(record => record.value).sort()).toEqual(expected.sort());
  const afterSeek = parseRecords(lines.filter(([life]) => life === 'seek'));
  expect(afterSeek[0]?.offset).toBe(1);
}

function value(label: string, index: number): string {
  return `${label}-${index}-abcdefghijklmnopqrstuvwxyz`;
}

/** Declares the tests of the features that this version has. */
function clientTests(version: JavaClientVersion): void {
  const topic = `java-${version}`;
  const total = codecsOf(version).length * RECORDS_PER_CODEC;

  beforeAll(async () => {
    programs = await KafkaToolDriver.ofClient(version);
    await createTopic(target.broker.bootstrap, topic, PARTITIONS);
  });

  afterAll(async () => {
    await programs.close();
  });

  test('produces with every codec that it knows', async () => {
    for (const codec of codecsOf(version)) {
      await produce(version, topic, `${version}-${codec}`, `compression.type=${codec}`);
    }
  });

  if (atLeast(version, '0.9')) {
    test('consumes in a group and goes on from its commit', async () => {
      await consumeInTwoLives(version, topic, total);
    });
  }

  if (atLeast(version, '0.10.1')) {
    test('finds offsets by beginning, end and time', async () => {
      const lookUp = async (timestamp: number) => {
        const args = [target.broker.bootstrap, topic, `${timestamp}`];
        return tabbedLines(await programs.runProgram('offsets', version, args)).map(line => line.map(Number));
      };
      const early = await lookUp(1);
      expect(early).toHaveLength(PARTITIONS);
      expect(early.reduce((sum, [, , end = 0]) => sum + end, 0)).toBe(total);
      for (const [, beginning, , offset, timestamp = 0] of early) {
        expect(beginning).toBe(0);
        expect(offset).toBe(0);
        expect(timestamp).toBeGreaterThan(Date.now() - 3_600_000);
      }
      for (const [, , , offset] of await lookUp(Date.now() + 3_600_000)) expect(offset).toBe(-1);
    });
  }

  if (atLeast(version, '0.11')) {
    test('produces idempotently', async () => {
      const idempotent = `idempotent-${version}`;
      await createTopic(target.broker.bootstrap, idempotent, PARTITIONS);
      await produce(version, idempotent, 'idempotent', 'enable.idempotence=true', 'batch.size=512');
    });
  }

  if (atLeast(version, '0.11') && !atLeast(version, '4.0')) {
    test('administers topics', async () => {
      const name = `admin-${version}`;
      const stdout = await programs.runProgram('admin-basic', version, [target.broker.bootstrap, name]);
      expect(tabbedLines(stdout)).toEqual([
        ['nodes', '1'],
        ['listed', 'true'],
        ['partitions', '4'],
        ['leaderless', '0'],
        ['retention.ms', '123456'],
        ['cleanup.policy', 'delete'],
        ['retention.ms is default', 'false'],
        ['second creation', 'TopicExistsException'],
        ['listed after deletion', 'false'],
      ]);
    });
  }

  const isOlder = atLeast(version, '0.9') && !atLeast(version, '4.0');
  if (isOlder) {
    test('reads what the newest client wrote with any codec', async () => {
      const count = NEW_CODECS.length * RECORDS_PER_CODEC;
      const args = [target.broker.bootstrap, NEW_TOPIC, `${NEW_TOPIC}-${version}`, `${count}`];
      const lines = tabbedLines(await programs.runProgram('consumer', version, args));
      const read = parseRecords(lines.filter(([life]) => life !== 'seek'));
      expectContiguous(read);
      expect(new Set(read.map(record => record.value)).size).toBe(count);
    });
  }
}
