import { describe, expect, test } from 'vitest';
import { ByteReader } from '../../../../../src/common/base/bytes/byte-reader.ts';
import { ByteWriter } from '../../../../../src/common/base/bytes/byte-writer.ts';
import { CauseJournal } from '../../../../../src/common/base/cause-journal.ts';
import { silentLogger } from '../../../../../src/common/base/logger.ts';
import { LinkCause, linkSubject } from '../../../../../src/common/base/topic-causes.ts';
import { ClusterClient } from '../../../../../src/common/client/cluster/cluster-client.ts';
import { isMisdirected } from '../../../../../src/common/client/cluster/misdirected.ts';
import { candidatesOf } from '../../../../../src/common/client/connection/name-addresses.ts';
import {
  DOUBT_MS,
  type HostAndPort,
  NetworkClient,
} from '../../../../../src/common/client/connection/network-client.ts';
import { ApiKeys } from '../../../../../src/common/protocol/api-keys.ts';
import { codecOf } from '../../../../../src/common/protocol/codec.ts';
import { Errors } from '../../../../../src/common/protocol/errors.ts';
import { HEARTBEAT } from '../../../../../src/common/protocol/messages/12-heartbeat.ts';
import { API_VERSIONS } from '../../../../../src/common/protocol/messages/18-api-versions.ts';
import { RequestHeader } from '../../../../../src/common/protocol/records/data.ts';
import type { ConnectOptions, Network } from '../../../../../src/common/runtime/runtime.ts';
import { sleep } from '../../../../../src/common/runtime/waits.ts';
import { ManualRuntime } from '../../../../support/runtime/manual-runtime.ts';
import { framed } from '../../../../support/wire/frames.ts';
import { FakeSocket } from '../../../broker/server/fake-network.ts';

/* What a `NetworkClient` does with a name that is slow to look up, has several addresses, or leads to the wrong node. */

const NAME = { host: 'kafka', port: 9092 };
const CONNECT_MS = 1_000;
const API_KEYS = [{ apiKey: HEARTBEAT.request.apiKey!, minVersion: 0, maxVersion: 1 }];

/** A connection to the broker `id`. It refuses heartbeats, with its id as the throttle time. */
class BrokerSocket extends FakeSocket {
  private readonly id: number;

  constructor(id: number) {
    super();
    this.id = id;
  }

  override write(chunks: readonly Uint8Array[]): void {
    const reader = new ByteReader(Buffer.concat(chunks).subarray(4));
    const isVersions = Buffer.concat(chunks).readInt16BE(4) === API_VERSIONS.request.apiKey;
    const header = codecOf(RequestHeader, isVersions ? 2 : 1).decode(reader);
    const version = header.requestApiVersion;
    const writer = new ByteWriter();
    writer.int32(header.correlationId);
    if (isVersions) {
      const { nodeId } = codecOf(API_VERSIONS.request, version).decode(reader);
      const errorCode = nodeId === -1 || nodeId === this.id ? Errors.NONE : Errors.REBOOTSTRAP_REQUIRED;
      codecOf(API_VERSIONS.response, version).encode(writer, { errorCode, apiKeys: API_KEYS });
    } else
      codecOf(HEARTBEAT.response, version).encode(writer, {
        throttleTimeMs: this.id,
        errorCode: Errors.NOT_COORDINATOR,
      });
    queueMicrotask(() => this.receive(framed(writer.concat())));
  }
}

/** `nodes`: what runs at each address of the name, in their order. */
function setUp(
  nodes: Record<string, number | 'frozen' | 'down'>,
  { lookUpMs = 0, waitsForLookUps = false } = {},
) {
  const runtime = new ManualRuntime();
  const connect = async ({ skipped = [], progress }: ConnectOptions) => {
    progress?.onLookUp();
    if (lookUpMs > 0) await sleep(runtime.timers, lookUpMs);
    progress?.onLookedUp();
    const address = Object.keys(nodes).find(each => !skipped.includes(each))!;
    const node = nodes[address]!;
    if (node === 'down') throw Object.assign(new Error('refused'), { code: 'ECONNREFUSED' });
    progress?.onConnected?.(address, Object.keys(nodes));
    return node === 'frozen' ? new FakeSocket() : new BrokerSocket(node);
  };
  Object.assign(runtime.network, { connect });
  const causes = new CauseJournal(runtime.clock.wallMs);
  const options = { clientId: 't', clusterId: 'c', connectTimeoutMs: CONNECT_MS, maxFrameBytes: 1024 };
  const client = new NetworkClient(runtime, { ...silentLogger, causes }, { ...options, waitsForLookUps });
  /** Resolves to the id of the broker that has answered, or to the error. Lets the timeout pass. */
  const ask = async (to: HostAndPort = NAME, timeoutMs = 100) => {
    const answer = client.send(to, HEARTBEAT, { groupId: 'g', memberId: 'm' }, { timeoutMs }).then(
      ({ throttleTimeMs }) => throttleTimeMs,
      (error: unknown) => error,
    );
    for (let ms = 0; ms < timeoutMs + lookUpMs; ms += 100) await runtime.pass(100);
    return answer;
  };
  return { runtime, client, causes, ask };
}

describe('a slow look-up', () => {
  test('does not count against the timeouts of a command', async () => {
    const { ask } = setUp({ '10.0.0.1': 1 }, { lookUpMs: 2 * CONNECT_MS, waitsForLookUps: true });
    expect(await ask()).toBe(1);
  });

  test("is named as the cause when a node's request expires, and the connection still opens", async () => {
    const { client, ask } = setUp({ '10.0.0.1': 1 }, { lookUpMs: 2 * CONNECT_MS });
    expect(await ask()).toMatchObject({ failure: 'unresolved', message: expect.stringContaining('look-up') });
    expect(client.versionsOf(NAME)).toBeDefined();
  });
});

describe('a name with several addresses', () => {
  test('is reached at the next address if a frozen process accepts at the first', async () => {
    const { ask } = setUp({ '10.0.0.1': 'frozen', '10.0.0.2': 2 });
    expect(await ask(NAME, 2 * CONNECT_MS)).toBe(2);
  });

  test('has not refused if one address has accepted', async () => {
    const { ask } = setUp({ '10.0.0.1': 'frozen', '10.0.0.2': 'down' });
    expect(await ask(NAME, 2 * CONNECT_MS)).toMatchObject({ failure: 'silent' });
  });

  test('is reached at the address of the broker that is meant', async () => {
    const { ask } = setUp({ '10.0.0.1': 1, '10.0.0.2': 2, '10.0.0.3': 3 });
    expect(await ask({ ...NAME, brokerId: 3 })).toBe(3);
    expect(await ask({ ...NAME, brokerId: 2 })).toBe(2);
  });

  test.for([
    [
      ['10.0.0.2', 'fd00::1', '10.0.0.1'],
      ['10.0.0.1', '10.0.0.2'],
    ],
    [['::1', '127.0.0.1'], ['kafka']],
  ])('%j has the candidates %j', async ([addresses, hosts]) => {
    const candidates = await candidatesOf({ lookUp: async () => addresses } as unknown as Network, NAME);
    expect(candidates.map(({ host }) => host)).toEqual(hosts);
    for (const { host, serverName } of candidates) expect(serverName ?? host).toBe('kafka');
  });
});

describe('an address that leads to another node', () => {
  test('gets no request for a broker, is noted as a cause, and is looked up anew', async () => {
    const nodes = { '10.0.0.2': 3 };
    const { causes, ask } = setUp(nodes);
    const message = 'kafka:9092 does not lead to broker 2: another node answers at 10.0.0.2';
    expect(await ask({ ...NAME, brokerId: 2 })).toMatchObject({ failure: 'wrong-node', message });
    expect(causes.of({ type: 'broker', name: linkSubject(2) })).toMatchObject([
      { message: LinkCause.wrongNode },
    ]);
    nodes['10.0.0.2'] = 2;
    expect(await ask({ ...NAME, brokerId: 2 })).toBe(2);
  });

  test.for([
    ['ERR_TLS_CERT_ALTNAME_INVALID', LinkCause.otherCertificate],
    ['ENOTFOUND', LinkCause.unresolved],
  ])('is noted as a cause also after the error %s', async ([code, message]) => {
    const { runtime, causes, ask } = setUp({});
    runtime.network.connect = () => Promise.reject(Object.assign(new Error('failed'), { code }));
    await ask({ ...NAME, brokerId: 2 });
    expect(causes.of({ type: 'broker', name: linkSubject(2) })).toMatchObject([{ message }]);
  });

  test('is left for each of the other addresses in turn while the doubt lasts', async () => {
    const { runtime, client, ask } = setUp({ '10.0.0.1': 1, '10.0.0.2': 2, '10.0.0.3': 3 });
    for (const id of [1, 2, 3, 1]) {
      expect(await ask()).toBe(id);
      client.doubt(NAME);
      await runtime.pass(DOUBT_MS / 2);
      client.doubt(NAME);
      expect(await ask()).toBe(id);
      await runtime.pass(DOUBT_MS / 2);
      client.doubt(NAME);
    }
  });

  test('is kept while a request is pending', async () => {
    const { runtime, client, ask } = setUp({ '10.0.0.1': 1, '10.0.0.2': 2 });
    await ask();
    client.doubt(NAME);
    await runtime.pass(DOUBT_MS);
    const pending = ask();
    client.doubt(NAME);
    expect(await pending).toBe(1);
  });

  test('is left by the client of commands and mirrors, if it keeps refusing to coordinate', async () => {
    const { runtime, client } = setUp({ '10.0.0.1': 1, '10.0.0.2': 2 });
    const cluster = new ClusterClient(runtime, silentLogger, [NAME], {}, { connect: () => client });
    const ids: number[] = [];
    for (let round = 0; round < 3; round++) {
      ids.push((await cluster.send('beat', NAME, HEARTBEAT, { groupId: 'g', memberId: 'm' })).throttleTimeMs);
      await runtime.pass(DOUBT_MS);
    }
    expect(ids).toEqual([1, 1, 2]);
  });

  test.for([
    [[Errors.NOT_LEADER_OR_FOLLOWER, Errors.NOT_LEADER_OR_FOLLOWER], true],
    [[Errors.NOT_LEADER_OR_FOLLOWER, Errors.NONE], false],
    [[], false],
  ] as const)('may have answered a Fetch with the errors %j: %s', ([codes, isSuspect]) => {
    const responses = codes.map(errorCode => ({ partitions: [{ errorCode }] }));
    expect(isMisdirected(ApiKeys.FETCH, { responses })).toBe(isSuspect);
  });

  test('is kept if the doubts are far apart, as those of two elections are', async () => {
    const { runtime, client, ask } = setUp({ '10.0.0.1': 1, '10.0.0.2': 2 });
    await ask();
    client.doubt(NAME);
    await runtime.pass(3_600_000);
    client.doubt(NAME);
    expect(await ask()).toBe(1);
  });
});
