import { expect, onTestFinished, test } from 'vitest';
import { silentLogger } from '../../../../src/base/logger.ts';
import { askEndOffsets } from '../../../../src/client/cluster/end-offsets.ts';
import { NetworkClient } from '../../../../src/client/connection/network-client.ts';
import { Errors } from '../../../../src/protocol/errors.ts';
import { NodeRuntime } from '../../../../src/runtime/node/node-runtime.ts';
import { TestBroker } from '../../../support/test-broker.ts';
import { runTool } from '../../../support/tool-runner.ts';

test('end offsets and errors come in the order of the question, not grouped by topic', async () => {
  const broker = await TestBroker.start();
  onTestFinished(() => broker.close());
  const options = { clientId: 'test', connectTimeoutMs: 60_000, maxFrameBytes: 1 << 20 };
  const client = new NetworkClient(new NodeRuntime(), silentLogger, options);
  onTestFinished(() => client.close());
  await runTool(['topic', 'create', 'orders', '-p', '1', '-b', broker.bootstrap]);
  await runTool(['produce', 'orders', 'tea', 'cake', '-b', broker.bootstrap]);
  const partitions = [
    { topic: 'orders', partition: 1 },
    { topic: 'missing', partition: 0 },
    { topic: 'orders', partition: 0 },
  ];
  const unknown = { errorCode: Errors.UNKNOWN_TOPIC_OR_PARTITION, offset: -1 };
  expect(await askEndOffsets(client, { host: '127.0.0.1', port: broker.port }, partitions, 60_000)).toEqual([
    unknown,
    unknown,
    { errorCode: Errors.NONE, offset: 2 },
  ]);
});
