import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { whyTopic } from '../../../src/programs/diagnosis/why/why-topic.ts';
import { type StartedTarget, startTarget } from '../../support/processes/broker-target.ts';
import { fetchPython, NEWEST_JAVA_CLIENT, runJava } from '../../support/clients/client-tools.ts';
import { projectRoot } from '../../support/checkout/project.ts';
import { startCommand } from '../../support/processes/run-command.ts';
import {
  BAD_ORDER,
  CHECKS_BYTES,
  framed,
  SchemaClient,
  versionOf,
} from '../../support/schemas/schema-records.ts';

/* What the users of real producers see when a topic refuses their records. */

const GOOD = framed(1).toString('hex');
const BAD = framed(1, BAD_ORDER).toString('hex');

let target: StartedTarget;
let admin: SchemaClient;

beforeAll(async () => {
  target = await startTarget('valid-records', {}, 'odradek');
  admin = new SchemaClient([{ host: '127.0.0.1', port: target.broker.port }]);
});

afterAll(async () => {
  admin?.close();
  await target?.dispose();
});

async function startLibrdkafka(topic: string, values: readonly string[]) {
  const script = join(projectRoot, 'test/interop/clients/python/valid_records.py');
  const { child, result } = startCommand(await fetchPython(), [
    script,
    target.broker.bootstrap,
    topic,
    ...values,
  ]);
  return { child, results: result.then(({ stdout }) => stdout.trim().split('\n')) };
}

async function librdkafka(topic: string, values: readonly string[]): Promise<string[]> {
  return (await startLibrdkafka(topic, values)).results;
}

async function topicOfOrders(name: string, schemaType = 'AVRO', schema?: string): Promise<void> {
  await admin.createTopic(name, CHECKS_BYTES);
  await admin.register(versionOf(`${name}-value`, schema ? 2 : 1, { schemaType, ...(schema && { schema }) }));
}

test('librdkafka retries its first batch until the schemas can be read, and keeps the order', async () => {
  await admin.createTopic('early', CHECKS_BYTES);
  const { child, results } = await startLibrdkafka('early', [GOOD, GOOD, GOOD]);
  await expect
    .poll(async () => (await whyTopic(admin.client, 'early')).answers.join())
    .toMatch(/could not be checked.*there is no topic _schemas/);
  // A retry between these two steps would rightly be refused for its unknown schema.
  child.kill('SIGSTOP');
  await admin.createSchemasTopic();
  await admin.register(versionOf('early-value', 1));
  child.kill('SIGCONT');
  expect(await results).toEqual(['offset 0', 'offset 1', 'offset 2']);
});

test('librdkafka goes on after bad batches, also if the first is bad, and `why` has the field', async () => {
  await topicOfOrders('rd');
  const results = await librdkafka('rd', [BAD, GOOD, GOOD, BAD, GOOD]);
  expect(results).toEqual(['INVALID_RECORD', 'offset 0', 'offset 1', 'INVALID_RECORD', 'offset 2']);
  expect((await whyTopic(admin.client, 'rd')).answers.at(-1)).toMatch(
    /value\.sku is cut off.*client rdkafka/,
  );
});

test("JSON is checked in the broker's workers", async () => {
  await topicOfOrders('json', 'JSON', '{"properties":{"sku":{"pattern":"^A"}}}');
  const values = ['{"sku":"A1"}', '{"sku":"B1"}'].map(text => framed(2, text).toString('hex'));
  expect(await librdkafka('json', values)).toEqual(['offset 0', 'INVALID_RECORD']);
});

test.each([
  ['an idempotent', '-'],
  ['a transactional', 'checkout'],
])('%s producer of Java shows the field of the bad record, and goes on', async (_, transactionalId) => {
  const topic = `java${transactionalId}`;
  await topicOfOrders(topic);
  const args = [target.broker.bootstrap, topic, transactionalId, `${GOOD},${BAD}`, GOOD];
  const { stdout } = await runJava('valid-records', NEWEST_JAVA_CLIENT, args, { timeoutMs: 240_000 });
  expect(stdout.trim().split('\n')).toEqual([
    expect.stringMatching(/^KafkaException: .*part of a batch/),
    'InvalidRecordException: with schema 1, value.sku is cut off',
    // The marker of the aborted transaction takes an offset.
    transactionalId === '-' ? 'offset 0' : 'offset 1',
  ]);
});
