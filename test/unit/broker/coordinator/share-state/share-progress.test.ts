import { expect, test } from 'vitest';
import { imageWith, ShareHarness } from './share-state-harness.ts';

const HOUR_MS = 3_600_000;

async function lastProgress({ clock, coordinator }: ShareHarness): Promise<number[]> {
  const times: number[] = [];
  const survey = coordinator.survey(clock.turns.answers, shard =>
    shard.surveyTopics((_, atMs) => times.push(atMs)),
  );
  await clock.settle();
  expect(await survey).toEqual({ readPartitions: [0], isLoading: false });
  return times;
}

test("a share group's last progress outlasts new coordinators, new leaders and the renewal of snapshots", async () => {
  const harness = await ShareHarness.started();
  await harness.ask('initialize', { stateEpoch: 1, startOffset: 0 });
  await harness.ask('read', { leaderEpoch: 0 });
  harness.clock.advance(1_000);
  const acknowledgedMs = harness.clock.clock.wallMs();
  await harness.ask('write', { stateEpoch: 1, leaderEpoch: 0, startOffset: 5, stateBatches: [] });
  const [progressMs] = await lastProgress(harness);
  expect(progressMs! - acknowledgedMs).toBe(0);
  harness.clock.advance(1_000);
  await harness.failOver();
  expect(await lastProgress(harness)).toEqual([progressMs]);

  harness.metadata = imageWith(3, 1);
  expect(await harness.ask('read', { leaderEpoch: 1 })).toMatchObject({ startOffset: 5 });
  for (let step = 0; step < 12; step++) await harness.clock.pass(HOUR_MS / 12);
  expect(harness.records().map(({ type }) => type)).toEqual(['snapshot']);
  await harness.failOver();
  expect(await lastProgress(harness)).toEqual([progressMs]);
});
