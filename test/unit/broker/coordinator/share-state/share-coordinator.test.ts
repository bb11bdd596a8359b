import { expect, test } from 'vitest';
import type { StateBatch } from '../../../../../src/broker/coordinator/share-state/state-batches.ts';
import { Errors, KafkaError } from '../../../../../src/common/protocol/errors.ts';
import { ManualRuntime } from '../../../../support/runtime/manual-runtime.ts';
import { imageWith, ShareHarness } from './share-state-harness.ts';

const OFFSETS = 40;

/** What a group has done with one partition, record by record. */
class Model {
  stateEpoch = 0;
  leaderEpoch = -1;
  startOffset = -1;
  /** Delivery count and state of each record that has any. */
  records = new Map<number, readonly [count: number, state: number]>();

  write(startOffset: number, batches: readonly StateBatch[]): void {
    if (startOffset > this.startOffset) this.startOffset = startOffset;
    for (const { firstOffset, lastOffset, deliveryState, deliveryCount } of batches) {
      for (let offset = Number(firstOffset); offset <= lastOffset; offset++) {
        const [count, state] = this.records.get(offset) ?? [0, 0];
        if (deliveryCount > count || (deliveryCount === count && deliveryState > state))
          this.records.set(offset, [deliveryCount, deliveryState]);
      }
    }
    for (const offset of this.records.keys()) if (offset < this.startOffset) this.records.delete(offset);
  }

  /** As {@link recordsOf} has it. */
  lines(): string[] {
    return [...this.records]
      .sort(([a], [b]) => a - b)
      .map(([offset, [count, state]]) => `${offset} ${state}x${count}`);
  }
}

function recordsOf(batches: readonly StateBatch[]): string[] {
  return batches.flatMap(({ firstOffset, lastOffset, deliveryState, deliveryCount }) =>
    Array.from(
      { length: Number(lastOffset) - Number(firstOffset) + 1 },
      (_, index) => `${Number(firstOffset) + index} ${deliveryState}x${deliveryCount}`,
    ),
  );
}

test.each([0, 3, 500])(
  'any writes give the state that they give record by record, also to the next coordinator: snapshots after %i updates',
  async updatesPerSnapshot => {
    const { random } = new ManualRuntime({ seed: updatesPerSnapshot + 1 });
    const h = await ShareHarness.started({ updatesPerSnapshot });
    const models = [0, 1].map(() => new Model());
    const check = async (): Promise<void> => {
      for (const [partition, model] of models.entries()) {
        const { stateBatches, ...state } = (await h.ask('read', {
          partition,
          leaderEpoch: ++model.leaderEpoch,
        })) as unknown as { stateBatches: StateBatch[] };
        expect(state).toEqual({ stateEpoch: model.stateEpoch, startOffset: model.startOffset });
        expect(recordsOf(stateBatches)).toEqual(model.lines());
      }
    };
    for (const [partition, { stateEpoch, startOffset }] of models.entries())
      expect(await h.ask('initialize', { partition, stateEpoch, startOffset })).toEqual({});
    for (let round = 0; round < 150; round++) {
      const partition = random.below(2);
      const model = models[partition]!;
      if (random.below(40) === 0) {
        const begun = new Model();
        begun.stateEpoch = model.stateEpoch + 1;
        begun.startOffset = random.below(3) - 1;
        begun.leaderEpoch = model.leaderEpoch;
        const { stateEpoch, startOffset } = (models[partition] = begun);
        expect(await h.ask('initialize', { partition, stateEpoch, startOffset })).toEqual({});
        continue;
      }
      const stateBatches = Array.from({ length: random.below(4) }, () => {
        const firstOffset = random.below(OFFSETS);
        const lastOffset = firstOffset + random.below(10);
        return {
          firstOffset,
          lastOffset,
          deliveryState: random.below(5),
          deliveryCount: 1 + random.below(3),
        };
      });
      const startOffset = random.below(10) === 0 ? Math.min(OFFSETS, model.startOffset + 1) : -1;
      const { stateEpoch } = model;
      const leaderEpoch = Math.max(0, model.leaderEpoch);
      const write = {
        partition,
        stateEpoch,
        leaderEpoch,
        startOffset,
        deliveryCompleteCount: 0,
        stateBatches,
      };
      expect(await h.ask('write', write)).toEqual({});
      model.leaderEpoch = leaderEpoch;
      model.write(startOffset, stateBatches);
      if (random.below(30) === 0) await check();
      if (random.below(60) === 0) await h.clock.pass(h.config.pruneIntervalMs);
      if (random.below(60) === 0) await h.failOver();
    }
    await check();
    await h.failOver();
    await check();
  },
);

const BATCH = { firstOffset: 0, lastOffset: 9, deliveryState: 2, deliveryCount: 1 };

test('older leaders and older beginnings are fenced, and say nothing', async () => {
  const h = await ShareHarness.started();
  const write = (stateEpoch: number, leaderEpoch: number) =>
    h.ask('write', { stateEpoch, leaderEpoch, startOffset: 0, stateBatches: [BATCH] });
  expect(await write(2, 0)).toEqual({ error: 'INVALID_REQUEST' });
  expect(await h.ask('read', { leaderEpoch: 0 })).toEqual({ error: 'INVALID_REQUEST' });
  expect(await h.ask('initialize', { stateEpoch: 2, startOffset: 0 })).toEqual({});
  expect(await h.ask('read', { leaderEpoch: 5 })).toMatchObject({ stateEpoch: 2, stateBatches: [] });
  expect(await write(2, 4)).toEqual({ error: 'FENCED_LEADER_EPOCH' });
  expect(await write(1, 5)).toEqual({ error: 'FENCED_STATE_EPOCH' });
  expect(await h.ask('read', { leaderEpoch: 4 })).toEqual({ error: 'FENCED_LEADER_EPOCH' });
  expect(await h.ask('initialize', { stateEpoch: 1, startOffset: 0 })).toEqual({
    error: 'FENCED_STATE_EPOCH',
  });
  await h.failOver();
  expect(await write(2, 4)).toEqual({ error: 'FENCED_LEADER_EPOCH' });
  expect(await h.ask('read', { leaderEpoch: 5 })).toMatchObject({ startOffset: 0, stateBatches: [] });
});

test('the start offset does not go back where writes overtake each other', async () => {
  const h = await ShareHarness.started();
  await h.ask('initialize', { stateEpoch: 0, startOffset: 0 });
  const write = (startOffset: number, deliveryCompleteCount: number) =>
    h.ask('write', {
      stateEpoch: 0,
      leaderEpoch: 0,
      startOffset,
      deliveryCompleteCount,
      stateBatches: [BATCH],
    });
  await write(5, 7);
  await write(3, 9);
  expect(await h.ask('readSummary')).toMatchObject({ startOffset: 5, deliveryCompleteCount: 7 });
  await write(5, 6);
  expect(await h.ask('readSummary')).toMatchObject({ startOffset: 5, deliveryCompleteCount: 7 });
  expect(await h.ask('read', { leaderEpoch: 0 })).toMatchObject({
    stateBatches: [{ ...BATCH, firstOffset: 5 }],
  });
});

test('batches that end before they begin are refused', async () => {
  const h = await ShareHarness.started();
  await h.ask('initialize', { stateEpoch: 0, startOffset: 0 });
  const stateBatches = [{ ...BATCH, lastOffset: -1 }];
  const write = { stateEpoch: 0, leaderEpoch: 0, startOffset: 0, stateBatches };
  expect(await h.ask('write', write)).toEqual({ error: 'INVALID_REQUEST' });
});

test('the state of a deleted topic goes, also where nobody led the partition at that time', async () => {
  const h = await ShareHarness.started();
  const removed = () =>
    h
      .records()
      .filter(record => record.value === null)
      .map(record => record.key.groupId);
  for (const group of ['a', 'b']) await h.ask('initialize', { stateEpoch: 0, startOffset: 0 }, group);
  const { metadata } = h;
  h.metadata = imageWith(0);
  h.coordinator.onTopicsDeleted();
  await h.clock.pass(0);
  expect(removed()).toEqual(['a', 'b']);
  h.metadata = metadata;
  await h.ask('initialize', { stateEpoch: 0, startOffset: 0 }, 'c');
  h.metadata = imageWith(0);
  await h.failOver();
  await h.clock.pass(0);
  expect(removed()).toEqual(['c']);
});

test('old records are deleted, and a state that does not change does not hold that up', async () => {
  const h = await ShareHarness.started({ updatesPerSnapshot: 2 });
  const { pruneIntervalMs } = h.config;
  const write = { stateEpoch: 0, leaderEpoch: 0, startOffset: 0, stateBatches: [BATCH] };
  for (const partition of [0, 1]) await h.ask('initialize', { partition, stateEpoch: 0, startOffset: 0 });
  await h.ask('write', { partition: 0, ...write });
  for (let i = 0; i < 10; i++) await h.ask('write', { partition: 1, ...write });
  const before = h.partitions.log().startOffset;
  for (let i = 0; i < 3; i++) await h.clock.pass(pruneIntervalMs);
  expect([before, h.partitions.log().startOffset]).toEqual([0, 13]);
  expect(h.records().map(({ type, key }) => `${type} ${key.partition}`)).toEqual([
    'snapshot 0',
    'snapshot 1',
  ]);
  await h.failOver();
  for (const partition of [0, 1])
    expect(await h.ask('read', { partition, leaderEpoch: 0 })).toMatchObject({ stateBatches: [BATCH] });
});

test.each(['read', 'readSummary'] as const)('a coordinator that has been replaced refuses %s', async api => {
  const h = await ShareHarness.started();
  await h.ask('initialize', { stateEpoch: 1, startOffset: 5 });
  expect(await h.ask(api, { leaderEpoch: 0 })).toMatchObject({ startOffset: 5 });
  h.partitions.confirm = () => Promise.reject(new KafkaError(Errors.NOT_LEADER_OR_FOLLOWER));
  expect(await h.ask(api, { leaderEpoch: 0 })).toEqual({ error: 'NOT_COORDINATOR' });
});

test('a reset stores the current leader epoch of the partition, also for the next coordinator', async () => {
  const h = await ShareHarness.started();
  h.metadata = imageWith(1, 7);
  await h.ask('initialize', { stateEpoch: 1, startOffset: 5 });
  await h.clock.pass(h.config.pruneIntervalMs);
  await h.failOver();
  expect(await h.ask('readSummary')).toMatchObject({ leaderEpoch: 7, startOffset: 5 });
});
