import { once } from 'node:events';
import { connect as connectTcp } from 'node:net';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { FaultNetwork } from '../../../../src/programs/local-cluster/fault-network.ts';
import { NodeRuntime } from '../../../../src/common/runtime/node/node-runtime.ts';
import type { Socket } from '../../../../src/common/runtime/runtime.ts';
import { until } from '../../../support/runner/until.ts';

const PATIENCE = { timeout: 120_000, interval: 1 };

const HOST = '127.0.0.1';
const runtime = new NodeRuntime();
let network: FaultNetwork;
let port: number;
let sockets: Peer[];

beforeEach(async () => {
  network = new FaultNetwork(runtime, HOST);
  port = await network.reserve(2);
  sockets = [];
});

afterEach(async () => {
  for (const socket of sockets) socket.socket.destroy();
  await network.close();
});

/** One end of a connection and what has come in. */
class Peer {
  readonly socket: Socket;
  text = '';
  closed = false;

  constructor(socket: Socket) {
    this.socket = socket;
    sockets.push(this);
    socket.setHandlers({
      onData: chunk => {
        this.text += chunk.toString();
      },
      onDrain() {},
      onClose: () => {
        this.closed = true;
      },
    });
  }

  say(text: string): void {
    this.socket.write([Buffer.from(text)]);
  }
}

/** Node 2 listens; gives the ends that it accepts. */
async function listen(): Promise<Peer[]> {
  const accepted: Peer[] = [];
  await network
    .viewOf(2)
    .listen({ host: HOST, port, backlog: 10 }, socket => accepted.push(new Peer(socket)));
  return accepted;
}

async function connect(from: number, timeoutMs = 1000): Promise<Peer> {
  return new Peer(await network.viewOf(from).connect({ host: HOST, port, timeoutMs }));
}

function pause(ms: number): Promise<void> {
  return new Promise(resolve => runtime.timers.after(ms, resolve));
}

describe('the network between nodes', () => {
  test('carries bytes both ways', async () => {
    const accepted = await listen();
    const client = await connect(1);
    client.say('hello');
    await until('the request', () => accepted[0]?.text === 'hello', PATIENCE);
    accepted[0]!.say('good day');
    await until('the answer', () => client.text === 'good day', PATIENCE);
    client.socket.end();
    await until('both ends are closed', () => accepted[0]!.closed && client.closed, PATIENCE);
  });

  test('cuts off who connects before the node has started, and refuses who connects while it is down', async () => {
    const early = await connect(1);
    await until('the early connection is closed', () => early.closed, PATIENCE);
    const view = network.viewOf(2);
    const first = await view.listen({ host: HOST, port, backlog: 10 }, socket => new Peer(socket));
    await connect(1);
    await first.close();
    await expect(connect(1)).rejects.toMatchObject({ code: 'ECONNREFUSED' });
    const accepted = await listen();
    await connect(1);
    await until('a connection', () => accepted.length === 1, PATIENCE);
  });

  test('refuses a port of another node', async () => {
    const listening = network.viewOf(3).listen({ host: HOST, port, backlog: 10 }, () => {});
    await expect(listening).rejects.toThrow(
      `port ${port} is not one of those that the cluster keeps for node 3`,
    );
  });

  test('withholds what nodes send while they are parted, and delivers it in order when they are not', async () => {
    const accepted = await listen();
    const [client, other] = [await connect(1), await connect(3)];
    client.say('a');
    other.say('x');
    await until('both texts', () => accepted.map(({ text }) => text).join() === 'a,x', PATIENCE);
    network.partition(1, 2);
    client.say('b');
    client.say('c');
    accepted[0]!.say('to 1');
    other.say('y');
    accepted[1]!.say('to 3');
    await until(
      'the texts of the open links',
      () => other.text === 'to 3' && accepted[1]!.text === 'xy',
      PATIENCE,
    );
    await pause(30);
    expect([accepted[0]!.text, client.text]).toEqual(['a', '']);
    expect(client.socket.bufferedBytes).toBe(2);
    network.heal();
    await until('the held texts', () => accepted[0]!.text === 'abc' && client.text === 'to 1', PATIENCE);
  });

  // Only Linux has 127.0.0.2 without further setup.
  test.runIf(process.platform === 'linux')(
    'does not take a client for a parted node whose connection elsewhere has the same local port',
    async () => {
      const accepted = await listen();
      const elsewhere = await network.reserve(3);
      await network
        .viewOf(3)
        .listen({ host: HOST, port: elsewhere, backlog: 10 }, socket => new Peer(socket));
      const ofNode = new Peer(
        await network.viewOf(1).connect({ host: HOST, port: elsewhere, timeoutMs: 1000 }),
      );
      network.partition(1, 2);
      // The system gives one local port to connections with different ends. A test can only ask for it on another address.
      const client = connectTcp({
        host: HOST,
        port,
        localAddress: '127.0.0.2',
        localPort: ofNode.socket.localPort,
      });
      await until('a connection', () => accepted.length === 1, PATIENCE);
      accepted[0]!.say('answer');
      expect(accepted[0]!.socket.bufferedBytes).toBe(0);
      expect(String(await once(client, 'data'))).toBe('answer');
      client.destroy();
    },
  );

  test('does not let one side of a partition notice that the other has gone', async () => {
    const accepted = await listen();
    const client = await connect(1);
    client.say('a');
    await until('the first text', () => accepted[0]?.text === 'a', PATIENCE);
    network.partition(1, 2);
    client.say('never sent');
    client.socket.destroy();
    await until('the client is closed', () => client.closed, PATIENCE);
    await pause(30);
    expect(accepted[0]!.closed).toBe(false);
    network.heal();
    await until('the server is closed', () => accepted[0]!.closed, PATIENCE);
    expect(accepted[0]!.text).toBe('a');
  });

  test('lets no connection through a partition: it times out, or opens when that heals in time', async () => {
    const accepted = await listen();
    network.partition(1, 2);
    await expect(connect(1, 20)).rejects.toMatchObject({ code: 'ETIMEDOUT' });
    const opening = connect(1, 10_000);
    await pause(20);
    expect(accepted).toEqual([]);
    network.heal();
    await opening;
    await until('a connection', () => accepted.length === 1, PATIENCE);
  });

  test('delays every byte and keeps the order', async () => {
    const accepted = await listen();
    const client = await connect(1);
    network.delay(40);
    const start = runtime.clock.monotonicMs();
    client.say('a');
    client.say('b');
    network.delay(0);
    client.say('c');
    expect(accepted[0]?.text ?? '').toBe('');
    await until('the whole text', () => accepted[0]?.text === 'abc', PATIENCE);
    expect(runtime.clock.monotonicMs() - start).toBeGreaterThanOrEqual(39);
  });
});
