import { beforeEach, describe, expect, it } from 'vitest';
import { Errors, errorName, KafkaError } from '../../../../../src/common/protocol/errors.ts';
import {
  committedState,
  pendingExpandState,
} from '../../../../../src/broker/replication/partition/partition-state.ts';
import {
  LeadershipConfirmer,
  type LedPartition,
} from '../../../../../src/broker/server/broker/leadership-confirmer.ts';
import { ManualRuntime } from '../../../../support/manual-runtime.ts';

const CONTROLLER = 0;
const { UNKNOWN_LEADER_EPOCH, INVALID_UPDATE_VERSION, FENCED_LEADER_EPOCH } = Errors;

describe('the confirmation that broker 1 still leads', () => {
  let runtime: ManualRuntime;
  let confirmer: LeadershipConfirmer;
  let requests: { to: number; resolve(answer: unknown): void; reject(error: unknown): void }[];

  beforeEach(() => {
    runtime = new ManualRuntime();
    requests = [];
    const sent = (to: number) =>
      new Promise<never>((resolve, reject) => requests.push({ to, resolve, reject }));
    confirmer = new LeadershipConfirmer(runtime.timers, {
      nodeId: 1,
      brokerEpoch: () => 9,
      addressOf: port => ({ host: 'broker', port }),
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
      registration: { elr: [] },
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

  it.each<[string, Partial<LedPartition>]>([
    ['the leader is alone in the ISR', { partitionState: committedState([1], 0) }],
    ['too few replicas are in sync', { isUnderMinIsr: true }],
    ['a replica outside the ISR is eligible', { registration: { elr: [4] } }],
  ])('comes from the controller if %s', async (_, fields) => {
    const result = await confirm(fields);
    expect(asked()).toEqual([CONTROLLER]);
    await answer(CONTROLLER, INVALID_UPDATE_VERSION);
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
