import { afterEach, expect, onTestFinished, test } from 'vitest';
import { type Cluster, type ClusterOptions, createCluster } from '../../../../src/cluster/create-cluster.ts';
import { reassign } from '../../../../src/common/client/admin/reassignments.ts';
import { parseConnectionSecurity } from '../../../../src/common/client/connection/connection-security.ts';
import { ProducerTransaction } from '../../../../src/common/client/producer/producer-transaction.ts';
import { Errors } from '../../../../src/common/protocol/errors.ts';
import { NodeRuntime } from '../../../../src/common/runtime/node/node-runtime.ts';
import {
  BAD_ORDER,
  batchOf,
  CHECKS_BYTES,
  framed,
  SchemaClient,
  versionOf,
} from '../../../support/schemas/schema-records.ts';

/* Three brokers. Broker 1 leads `_schemas`, and broker 2 the topic `orders`. */

const { NONE, INVALID_RECORD, NOT_ENOUGH_REPLICAS, OUT_OF_ORDER_SEQUENCE_NUMBER } = Errors;

const PROPERTIES = { 'min.insync.replicas': 1, 'healing.handover.enable': false };

let cluster: Cluster;
let admin: SchemaClient;

async function start(schemasReplicas: readonly number[], options: ClusterOptions = {}): Promise<void> {
  cluster = await createCluster({ brokers: 3, controllers: 1, properties: PROPERTIES, ...options });
  const settings = new Map(Object.entries(cluster.clientSettings().java));
  const security = parseConnectionSecurity(new NodeRuntime(), settings, { name: 'settings', directory: '/' });
  if (!security.ok) throw new Error(security.problem);
  admin = new SchemaClient(cluster.brokers.slice(1), security.value);
  await admin.createSchemasTopic(schemasReplicas);
  await admin.createTopic('orders', CHECKS_BYTES, [2, 3]);
  await admin.register(versionOf('orders-value', 1));
  expect(await retried([framed(1)])).toBe(NONE);
}

afterEach(async () => {
  admin?.close();
  await cluster?.close();
});

const send = (...batch: Parameters<typeof batchOf>) =>
  admin.produce(cluster.brokers[1]!, 'orders', batchOf(...batch));

/** The first answer that is not retriable. */
async function retried(...batch: Parameters<typeof batchOf>): Promise<number> {
  let errorCode: number = NOT_ENOUGH_REPLICAS;
  await expect
    .poll(async () => ({ errorCode } = await send(...batch)).errorCode)
    .not.toBe(NOT_ENOUGH_REPLICAS);
  return errorCode;
}

const registerNext = (id: number) => admin.register(versionOf('orders-value', id, { version: id }));
const inSequence = (baseSequence: number, producerId = 900) => ({
  producerId,
  producerEpoch: 0,
  baseSequence,
});

test('a broker that is behind waits for a new schema, and later requests stay behind the waiting one', async () => {
  await start([1]);
  cluster.partition(1, 2);
  await registerNext(2);
  const answers = Promise.all([2, 1, 1].map((id, sequence) => send([framed(id)], inSequence(sequence))));
  await admin.client.pause(300);
  cluster.heal();
  expect((await answers).map(({ errorCode, baseOffset }) => [errorCode, baseOffset])).toEqual([
    [NONE, 1],
    [NONE, 2],
    [NONE, 3],
  ]);
});

test('a broker that stays behind answers a retriable error, and no batch overtakes the first of a producer', async () => {
  await start([1]);
  cluster.partition(1, 2);
  await registerNext(2);
  const pipeline = async () => {
    const answers = await Promise.all(
      [2, 1, 1].map((id, sequence) => send([framed(id)], inSequence(sequence))),
    );
    return answers.map(({ errorCode }) => errorCode);
  };
  expect(await pipeline()).toEqual([
    NOT_ENOUGH_REPLICAS,
    OUT_OF_ORDER_SEQUENCE_NUMBER,
    OUT_OF_ORDER_SEQUENCE_NUMBER,
  ]);
  cluster.heal();
  await expect.poll(pipeline).toEqual([NONE, NONE, NONE]);
  expect((await send([framed(1)])).baseOffset).toBe(4);
});

test('while the only replica of _schemas is dead, known schemas are taken and nothing is refused on a guess', async () => {
  await start([1]);
  await cluster.brokers[0]!.kill();
  expect((await send([framed(1)])).errorCode).toBe(NONE);
  expect((await send([framed(2)])).errorCode).toBe(NOT_ENOUGH_REPLICAS);
  await cluster.brokers[0]!.restart();
  expect(await retried([framed(2)])).toBe(INVALID_RECORD);
});

test('after the leader of _schemas has died, a broker reads from the next one, by TLS and with its login', async () => {
  await start([1, 3], { security: true });
  await cluster.inSync();
  await cluster.brokers[0]!.kill();
  await registerNext(2);
  expect(await retried([framed(2)])).toBe(NONE);
  expect(await retried([framed(3)])).toBe(INVALID_RECORD);
});

test('a broker with old metadata does not believe the former leader of _schemas', async () => {
  await start([1, 3], { properties: { ...PROPERTIES, 'broker.session.timeout.ms': 100_000 } });
  await cluster.inSync();
  cluster.partition([1, 2], [3, ...cluster.controllers]);
  const informed = new SchemaClient(cluster.brokers.slice(2));
  onTestFinished(() => informed.close());
  await reassign(informed.client, [{ topic: '_schemas', partition: 0, replicas: [3] }]);
  await expect.poll(async () => (await informed.leaderOf('_schemas')).port).toBe(cluster.brokers[2]!.port);
  await informed.register(versionOf('orders-value', 2, { version: 2 }));
  expect((await send([framed(2)])).errorCode).toBe(NOT_ENOUGH_REPLICAS);
});

test('a producer whose first batch is invalid may go on with the next sequence', async () => {
  await start([1]);
  expect((await send([framed(1, BAD_ORDER)], inSequence(0))).errorCode).toBe(INVALID_RECORD);
  expect(await send([framed(1)], inSequence(1))).toMatchObject({ errorCode: NONE, baseOffset: 1 });
});

test('an idempotent and a transactional producer go on after a bad batch, and followers copy all', async () => {
  await start([1]);
  const values = [framed(1), framed(1, BAD_ORDER), framed(1)];
  const answers = await Promise.all(values.map((value, sequence) => send([value], inSequence(sequence))));
  expect(answers.map(({ errorCode }) => errorCode)).toEqual([
    NONE,
    INVALID_RECORD,
    OUT_OF_ORDER_SEQUENCE_NUMBER,
  ]);
  expect(await send([framed(1)], inSequence(1))).toMatchObject({ errorCode: NONE, baseOffset: 2 });

  const transaction = new ProducerTransaction(admin.client, 'checkout', 'orders');
  const { id: producerId, epoch: producerEpoch } = await transaction.start();
  await transaction.include([0]);
  const inTransaction = (value: Buffer) => {
    const batch = batchOf([value], { producerId, producerEpoch, baseSequence: 0, isTransactional: true });
    return admin.produce(cluster.brokers[1]!, 'orders', batch, { transactionalId: 'checkout' });
  };
  expect((await inTransaction(values[1]!)).errorCode).toBe(INVALID_RECORD);
  expect(await inTransaction(values[0]!)).toMatchObject({ errorCode: NONE, baseOffset: 3 });
  await transaction.commit();

  // A follower takes records that the topic would refuse now.
  await cluster.brokers[2]!.stop();
  await admin.configure('orders', { 'value.schema.bytes.validation': null });
  await expect.poll(async () => (await send([BAD_ORDER])).errorCode).toBe(NONE);
  await admin.configure('orders', CHECKS_BYTES);
  await cluster.brokers[2]!.restart();
  await cluster.inSync();
});
