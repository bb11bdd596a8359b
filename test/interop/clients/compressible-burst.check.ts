import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { CompressionTypes, Kafka, logLevel, Partitioners } from 'kafkajs';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { type StartedTarget, startTarget, temporaryFolder } from '../../support/processes/broker-target.ts';
import { fetchKcat, NEWEST_JAVA_CLIENT, runJava } from '../../support/clients/client-tools.ts';
import { runCommand } from '../../support/processes/run-command.ts';

const HUGE = 'x'.repeat(20_000_000);
let target: StartedTarget;

beforeAll(async () => {
  const properties = { 'batch.decompressed.max.bytes': String(16 * 1024 * 1024), 'num.partitions': '2' };
  target = await startTarget('compressible-burst', { properties }, 'odradek');
});

afterAll(() => target?.dispose());

test('the Java producer splits a first batch that decompresses too far, keeps the order, and fails one huge record', async () => {
  const { stdout } = await runJava('compressible-burst', NEWEST_JAVA_CLIENT, [
    target.broker.bootstrap,
    'java',
  ]);
  expect(stdout).toBe('500 in order, split: true\nRecordTooLargeException\noffset 500\n');
});

test('librdkafka fails one huge record, and goes on', async () => {
  const kcat = await fetchKcat();
  const topic = ['-b', target.broker.bootstrap, '-t', 'kcat', '-p', '0'];
  const settings = ['-z', 'gzip', '-X', 'enable.idempotence=true', '-X', 'message.max.bytes=30000000'];
  const folder = temporaryFolder('huge-record');
  onTestFinished(() => folder.remove());
  const files = [HUGE, 'small'].map((value, slot) => {
    const path = join(folder.path, String(slot));
    writeFileSync(path, value);
    return path;
  });
  const { stderr } = await runCommand(kcat, ['-P', ...topic, ...settings, ...files], {
    allowedExitCodes: [1],
  });
  expect(stderr).toContain('Message size too large');
  expect((await runCommand(kcat, ['-C', '-e', ...topic])).stdout).toBe('small\n');
});

test('kafkajs fails the batch, and goes on', async () => {
  const kafka = new Kafka({ brokers: [target.broker.bootstrap], logLevel: logLevel.NOTHING });
  const producer = kafka.producer({ idempotent: true, createPartitioner: Partitioners.DefaultPartitioner });
  await producer.connect();
  const send = (...values: string[]) =>
    producer.send({
      topic: 'kafkajs',
      compression: CompressionTypes.GZIP,
      messages: values.map(value => ({ partition: 0, value })),
    });
  await expect(send('small', HUGE)).rejects.toThrow('larger than the max message size');
  expect(await send('small')).toMatchObject([{ baseOffset: '0' }]);
  await producer.disconnect();
});
