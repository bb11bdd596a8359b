import { beforeEach, describe, expect, test } from 'vitest';
import { silentLogger } from '../../../../../src/common/base/logger.ts';
import type { HostAndPort } from '../../../../../src/common/client/connection/network-client.ts';
import type { TransactionMarkers } from '../../../../../src/broker/coordinator/transaction/transaction-marker-writer.ts';
import { Errors, KafkaError } from '../../../../../src/common/protocol/errors.ts';
import type { Leadership } from '../../../../../src/common/protocol/request-stamp.ts';
import { TransactionMarkerChannel } from '../../../../../src/broker/channels/coordinators/transaction-marker-channel.ts';
import { ManualRuntime } from '../../../../support/runtime/manual-runtime.ts';
import { channelOf, imageOf } from '../leader/fake-leaders.ts';

const NODE = 1;
const RETRY_MS = 100;

interface SentMarker {
  producerId: number;
  producerEpoch: number;
  transactionResult: boolean;
  coordinatorEpoch: number;
  transactionVersion: number;
  topics: { name: string; partitionIndexes: number[] }[];
}

/** One WriteTxnMarkers request on its way. `to` is the broker. */
interface Sent {
  readonly to: number;
  readonly markers: SentMarker[];
  /** `topic-partition@epoch` for each leadership of the stamp. */
  readonly stamp: string[];
  /** Answers every partition with a code: the same for all, or by `topic-partition`. */
  answer(code: number | ((partition: string) => number)): void;
  reject(error: unknown): void;
}

let runtime: ManualRuntime;
let leaders: Map<string, number>;
let addresses: Set<number>;
let sent: Sent[];
let ignoresStamps: boolean;
let channel: TransactionMarkerChannel;

async function settle(): Promise<void> {
  for (let i = 0; i < 10; i++) {
    runtime.advance(0);
    await Promise.resolve();
  }
}

async function pass(ms: number): Promise<void> {
  runtime.advance(ms);
  await settle();
}

function requestTo(
  to: number,
  { markers }: { markers: SentMarker[] },
  leaderships: Leadership[] = [],
): Promise<unknown> {
  return new Promise((resolve, reject) => {
    sent.push({
      to,
      markers,
      stamp: leaderships.map(
        ({ topicId, partition, leaderEpoch }) => `${topicId}-${partition}@${leaderEpoch}`,
      ),
      reject,
      answer: code =>
        resolve({
          markers: markers.map(({ producerId, topics }) => ({
            producerId,
            topics: topics.map(({ name, partitionIndexes }) => ({
              name,
              partitions: partitionIndexes.map(partitionIndex => ({
                partitionIndex,
                errorCode: typeof code === 'number' ? code : code(`${name}-${partitionIndex}`),
              })),
            })),
          })),
        }),
    });
  });
}

function markersOf(producerId: number, ...partitions: string[]): TransactionMarkers {
  return {
    transactionalId: `id-${producerId}`,
    producerId,
    producerEpoch: 3,
    coordinatorEpoch: 7,
    isCommit: true,
    transactionVersion: 2,
    partitions: partitions.map(each => {
      const [topic = '', partition] = each.split('-');
      return { topic, partition: Number(partition) };
    }),
  };
}

/** What a `write` came to, `undefined` while it goes on. */
function outcomeOf(markers: TransactionMarkers, isWanted = () => true): () => string | undefined {
  let outcome: string | undefined;
  void channel.write(markers, isWanted).then(result => {
    outcome = result;
  });
  return () => outcome;
}

beforeEach(() => {
  runtime = new ManualRuntime();
  sent = [];
  ignoresStamps = false;
  leaders = new Map([
    ['__transaction_state-0', NODE],
    ['a-0', 1],
    ['a-1', 2],
    ['b-0', 2],
    ['b-1', 3],
  ]);
  addresses = new Set([1, 2, 3]);
  const image = imageOf(
    (topic, partition) => leaders.get(`${topic}-${partition}`),
    id => addresses.has(id),
  );
  const client = {
    send: (
      { port }: HostAndPort,
      _api: unknown,
      body: () => { markers: SentMarker[] },
      { leaderships }: { leaderships: Leadership[] },
    ) => requestTo(port, body(), leaderships),
    ignoresStamps: () => ignoresStamps,
  };
  channel = new TransactionMarkerChannel(runtime, silentLogger, {
    channel: channelOf(runtime.timers, image, client),
    metadata: () => image,
    partitionFor: () => 0,
    writeHere: body => requestTo(NODE, body as { markers: SentMarker[] }) as never,
  });
});

describe('TransactionMarkerChannel', () => {
  test('does not wait for a silent broker after its partitions have got another leader', async () => {
    const outcome = outcomeOf(markersOf(10, 'a-1', 'b-0'));
    await settle();
    leaders.set('a-1', 3);
    for (let second = 0; second < 5; second++) await pass(1_000);
    expect(sent.map(({ to }) => to)).toEqual([2]);
    leaders.set('b-0', 3);
    await pass(1_000);
    await pass(RETRY_MS);
    expect(sent.map(({ to }) => to)).toEqual([2, 3]);
    sent[0]!.reject(new KafkaError(Errors.REQUEST_TIMED_OUT));
    sent[1]!.answer(Errors.NONE);
    await settle();
    expect(outcome()).toBe('written');
    await pass(RETRY_MS);
    expect(sent).toHaveLength(2);
  });

  test('waits for the answer of a former leader that would write a late marker', async () => {
    ignoresStamps = true;
    outcomeOf(markersOf(10, 'b-0'));
    await settle();
    leaders.set('b-0', 3);
    for (let second = 0; second < 20; second++) await pass(1_000);
    expect(sent.map(({ to }) => to)).toEqual([2]);
    sent[0]!.answer(Errors.NOT_LEADER_OR_FOLLOWER);
    await settle();
    await pass(RETRY_MS);
    expect(sent.map(({ to }) => to)).toEqual([2, 3]);
  });

  test('stamps a request with the leader epochs of the coordinator and of the partitions', async () => {
    outcomeOf(markersOf(10, 'a-1', 'b-0'));
    outcomeOf(markersOf(11, 'b-0'));
    await settle();
    expect(sent.map(({ stamp }) => stamp)).toEqual([['a-1@20', 'b-0@20', '__transaction_state-0@10']]);
  });

  test('sends no marker while the metadata names another coordinator', async () => {
    leaders.set('__transaction_state-0', 3);
    outcomeOf(markersOf(10, 'b-0'));
    await settle();
    await pass(RETRY_MS);
    expect(sent).toEqual([]);
  });

  test('sends the leader of each partition its markers, and has written when all have answered', async () => {
    const outcome = outcomeOf(markersOf(10, 'a-0', 'a-1', 'b-0', 'b-1'));
    await settle();
    expect(sent.map(({ to }) => to).sort()).toEqual([1, 2, 3]);
    const two = sent.find(({ to }) => to === 2)!;
    expect(two.markers).toEqual([
      {
        producerId: 10,
        producerEpoch: 3,
        transactionResult: true,
        coordinatorEpoch: 7,
        transactionVersion: 2,
        topics: [
          { name: 'a', partitionIndexes: [1] },
          { name: 'b', partitionIndexes: [0] },
        ],
      },
    ]);
    for (const request of sent.slice(0, 2)) request.answer(Errors.NONE);
    await settle();
    expect(outcome()).toBeUndefined();
    sent[2]!.answer(Errors.NONE);
    await settle();
    expect(outcome()).toBe('written');
  });

  test('sends the transactions of one turn to a broker together, but never two of one producer', async () => {
    const outcomes = [markersOf(10, 'b-0'), markersOf(11, 'b-0'), markersOf(10, 'a-1')].map(each =>
      outcomeOf(each),
    );
    await settle();
    expect(sent.map(({ markers }) => markers.map(({ producerId }) => producerId))).toEqual([[10, 11], [10]]);
    for (const request of sent) request.answer(Errors.NONE);
    await settle();
    expect(outcomes.map(outcome => outcome())).toEqual(['written', 'written', 'written']);
  });

  test('has no more than five requests to a broker in flight; the next takes all that waits', async () => {
    for (let id = 0; id < 8; id++) {
      outcomeOf(markersOf(id, 'b-0'));
      await settle();
    }
    expect(sent).toHaveLength(5);
    sent[0]!.answer(Errors.NONE);
    await settle();
    expect(sent).toHaveLength(6);
    expect(sent[5]!.markers.map(({ producerId }) => producerId)).toEqual([5, 6, 7]);
  });

  test.each([
    Errors.NOT_LEADER_OR_FOLLOWER,
    Errors.UNKNOWN_TOPIC_OR_PARTITION,
    Errors.NOT_ENOUGH_REPLICAS,
    Errors.NOT_ENOUGH_REPLICAS_AFTER_APPEND,
    Errors.REQUEST_TIMED_OUT,
    Errors.KAFKA_STORAGE_ERROR,
    Errors.COORDINATOR_LOAD_IN_PROGRESS,
    Errors.CLUSTER_AUTHORIZATION_FAILED,
    Errors.UNKNOWN_SERVER_ERROR,
  ])('sends a partition that answers with %i its marker again, to whoever leads it then', async code => {
    const outcome = outcomeOf(markersOf(10, 'a-1', 'b-0'));
    await settle();
    sent[0]!.answer(partition => (partition === 'a-1' ? Errors.NONE : code));
    await settle();
    leaders.set('b-0', 3);
    await pass(RETRY_MS - 1);
    expect(sent).toHaveLength(1);
    await pass(1);
    expect(sent).toHaveLength(2);
    expect(sent[1]!.to).toBe(3);
    expect(sent[1]!.markers[0]!.topics).toEqual([{ name: 'b', partitionIndexes: [0] }]);
    sent[1]!.answer(Errors.NONE);
    await settle();
    expect(outcome()).toBe('written');
  });

  test.each([
    ['a connection that closes', () => sent[0]!.reject(new KafkaError(Errors.NETWORK_EXCEPTION))],
    [
      'an answer that leaves the partition out',
      () => sent[0]!.markers.splice(0) && sent[0]!.answer(Errors.NONE),
    ],
  ])('sends markers again after %s', async (_what, fail) => {
    const outcome = outcomeOf(markersOf(10, 'b-0'));
    await settle();
    fail();
    await settle();
    await pass(RETRY_MS);
    expect(sent).toHaveLength(2);
    sent[1]!.answer(Errors.NONE);
    await settle();
    expect(outcome()).toBe('written');
  });

  test('waits for a leader and for its address, and takes a partition that is deleted for done', async () => {
    leaders.set('a-1', -1).delete('a-0');
    addresses.delete(3);
    const outcome = outcomeOf(markersOf(10, 'a-0', 'a-1', 'b-1'));
    await pass(5 * RETRY_MS);
    expect(sent).toHaveLength(0);
    expect(outcome()).toBeUndefined();
    leaders.set('a-1', 2).delete('b-1');
    await pass(RETRY_MS);
    expect(sent.map(({ to }) => to)).toEqual([2]);
    sent[0]!.answer(Errors.NONE);
    await settle();
    expect(outcome()).toBe('written');
  });

  test.each([Errors.TRANSACTION_COORDINATOR_FENCED, Errors.INVALID_PRODUCER_EPOCH])(
    'ends as fenced when a partition answers with %i, and sends nothing of it any more',
    async code => {
      const outcome = outcomeOf(markersOf(10, 'a-1', 'b-1'));
      await settle();
      sent.find(({ to }) => to === 2)!.answer(code);
      sent.find(({ to }) => to === 3)!.answer(Errors.NOT_LEADER_OR_FOLLOWER);
      await pass(10 * RETRY_MS);
      expect(outcome()).toBe('fenced');
      expect(sent).toHaveLength(2);
    },
  );

  test('ends as cancelled when nobody wants it any more, whatever the answer is', async () => {
    let isWanted = true;
    const outcomes = [markersOf(10, 'a-1'), markersOf(11, 'b-1')].map(each =>
      outcomeOf(each, () => isWanted),
    );
    await settle();
    sent[0]!.answer(Errors.NOT_LEADER_OR_FOLLOWER);
    await settle();
    isWanted = false;
    sent[1]!.answer(Errors.NONE);
    await pass(RETRY_MS);
    expect(outcomes.map(outcome => outcome())).toEqual(['cancelled', 'cancelled']);
    expect(sent).toHaveLength(2);
  });

  test('splits what a new coordinator has to end into requests of some thousand partitions', async () => {
    for (let i = 0; i < 5_000; i++) leaders.set(`t-${i}`, 2);
    const each = Array.from({ length: 5_000 }, (_, i) => outcomeOf(markersOf(i, `t-${i}`)));
    await settle();
    expect(sent.map(({ markers }) => markers.length)).toEqual([2_000, 2_000, 1_000]);
    for (const request of sent) request.answer(Errors.NONE);
    await settle();
    expect(each.every(outcome => outcome() === 'written')).toBe(true);
  });
});
