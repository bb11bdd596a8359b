import { beforeEach, describe, expect, test } from 'vitest';
import { MemoryLogger } from '../../../../../src/common/base/logger.ts';
import { FETCH, FetchRequest } from '../../../../../src/common/protocol/messages/01-fetch.ts';
import { HEARTBEAT, HeartbeatRequest } from '../../../../../src/common/protocol/messages/12-heartbeat.ts';
import { API_VERSIONS } from '../../../../../src/common/protocol/messages/18-api-versions.ts';
import { VOTE, VoteRequest } from '../../../../../src/common/protocol/messages/52-vote.ts';
import type { BrokerServices } from '../../../../../src/broker/server/services/broker-services.ts';
import type { ControllerServices } from '../../../../../src/broker/server/services/controller-services.ts';
import { defineControllerHandler, defineHandler } from '../../../../../src/broker/server/handlers/handler.ts';
import { HandlerTable } from '../../../../../src/broker/server/network/handler-table.ts';
import { RequestRouter } from '../../../../../src/broker/server/network/request-router.ts';
import {
  ConnectionRates,
  type ConnectionRateLimits,
} from '../../../../../src/broker/server/quotas/connection-rates.ts';
import {
  SocketServer,
  type SocketServerOptions,
} from '../../../../../src/broker/server/network/socket-server.ts';
import { LimitedLogger } from '../../../../../src/common/base/logger.ts';
import { brokerConfig } from '../../../../support/config/broker-config.ts';
import { ManualRuntime } from '../../../../support/runtime/manual-runtime.ts';
import { requestFrame } from '../../../../support/wire/frames.ts';
import { FakeSocket } from '../fake-network.ts';

let runtime: ManualRuntime;
let logger: MemoryLogger;
let server: SocketServer;
let answers: ((value: object) => void)[];

const heartbeat = defineHandler({
  ...HEARTBEAT,
  authorize: [],
  handle: () => new Promise<object>(resolve => answers.push(resolve)),
});
const apiVersions = defineHandler({
  ...API_VERSIONS,
  authorize: [],
  handle(context, { clientSoftwareName: name }) {
    context.identify?.({ name, version: '1.0.0' });
    return {};
  },
});
const fetch = defineHandler({
  ...FETCH,
  authorize: [],
  isExempt: (_context, { replicaId }) => replicaId >= 0,
  handle: () => ({}),
});
const vote = defineControllerHandler({
  ...VOTE,
  authorize: ['ClusterAction Cluster'],
  handle: () => ({}),
});

async function open(kind: 'broker' | 'controller', port: number): Promise<void> {
  const limited = new LimitedLogger(logger, () => runtime.nowMs, 1000);
  const router: RequestRouter =
    kind === 'broker'
      ? new RequestRouter(new HandlerTable([heartbeat, fetch, apiVersions]), {} as BrokerServices, limited)
      : new RequestRouter(new HandlerTable([vote]), {} as ControllerServices, limited);
  await server.listen({ listenerName: kind, kind, host: '', port }, router);
  server.serve();
}

async function settle(): Promise<void> {
  for (let i = 0; i < 5; i++) await Promise.resolve();
}

beforeEach(() => {
  runtime = new ManualRuntime();
  logger = new MemoryLogger();
  answers = [];
  server = serverOf();
});

function serverOf(changes: Partial<SocketServerOptions> = {}, rates?: ConnectionRates): SocketServer {
  const options = {
    maxFrameBytes: 1000,
    maxIdleMs: 60_000,
    maxConnections: 4,
    maxConnectionsPerIp: 2,
    perIpOverrides: new Map([['10.0.0.9', 0]]),
    backlog: 50,
    ...changes,
  };
  return new SocketServer(runtime, logger, options, rates);
}

describe('SocketServer', () => {
  test('a connection that comes while the broker starts is taken, and served when it has started', async () => {
    const limited = new LimitedLogger(logger, () => runtime.nowMs, 1000);
    const router = new RequestRouter(new HandlerTable([vote]), {} as ControllerServices, limited);
    await server.listen({ listenerName: 'C', kind: 'controller', host: '', port: 1 }, router);
    const early = runtime.network.accept(1, new FakeSocket());
    expect(early.paused).toBe(true);
    early.receive(requestFrame(VoteRequest, 0, { topics: [] }));
    expect(early.writes).toEqual([]);
    server.serve();
    expect(early.writes).toHaveLength(1);
    expect(early.paused).toBe(false);
  });

  test('each endpoint serves the APIs of its router only', async () => {
    await open('broker', 1);
    await open('controller', 2);
    const voteFrame = requestFrame(VoteRequest, 0, { topics: [] });
    const atBroker = runtime.network.accept(1, new FakeSocket('10.0.0.1'));
    atBroker.receive(voteFrame);
    expect(atBroker.ended).toBe(true);
    const atController = runtime.network.accept(2, new FakeSocket('10.0.0.2'));
    atController.receive(voteFrame);
    expect(atController.writes).toHaveLength(1);
  });

  test('refuses connections above each limit and takes them again when others have gone', async () => {
    await open('broker', 1);
    const connect = (address: string): FakeSocket => runtime.network.accept(1, new FakeSocket(address));
    const first = connect('10.0.0.1');
    connect('10.0.0.1');
    expect(connect('10.0.0.1').destroyed).toBe(true);
    expect(connect('10.0.0.9').destroyed).toBe(true);
    connect('10.0.0.2');
    connect('10.0.0.3');
    expect(server.connectionCount).toBe(4);
    expect(connect('10.0.0.4').destroyed).toBe(true);
    first.destroy();
    expect(connect('10.0.0.4').destroyed).toBe(false);
    expect(connect('10.0.0.1').destroyed).toBe(true);
    expect(server.connectionCount).toBe(4);
    expect(logger.messages('warn')).toEqual(['a connection is refused', 'a connection is refused']);
  });

  test.each([
    ['max.connections', { maxConnections: 3 }, false],
    ['open files', { maxConnections: 3, isLimitedByFiles: true }, true],
    ['memory', { maxConnections: 10_000 }, true],
  ])(
    'names the limit of %s, for which an idle client gives way unless it is a key',
    async (reason, limits, givesWay) => {
      runtime.memory.connections.capBytes = 0;
      server = serverOf({ ...limits, maxConnectionsPerIp: 10_000 });
      await open('broker', 1);
      const connect = (): FakeSocket => runtime.network.accept(1, new FakeSocket());
      const [busy, idle] = [connect(), connect()];
      busy.receive(requestFrame(HeartbeatRequest, 4, { groupId: 'g', memberId: 'm' }));
      runtime.advance(2_000);
      while (!connect().destroyed);
      expect(logger.entries.at(-1)).toMatchObject({ message: 'a connection is refused', fields: { reason } });
      runtime.advance(29_000);
      const [first, second] = [connect(), connect()];
      expect([busy, idle, first, second].map(({ destroyed }) => destroyed)).toEqual([
        false,
        givesWay,
        !givesWay,
        true,
      ]);
      await open('controller', 2);
      expect(runtime.network.accept(2, new FakeSocket()).destroyed).toBe(reason !== 'memory');
    },
  );

  test('applies the limit of a host to its address, however the host is written', async () => {
    const lookUp = async (host: string) =>
      host === 'app' ? ['10.0.0.3'] : Promise.reject(new Error('unknown'));
    Object.assign(runtime.network, { lookUp });
    const overrides = '::ffff:10.0.0.1:0,[2001:DB8:0::1]:0,fe80::1:0,app:0,gone:0';
    const config = brokerConfig(`max.connections.per.ip.overrides=${overrides}`);
    server = serverOf({ perIpOverrides: config.maxConnectionsPerIpOverrides });
    await open('broker', 1);
    const isRefused = (address: string) => runtime.network.accept(1, new FakeSocket(address)).destroyed;
    const addresses = ['10.0.0.1', '2001:db8::1', 'fe80::1%eth0', '10.0.0.3'];
    expect([...addresses, '10.0.0.2'].filter(isRefused)).toEqual(addresses);
    expect(logger.messages('warn')[0]).toContain('is not found');
  });

  test('refuses connections above the limit of a listener, and takes those to others', async () => {
    server = serverOf({ perListener: new Map([['broker', 1]]) });
    await open('broker', 1);
    await open('controller', 2);
    const first = runtime.network.accept(1, new FakeSocket('10.0.0.1'));
    expect(runtime.network.accept(1, new FakeSocket('10.0.0.2')).destroyed).toBe(true);
    expect(runtime.network.accept(2, new FakeSocket('10.0.0.3')).destroyed).toBe(false);
    first.destroy();
    expect(runtime.network.accept(1, new FakeSocket('10.0.0.2')).destroyed).toBe(false);
  });

  describe('where nodes of the cluster connect too', () => {
    const fetchFrame = (replicaId: number) => requestFrame(FetchRequest, 11, { replicaId, topics: [] });
    const clientFrame = requestFrame(HeartbeatRequest, 4, {});
    const connect = (address = '10.0.0.1') => runtime.network.accept(1, new FakeSocket(address));

    beforeEach(async () => {
      server = serverOf({ maxConnections: 3, maxConnectionsPerIp: 100, nodeListeners: new Set(['broker']) });
      await open('broker', 1);
    });

    test('a storm of clients does not keep a node out: the least important client makes room', () => {
      const [busy, idle, other] = [connect(), connect(), connect()];
      for (const client of [idle, busy, other]) {
        runtime.advance(10);
        client.receive(clientFrame);
      }
      const node = connect('10.0.0.2');
      node.receive(fetchFrame(2));
      expect(node.writes).toHaveLength(1);
      expect([busy, idle, other, node].map(({ destroyed }) => destroyed)).toEqual([
        false,
        true,
        false,
        false,
      ]);
      expect(server.connectionCount).toBe(3);
      const silent = connect();
      expect(silent.destroyed).toBe(false);
      busy.destroy();
      const late = connect();
      const secondNode = connect('10.0.0.3');
      secondNode.receive(fetchFrame(3));
      expect([other, late, node].map(({ destroyed }) => destroyed)).toEqual([false, true, false]);
    });

    test('a client above the limit is closed at its first request, and nobody for it', () => {
      const clients = [connect(), connect(), connect()];
      const surplus = connect();
      surplus.receive(clientFrame);
      expect(surplus.writes).toEqual([]);
      expect(surplus.ended).toBe(true);
      surplus.destroy();
      expect(clients.some(({ destroyed }) => destroyed)).toBe(false);
      expect(server.connectionCount).toBe(3);
      expect(logger.messages('warn')).toEqual(['a connection is refused']);
    });

    test.each([
      ['open files', true, 32],
      ['max.connections', false, 0],
    ])(
      'lets a few of our own commands exceed the limit of %s only if no key has set it',
      async (_, isLimitedByFiles, count) => {
        server = serverOf({
          maxConnections: 1,
          isLimitedByFiles,
          maxConnectionsPerIp: 100,
          nodeListeners: new Set(['broker']),
        });
        await open('broker', 2);
        const getsIn = (clientSoftwareName: string): boolean => {
          const socket = runtime.network.accept(2, new FakeSocket());
          socket.receive(requestFrame(API_VERSIONS.request, 3, { clientSoftwareName }));
          socket.receive(clientFrame);
          return !socket.ended;
        };
        expect([getsIn('java'), getsIn('java')]).toEqual([true, false]);
        expect(Array.from({ length: 40 }, () => getsIn('odradek')).filter(Boolean)).toHaveLength(count);
      },
    );

    test('a client that came above the limit stays where others have gone meanwhile', () => {
      const [gone] = [connect(), connect(), connect()];
      const surplus = connect();
      gone!.destroy();
      surplus.receive(clientFrame);
      expect(surplus.ended).toBe(false);
      expect(answers).toHaveLength(1);
      expect(server.connectionCount).toBe(3);
    });

    test('only the latest of many silent connections above the limit stay open', () => {
      for (let i = 0; i < 3; i++) connect();
      const surplus = Array.from({ length: 100 }, () => connect());
      expect(surplus.filter(({ destroyed }) => !destroyed)).toEqual(surplus.slice(-64));
      expect(server.connectionCount).toBe(3);
      for (const socket of surplus) socket.destroy();
      expect(server.connectionCount).toBe(3);
    });
  });

  test('looks at the deadlines of connections by itself', async () => {
    await open('broker', 1);
    const idle = runtime.network.accept(1, new FakeSocket());
    for (let second = 0; second < 62; second++) runtime.advance(1000);
    expect(idle.destroyed).toBe(true);
    expect(server.connectionCount).toBe(0);
  });

  test('a stop waits for requests in flight, and takes no connection in between', async () => {
    await open('broker', 1);
    const busy = runtime.network.accept(1, new FakeSocket());
    const idle = runtime.network.accept(1, new FakeSocket());
    busy.receive(requestFrame(HeartbeatRequest, 4, {}));
    const stopped = server.stop(5000);
    expect(idle.ended).toBe(true);
    expect(busy.ended).toBe(false);
    expect(runtime.network.accept(1, new FakeSocket()).destroyed).toBe(true);
    answers[0]!({});
    await settle();
    expect(busy.writes).toHaveLength(1);
    expect(busy.ended).toBe(true);
    idle.destroy();
    busy.destroy();
    await stopped;
    expect(runtime.network.closedListeners).toBe(1);
  });

  test('a stop ends connections that take too long', async () => {
    await open('broker', 1);
    const busy = runtime.network.accept(1, new FakeSocket());
    busy.receive(requestFrame(HeartbeatRequest, 4, {}));
    const stopped = server.stop(5000);
    runtime.advance(5000);
    await stopped;
    expect(busy.destroyed).toBe(true);
  });
});

describe('connections that come too fast', () => {
  const version = requestFrame(HeartbeatRequest, 4, {});
  /** One sample of a second: at 2 a second the second connection is in time and the third is not. */
  const ratesOf = (changes: Partial<ConnectionRateLimits> = {}): ConnectionRates =>
    new ConnectionRates(
      runtime.clock,
      new LimitedLogger(logger, () => runtime.nowMs, 1000),
      { samples: 2, sampleMs: 1_000 },
      { node: Number.POSITIVE_INFINITY, listeners: new Map(), protectedListener: undefined, ...changes },
    );
  const many = { maxConnections: 100, maxConnectionsPerIp: 100 };
  const connect = (port = 1, address = '10.0.0.1'): FakeSocket =>
    runtime.network.accept(port, new FakeSocket(address));

  test('wait in the order in which they came, and are served when it is their turn', async () => {
    server = serverOf(many, ratesOf({ node: 2 }));
    await open('broker', 1);
    const [first, second, third, fourth] = [connect(), connect(), connect(), connect()];
    expect([first, second, third, fourth].map(socket => socket.paused)).toEqual([false, false, true, true]);
    expect(server.connectionCount).toBe(4);
    // 3 in a second: (3 - 2) / 2 of a second too early.
    runtime.advance(499);
    expect(third.paused).toBe(true);
    runtime.advance(1);
    expect(third.paused).toBe(false);
    third.receive(version);
    expect(answers).toHaveLength(1);
    // The fourth is counted only now: 4 in 1.5 s are 2.667 a second, (2.667 - 2) / 2 * 1.5 s.
    expect(fourth.paused).toBe(true);
    runtime.advance(500);
    expect(fourth.paused).toBe(false);
    expect(fourth.destroyed).toBe(false);
  });

  test('wait at the listener that is limited, and not at others', async () => {
    server = serverOf(many, ratesOf({ listeners: new Map([['broker', 1]]) }));
    await open('broker', 1);
    await open('controller', 2);
    expect([connect(1), connect(1), connect(2), connect(2), connect(2)].map(({ paused }) => paused)).toEqual([
      ...[false, true],
      ...[false, false, false],
    ]);
  });

  test('of one address are closed after a moment, those of others are let in', async () => {
    const rates = ratesOf();
    rates.update('10.0.0.1', 1);
    server = serverOf(many, rates);
    await open('broker', 1);
    const first = connect();
    const second = connect();
    expect(connect(1, '10.0.0.2').paused).toBe(false);
    expect([first.paused, second.paused]).toEqual([false, true]);
    expect(server.connectionCount).toBe(3);
    runtime.advance(999);
    expect(second.destroyed).toBe(false);
    runtime.advance(1);
    expect(second.destroyed).toBe(true);
    expect(server.connectionCount).toBe(2);
    // The one that was closed does not count: after another second there is room.
    runtime.advance(1_000);
    expect(connect().paused).toBe(false);
    expect(logger.messages('info')).toContain('a connection is closed by the quota of its address');
  });

  test('free their places when they go while they wait', async () => {
    server = serverOf(many, ratesOf({ node: 1 }));
    await open('broker', 1);
    connect();
    const gone = connect();
    const next = connect();
    gone.destroy();
    expect(server.connectionCount).toBe(2);
    runtime.advance(1_000);
    expect(next.paused).toBe(false);
  });

  test('are closed when the server stops', async () => {
    const rates = ratesOf({ node: 2 });
    rates.update(null, 1);
    server = serverOf(many, rates);
    await open('broker', 1);
    const [first, held, waits] = [connect(), connect(), connect()];
    const stopped = server.stop(5_000);
    expect([held.destroyed, waits.destroyed]).toEqual([true, true]);
    first.destroy();
    await stopped;
    expect(server.connectionCount).toBe(0);
    expect(runtime.pendingTimers).toBe(0);
  });
});
