import { describe, expect, test } from 'vitest';
import { mirrorsOf } from '../../../src/broker/metadata/mirrors.ts';
import { promoteMirror } from '../../../src/common/client/admin/mirror-promotion.ts';
import { alterMirror } from '../../../src/common/client/admin/mirrors.ts';
import { createTopics } from '../../../src/common/client/admin/topics.ts';
import { OFFSET_COMMIT } from '../../../src/common/protocol/messages/08-offset-commit.ts';
import { batchesOf, PRODUCER_ID_POSITION } from '../../../src/common/record/record-batch.ts';
import { RecordBatchBuilder } from '../../../src/common/record/record-batch-builder.ts';
import { EVERYTHING } from './mirror-operator.ts';
import { MIRROR } from './mirror-stage.ts';
import { TOPIC, TrialSite } from './mirror-trial.ts';

const WITHHELD = { records: Buffer.alloc(0) };

const partitionOn = (site: TrialSite) =>
  site.leaderOf().server!.services!.replicaManager.partition(TOPIC, 0)!;

describe('the producer ids of a copy', () => {
  test('stay apart from those of each cluster in a chain of mirrors', async () => {
    const { east, west } = await TrialSite.startBoth();
    const north = await west.addTarget();
    await east.write(['a'], { producer: await east.producer() });
    const writes = [
      [west, 'b', await west.producer()],
      [north, 'c', await north.producer()],
    ] as const;
    await west.mirror();
    await north.mirror();
    for (const [site, value, producer] of writes) {
      expect(producer.producerId).toBe(0);
      await site.promote('planned');
      await site.write([value], { producer });
    }
    const records = await north.records();
    expect(records.map(({ value }) => value)).toEqual(['a', 'b', 'c']);
    expect(new Set(records.map(({ producerId }) => producerId)).size).toBe(3);
  });

  test('are never changed back by the mask of an earlier copy', async () => {
    const { east, west } = await TrialSite.startBoth();
    await west.mirror();
    const { mask } = mirrorsOf(west.world.metadata()!.configs).get(MIRROR)!.copies.get(TOPIC)!;
    west.source.onFetch = ({ records }) => {
      for (const batch of batchesOf(records)) {
        records.writeInt32BE(mask, batch.position + PRODUCER_ID_POSITION);
        batch.updateCrc();
      }
      return {};
    };
    await east.write(['a'], { producer: await east.producer() });
    expect(await west.untilCopyIs(/^waiting: .* by the same mask. Recopy the topic/)).toMatchObject({
      endOffset: 0,
    });
  });
});

describe('the copied offset of a group', () => {
  test('has no leader epoch, which would make consumers wait', async () => {
    const { east, west } = await TrialSite.startBoth();
    await east.write(['a']);
    await east.commit('billing', 0);
    const partitions = [{ partitionIndex: 0, committedOffset: 1, committedLeaderEpoch: 7 }];
    const body = { groupId: 'billing', memberId: '', topics: [{ name: TOPIC, partitions }] };
    await east.must(() =>
      east.client.send('commit', east.world.bootstrap()[0]!, OFFSET_COMMIT, body, { maxVersion: 9 }),
    );
    expect(await east.offsetsOf('billing')).toMatchObject([{ offset: 1, leaderEpoch: 7 }]);
    await west.mirror();
    expect(await west.offsetsOf('billing')).toMatchObject([{ offset: 1, leaderEpoch: -1 }]);
  });

  test('in a new partition waits until the copy has that partition and its records', async () => {
    const { east, west } = await TrialSite.startBoth();
    await west.mirror();
    await west.alter('pause');
    await east.must(() => east.operator.grow(TOPIC, 2));
    await east.write(['a', 'b'], { partition: 1 });
    await east.commit('billing', 2, 1);
    west.source.onFetch = () => WITHHELD;
    await west.alter('resume');
    await west.untilNoted(
      'partition 1 delays the copying of group offsets: it is copied up to offset 0 of 2',
    );
    expect(await west.offsetsOf('billing')).toEqual([]);
    west.source.onFetch = undefined;
    await west.checkpoint();
    expect(await west.offsetsOf('billing')).toMatchObject([{ partition: 1, offset: 2 }]);
  });
});

describe('the start of a copy', () => {
  test("is the source's start under each new leader, not the offset at which that leader goes on", async () => {
    const { east, west } = await TrialSite.startBoth({ target: { brokers: 3 } });
    for (const value of ['a', 'b', 'c']) await east.write([value]);
    await west.mirror();
    await east.must(() => east.operator.trim(TOPIC, 0, 1));
    for (const value of ['d', 'e']) {
      await west.restart(west.leaderOf(), async () => {
        await east.write([value]);
        await west.checkpoint();
      });
      expect(await west.records()).toEqual(await east.records());
    }
    expect(await west.values()).toEqual(['b', 'c', 'd', 'e']);
  });

  describe.each(['kill', 'losePower'] as const)(
    'stays when the source is gone and all brokers crash (%s)',
    crash => {
      const properties = {
        'log.flush.start.offset.checkpoint.interval.ms': '3600000',
        'log.durability': 'fsync',
      };

      async function trimmedCopy(brokers: number) {
        const { east, west } = await TrialSite.startBoth({ target: { brokers, properties } });
        await east.write(['a', 'b', 'c']);
        await west.mirror();
        const trim = async () => {
          await east.must(() => east.operator.trim(TOPIC, 0, 2));
          await west.until(({ partitions }) => partitions[0]!.startOffset === 2);
          east.world.kill(east.leaderOf());
        };
        const nodes = west.world
          .metadata()!
          .topics.partition(TOPIC, 0)!
          .replicas.map(id => west.world.node(id));
        /** Returns the start that each replica loads. */
        const crashAll = async () => {
          for (const node of nodes) west.world[crash](node);
          for (const node of nodes) west.world.start(node);
          const starts = new Map<unknown, unknown>();
          await west.stage.pass(60_000, () => {
            for (const node of nodes) {
              const log = node.server?.services?.logManager.getLog({ topic: TOPIC, partition: 0 });
              if (log !== undefined && !starts.has(node)) starts.set(node, log.logStartOffset);
            }
            return starts.size === nodes.length;
          });
          return [...starts.values()];
        };
        return { west, trim, nodes, crashAll };
      }

      test('before the promotion', async () => {
        const { west, trim, crashAll } = await trimmedCopy(1);
        await trim();
        await west.stage.pass(500);
        expect(await crashAll()).toEqual([2]);
      });

      test('after a promotion, which waits for a follower that has not heard of the start', async () => {
        const { west, trim, nodes, crashAll } = await trimmedCopy(3);
        const [leader, follower] = [west.leaderOf(), nodes.find(node => node !== west.leaderOf())!];
        west.world.network.block(leader.host, follower.host);
        await trim();
        const promotion = west.operator.promote(true);
        await west.untilCopyIs(/^waiting: the promotion waits for the replica on broker/);
        west.world.network.unblock(leader.host, follower.host);
        await west.finish(promotion);
        expect(await crashAll()).toEqual([2, 2, 2]);
      });
    },
  );

  test.each([
    ['at a batch', 0],
    ['inside a batch', 1],
  ])('is beyond offset 5 billion, %s, wherever a crash interrupts the first append', async (_, skipped) => {
    const { east, west } = await TrialSite.startBoth();
    const start = 5_000_000_000 + skipped;
    await east.stage.pass(500);
    partitionOn(east).startEmptyLogAt(5_000_000_000);
    await east.write(['a', 'b', 'c']);
    await east.must(() => east.operator.trim(TOPIC, 0, start));
    await west.mirror();
    const node = west.leaderOf();
    let crashes = 0;
    for (let isCopied = false; !isCopied; crashes++) {
      west.source.onFetch = () => WITHHELD;
      const mirror = await west.status();
      await west.must(() => alterMirror(west.client, mirror, 'recopy', { topics: null }));
      await west.until(
        ({ partitions: [first] }) =>
          first?.topicId !== mirror.topics[0]!.topicId && first?.sourceEndOffset === start - skipped + 3,
      );
      west.source.onFetch = undefined;
      node.disk.faults.crashAfterChanges = crashes >> 1;
      node.disk.onCrashPoint = () => (crashes % 2 === 0 ? west.world.kill(node) : west.world.losePower(node));
      await west.stage.pass(
        5_000,
        () =>
          !node.process.isAlive ||
          (partitionOn(west).log!.logStartOffset === start && partitionOn(west).log!.highWatermark > start),
      );
      isCopied = node.process.isAlive;
      node.disk.heal();
      await west.restart(node);
      await west.checkpoint();
      expect(await west.untilCopyIs(/^copying/)).toMatchObject({ startOffset: start });
      expect(await west.records()).toEqual(await east.records());
      expect([...node.server!.services!.logManager.corruption.logs]).toEqual([]);
    }
    expect(crashes).toBeGreaterThan(4);
  });
});

describe('a source that encodes its batches anew for each fetch', () => {
  /** Copies two records as one batch, and lets two more arrive during a pause. */
  async function regrouped(keepsEarlierRecords: boolean) {
    const { east, west } = await TrialSite.startBoth();
    const seen = new Map<number, Parameters<RecordBatchBuilder['append']>[0]>();
    west.source.onFetch = ({ records }) => {
      const fetched = [...batchesOf(Buffer.from(records))].flatMap(batch => [...batch.records()]);
      if (fetched.length === 0) return {};
      for (const record of fetched) seen.set(Number(record.offset), record);
      const baseOffset = keepsEarlierRecords ? 0 : Number(fetched[0]!.offset);
      const builder = new RecordBatchBuilder({ baseOffset });
      for (const [offset, record] of seen) if (offset >= baseOffset) builder.append(record);
      return { records: builder.build() };
    };
    for (const value of 'ab') await east.write([value]);
    await west.mirror();
    await west.alter('pause');
    for (const value of 'cd') await east.write([value]);
    await west.alter('resume');
    return { east, west };
  }

  test('is copied on after a new connection', async () => {
    const { east, west } = await regrouped(false);
    await west.until(({ partitions }) => partitions[0]!.endOffset === 4);
    expect(await west.records()).toEqual(await east.records());
  });

  test('stops a copy that ends inside each of its batches, until that is recopied', async () => {
    const { east, west } = await regrouped(true);
    const stop = /^stopped: .* different batches, .* at offset 2. Run 'odradek mirror recopy'/;
    await west.untilCopyIs(stop);
    for (let look = 0; look < 100; look++, await west.stage.pass(30))
      expect((await west.status()).partitions[0]).toMatchObject({ state: 'stopped', endOffset: 2 });
    const mirror = await west.status();
    await west.must(() => alterMirror(west.client, mirror, 'recopy', { topics: null }));
    await west.until(({ partitions }) => partitions[0]?.endOffset === 4);
    expect(await west.records()).toEqual(await east.records());
  });
});

test('a tiered copy gets the records that its source has only in a tier, and keeps them in its own', async () => {
  const properties = {
    'remote.log.storage.system.enable': 'true',
    'remote.log.storage.url': '/bucket',
    'rlmm.config.remote.log.metadata.topic.num.partitions': '1',
    'rlmm.config.remote.log.metadata.topic.replication.factor': '1',
    'rlmm.config.remote.log.metadata.topic.min.isr': '1',
    'remote.log.manager.task.interval.ms': '300',
    'log.retention.check.interval.ms': '300',
    'log.initial.task.delay.ms': '0',
  };
  const configs = {
    'remote.storage.enable': 'true',
    'local.retention.bytes': '1',
    'internal.segment.bytes': '200',
  };
  const { east, west } = await TrialSite.startBoth({
    configs,
    source: { properties },
    target: { properties },
  });
  const untilTiered = async (site: TrialSite): Promise<void> => {
    const localStart = () => partitionOn(site).log!.segments.all[0]!.baseOffset;
    await site.stage.pass(60_000, () => localStart() >= 8);
    expect(localStart()).toBeGreaterThanOrEqual(8);
  };
  const values = Array.from('abcdefghijkl');
  for (const value of values) await east.write([value]);
  await untilTiered(east);
  await west.mirror({ localSettings: Object.entries(configs).map(([name, value]) => ({ name, value })) });
  await untilTiered(west);
  await west.restart(west.leaderOf());
  await east.must(() => east.operator.trim(TOPIC, 0, 3));
  await west.until(({ partitions }) => partitions[0]!.startOffset === 3);
  await west.promote('planned');
  await west.write(['local']);
  expect(await west.values()).toEqual([...values.slice(3), 'local']);
});

describe('a forced promotion', () => {
  test('reports where it has split a transaction, and its groups go on from before that', async () => {
    const { east, west } = await TrialSite.startBoth({ partitions: 2 });
    await east.write(['input']);
    await east.commit('billing', 0);
    await west.mirror();
    const producer = await east.producer('writer');
    for (const partition of [0, 1]) await east.write(['output'], { partition, producer });
    await west.until(({ partitions }) => partitions[1]!.endOffset === 1);
    west.source.onFetch = ({ partitionIndex }) => (partitionIndex === 1 ? WITHHELD : {});
    const committedMs = east.stage.wallMs;
    await east.commitTransaction(producer);
    await east.commit('billing', 1);
    await west.untilNoted('partition 1 delays the copying of group offsets');
    const [report] = (await west.promote('forced')).topics;
    expect(report!.ends).toMatchObject([
      { endOffset: 3, stableOffset: 3 },
      { endOffset: 1, stableOffset: 0, sourceEndOffset: 2 },
    ]);
    expect(report!.checkpointMs).toBeLessThan(committedMs);
    expect([await west.values(0), await west.values(1)]).toEqual([['input', 'output'], []]);
    expect(await west.offsetsOf('billing')).toMatchObject([{ offset: 0 }]);
  });

  test('does not call the copy complete as of the arrival of a late answer', async () => {
    const { east, west } = await TrialSite.startBoth();
    await west.mirror();
    const { network } = east.world;
    const [from, to] = [east.leaderOf().host, west.leaderOf().host];
    network.block(from, to);
    await east.stage.pass(2_000);
    await east.write(['lost']);
    const writtenMs = east.stage.wallMs;
    await east.stage.pass(1_000);
    network.block(to, from);
    network.unblock(from, to);
    await east.stage.pass(100);
    const [end] = (await west.promote('forced')).topics[0]!.ends;
    expect(end!.endOffset).toBe(0);
    expect(end!.completeMs).toBeLessThan(writtenMs);
  });

  test('warns while it cannot look for further records at the source, and then names them', async () => {
    const { east, west } = await TrialSite.startBoth();
    await west.mirror();
    await west.promote('forced');
    await east.restart(east.leaderOf(), () =>
      west.untilNoted('not known whether the source has more records'),
    );
    await west.until(({ notes }) => notes.length === 0);
    west.source.onListOffsets = () => ({ offset: -1 });
    await east.write(['forgotten']);
    await west.untilNoted('the source does not return its end offset');
    west.source.onListOffsets = undefined;
    const { notes } = await west.untilNoted('the source has 1 offsets beyond the promoted copy');
    expect(notes).toMatchObject([{ level: 'problem', topic: TOPIC }]);
  });

  test('names a partition without a leader, and ends by itself when that has one', async () => {
    const { east, west } = await TrialSite.startBoth({ target: { brokers: 3 } });
    await east.write(['a']);
    await west.mirror({ replicationFactor: 1, localSettings: [{ name: 'min.insync.replicas', value: '1' }] });
    await west.restart(west.leaderOf(), async () => {
      await west.stage.pass(5_000);
      const result = await west.must(() =>
        promoteMirror(west.client, MIRROR, { isForced: true, timeoutMs: 2_000 }),
      );
      expect(result).toMatchObject({
        outcome: 'unfinished',
        obstacles: [{ topic: TOPIC, text: 'partition 0: its leader in this cluster is unavailable' }],
      });
    });
    await west.until(({ state }) => state === 'promoted');
    await west.write(['b']);
    expect(await west.values()).toEqual(['a', 'b']);
  });
});

test('a planned promotion of 2,000 topics ends within one call', { timeout: 600_000 }, async () => {
  const { east, west } = await TrialSite.startBoth();
  const topics = Array.from({ length: 1_999 }, (_, index) => ({ name: `topic-${index}`, partitions: 1 }));
  await east.finish(createTopics(east.client, topics));
  await west.finish(west.operator.createMirror(EVERYTHING));
  const { outcome, mirror } = await west.finish(
    promoteMirror(west.client, MIRROR, { isForced: false, timeoutMs: 20_000 }),
  );
  expect(outcome).toBe('promoted');
  expect(mirror.topics.filter(({ state }) => state === 'promoted')).toHaveLength(2_000);
});

test('a planned promotion of 600 groups ends within one call, from a distant source that lists no states', async () => {
  const { east, west } = await TrialSite.startBoth();
  await east.write(['a']);
  for (let index = 0; index < 600; index++) await east.commit(`group-${index}`, 1);
  west.source.onListGroups = () => ({ groupState: '' });
  east.world.network.link(east.leaderOf().host, west.world.node(1).host).extraDelayMs = 150;
  await west.mirror();
  const { outcome } = await west.finish(
    promoteMirror(west.client, MIRROR, { isForced: false, timeoutMs: 20_000 }),
  );
  expect(outcome).toBe('promoted');
  expect(await west.offsetsOf('group-599')).toMatchObject([{ offset: 1 }]);
});
