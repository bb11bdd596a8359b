import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import type { BrokerServices } from '../../../../../src/broker/server/services/broker-services.ts';
import { defineHandler } from '../../../../../src/broker/server/handlers/handler.ts';
import { HandlerTable } from '../../../../../src/broker/server/network/handler-table.ts';
import {
  allowedWaitMs,
  type RequestContext,
} from '../../../../../src/broker/server/network/request-context.ts';
import { RequestRouter } from '../../../../../src/broker/server/network/request-router.ts';
import { SocketServer } from '../../../../../src/broker/server/network/socket-server.ts';
import { LimitedLogger, MemoryLogger } from '../../../../../src/common/base/logger.ts';
import { PRODUCE, ProduceRequest } from '../../../../../src/common/protocol/messages/00-produce.ts';
import { FETCH, FetchRequest } from '../../../../../src/common/protocol/messages/01-fetch.ts';
import { HEARTBEAT, HeartbeatRequest } from '../../../../../src/common/protocol/messages/12-heartbeat.ts';
import { READ_BYTES_MAX } from '../../../../../src/common/runtime/read-sizes.ts';
import { ManualRuntime } from '../../../../support/runtime/manual-runtime.ts';
import { requestFrame } from '../../../../support/wire/frames.ts';
import { FakeSocket } from '../fake-network.ts';

const KIB = 1024;

function produce(kib: number): Buffer {
  const topicData = [{ name: 't', partitionData: [{ index: 0, records: Buffer.alloc(kib * KIB) }] }];
  return requestFrame(ProduceRequest, 9, { acks: -1, timeoutMs: 30_000, topicData });
}

function fetch(kib: number, replicaId = -1): Buffer {
  const topics = Array.from({ length: kib }, () => ({ topic: 't'.repeat(KIB), partitions: [] }));
  return requestFrame(FetchRequest, 12, { replicaId, topics, forgottenTopicsData: [] });
}

const heartbeat = (kib = 0): Buffer =>
  requestFrame(HeartbeatRequest, 4, { groupId: 'g'.repeat(kib * KIB), memberId: 'm' });

/** A peer whose bytes arrive only while the server reads. */
class Peer {
  readonly socket: FakeSocket;
  unsent: Buffer;

  constructor(socket: FakeSocket, bytes: Buffer) {
    this.socket = socket;
    this.unsent = bytes;
  }

  /** Delivers one chunk. Returns false if there is none, or the server does not read. */
  step(): boolean {
    if (this.unsent.length === 0 || this.socket.paused || this.socket.destroyed) return false;
    const chunk = this.unsent.subarray(0, this.socket.nextReadBytes);
    this.unsent = this.unsent.subarray(chunk.length);
    this.socket.receive(chunk);
    return true;
  }
}

/** A server whose requests wait until the test answers them. */
async function startServer(limitKib: number, memoryKib?: number) {
  const runtime = new ManualRuntime();
  if (memoryKib !== undefined) runtime.memory.requests.capBytes = memoryKib * KIB;
  const logger = new MemoryLogger();
  const running: { readonly api: string; readonly waitMs: number; answer(): void }[] = [];
  const wait = (api: string) => (context: RequestContext) =>
    new Promise<never>(resolve =>
      running.push({ api, waitMs: allowedWaitMs(context, 500), answer: () => resolve(undefined as never) }),
    );
  const table = new HandlerTable([
    defineHandler({
      ...PRODUCE,
      authorize: [],
      overlap: { reason: 'producers send several requests at a time' },
      handle: wait('produce'),
    }),
    defineHandler({
      ...FETCH,
      authorize: [],
      isExempt: (_context, { replicaId }) => replicaId >= 0,
      handle: wait('fetch'),
    }),
    defineHandler({
      ...HEARTBEAT,
      authorize: [],
      handle: wait('heartbeat'),
    }),
  ]);
  const server = new SocketServer(runtime, logger, {
    maxFrameBytes: 100_000 * KIB,
    maxQueuedBytes: limitKib * KIB,
    maxIdleMs: 60_000,
    maxConnections: 1_000,
    maxConnectionsPerIp: 1_000,
    perIpOverrides: new Map(),
    backlog: 50,
  });
  const router = new RequestRouter(table, {} as BrokerServices, new LimitedLogger(logger, () => 0, 1));
  await server.listen({ listenerName: 'L', kind: 'broker', host: '', port: 1 }, router);
  server.serve();
  const peers: Peer[] = [];
  /** Lets all peers send in turn, until none can. */
  const flow = async (): Promise<void> => {
    await runtime.settle();
    while (peers.filter(peer => peer.step()).length > 0);
  };
  return {
    server,
    running,
    flow,
    runtime,
    started: () => running.map(({ api }) => api),
    connect(...frames: Buffer[]): Peer {
      peers.push(new Peer(runtime.network.accept(1, new FakeSocket()), Buffer.concat(frames)));
      return peers.at(-1)!;
    },
    async answerAll(): Promise<void> {
      for (const { answer } of running.splice(0)) answer();
      await flow();
    },
    async pass(seconds: number): Promise<void> {
      for (let second = 0; second < seconds; second++) {
        runtime.advance(1_000);
        await flow();
      }
    },
  };
}

describe('while produces that wait for followers fill the budget', () => {
  async function filled() {
    const world = await startServer(100);
    const producers = Array.from({ length: 4 }, () => world.connect(produce(200)));
    await world.flow();
    expect(world.started()).toEqual(['produce']);
    return { ...world, producers };
  }

  test('the others are served one by one, although each is larger than the limit', async () => {
    const world = await filled();
    for (let left = 3; left > 0; left--) {
      await world.answerAll();
      expect(world.started()).toEqual(['produce']);
    }
    await world.answerAll();
    expect(world.server.queuedBytes).toBe(0);
  });

  test('small requests, long polls and the first fetches of followers start, and hold nothing', async () => {
    const world = await filled();
    const before = world.server.queuedBytes;
    world.connect(fetch(60));
    const follower = world.connect(fetch(60, 2));
    world.connect(fetch(60, 3));
    await world.flow();
    follower.unsent = fetch(60, 2);
    world.running[2]!.answer();
    await world.flow();
    expect(world.server.queuedBytes).toBe(before);
    world.connect(heartbeat());
    await world.flow();
    expect(world.started()).toEqual(['produce', 'fetch', 'fetch', 'fetch', 'fetch', 'heartbeat']);
  });

  test('no waiting connection is closed as late or idle', async () => {
    const world = await filled();
    await world.pass(100);
    expect(world.producers.filter(({ socket }) => socket.destroyed)).toEqual([]);
  });

  test('a produce counts until its end, also if its connection has closed', async () => {
    const world = await filled();
    world.producers.find(({ unsent }) => unsent.length === 0)!.socket.destroy();
    await world.flow();
    expect(world.running).toHaveLength(1);
    await world.answerAll();
    expect(world.running).toHaveLength(1);
  });
});

describe('without queued.max.request.bytes', () => {
  const MEMORY_KIB = 8 * KIB;

  /** A Produce whose decoded form is far larger than its frame. */
  function wideProduce(): Buffer {
    const partitionData = Array.from({ length: 2_000 }, (_, index) => ({ index, records: null }));
    return requestFrame(ProduceRequest, 9, { acks: -1, topicData: [{ name: 't', partitionData }] });
  }

  test.each([
    ['large', produce(500), 1],
    ['wide', wideProduce(), 1],
    ['many small', produce(0), 100],
  ])(
    '%s requests of 200 clients keep to the memory of the node, and are all served',
    async (_, frame, count) => {
      const world = await startServer(0, MEMORY_KIB);
      for (let index = 0; index < 200; index++) world.connect(...Array.from({ length: count }, () => frame));
      await world.flow();
      expect(world.running.length).toBeLessThan((200 * count) / 10);
      world.connect(heartbeat(30));
      await world.flow();
      expect(world.started().at(-1)).toBe('heartbeat');
      let served = 0;
      while (world.running.length > 0) {
        expect(world.runtime.memory.requests.usedBytes()).toBeLessThan(MEMORY_KIB * KIB);
        served += world.running.length;
        await world.answerAll();
      }
      expect([served, world.runtime.memory.requests.usedBytes()]).toEqual([200 * count + 1, 0]);
    },
  );

  test('clients that announce large requests and send little of them hold up nobody', async () => {
    const world = await startServer(0, MEMORY_KIB);
    const start = produce(50_000).subarray(0, 3 * KIB);
    for (let index = 0; index < 100; index++) world.connect(start);
    await world.flow();
    world.connect(produce(500));
    await world.flow();
    expect(world.started()).toEqual(['produce']);
  });

  test('large fetches may not wait while others that wait hold their share, but small ones may', async () => {
    const world = await startServer(0, MEMORY_KIB);
    for (let index = 0; index <= 40; index++) {
      world.connect(fetch(index < 40 ? 60 : 1));
      await world.flow();
    }
    const waits = world.running.map(({ waitMs }) => waitMs);
    expect([waits[0], waits[39], waits[40]]).toEqual([500, 0, 500]);
  });
});

describe('a request that does not start', () => {
  test('counts with the bytes that have arrived, and may stay while nobody waits', async () => {
    const world = await startServer(100);
    const silent = world.connect(produce(1_000).subarray(0, 30 * KIB));
    await world.pass(25);
    expect(world.server.queuedBytes).toBeGreaterThanOrEqual(30 * KIB);
    expect(world.server.queuedBytes).toBeLessThanOrEqual(5 * 30 * KIB);
    expect(silent.socket.destroyed).toBe(false);
  });

  test('loses its connection if that is silent while others wait', async () => {
    const world = await startServer(100);
    const silent = world.connect(produce(400).subarray(0, 300 * KIB));
    await world.flow();
    world.connect(produce(50));
    await world.flow();
    await world.pass(3);
    expect(world.running).toEqual([]);
    await world.pass(1);
    expect([silent.socket.destroyed, world.started()]).toEqual([true, ['produce']]);
  });

  test.each([
    ['trickles', [produce(400).subarray(0, 300 * KIB)], []],
    ['waits behind a long poll', [fetch(1), produce(400)], ['fetch']],
  ])('loses its connection after 20 s if it %s while others wait', async (_what, frames, before) => {
    const world = await startServer(100);
    const slow = world.connect(...frames);
    await world.flow();
    world.connect(produce(50));
    await world.flow();
    for (let second = 0; second <= 20; second++) {
      expect(world.started()).toEqual(before);
      slow.unsent = Buffer.alloc(1);
      await world.pass(1);
    }
    expect([slow.socket.destroyed, world.started()]).toEqual([true, [...before, 'produce']]);
  });
});

test('in any order of events the bytes stay bounded, every request is served, and all is freed', async () => {
  const sizes = [0, 10, 30, 70];
  const frames = [...sizes.map(produce), fetch(30), fetch(30, 2), heartbeat(), heartbeat(30)];
  const streams = fc.array(fc.array(fc.constantFrom(...frames.keys()), { minLength: 1, maxLength: 5 }), {
    minLength: 4,
    maxLength: 10,
  });
  const events = fc.array(fc.nat(199), { minLength: 150, maxLength: 150 });
  const property = fc.property(fc.constantFrom(1, 100, 300), streams, events, async (limit, all, order) => {
    const world = await startServer(limit, 600);
    const peers = all.map(stream => world.connect(...stream.map(index => frames[index]!)));
    const bound = (limit + 71 + 2 * 31 + peers.length * 8) * KIB + READ_BYTES_MAX;
    for (const event of order) {
      const peer = peers[event % peers.length]!;
      if (event < 180) peer.step();
      else if (event === 199) peer.socket.destroy();
      else {
        world.running.splice(event % Math.max(1, world.running.length), 1)[0]?.answer();
        await world.runtime.settle();
      }
      if (world.server.queuedBytes > bound) throw new Error(`${world.server.queuedBytes} bytes are held`);
    }
    do await world.answerAll();
    while (world.running.length > 0);
    expect(peers.filter(({ socket, unsent }) => !socket.destroyed && unsent.length > 0)).toHaveLength(0);
    expect(world.runtime.memory.requests.usedBytes()).toBe(0);
  });
  await fc.assert(property, { numRuns: 10 });
});
