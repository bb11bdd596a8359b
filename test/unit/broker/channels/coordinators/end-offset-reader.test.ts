import { expect, onTestFinished, test } from 'vitest';
import { silentLogger } from '../../../../../src/common/base/logger.ts';
import { NetworkClient } from '../../../../../src/common/client/connection/network-client.ts';
import { Errors } from '../../../../../src/common/protocol/errors.ts';
import { NodeRuntime } from '../../../../../src/common/runtime/node/node-runtime.ts';
import { EndOffsetReader } from '../../../../../src/broker/channels/coordinators/end-offset-reader.ts';
import { TestBroker } from '../../../../support/in-process/test-broker.ts';
import { runTool } from '../../../../support/commands/tool-runner.ts';
import { channelOf, imageOf } from '../leader/fake-leaders.ts';

test('end offsets and errors come in the order of the question, not grouped by topic', async () => {
  const broker = await TestBroker.start();
  onTestFinished(() => broker.close());
  const options = { clientId: 'test', connectTimeoutMs: 60_000, maxFrameBytes: 1 << 20 };
  const runtime = new NodeRuntime();
  const client = new NetworkClient(runtime, silentLogger, options);
  const listeners = new Map([['INTERNAL', { host: '127.0.0.1', port: broker.port }]]);
  const image = { ...imageOf(() => 2), cluster: { broker: () => ({ listeners }) } };
  const reader = new EndOffsetReader(channelOf(runtime.timers, image as never, client), undefined as never);
  onTestFinished(() => reader.close());
  await runTool(['topic', 'create', 'orders', '-p', '1', '-b', broker.bootstrap]);
  await runTool(['produce', 'orders', 'tea', 'cake', '-b', broker.bootstrap]);
  const partitions = [
    { topic: 'orders', partition: 1 },
    { topic: 'missing', partition: 0 },
    { topic: 'orders', partition: 0 },
  ];
  const unknown = { errorCode: Errors.UNKNOWN_TOPIC_OR_PARTITION, offset: -1 };
  expect(await reader.read(partitions)).toEqual([unknown, unknown, { errorCode: Errors.NONE, offset: 2 }]);
  expect(await reader.readStarts(partitions)).toEqual([
    unknown,
    unknown,
    { errorCode: Errors.NONE, offset: 0 },
  ]);
});
