import { beforeEach, describe, expect, it } from 'vitest';
import { Errors, errorName, KafkaError } from '../../../../../src/common/protocol/errors.ts';
import {
  committedState,
  pendingExpandState,
} from '../../../../../src/broker/replication/partition/partition-state.ts';
import {
  LeadershipConfirmer,
  type LedPartition,
} from '../../../../../src/broker/channels/controller/leadership-confirmer.ts';
import { ManualRuntime } from '../../../../support/runtime/manual-runtime.ts';

const CONTROLLER = 0;
const REGISTRATION = { replicas: [1, 2, 3, 4], elr: [], partitionEpoch: 0 };
const { UNKNOWN_LEADER_EPOCH, INVALID_UPDATE_VERSION, FENCED_LEADER_EPOCH } = Errors;

describe('the confirmation that broker 1 still leads', () => {
  let runtime: ManualRuntime;
  let confirmer: LeadershipConfirmer;
  let requests: { to: number; resolve(answer: unknown): void; reject(error: unknown): void }[];

  let voters: { id: number; host: string; port: number }[];

  beforeEach(() => {
    voters = [{ id: 9, host: 'controller', port: 9 }];
    runtime = new ManualRuntime();
    requests = [];
    const sent = (to: number) =>
      new Promise<never>((resolve, reject) => requests.push({ to, resolve, reject }));
    confirmer = new LeadershipConfirmer(runtime.timers, {
      nodeId: 1,
      brokerEpoch: () => 9,
      addressOf: port => ({ host: `host-${port}`, port }),
      voters: () => voters,
      client: { send: ({ port }) => sent(port), close() {} },
      controller: { send: () => sent(CONTROLLER), close() {} },
    });
  });

  const asked = () => requests.map(({ to }) => to);

  async function confirm(fields: Partial<LedPartition> = {}): Promise<{ outcome: string }> {
    const result = { outcome: 'waits' };
    const partition = {
      topicPartition: { topic: 't', partition: 0 },
      topicId: 'id',
      leaderEpoch: 4,
      partitionState: committedState([1, 2, 3], 0),
      isUnderMinIsr: false,
      registration: REGISTRATION,
      ...fields,
    };
    confirmer.confirm(partition).then(
      () => (result.outcome = 'confirmed'),
      (error: KafkaError) => (result.outcome = errorName(error.code)),
    );
    await runtime.settle();
    return result;
  }

  async function answer(from: number, errorCode: number | KafkaError): Promise<void> {
    const [request] = requests.splice(asked().indexOf(from), 1);
    const partitions = [{ partition: 0, partitionIndex: 0, errorCode }];
    if (errorCode instanceof KafkaError) request!.reject(errorCode);
    else request!.resolve({ topics: [{ topic: 't', topicId: 'id', partitions }] });
    await runtime.settle();
  }

  it('needs every member of the ISR, and then no controller', async () => {
    const result = await confirm();
    await answer(2, UNKNOWN_LEADER_EPOCH);
    expect(result.outcome).toBe('waits');
    await answer(3, UNKNOWN_LEADER_EPOCH);
    expect(result.outcome).toBe('confirmed');
    await runtime.pass(5000);
    expect(asked()).toEqual([]);
  });

  it('needs a replica that may have joined the ISR', async () => {
    await confirm({ partitionState: pendingExpandState(committedState([1, 2], 0), 3) });
    expect(asked()).toEqual([2, 3]);
  });

  it.each([Errors.NONE, FENCED_LEADER_EPOCH])('fails if a follower knows a later epoch (%i)', async code => {
    const result = await confirm();
    await answer(3, code);
    expect(result.outcome).toBe('NOT_LEADER_OR_FOLLOWER');
  });

  it('needs nobody if no other replica can be elected', async () => {
    const result = await confirm({ partitionState: committedState([1], 0) });
    expect([result.outcome, asked()]).toEqual(['confirmed', []]);
  });

  it('needs an eligible replica outside the ISR', async () => {
    const registration = { ...REGISTRATION, elr: [4] };
    await confirm({ partitionState: committedState([1], 0), isUnderMinIsr: true, registration });
    expect(asked()).toEqual([4]);
  });

  it('needs all replicas while the metadata does not say which are eligible', async () => {
    await confirm({ partitionState: committedState([1], 1), isUnderMinIsr: true });
    expect(asked()).toEqual([2, 3, 4]);
  });

  it.each<[string, number[], [id: number, machine: number][], string]>([
    ['is the only voter', [1, 2], [[2, 9]], 'confirmed'],
    [
      'is one of two voters',
      [1, 2],
      [
        [1, 1],
        [2, 2],
      ],
      'confirmed',
    ],
    [
      'shares its machine with two of three voters',
      [1, 2],
      [
        [7, 1],
        [8, 2],
        [9, 2],
      ],
      'confirmed',
    ],
    [
      'is one of three voters',
      [1, 2],
      [
        [1, 1],
        [2, 2],
        [3, 3],
      ],
      'REQUEST_TIMED_OUT',
    ],
    ['is not the only silent one', [1, 2, 3], [[2, 2]], 'REQUEST_TIMED_OUT'],
  ])('without a controller, if a silent follower %s', async (_, isr, quorum, outcome) => {
    voters = quorum.map(([id, machine]) => ({ id, host: `host-${machine}`, port: id }));
    const result = await confirm({ partitionState: committedState(isr, 0) });
    await runtime.pass(1_999);
    expect(result.outcome).toBe('waits');
    await runtime.pass(1);
    expect(result.outcome).toBe(outcome);
  });

  it('does not wait again for a controller that is away with the only follower', async () => {
    voters = [{ id: 2, host: 'host-2', port: 2 }];
    const pair = { partitionState: committedState([1, 2], 0) };
    await confirm(pair);
    await runtime.pass(2_000);
    await answer(CONTROLLER, new KafkaError(Errors.REQUEST_TIMED_OUT));
    const result = await confirm(pair);
    await runtime.pass(100);
    expect(result.outcome).toBe('confirmed');
  });

  it.each<[string, () => Promise<void>]>([
    ['is silent', () => runtime.pass(100)],
    ['is down', () => answer(3, new KafkaError(Errors.NETWORK_EXCEPTION))],
    ['may have lost its replica', () => answer(3, Errors.NOT_LEADER_OR_FOLLOWER)],
  ])('is left to the controller if a follower %s', async (_, happen) => {
    const result = await confirm();
    await answer(2, UNKNOWN_LEADER_EPOCH);
    await happen();
    expect(result.outcome).toBe('waits');
    await answer(CONTROLLER, FENCED_LEADER_EPOCH);
    expect(result.outcome).toBe('NOT_LEADER_OR_FOLLOWER');
  });

  it('comes from the controller if a follower is down', async () => {
    const result = await confirm();
    await answer(3, new KafkaError(Errors.NETWORK_EXCEPTION));
    await answer(CONTROLLER, INVALID_UPDATE_VERSION);
    expect(result.outcome).toBe('confirmed');
  });

  it('times out if nobody answers', async () => {
    const result = await confirm();
    await runtime.pass(2000);
    expect(result.outcome).toBe('REQUEST_TIMED_OUT');
  });

  it('takes no answer to a request that left before the question, and shares the next request', async () => {
    const pair = { partitionState: committedState([1, 2], 0) };
    const results = [await confirm(pair), await confirm(pair), await confirm(pair)];
    await answer(2, UNKNOWN_LEADER_EPOCH);
    expect(results.map(({ outcome }) => outcome)).toEqual(['confirmed', 'waits', 'waits']);
    await answer(2, UNKNOWN_LEADER_EPOCH);
    expect(results.map(({ outcome }) => outcome)).toEqual(['confirmed', 'confirmed', 'confirmed']);
  });
});
