import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { MemoryLogger } from '../../../../src/common/base/logger.ts';
import { Errors } from '../../../../src/common/protocol/errors.ts';
import { PRODUCE } from '../../../../src/common/protocol/messages/00-produce.ts';
import { FETCH, type FetchResponse } from '../../../../src/common/protocol/messages/01-fetch.ts';
import { CREATE_TOPICS } from '../../../../src/common/protocol/messages/19-create-topics.ts';
import { DELETE_TOPICS } from '../../../../src/common/protocol/messages/20-delete-topics.ts';
import { batchesOf } from '../../../../src/common/record/record-batch.ts';
import { RecordBatchBuilder } from '../../../../src/common/record/record-batch-builder.ts';
import { hasNativeBatchCheck } from '../../../../src/common/runtime/node/disk/native-batch-check.ts';
import { NodeDiskFile } from '../../../../src/common/runtime/node/disk/node-disk-file.ts';
import { SimRandom } from '../../../support/runtime/sim-random.ts';
import { TestBroker } from '../../../support/in-process/test-broker.ts';
import { sendOnce, WireClient } from '../../../support/wire/wire-client.ts';

/*
 * Fetch answers are ranges of files, or views of pooled memory, which Produce frames and reads from disk use again. Each
 * round draws readers that share a session, read late or leave, while records are produced, and compares every answer
 * with the log's files.
 */

const SEED = Number(process.env['SEED'] ?? 7);
const ROUNDS = 24;
const KIB = 1024;
/** Together their answers are larger than the buffers of a socket, so that a slow reader keeps memory in use. */
const PARTITIONS = Array.from({ length: 8 }, (_, partition) => partition);
const PARTITION_MAX_BYTES = 1024 * KIB;
const FIRST_BATCHES = 16;
const CONSUMER = -1;
/** Reads up to the end of the log, so its records always pass through memory. */
const DEBUGGING_CONSUMER = -2;

const random = new SimRandom(SEED);
const logger = new MemoryLogger();
const endOffsets = PARTITIONS.map(() => 0);
let broker: TestBroker;
let producer: WireClient;
let checkedBytes = 0;

beforeAll(async () => {
  broker = await TestBroker.start({ logger });
  const topics = ['read', 'other'].map(name => ({
    name,
    numPartitions: PARTITIONS.length,
    replicationFactor: 1,
  }));
  await sendOnce(broker.port, CREATE_TOPICS, 7, { topics, timeoutMs: 30_000 });
  producer = await WireClient.open(broker.port);
  for (let count = 0; count < FIRST_BATCHES; count++) await produce('read', 160 * KIB);
});

afterAll(async () => {
  producer.close();
  await broker.close();
});

/** Appends one batch of one record to each partition, in a request of its own. */
async function produce(name: string, valueBytes: number): Promise<void> {
  for (const index of PARTITIONS) {
    const builder = new RecordBatchBuilder({});
    const value = Buffer.alloc(valueBytes, `${name} ${index} ${random.below(1_000_000)} `);
    builder.append({ timestamp: 1_700_000_000_000, key: null, value, headers: [] });
    const topicData = [{ name, partitionData: [{ index, records: builder.build() }] }];
    const body = { acks: 1, timeoutMs: 30_000, topicData };
    const answer = await producer.send(PRODUCE, 9, body);
    expect(answer.responses[0]!.partitionResponses[0]!.errorCode).toBe(Errors.NONE);
    if (name === 'read') endOffsets[index]!++;
  }
}

function fetchBody(sessionId: number, sessionEpoch: number, offsets: readonly number[]) {
  const partitions = offsets.map((fetchOffset, partition) => {
    return { partition, fetchOffset, partitionMaxBytes: PARTITION_MAX_BYTES };
  });
  const limits = { maxWaitMs: 0, minBytes: 1, maxBytes: PARTITIONS.length * PARTITION_MAX_BYTES };
  return { ...limits, sessionId, sessionEpoch, topics: [{ topic: 'read', partitions }] };
}

function expectBytesOfLog(answer: FetchResponse, offsets: readonly number[], label: string): void {
  // A request of another connection may have overtaken the one with the epoch before it.
  expect([Errors.NONE, Errors.INVALID_FETCH_SESSION_EPOCH], label).toContain(answer.errorCode);
  for (const { partitionIndex, errorCode, records } of answer.responses.flatMap(each => each.partitions)) {
    expect(errorCode, label).toBe(Errors.NONE);
    const file = readFileSync(join(broker.directory, `read-${partitionIndex}`, `${'0'.repeat(20)}.log`));
    const { position } = [...batchesOf(file)][offsets[partitionIndex]!]!;
    const isOfLog = records!.equals(file.subarray(position, position + records!.length));
    expect(isOfLog, `${label}: partition ${partitionIndex} has the bytes of its log`).toBe(true);
    checkedBytes += records!.length;
  }
}

async function playRound(label: string, replicaId: number): Promise<void> {
  const { sessionId } = await sendOnce(broker.port, FETCH, 12, fetchBody(0, 0, endOffsets));
  // The first batches are on disk only. The last ones are in the tail cache, and leave it while they are sent.
  const offsets = endOffsets.map(end =>
    random.below(4) === 0 ? end - 1 - random.below(4) : random.below(4),
  );
  const habits = Array.from({ length: 2 + random.below(2) }, () =>
    random.pick(['quick', 'slow', 'slow', 'leaves']),
  );
  habits[random.below(habits.length)] = 'quick';
  const clients = await Promise.all(habits.map(() => WireClient.open(broker.port)));
  // After one exchange the broker reads from each connection, so that the requests below arrive in one turn.
  for (const client of clients) await client.send(FETCH, 12, fetchBody(0, -1, []));
  const readers = clients.map((client, index) => {
    if (habits[index] !== 'quick') client.socket.pause();
    return {
      client,
      habit: habits[index],
      answer: client.trySend(FETCH, 12, { ...fetchBody(sessionId, index + 1, offsets), replicaId }),
    };
  });
  for (const { client, habit } of readers) if (habit === 'leaves' && random.below(2) === 0) client.close();
  for (const { habit, answer } of readers) if (habit === 'quick') await answer;
  await produce('other', (64 + random.below(900)) * KIB);
  await produce('read', (4 + random.below(200)) * KIB);
  for (const { client, habit, answer } of readers) {
    if (habit !== 'leaves') {
      client.socket.resume();
      expectBytesOfLog((await answer)!, offsets, label);
    }
    client.close();
  }
}

test('every byte of an answer is that of the log, with slow readers, shared sessions and closed connections', async () => {
  for (let round = 0; round < ROUNDS; round++) {
    await playRound(`seed ${SEED}, round ${round}`, round % 3 === 0 ? CONSUMER : DEBUGGING_CONSUMER);
  }
  expect(checkedBytes).toBeGreaterThan(ROUNDS * PARTITION_MAX_BYTES);
  expect(logger.messages('error')).toEqual([]);
});

/** Fetches the oldest records of a partition, and tells whether any of them went from the file to the socket. */
async function isSentFromFiles(version: number, replicaId: number): Promise<boolean> {
  const send = vi.spyOn(NodeDiskFile.prototype, 'sendCached');
  try {
    const answer = await sendOnce(broker.port, FETCH, version, { ...fetchBody(0, -1, [0]), replicaId });
    expect(answer.responses[0]!.partitions[0]!.records!.length).toBeGreaterThan(PARTITION_MAX_BYTES / 2);
    return send.mock.results.some(({ value }) => value > 0);
  } finally {
    send.mockRestore();
  }
}

/** The broker copies for a while after a slow write. */
async function untilConsumersGetFiles(): Promise<void> {
  await expect
    .poll(() => isSentFromFiles(12, CONSUMER))
    .toBe(process.platform === 'linux' && hasNativeBatchCheck);
}

test('a consumer gets records without a copy on Linux with the addon', untilConsumersGetFiles);

test.each([
  { name: 'a consumer of an old format', version: 3, replicaId: CONSUMER },
  { name: 'a reader up to the log end', version: 12, replicaId: DEBUGGING_CONSUMER },
])('$name gets a copy of the records', async ({ version, replicaId }) => {
  await untilConsumersGetFiles();
  expect(await isSentFromFiles(version, replicaId)).toBe(false);
});

test('a consumer that reads late gets its answer or a closed connection if its topic is deleted', async () => {
  const offsets = PARTITIONS.map(() => 0);
  const expected = await sendOnce(broker.port, FETCH, 12, fetchBody(0, -1, offsets));
  const client = await WireClient.open(broker.port);
  client.socket.pause();
  const answer = client.trySend(FETCH, 12, fetchBody(0, -1, offsets));
  await expect.poll(() => client.socket.readableLength).toBeGreaterThan(0);
  const deletion = { topicNames: ['read'], timeoutMs: 30_000 };
  await sendOnce(broker.port, DELETE_TOPICS, 5, deletion);
  await expect.poll(() => broker.services.replicaManager.partition('read', 0)).toBeUndefined();
  client.socket.resume();
  const recordsOf = (each: FetchResponse) =>
    Buffer.concat(each.responses[0]!.partitions.map(({ records }) => records!));
  const received = await answer;
  expect(received === undefined ? client.closed : recordsOf(received).equals(recordsOf(expected))).toBe(true);
  client.close();
  await produce('other', KIB);
  expect(logger.messages('error')).toEqual([]);
});
