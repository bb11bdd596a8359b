import { describe, expect, test } from 'vitest';
import { ByteReader } from '../../../../../src/common/base/bytes/byte-reader.ts';
import { ByteWriter } from '../../../../../src/common/base/bytes/byte-writer.ts';
import { silentLogger } from '../../../../../src/common/base/logger.ts';
import { SOFTWARE_NAME } from '../../../../../src/common/client/connection/client-connection.ts';
import { NetworkClient } from '../../../../../src/common/client/connection/network-client.ts';
import { codecOf } from '../../../../../src/common/protocol/codec.ts';
import { errorCodeOf, errorName } from '../../../../../src/common/protocol/errors.ts';
import {
  HEARTBEAT,
  HeartbeatRequest,
  HeartbeatResponse,
} from '../../../../../src/common/protocol/messages/12-heartbeat.ts';
import { ApiVersionsResponse } from '../../../../../src/common/protocol/messages/18-api-versions.ts';
import {
  decodeStamp,
  STAMPS_LEVEL,
  StampedRequestHeader,
} from '../../../../../src/common/protocol/request-stamp.ts';
import type { Input, Message } from '../../../../../src/common/protocol/schema.ts';
import type { Runtime } from '../../../../../src/common/runtime/runtime.ts';
import type { IfLate } from '../../../../../src/broker/channels/leader/leader-channel.ts';
import { ManualRuntime } from '../../../../support/runtime/manual-runtime.ts';
import { framed } from '../../../../support/wire/frames.ts';
import { FakeSocket } from '../../server/fake-network.ts';
import { channelOf, imageOf, TIMEOUT_MS } from './fake-leaders.ts';

const TOPIC = 'dHR0dHR0dHR0dHR0dHR0dA';
const CHECK_MS = 500;
const DECISION = { topicId: TOPIC, partition: 9, leaderEpoch: 5 };
const STAMPED: IfLate = { decidedIn: () => [DECISION, DECISION] };
const BOTH_KINDS = [
  ['harmless', 'harmless'],
  ['stamped', STAMPED],
] as const;

/** The other end of a connection. It is silent until the test lets it answer. */
class Peer {
  readonly socket = new FakeSocket();

  /** The headers of the requests after ApiVersions. */
  get requests() {
    return this.socket.writes.slice(1).map(bytes => this.headerOf(bytes));
  }

  greet({ checksStamps = true } = {}): void {
    const { requestApiVersion, correlationId } = this.headerOf(this.socket.writes[0]!);
    const apiKeys = [{ apiKey: HeartbeatRequest.apiKey!, minVersion: 4, maxVersion: 4 }];
    const supportedFeatures = checksStamps
      ? [{ name: SOFTWARE_NAME, minVersion: 0, maxVersion: STAMPS_LEVEL }]
      : [];
    this.write(ApiVersionsResponse, requestApiVersion, correlationId, { apiKeys, supportedFeatures });
  }

  answer(index: number, throttleTimeMs: number): void {
    this.write(HeartbeatResponse, 4, this.requests[index]!.correlationId, { throttleTimeMs });
  }

  private headerOf(bytes: Buffer) {
    return codecOf(StampedRequestHeader, 2).decode(new ByteReader(bytes.subarray(4)));
  }

  private write<M extends Message>(message: M, version: number, correlationId: number, body: Input<M>): void {
    const writer = new ByteWriter();
    writer.int32(correlationId);
    if (message.apiKey === HeartbeatResponse.apiKey) writer.uvarint(0);
    codecOf(message, version).encode(writer, body);
    this.socket.receive(framed(writer.concat()));
  }
}

/** Broker 1, and two partitions that broker 2 leads. Broker 4 has no address. */
function setUp() {
  const runtime = new ManualRuntime();
  const leaders = [2, 2];
  const peers = new Map<number, Peer>();
  const connect = async ({ port }: { port: number }) => peers.set(port, new Peer()).get(port)!.socket;
  const options = { clientId: 'test', connectTimeoutMs: 10_000, maxFrameBytes: 1024 };
  const client = new NetworkClient(
    { ...runtime, network: { connect } } as unknown as Runtime,
    silentLogger,
    options,
  );
  const image = imageOf(
    (_, partition) => leaders[partition],
    id => id === 2 || id === 3,
  );
  const channel = channelOf(runtime.timers, image, client);
  /** The answers and errors, in the order in which the callers got them. */
  const outcomes: string[] = [];
  const partitions = [0, 1].map(partition => ({ topic: TOPIC, partition }));
  const send = (ifLate: IfLate, more: { poll?: { maxWaitMs: number; signal: AbortSignal } } = {}) => {
    channel
      .send(channel.leaderOf(partitions[0]!), {
        partitions,
        api: HEARTBEAT,
        body: { groupId: 'g', memberId: 'm' },
        ifLate,
        read: ({ throttleTimeMs }) => `answer ${throttleTimeMs}`,
        here: () => 'here',
        ...more,
      })
      .catch(error => errorName(errorCodeOf(error)))
      .then(outcome => outcomes.push(outcome));
    return runtime.settle();
  };
  return { runtime, leaders, peers, channel, outcomes, send };
}

describe.each(BOTH_KINDS)('a %s request', (_, ifLate) => {
  test('is served without a connection if this broker leads', async () => {
    const { leaders, peers, outcomes, send } = setUp();
    leaders.fill(1);
    await send(ifLate);
    expect(outcomes).toEqual(['here']);
    expect(peers.size).toBe(0);
  });

  test.each([-1, 4])('fails at once if the leader is %i, which has no address', async leader => {
    const { runtime, leaders, outcomes, send } = setUp();
    leaders.fill(leader);
    await send(ifLate);
    expect(outcomes).toEqual(['LEADER_NOT_AVAILABLE']);
    expect(runtime.pendingTimers).toBe(0);
  });

  test('is answered in its order', async () => {
    const { runtime, peers, outcomes, send } = setUp();
    await send(ifLate);
    peers.get(2)!.greet();
    await send(ifLate);
    peers.get(2)!.answer(0, 7);
    peers.get(2)!.answer(1, 8);
    await runtime.settle();
    expect(outcomes).toEqual(['answer 7', 'answer 8']);
  });

  test('waits for a frozen leader until its time is over', async () => {
    const { runtime, peers, outcomes, send } = setUp();
    await send(ifLate);
    peers.get(2)!.greet();
    await runtime.pass(TIMEOUT_MS - 1);
    expect(outcomes).toEqual([]);
    await runtime.pass(1);
    expect(outcomes).toEqual(['REQUEST_TIMED_OUT']);
    expect(runtime.pendingTimers).toBe(0);
  });

  test('is given up when its broker leads none of its partitions, and its late answer reaches nobody', async () => {
    const { runtime, leaders, peers, outcomes, send } = setUp();
    await send(ifLate);
    peers.get(2)!.greet();
    leaders[0] = 3;
    await runtime.pass(5_000);
    expect(outcomes).toEqual([]);
    leaders[1] = 3;
    await runtime.pass(CHECK_MS);
    expect(outcomes).toEqual(['NOT_LEADER_OR_FOLLOWER']);
    leaders.fill(2);
    await send(ifLate);
    peers.get(2)!.answer(0, 7);
    peers.get(2)!.answer(1, 8);
    await runtime.settle();
    expect(outcomes).toEqual(['NOT_LEADER_OR_FOLLOWER', 'answer 8']);
  });

  test('is never sent if it was given up before its connection was ready', async () => {
    const { runtime, leaders, peers, outcomes, send } = setUp();
    await send(ifLate);
    leaders.fill(3);
    await runtime.pass(CHECK_MS);
    peers.get(2)!.greet({ checksStamps: false });
    await runtime.settle();
    expect(outcomes).toEqual(['NOT_LEADER_OR_FOLLOWER']);
    expect(peers.get(2)!.requests).toEqual([]);
  });

  test('ends when the channel closes, whether it is sent, unsent or made later', async () => {
    const { runtime, leaders, peers, channel, outcomes, send } = setUp();
    await send(ifLate);
    peers.get(2)!.greet();
    leaders.fill(3);
    await send(ifLate);
    channel.close();
    await send(ifLate);
    expect(outcomes).toEqual(Array(3).fill('NETWORK_EXCEPTION'));
    expect(runtime.pendingTimers).toBe(0);
  });
});

test('a stamp names the leader epochs of the partitions and of the decision, each once', async () => {
  const { peers, send } = setUp();
  await send(STAMPED);
  await send('harmless');
  peers.get(2)!.greet();
  const [stamped, harmless] = peers.get(2)!.requests;
  const led = [0, 1].map(partition => ({ topicId: TOPIC, partition, leaderEpoch: 20 }));
  expect(decodeStamp(stamped!.stamp!).leaderships).toEqual([...led, DECISION]);
  expect(harmless!.stamp).toBeNull();
});

test('a stamped request is not sent to a broker that has lost one of its partitions', async () => {
  const { leaders, peers, outcomes, send } = setUp();
  leaders[1] = 3;
  await send(STAMPED);
  expect(outcomes).toEqual(['NOT_LEADER_OR_FOLLOWER']);
  expect(peers.size).toBe(0);
});

test('a former leader that checks no stamps is awaited for a stamped request only', async () => {
  const { runtime, leaders, peers, outcomes, send } = setUp();
  await send(STAMPED);
  await send('harmless');
  peers.get(2)!.greet({ checksStamps: false });
  leaders.fill(3);
  await runtime.pass(TIMEOUT_MS - 1);
  expect(outcomes).toEqual(['NOT_LEADER_OR_FOLLOWER']);
  peers.get(2)!.answer(0, 7);
  await runtime.settle();
  expect(outcomes).toEqual(['NOT_LEADER_OR_FOLLOWER', 'answer 7']);
});

test('a long poll gets its wait on top of the timeout, and its signal ends it', async () => {
  const { runtime, peers, outcomes, send } = setUp();
  const stopping = new AbortController();
  await send('harmless', { poll: { maxWaitMs: 5_000, signal: stopping.signal } });
  peers.get(2)!.greet();
  await runtime.pass(TIMEOUT_MS + 4_999);
  expect(outcomes).toEqual([]);
  stopping.abort();
  await runtime.settle();
  expect(outcomes).toEqual(['NETWORK_EXCEPTION']);
  expect(runtime.pendingTimers).toBe(0);
});
