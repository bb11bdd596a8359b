import { randomBytes } from 'node:crypto';
import { expect, test } from 'vitest';
import { CompressionType } from '../../../../../src/common/compression/compression-type.ts';
import { SCAN_BATCHES_TASK } from '../../../../../src/broker/log/append/batch-offloader.ts';
import { Errors } from '../../../../../src/common/protocol/errors.ts';
import { ProduceRequest, ProduceResponse } from '../../../../../src/common/protocol/messages/00-produce.ts';
import { CREATE_TOPICS } from '../../../../../src/common/protocol/messages/19-create-topics.ts';
import { RecordBatchBuilder } from '../../../../../src/common/record/record-batch-builder.ts';
import {
  RECORD_COUNT_POSITION,
  LAST_OFFSET_DELTA_POSITION,
  RecordBatch,
} from '../../../../../src/common/record/record-batch.ts';
import { NodeRuntime } from '../../../../../src/common/runtime/node/node-runtime.ts';
import type { Executor } from '../../../../../src/common/runtime/runtime.ts';
import { WORKER_TASKS } from '../../../../../src/broker/server/wiring/worker-tasks.ts';
import { TestBroker } from '../../../../support/in-process/test-broker.ts';
import { builtUrl } from '../../../../support/checkout/built-program.ts';
import { untilPasses } from '../../../../support/runner/until.ts';
import { framed, requestFrame, responseBody } from '../../../../support/wire/frames.ts';
import { WireClient } from '../../../../support/wire/wire-client.ts';

/** A runtime with the real worker threads of the built broker, which records the task of each result. */
async function runtimeWithWorkers(finished: string[]): Promise<NodeRuntime> {
  const built = (path: string) => import(builtUrl(path).href);
  const { NodeExecutor } = await built('common/runtime/node/workers/node-executor.js');
  const workers: Executor = new NodeExecutor(
    (await built('broker/server/wiring/worker-tasks.js')).WORKER_TASKS,
    () => ({ urgent: 1, background: 1 }),
  );
  const executor: Executor = {
    parallelTasks: 16,
    async run(task, input) {
      const output = await workers.run(task, input);
      if (Array.isArray(output) && output.length > 0) finished.push(task);
      return output;
    },
    close: () => workers.close(),
  };
  return Object.assign(new NodeRuntime({ tasks: WORKER_TASKS }), { executor });
}

/** One record from an idempotent producer. */
function batch(compression: CompressionType, baseSequence: number, value: Buffer): Buffer {
  const builder = new RecordBatchBuilder({ compression, producerId: 7, producerEpoch: 0, baseSequence });
  builder.append({ timestamp: Date.now(), key: null, value });
  return builder.build();
}

function withOneRecordMissing(records: Buffer): Buffer {
  records.writeInt32BE(2, RECORD_COUNT_POSITION);
  records.writeInt32BE(1, LAST_OFFSET_DELTA_POSITION);
  new RecordBatch(records).updateCrc();
  return records;
}

test('batches of a producer keep their order when workers check some and the event loop checks the others', async () => {
  const finished: string[] = [];
  const broker = await TestBroker.start({ runtime: await runtimeWithWorkers(finished) });
  const client = await WireClient.open(broker.port);
  const configs = [{ name: 'compression.type', value: 'gzip' }];
  const topics = [{ name: 'orders', numPartitions: 1, replicationFactor: 1, configs }];
  await client.send(CREATE_TOPICS, 7, { topics, timeoutMs: 5000 });
  await untilPasses(() => expect(broker.services.replicaManager.partition('orders', 0)?.isLeader).toBe(true));

  // To compress this value with gzip counts as enough work for a worker, however little load there was before.
  const long = randomBytes(300_000);
  const batches: Buffer[] = [];
  const expected: [errorCode: number, offset: number][] = [];
  for (const [round, codec] of [
    CompressionType.LZ4,
    CompressionType.ZSTD,
    CompressionType.SNAPPY,
  ].entries()) {
    const sequence = 2 * round;
    batches.push(withOneRecordMissing(batch(codec, sequence, long)), batch(codec, sequence, long));
    batches.push(batch(codec, sequence + 1, Buffer.from('short')));
    expected.push([Errors.INVALID_RECORD, -1], [0, sequence], [0, sequence + 1]);
  }
  client.writeBytes(
    ...batches.map((records, id) => {
      const topicData = [{ name: 'orders', partitionData: [{ index: 0, records }] }];
      return requestFrame(ProduceRequest, 9, { acks: -1, timeoutMs: 30_000, topicData }, id);
    }),
  );
  for (const each of expected) {
    const answer = responseBody(ProduceResponse, 9, framed((await client.receive())!));
    const { errorCode, baseOffset } = answer.responses[0]!.partitionResponses[0]!;
    expect([errorCode, baseOffset]).toEqual(each);
  }
  expect(finished).toEqual([SCAN_BATCHES_TASK, SCAN_BATCHES_TASK, SCAN_BATCHES_TASK]);
  client.close();
  await broker.close();
});
