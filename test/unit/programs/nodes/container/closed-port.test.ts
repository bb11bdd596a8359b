import { expect, onTestFinished, test } from 'vitest';
import { NodeRuntime } from '../../../../../src/common/runtime/node/node-runtime.ts';
import { isAnswering } from '../../../../../src/programs/nodes/container/closed-port.ts';
import { TestBroker } from '../../../../support/in-process/test-broker.ts';

test('a port is open if a controller answers there, and not if a proxy only takes the connection', async () => {
  const runtime = new NodeRuntime();
  const broker = await TestBroker.start();
  onTestFinished(() => broker.close());
  const host = '127.0.0.1';
  const proxy = await runtime.network.listen({ host, port: 0, backlog: 1 }, socket => socket.destroy());
  onTestFinished(() => proxy.close());
  expect(await isAnswering(runtime, { host, port: broker.portOf('CONTROLLER') })).toBe(true);
  expect(await isAnswering(runtime, { host, port: proxy.port })).toBe(false);
});
