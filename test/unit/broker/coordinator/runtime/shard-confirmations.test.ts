import { expect, test } from 'vitest';
import { ShardConfirmations } from '../../../../../src/broker/coordinator/runtime/shard-confirmations.ts';
import { Errors, KafkaError } from '../../../../../src/common/protocol/errors.ts';
import { ManualRuntime } from '../../../../support/runtime/manual-runtime.ts';

const ROUND_TRIP_MS = 60;

function setUp() {
  const runtime = new ManualRuntime();
  const shards = [0, 1, 2].map(partition => ({ partition: { topic: 'offsets', partition }, epoch: 1 }));
  const questions: { partition: number; resolve(): void; reject(error: Error): void }[] = [];
  const confirmLeadership = ({ partition }: { partition: number }) =>
    new Promise<void>((resolve, reject) => questions.push({ partition, resolve, reject }));
  const confirmations = new ShardConfirmations(runtime.clock, { confirmLeadership }, () => shards);
  /** Confirms a shard for a request. Returns the shards that were asked about for it. */
  const read = async (shard: number, arrivedMs?: number): Promise<number[]> => {
    runtime.nowMs += 1;
    const confirming = confirmations.confirm(shards[shard]!, arrivedMs);
    const asked = questions.splice(0);
    if (asked.length > 0) runtime.nowMs += ROUND_TRIP_MS;
    for (const { resolve } of asked) resolve();
    await confirming;
    return asked.map(({ partition }) => partition).sort();
  };
  return { runtime, shards, questions, confirmations, read };
}

test('the reads that have arrived together take two round trips, whichever shards they read', async () => {
  const { read } = setUp();
  const asked: number[][] = [];
  for (const shard of [0, 0, 1, 2, 0, 1, 2]) asked.push(await read(shard, 0));
  expect(asked).toEqual([[0], [], [1, 2], [], [], [], []]);
});

test('a question does not count for a read that arrived with it or later, or whose time is unknown', async () => {
  const { runtime, read } = setUp();
  await read(0, 0);
  expect(await read(0, 1)).toEqual([0]);
  expect(await read(0, runtime.nowMs)).toEqual([0]);
  expect(await read(0)).toEqual([0]);
});

test('a question does not count in a later leader epoch', async () => {
  const { shards, read } = setUp();
  await read(0, 0);
  shards[0]!.epoch++;
  expect(await read(0, 0)).toContain(0);
});

test('the reads that share a question share its refusal', async () => {
  const { runtime, shards, questions, confirmations, read } = setUp();
  runtime.nowMs = 1;
  const first = confirmations.confirm(shards[0]!, 0);
  questions.pop()!.reject(new KafkaError(Errors.NOT_LEADER_OR_FOLLOWER));
  await expect(first).rejects.toMatchObject({ code: Errors.NOT_COORDINATOR });
  await expect(read(0, 0)).rejects.toMatchObject({ code: Errors.NOT_COORDINATOR });
  expect(await read(0, runtime.nowMs)).toEqual([0]);
});
