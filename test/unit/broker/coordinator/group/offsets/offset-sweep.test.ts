import { beforeEach, describe, expect, it } from 'vitest';
import { Errors } from '../../../../../../src/common/protocol/errors.ts';
import type { ConsumerMembers } from '../consumer/consumer-members.ts';
import type { GroupHarness } from '../group-harness.ts';
import { StreamsMembers } from '../streams/streams-members.ts';

const DAY = 24 * 60 * 60 * 1000;

let streams: StreamsMembers;
let m: ConsumerMembers;
let h: GroupHarness;

beforeEach(async () => {
  streams = await StreamsMembers.started();
  ({ m } = streams);
  ({ h } = m);
  m.topic('t', 3);
});

const startAt = (offset: number, errorCode: number = Errors.NONE) => {
  h.logStartOf = async () => ({ errorCode, offset });
};
const overdueFlags = () =>
  [...h.coordinator.groupOffsets()].flatMap(({ offsets }) => offsets.map(({ isOverdue }) => isOverdue));

/** Each function leaves an empty group `g` with the offset 50 in t-0. */
const GROUPS: Record<string, () => Promise<unknown>> = {
  'a group without members': () => h.commit(50),
  async 'a classic group'() {
    const { memberIds, generationId } = await h.stable(1);
    await h.commit(50, { memberId: memberIds[0]!, generationId });
    await h.leave([{ memberId: memberIds[0]! }]);
  },
  async 'a consumer group'() {
    const { epoch } = await m.beat('ann');
    await h.commit(50, { memberId: 'ann', generationId: epoch! });
    await m.beat('ann', { epoch: -1 });
  },
  async 'a streams group'() {
    const { epoch } = await streams.beat('ann');
    await h.commit(50, { memberId: 'ann', generationId: epoch! });
    await streams.beat('ann', { epoch: -1 });
  },
};

describe('where offsets.retention.minutes is not set', () => {
  it.each(Object.keys(GROUPS))('%s keeps an offset until its next record is deleted', async kind => {
    await GROUPS[kind]!();
    startAt(50);
    await h.passAndSweep(6 * DAY);
    expect(overdueFlags()).toEqual([false]);
    await h.failOver();
    await h.passAndSweep(400 * DAY);
    expect([await h.fetch(), overdueFlags()]).toEqual([50, [true]]);
    startAt(51);
    await h.passAndSweep(0);
    expect([await h.fetch(), h.coordinator.listGroups([], []).groups]).toEqual([-1, []]);
  });

  it('an offset below the log start stays for seven days, and each partition is judged alone', async () => {
    await h.commit(5);
    await h.commit(50, { partition: 1 });
    startAt(10);
    await h.passAndSweep(6 * DAY);
    expect(await h.fetchAll()).toEqual({ 't-0': 5, 't-1': 50 });
    await h.passAndSweep(DAY);
    expect(await h.fetchAll()).toEqual({ 't-1': 50 });
  });

  it.each([Errors.LEADER_NOT_AVAILABLE, Errors.UNKNOWN_TOPIC_OR_PARTITION, Errors.REQUEST_TIMED_OUT])(
    'a look-up that fails with %i removes nothing',
    async errorCode => {
      await h.commit(50);
      startAt(100, errorCode);
      await h.passAndSweep(8 * DAY);
      expect(await h.fetch()).toBe(50);
    },
  );

  it('an offset goes if its topic is gone, or is another one of that name', async () => {
    await h.commit(1, { topic: 'gone' });
    await h.commit(2, { topicId: m.idOf('former') });
    await h.commit(3, { partition: 1, topicId: m.idOf('t') });
    await h.passAndSweep(8 * DAY);
    expect(await h.fetchAll()).toEqual({ 't-1': 3 });
  });

  it.each([
    ['commits', () => h.commit(7), 7],
    ['gets a member', () => m.beat('ann'), 50],
  ])('a group that %s during the look-up keeps its offset', async (_name, act, offset) => {
    await h.commit(50);
    await h.clock.pass(8 * DAY);
    const answer = Promise.withResolvers<{ errorCode: number; offset: number }>();
    h.logStartOf = () => answer.promise;
    await h.passAndSweep(0);
    await act();
    answer.resolve({ errorCode: Errors.NONE, offset: 100 });
    await h.clock.settle();
    expect(await h.fetch()).toBe(offset);
  });

  it('a commit to a group that has long been empty is not overdue', async () => {
    await GROUPS['a classic group']!();
    await h.passAndSweep(30 * DAY);
    await h.commit(60);
    expect(overdueFlags()).toEqual([false]);
  });

  it('an offset with a retention time of its own expires', async () => {
    await h.commit(50, { retentionTimeMs: DAY });
    await h.passAndSweep(DAY);
    expect(await h.fetch()).toBe(-1);
  });

  it('a lack of memory removes the oldest overdue offsets, and no others', async () => {
    m.topic('t', 90);
    Object.assign(h.config, { offsetMetadataMaxBytes: 30_000 });
    const groups = ['first', 'second', 'third', 'recent'];
    for (const group of groups) {
      if (group === 'recent') await h.clock.pass(8 * DAY);
      for (let partition = 0; partition < 90; partition++)
        await h.commit(50, { group, partition, metadata: 'x'.repeat(30_000) });
      await h.clock.pass(1_000);
    }
    // Three of the four groups stay below the share at which overdue offsets go.
    const { groups: budget } = h.clock.memory;
    budget.capBytes = 1.2 * budget.usedBytes();
    await h.passAndSweep(0);
    const offsets = [];
    for (const group of groups) offsets.push(await h.fetch(0, group));
    expect(offsets).toEqual([-1, 50, 50, 50]);
    expect(h.logger.entries.filter(({ level }) => level === 'warn')).toMatchObject([
      { fields: { offsets: 90, mostRecentGroups: ['first'] } },
    ]);
  });
});

it('where offsets.retention.minutes is set, offsets expire although the topic keeps the records', async () => {
  Object.assign(h.config, { keepsOverdueOffsets: false });
  await h.commit(50);
  await h.passAndSweep(7 * DAY);
  expect(await h.fetch()).toBe(-1);
});
