import { describe, expect, test } from 'vitest';
import { ElectionType, electLeaders } from '../../../src/common/client/admin/elections.ts';
import { promoteMirror } from '../../../src/common/client/admin/mirror-promotion.ts';
import { alterMirror, type MirrorStatus } from '../../../src/common/client/admin/mirrors.ts';
import { reassign } from '../../../src/common/client/admin/reassignments.ts';
import { topLevel } from '../../../src/common/client/cluster/cluster-client.ts';
import { askCoordinator } from '../../../src/common/client/cluster/coordinator.ts';
import { TXN_OFFSET_COMMIT } from '../../../src/common/protocol/messages/28-txn-offset-commit.ts';
import { ALTER_MIRROR } from '../../../src/common/protocol/messages/30007-alter-mirror.ts';
import { batchesOf } from '../../../src/common/record/record-batch.ts';
import { leftOutNotes } from '../../../src/programs/diagnosis/mirror-summary.ts';
import { MIRROR } from './mirror-stage.ts';
import { TOPIC, TrialSite } from './mirror-trial.ts';

const OTHER = 'other';
const OFFSETS = '__consumer_offsets';
const WITHHELD = { records: Buffer.alloc(0) };
/** With two partitions of `__consumer_offsets`, `billing` and the mirror have one, and this group has the other. */
const FAR_GROUP = 'archive';
const SPREAD = { brokers: 3, properties: { 'offsets.topic.num.partitions': '2' } };

const topicOf = ({ topics }: MirrorStatus, name: string) => topics.find(each => each.name === name)!;

/** Both topics have three records, and `billing` has read one of {@link TOPIC}. */
async function start(options: Parameters<typeof TrialSite.startBoth>[0] = {}) {
  const { east, west } = await TrialSite.startBoth(options);
  await east.finish(east.operator.createTopic({ name: OTHER, partitions: 1, configs: {} }));
  for (const topic of [TOPIC, OTHER]) await east.write(['a', 'b', 'c'], { topic });
  await east.commit('billing', 1);
  await west.mirror();
  await west.checkpoint();
  return { east, west };
}

function nextCheckpoint(site: TrialSite): Promise<MirrorStatus> {
  const nowMs = site.stage.wallMs;
  return site.until(({ latestCheckpointMs }) => latestCheckpointMs > nowMs);
}

/** Leaves a partition only one replica, on a broker that then dies. Returns that node. */
async function takeAway(site: TrialSite, topic: string, partition: number) {
  await site.must(async () => {
    const others = (site.world.metadata()!.topics.topic(OFFSETS)?.partitions ?? []).flatMap((_, index) =>
      topic === OFFSETS && index === partition
        ? []
        : [{ topic: OFFSETS, partition: index, replicas: [1, 2, 3] }],
    );
    await reassign(site.client, [{ topic, partition, replicas: [3] }, ...others]);
    await electLeaders(site.client, ElectionType.PREFERRED, undefined);
  });
  await site.stage.pass(3_000);
  const node = site.world.node(3);
  site.world.kill(node);
  await site.stage.pass(5_000);
  return node;
}

const promote = (site: TrialSite, topic: string, isForced = false) =>
  site.must(() => promoteMirror(site.client, MIRROR, { topics: [topic], isForced, timeoutMs: 3_000 }));

describe('checkpoints go on without', () => {
  test('a hanging transaction after one wait, and a failover under another coordinator names it', async () => {
    const { east, west } = await start();
    await east.write(['open'], { topic: OTHER, producer: await east.producer('hanging') });
    const hungMs = east.stage.wallMs;
    await nextCheckpoint(west);
    await east.commit('billing', 2);
    const committedMs = east.stage.wallMs;
    const status = await nextCheckpoint(west);
    expect(east.stage.wallMs - committedMs).toBeLessThan(2_000);
    expect(status.checkpointMs).toBeLessThan(hungMs);
    expect(status.notes).toMatchObject([
      { topic: OTHER, text: expect.stringContaining('a transaction is open') },
    ]);

    await west.restart(west.leaderOf());
    const restartedMs = east.stage.wallMs;
    await nextCheckpoint(west);
    expect(east.stage.wallMs - restartedMs).toBeLessThan(5_000);

    east.world.kill(east.leaderOf());
    await west.restart(west.leaderOf());
    const report = await west.promote('forced');
    expect(await west.offsetsOf('billing')).toMatchObject([{ offset: 2 }]);
    expect(topicOf(report, TOPIC).checkpointMs).toBeGreaterThan(committedMs);
    expect(topicOf(report, TOPIC).ends[0]!.completeMs).toBeGreaterThan(committedMs);
    expect(topicOf(report, OTHER).checkpointMs).toBeLessThan(hungMs);
    expect(leftOutNotes(report)).toMatchObject([
      { topic: OTHER, text: expect.stringMatching(/^partition 0 .* may skip input/) },
    ]);
  });

  test.each(['east', 'west'] as const)(
    'a partition that has no leader in the %s, until it is back',
    async side => {
      const sites = await start({ [side === 'east' ? 'source' : 'target']: { brokers: 3 } });
      const { east, west } = sites;
      const node = await takeAway(sites[side], OTHER, 0);
      await east.commit('billing', 2);
      expect(topicOf(await nextCheckpoint(west), OTHER).leftOut).toEqual([0]);
      expect(await west.offsetsOf('billing')).toMatchObject([{ offset: 2 }]);
      expect((await promote(west, OTHER)).outcome).toBe('refused');
      expect((await promote(west, TOPIC)).outcome).toBe('promoted');
      sites[side].world.start(node);
      expect(leftOutNotes(await west.checkpoint())).toEqual([]);
    },
  );

  test('the first copy of an added topic, in which no offset passes the copy', async () => {
    const { east, west } = await start();
    await west.alter('pause');
    await east.finish(east.operator.createTopic({ name: 'added', partitions: 1, configs: {} }));
    for (const value of ['first', 'held']) await east.write([value], { topic: 'added' });
    await east.commit('reader', 2, 0, 'added');
    await east.commit('billing', 3);
    west.source.onFetch = ({ records }) => ({
      records: Buffer.concat(
        [...batchesOf(records)].map(({ bytes }) => bytes).filter(bytes => !bytes.includes('held')),
      ),
    });
    await west.alter('resume');
    await nextCheckpoint(west);
    const status = await nextCheckpoint(west);
    expect(topicOf(status, 'added')).toMatchObject({ leftOut: [0], checkpointMs: -1 });
    expect(status.partitions[0]).toMatchObject({ topic: 'added', isFirstCopy: true });
    expect(await west.offsetsOf('billing')).toMatchObject([{ offset: 3 }]);
    expect(await west.offsetsOf('reader')).toMatchObject([{ offset: 1 }]);
    west.source.onFetch = undefined;
    await west.checkpoint();
    expect(await west.offsetsOf('reader')).toMatchObject([{ offset: 2 }]);
  });

  test.each(['east', 'west'] as const)('a group whose coordinator in the %s is away', async side => {
    const sites = await start({ [side === 'east' ? 'source' : 'target']: SPREAD });
    const { east, west } = sites;
    await east.commit(FAR_GROUP, 1, 0, OTHER);
    await west.checkpoint();
    const { groupCoordinator } = sites[side].world.node(1).server!.services!;
    const [far, ...near] = [FAR_GROUP, 'billing', MIRROR].map(id => groupCoordinator.partitionFor(id));
    expect(near).not.toContain(far);
    await takeAway(sites[side], OFFSETS, far!);
    const awayMs = east.stage.wallMs;
    await east.commit('billing', 2);
    expect((await nextCheckpoint(west)).leftOutGroups).toContain(FAR_GROUP);
    expect(await west.offsetsOf('billing')).toMatchObject([{ offset: 2 }]);
    // Only the source can tell that the group has no offsets in this topic.
    expect((await promote(west, TOPIC)).outcome).toBe(side === 'east' ? 'refused' : 'promoted');
    expect((await promote(west, OTHER)).outcome).toBe('refused');
    if (side === 'east') await west.restart(west.leaderOf());
    await nextCheckpoint(west);
    const { mirror } = await promote(west, OTHER, true);
    expect(topicOf(mirror, OTHER).checkpointMs).toBeLessThan(awayMs);
    expect(leftOutNotes(mirror)).toContainEqual(expect.objectContaining({ group: FAR_GROUP }));
  });
});

test('a partition that always lags more than a checkpoint waits still gets complete checkpoints', async () => {
  const { east, west } = await start();
  const begunMs = east.stage.wallMs;
  west.source.onFetch = ({ records }) => {
    const due = [...batchesOf(records)].filter(
      ({ maxTimestamp }) => maxTimestamp < Math.max(begunMs, east.stage.wallMs - 25_000),
    );
    return { records: Buffer.concat(due.map(({ bytes }) => bytes)) };
  };
  for (let count = 0; count < 60; count++) {
    await east.write(['more']);
    await east.stage.pass(2_000);
  }
  const { checkpointMs, partitions } = await west.status();
  expect(checkpointMs).toBeGreaterThan(begunMs + 30_000);
  const records = await east.records();
  expect(records[Number(partitions[0]!.endOffset)]!.timestamp).toBeGreaterThanOrEqual(checkpointMs);
});

test('the loss of the whole source leaves the last complete checkpoint as it is', async () => {
  const { east, west } = await start();
  west.source.onFetch = () => WITHHELD;
  await east.write(['output'], { topic: OTHER });
  await east.commit('billing', 2);
  await west.untilNoted('delays the copying of group offsets');
  east.world.kill(east.leaderOf());
  await east.stage.pass(60_000);
  expect(leftOutNotes(await west.promote('forced'))).toEqual([]);
  expect(await west.offsetsOf('billing')).toMatchObject([{ offset: 1 }]);
});

test('a planned promotion waits for the pending offsets in its topics, even for the first of a group', async () => {
  const { east, west } = await start();
  const producer = await east.producer('application');
  const body = {
    ...producer,
    transactionalId: 'application',
    groupId: 'processor',
    memberId: '',
    topics: [{ name: OTHER, partitions: [{ partitionIndex: 0, committedOffset: 2 }] }],
  };
  await east.must(() =>
    askCoordinator(
      east.client,
      'processor',
      'commit',
      TXN_OFFSET_COMMIT,
      body,
      ({ topics }) => topics[0]!.partitions[0],
      {
        maxVersion: 5,
      },
    ),
  );
  expect((await promote(west, TOPIC)).outcome).toBe('promoted');
  expect((await promote(west, OTHER)).obstacles).toMatchObject([
    { group: 'processor', text: expect.stringContaining('still open') },
  ]);
  await east.commitTransaction(producer);
  await west.promote('planned');
  expect(await west.offsetsOf('processor')).toMatchObject([{ offset: 2 }]);
});

test.each(['pause', 'select', 'recopy', 'promote', 'delete'] as const)(
  'a late %s does not follow a later command',
  async action => {
    const { west } = await start();
    const seen = await west.status();
    await west.alter('resume');
    const late = { ...seen, action, topics: null, isLast: true, timeoutMs: 1_000 };
    await expect(west.finish(west.client.ask(action, ALTER_MIRROR, late, topLevel))).rejects.toThrow(
      'INVALID_UPDATE_VERSION',
    );
    expect((await west.status()).state).toBe('copying');
    // A command that still runs is not late, however old its description of the mirror is.
    await west.finish(alterMirror(west.client, seen, 'pause'));
    await west.until(({ state }) => state === 'paused');
  },
);
