import { expect, test } from 'vitest';
import { MemoryLogger } from '../../../../../src/common/base/logger.ts';
import type {
  SharePartitionResult,
  ShareStateRequest,
  ShareStateResponse,
} from '../../../../../src/broker/coordinator/share-state/share-state-apis.ts';
import type { ShareStatePersister } from '../../../../../src/broker/coordinator/share-state/share-state-persister.ts';
import { Errors, errorName, KafkaError } from '../../../../../src/common/protocol/errors.ts';
import { DefaultStatePersister } from '../../../../../src/broker/channels/coordinators/default-state-persister.ts';
import { ManualRuntime } from '../../../../support/runtime/manual-runtime.ts';
import { channelOf, imageOf } from '../leader/fake-leaders.ts';

const TOPIC_ID = 'dHR0dHR0dHR0dHR0dHR0dA';
const HERE = 1;

/** A persister on broker 1, and share coordinators that answer with the next of the given codes, then without error. */
class Harness {
  readonly clock = new ManualRuntime();
  /** `broker API group partitions` of each request. */
  readonly asked: string[] = [];
  readonly codes: number[] = [];
  coordinatorOf: (key: string) => number | undefined = () => 2;
  /** The broker that never answers. */
  silent: number | undefined;
  /** The leader epoch in which this broker is the group's coordinator. */
  ownEpoch: number | undefined = 5;
  /** The leader epochs in the stamp of each request. */
  readonly stamps: number[][] = [];
  readonly persister: DefaultStatePersister;

  constructor() {
    const client = {
      send: async (
        { port }: { port: number },
        api: { request: { name: string } },
        body: () => ShareStateRequest,
        { leaderships }: { leaderships: { leaderEpoch: number }[] },
      ) => {
        this.stamps.push(leaderships.map(({ leaderEpoch }) => leaderEpoch));
        if (port === this.silent) return new Promise(() => {});
        return this.answer(port, api.request.name.replace(/ShareGroupStateRequest$/, ''), body());
      },
      ignoresStamps: () => false,
      close: () => {},
    };
    const coordinator = { delete: async (body: ShareStateRequest) => this.answer(HERE, 'Delete', body) };
    const image = imageOf(key => this.coordinatorOf(key));
    this.persister = new DefaultStatePersister(this.clock, new MemoryLogger(), {
      channel: channelOf(this.clock.timers, image, client),
      statePartitionOf: key => ({ topic: key, partition: 0 }),
      hasPartition: (topicId, partition) => topicId === TOPIC_ID && partition < 10,
      coordinator: () => coordinator as unknown as ShareStatePersister,
    });
  }

  private answer(brokerId: number, name: string, { groupId, topics }: ShareStateRequest): ShareStateResponse {
    const partitions = topics.flatMap(each => each.partitions.map(({ partition }) => partition));
    this.asked.push(`${brokerId} ${name} ${groupId} ${partitions.join()}`);
    const errorCode = this.codes.shift() ?? Errors.NONE;
    if (errorCode === Errors.NETWORK_EXCEPTION) throw new KafkaError(errorCode);
    const result = (partition: number) => ({ partition, errorCode, errorMessage: null });
    return {
      results: topics.map(each => ({
        topicId: each.topicId,
        partitions: each.partitions.map(({ partition }) => result(partition)),
      })),
    };
  }

  /** Deletes the states of partitions; prints their results in order. */
  async delete(partitions: readonly number[], groupId = 'g'): Promise<string[]> {
    const request = {
      groupId,
      topics: [{ topicId: TOPIC_ID, partitions: partitions.map(partition => ({ partition })) }],
    };
    const owner = () => (this.ownEpoch === undefined ? undefined : leadershipIn(this.ownEpoch));
    const { results } = await this.persister.onBehalfOf(owner).delete(request);
    return results.flatMap(each => each.partitions.map(print));
  }
}

function leadershipIn(leaderEpoch: number) {
  return { topicId: TOPIC_ID, partition: 0, leaderEpoch };
}

function print({ partition, errorCode }: SharePartitionResult): string {
  return `${partition} ${errorName(errorCode)}`;
}

test('the calls of a turn to one coordinator share a request for each API and group', async () => {
  const h = new Harness();
  h.coordinatorOf = key => (key.endsWith(':3') ? HERE : key.endsWith(':2') ? 4 : 2);
  const first = h.delete([0, 1, 2, 3]);
  const again = h.delete([4, 5]);
  const other = h.delete([0], 'other');
  await h.clock.settle();
  expect(h.asked.sort()).toEqual(['1 Delete g 3', '2 Delete g 0,1,4,5', '2 Delete other 0', '4 Delete g 2']);
  expect(await first).toEqual(['0 NONE', '1 NONE', '2 NONE', '3 NONE']);
  expect([await again, await other]).toEqual([['4 NONE', '5 NONE'], ['0 NONE']]);
});

test('two reads of one partition go into two requests', async () => {
  const h = new Harness();
  const request = {
    groupId: 'g',
    topics: [{ topicId: TOPIC_ID, partitions: [{ partition: 1, leaderEpoch: 0 }] }],
  };
  const persister = h.persister.onBehalfOf(() => undefined);
  const reads = Promise.all([persister.read(request), persister.read(request)]);
  await h.clock.settle();
  await reads;
  expect(h.asked).toEqual(['2 Read g 1', '2 Read g 1']);
});

test.each(['read', 'write'] as const)('a %s is not repeated once it is not wanted', async api => {
  const h = new Harness();
  const state = {
    partition: 1,
    leaderEpoch: 0,
    stateEpoch: 0,
    startOffset: 5,
    deliveryCompleteCount: 0,
    stateBatches: [],
  };
  h.codes.push(Errors.COORDINATOR_LOAD_IN_PROGRESS);
  const persister = h.persister.onBehalfOf(() => undefined).asLongAs(() => h.asked.length === 0);
  const answer = persister[api]({ groupId: 'g', topics: [{ topicId: TOPIC_ID, partitions: [state] }] });
  await h.clock.settle();
  await h.clock.pass(1_000);
  expect(print((await answer).results[0]!.partitions[0]!)).toBe('1 NOT_COORDINATOR');
  expect(h.asked).toHaveLength(1);
});

test('a deletion is stamped with the epochs of both coordinators, and is not repeated in a later epoch', async () => {
  const h = new Harness();
  h.codes.push(Errors.NOT_LEADER_OR_FOLLOWER, Errors.NETWORK_EXCEPTION);
  const answer = h.delete([0]);
  await h.clock.settle();
  await h.clock.pass(25);
  h.ownEpoch = 7;
  await h.clock.pass(1_000);
  expect(await answer).toEqual(['0 NOT_COORDINATOR']);
  expect(h.stamps).toEqual([
    [20, 5],
    [20, 5],
  ]);
});

test('a call that replaces a state ends an earlier one, which is not repeated after it', async () => {
  const h = new Harness();
  h.codes.push(Errors.NETWORK_EXCEPTION);
  const first = h.delete([0]);
  await h.clock.settle();
  const second = h.delete([0]);
  await h.clock.settle();
  await h.clock.pass(1_000);
  expect([await first, await second]).toEqual([['0 NOT_COORDINATOR'], ['0 NONE']]);
  expect(h.asked).toHaveLength(2);
});

test('a call follows its coordinator to another broker', async () => {
  const h = new Harness();
  h.codes.push(Errors.NOT_COORDINATOR, Errors.NETWORK_EXCEPTION, Errors.COORDINATOR_LOAD_IN_PROGRESS);
  const answer = h.delete([0]);
  await h.clock.settle();
  h.coordinatorOf = () => 3;
  for (let i = 0; i < 5; i++) await h.clock.pass(1_000);
  expect(await answer).toEqual(['0 NONE']);
  expect(h.asked).toEqual(['2 Delete g 0', '3 Delete g 0', '3 Delete g 0', '3 Delete g 0']);
});

test('a refusal is passed on; a topic that the coordinator does not know yet is asked for again', async () => {
  const h = new Harness();
  h.codes.push(Errors.FENCED_STATE_EPOCH);
  const refused = h.delete([0]);
  await h.clock.settle();
  expect(await refused).toEqual(['0 FENCED_STATE_EPOCH']);
  h.codes.push(Errors.UNKNOWN_TOPIC_OR_PARTITION);
  const late = h.delete([0]);
  await h.clock.pass(1_000);
  expect(await late).toEqual(['0 NONE']);
  h.codes.push(Errors.UNKNOWN_TOPIC_OR_PARTITION);
  const unknown = h.delete([99]);
  await h.clock.settle();
  expect(await unknown).toEqual(['99 UNKNOWN_TOPIC_OR_PARTITION']);
});

test('without a coordinator a call ends in time, and at once when the broker stops', async () => {
  const h = new Harness();
  h.coordinatorOf = () => undefined;
  const answer = h.delete([0, 1]);
  for (let i = 0; i < 15; i++) await h.clock.pass(1_000);
  expect(await answer).toEqual(['0 COORDINATOR_NOT_AVAILABLE', '1 COORDINATOR_NOT_AVAILABLE']);
  const last = h.delete([0]);
  h.persister.close();
  expect(await last).toEqual(['0 COORDINATOR_NOT_AVAILABLE']);
  expect(h.clock.pendingTimers).toBe(0);
});

test('a call does not wait for a silent broker after another one has become the coordinator', async () => {
  const h = new Harness();
  h.silent = 2;
  const results = h.delete([0]);
  await h.clock.pass(3_000);
  h.coordinatorOf = () => 4;
  await h.clock.pass(500);
  await h.clock.pass(100);
  expect(h.asked).toEqual(['4 Delete g 0']);
  expect(await results).toEqual(['0 NONE']);
});
