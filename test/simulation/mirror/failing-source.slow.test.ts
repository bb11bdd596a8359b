import { describe, expect, test } from 'vitest';
import { mirrorsOf } from '../../../src/broker/metadata/mirrors.ts';
import { createAcls, deleteAcls, listAcls } from '../../../src/common/client/admin/acls.ts';
import { ElectionType, electLeaders } from '../../../src/common/client/admin/elections.ts';
import { reassign } from '../../../src/common/client/admin/reassignments.ts';
import { batchesOf, type RecordBatch } from '../../../src/common/record/record-batch.ts';
import { storedBatchesOf } from '../../../src/common/record/stored-batch.ts';
import {
  type Acl,
  AclOperationCode,
  AclPermission,
  AclResourceType,
  PatternType,
} from '../../../src/common/security/acl/acl.ts';
import { oldFormatLog, recordsIn } from '../../support/logs/old-format-log.ts';
import type { ClusterNode } from '../sim-node.ts';
import { SimRandom } from '../../support/runtime/sim-random.ts';
import { MIRROR } from './mirror-stage.ts';
import { TOPIC, TrialSite } from './mirror-trial.ts';

const COMPACTED = {
  'cleanup.policy': 'compact',
  'min.cleanable.dirty.ratio': 0,
  'internal.segment.bytes': 100,
};

function without(records: Buffer, isRemoved: (batch: RecordBatch) => boolean) {
  return {
    records: Buffer.concat([...batchesOf(records)].flatMap(batch => (isRemoved(batch) ? [] : [batch.bytes]))),
  };
}

describe('a source that has lost its last records', () => {
  async function loseTail() {
    const source = { properties: { 'log.durability': 'page-cache' } };
    const { east, west } = await TrialSite.startBoth({ source });
    await east.write(['a']);
    await east.finish(east.leaderOf().server!.services!.replicaManager.partition(TOPIC, 0)!.log!.flush());
    for (const value of ['b', 'c']) await east.write([value]);
    await west.mirror();
    await west.alter('pause');
    const node = east.leaderOf();
    await east.restart(node, () => node.disk.losePower(true));
    expect(await east.values()).toEqual(['a']);
    return { east, west };
  }

  test('stops the copy while it is shorter, and for good when it has other records there', async () => {
    const { east, west } = await loseTail();
    await west.alter('resume');
    await west.untilCopyIs(/^stopped: the source has lost records: it ends at offset 1, and the copy at 3/);
    for (const value of ['x', 'y', 'z']) await east.write([value]);
    await west.untilCopyIs(/^stopped: .* has written others below offset 3/);
    expect(await west.values()).toEqual(['a', 'b', 'c']);
  });

  test('stops the copy even if it has passed the old end unseen, and copies no offset of a group', async () => {
    const { east, west } = await loseTail();
    for (const value of ['x', 'y', 'z']) await east.write([value]);
    await east.commit('billing', 3);
    await west.alter('resume');
    await west.untilCopyIs(/^stopped: .* has written others below offset 3/);
    await west.checkpoint();
    await west.restart(west.leaderOf());
    await west.untilCopyIs(/^stopped: .* has written others below offset 3/);
    expect(await west.values()).toEqual(['a', 'b', 'c']);
    expect(await west.offsetsOf('billing')).toEqual([]);
  });
});

test('a deposed leader of the source that still answers the mirror costs a planned promotion no record', async () => {
  const { east, west } = await TrialSite.startBoth({ source: { brokers: 3 } });
  // The mirror asks the first broker of its file for metadata.
  const [deposed, ...others] = east.world.nodes as [ClusterNode, ...ClusterNode[]];
  await east.must(async () => {
    await reassign(east.client, [{ topic: TOPIC, partition: 0, replicas: [1, 2, 3] }]);
    await electLeaders(east.client, ElectionType.PREFERRED, undefined);
  });
  await east.stage.pass(500);
  expect(east.leaderOf()).toBe(deposed);
  await east.write(['a']);
  await west.mirror();
  for (const { host } of others) {
    east.world.network.block(deposed.host, host);
    east.world.network.block(host, deposed.host);
  }
  await east.stage.pass(5_000);
  expect(east.leaderOf()).not.toBe(deposed);
  await east.write(['b']);
  await west.promote('planned');
  expect(await west.values()).toEqual(['a', 'b']);
});

describe('a compacted source', () => {
  const configs = { ...COMPACTED, 'delete.retention.ms': 5_000 };

  test('stops a copy that meets a gap after more than delete.retention.ms', async () => {
    const { east, west } = await TrialSite.startBoth({ configs });
    await east.write(['a=1']);
    await west.mirror();
    await west.alter('pause');
    for (const value of ['b=1', 'b=2', 'c=1']) await east.write([value]);
    await east.stage.pass(6_000);
    expect(await east.values()).toEqual(['a=1', 'b=2', 'c=1']);
    await west.alter('resume');
    await west.untilCopyIs(/^stopped: the copy was more than delete.retention.ms behind/);
    expect(await west.values()).toEqual(['a=1']);
  });

  test('is copied with its gaps within delete.retention.ms, and after a longer outage that has removed nothing', async () => {
    const { east, west } = await TrialSite.startBoth({ configs });
    await east.write(['a=1']);
    await west.mirror();
    for (const [values, ms] of [
      [['b=1', 'b=2', 'c=1'], 2_000],
      [['d=1', 'e=1'], 20_000],
    ] as const) {
      await west.alter('pause');
      for (const value of values) await east.write([value]);
      await east.stage.pass(ms);
      expect(await east.values()).not.toContain('b=1');
      await west.alter('resume');
      await west.checkpoint();
      await west.untilCopyIs(/^copying/);
    }
    expect(await west.values()).toEqual(['a=1', 'b=2', 'c=1', 'd=1', 'e=1']);
  });

  test('that has removed a marker holds up the checkpoints by name, and a failover ends the transaction', async () => {
    const { east, west } = await TrialSite.startBoth({ configs: { 'cleanup.policy': 'compact' } });
    await west.mirror();
    west.source.onFetch = ({ records }) => without(records, batch => batch.isControlBatch);
    const producer = await east.producer('writer');
    await east.write(['a'], { producer });
    await east.commitTransaction(producer);
    await east.write(['b']);
    await west.untilNoted(
      'partition 0 delays the copying of group offsets: a transaction is open from offset 0 on',
    );
    expect((await west.promote('forced')).topics[0]!.ends).toMatchObject([{ stableOffset: 0 }]);
    expect(await west.values()).toEqual(['b']);
  });

  test('with a gap at its end is named, holds up no checkpoint for long, and is copied again after a write', async () => {
    const { east, west } = await TrialSite.startBoth({ configs: { 'cleanup.policy': 'compact' } });
    await east.write(['a']);
    await west.mirror();
    west.source.onFetch = ({ records }) => without(records, batch => batch.baseOffset === 1);
    await east.write(['removed']);
    await west.untilNoted(
      'partition 0 delays the copying of group offsets: it is copied up to offset 1 of 2',
    );
    await west.untilCopyIs(/^stopped: the source returns no records from offset 1 to its end, 2/);
    await west.checkpoint();
    await east.write(['b']);
    await west.untilCopyIs(/^copying/);
    await west.checkpoint();
    expect(await west.records()).toMatchObject([{ offset: 0 }, { offset: 2, value: 'b' }]);
  });
});

describe('the answers of a source', () => {
  const random = new SimRandom(1);
  const changed = (records: Buffer, change: (copy: Buffer) => void): Buffer => {
    const copy = Buffer.from(records);
    change(copy);
    return copy;
  };
  const spoilers: Record<string, (records: Buffer) => Buffer> = {
    'a wrong checksum': records => changed(records, copy => copy.fill('?', copy.length - 2, copy.length - 1)),
    'an unknown format': records => changed(records, copy => copy.writeInt8(9, 16)),
    'a negative length': records => changed(records, copy => copy.writeInt32BE(-5, 8)),
    'a length beyond the answer': records => changed(records, copy => copy.writeInt32BE(2 ** 30, 8)),
    'an offset that no log has': records => changed(records, copy => copy.writeBigInt64BE(2n ** 63n - 1n)),
    'an offset beyond its high watermark': records => changed(records, copy => copy.writeBigInt64BE(1_000n)),
    'a negative offset': records => changed(records, copy => copy.writeBigInt64BE(-7n)),
    'random bytes': records => random.bytes(records.length),
  };

  test.each(Object.keys(spoilers))(
    'with %s hold up only their partition, until they are right',
    async name => {
      const { east, west } = await TrialSite.startBoth({ partitions: 2 });
      await east.write(['a']);
      await west.mirror();
      west.source.onFetch = ({ partitionIndex, records }) =>
        partitionIndex === 0 && records.includes('spoilt')
          ? { records: spoilers[name]!(records.subarray([...batchesOf(records)].at(-1)!.position)) }
          : {};
      await east.write(['spoilt'], { producer: await east.producer() });
      await west.untilCopyIs(/^waiting: the source returns/);
      await east.write(['other'], { partition: 1 });
      await west.until(({ partitions }) => partitions[1]!.endOffset === 1);
      expect(await west.values()).toEqual(['a']);
      west.source.onFetch = undefined;
      await west.checkpoint();
      expect(await west.records()).toMatchObject([{ offset: 0 }, { offset: 1, value: 'spoilt' }]);
    },
  );

  test('in old message formats are copied with their offsets and timestamps, also across restarts', async () => {
    const { east, west } = await TrialSite.startBoth();
    const log = Buffer.concat(oldFormatLog(east.stage.wallMs).segments.map(({ bytes }) => bytes));
    const batches = [...storedBatchesOf(log)];
    west.source.onFetch = ({ records, highWatermark }) => {
      const from = [...batchesOf(records)][0]?.baseOffset ?? Infinity;
      const wanted = batches.filter(({ lastOffset }) => lastOffset >= from && lastOffset < highWatermark);
      return { records: Buffer.concat(wanted.map(({ bytes }) => bytes)) };
    };
    await west.mirror();
    // The last copied batch is plain in format 0, compressed in format 0, and compressed in format 1.
    for (const count of [3, 3, 12, 27]) {
      for (let index = 0; index < count; index++) await east.write(['stand-in']);
      await west.checkpoint();
      await west.restart(west.leaderOf());
      expect(await west.untilCopyIs(/^copying/)).toMatchObject({ isUnverified: false });
    }
    expect(await west.records()).toMatchObject(recordsIn(log));
  });

  test('with an offset of -1 give the copy no position, and no group an offset', async () => {
    const { east, west } = await TrialSite.startBoth();
    await east.write(['a', 'b']);
    await west.mirror();
    west.source.onListOffsets = () => ({ offset: -1 });
    west.source.onFetch = () => ({ highWatermark: -1, logStartOffset: -1 });
    await east.write(['c']);
    await east.commit('billing', 3);
    await west.untilCopyIs(/^waiting: the source does not return its offsets/);
    await west.untilNoted('partition 0 delays the copying of group offsets');
    expect(await west.values()).toEqual(['a', 'b']);
    expect(await west.offsetsOf('billing')).toEqual([]);
    west.source.onListOffsets = undefined;
    west.source.onFetch = () => ({ logStartOffset: -1 });
    await west.checkpoint();
    expect(await west.records()).toEqual(await east.records());
    expect(await west.offsetsOf('billing')).toMatchObject([{ offset: 3 }]);
  });
});

describe('with ACLs', () => {
  const properties = {
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'allow.everyone.if.no.acl.found': 'true',
  };
  const allowed: Acl = {
    resourceType: AclResourceType.TOPIC,
    resourceName: TOPIC,
    patternType: PatternType.LITERAL,
    principal: 'User:*',
    host: '*',
    operation: AclOperationCode.ALL,
    permissionType: AclPermission.ALLOW,
  };

  test('a mirror deletes only the ACLs that it has copied', async () => {
    const { east, west } = await TrialSite.startBoth({ source: { properties }, target: { properties } });
    const [local, both, copied] = ['local', 'both', 'copied'].map(name => ({
      ...allowed,
      principal: `User:${name}`,
    })) as [Acl, Acl, Acl];
    const principals = async () =>
      (await west.must(() => listAcls(west.client))).map(({ principal }) => principal).sort();
    await west.must(() => createAcls(west.client, [local, both]));
    await east.must(() => createAcls(east.client, [allowed, both, copied]));
    await west.mirror({ copiesAcls: true });
    expect(await principals()).toEqual(['User:*', 'User:both', 'User:copied', 'User:local']);
    await east.must(() => deleteAcls(east.client, [both, copied]));
    await east.stage.pass(5_000);
    expect(await principals()).toEqual(['User:*', 'User:both', 'User:local']);
  });

  test('the settings of a compacted topic do not count as read while the login cannot see it', async () => {
    const { east, west } = await TrialSite.startBoth({ source: { properties }, configs: COMPACTED });
    const denied = { ...allowed, host: west.world.nodes[0]!.host, permissionType: AclPermission.DENY };
    const readMsAfter = async (ms: number) => {
      await east.stage.pass(ms);
      return mirrorsOf(west.world.metadata()!.configs).get(MIRROR)!.settingsMs;
    };
    await west.mirror();
    await east.must(() => createAcls(east.client, [allowed, denied]));
    const readMs = await readMsAfter(2_000);
    expect(await readMsAfter(60_000)).toBe(readMs);
    await east.must(() => deleteAcls(east.client, [denied]));
    expect(await readMsAfter(20_000)).toBeGreaterThan(readMs);
  });

  test('a topic that the login may no longer see does not count as deleted, and is copied when the right is back', async () => {
    const { east, west } = await TrialSite.startBoth({ source: { properties } });
    const denied = { ...allowed, host: west.world.nodes[0]!.host, permissionType: AclPermission.DENY };
    await east.write(['a']);
    await west.mirror();
    await east.must(() => createAcls(east.client, [allowed, denied]));
    // A fetch that waits at the source has had its rights checked.
    await east.stage.pass(1_000);
    await east.write(['b']);
    await east.commit('billing', 2);
    await east.stage.pass(20_000);
    const { partitions, checkpointMs } = await west.untilNoted(
      "checkpoints skip partition 0: the mirror's user needs Read",
    );
    expect(partitions).toMatchObject([
      { state: 'waiting', reason: "the mirror's user needs Read on this topic", endOffset: 1 },
    ]);
    expect(checkpointMs).toBeLessThan(east.stage.wallMs - 19_000);
    await east.must(() => deleteAcls(east.client, [denied]));
    await west.checkpoint();
    expect(await west.values()).toEqual(['a', 'b']);
    expect(await west.offsetsOf('billing')).toMatchObject([{ offset: 2 }]);
  });
});
