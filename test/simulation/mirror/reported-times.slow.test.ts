import { describe, expect, onTestFinished, test } from 'vitest';
import { FetchLoop } from '../../../src/broker/mirror/copy/fetch-loop.ts';
import { ElectionType, electLeaders } from '../../../src/common/client/admin/elections.ts';
import { reassign } from '../../../src/common/client/admin/reassignments.ts';
import { Errors } from '../../../src/common/protocol/errors.ts';
import { summarizeMirror } from '../../../src/programs/diagnosis/mirror-summary.ts';
import { patch } from '../../support/faults/patch.ts';
import { mutants } from '../mutants/index.ts';
import { LinkFaults } from './link-faults.ts';
import { TOPIC, TrialSite } from './mirror-trial.ts';
import { omitUnservedPartitions } from './omitting-leaders.ts';

const BIG = 'big';
const BIG_PARTITIONS = 20;
const BATCH_BYTES = 20_000;
/** One answer takes half a second, and the backlog a minute. */
const BYTES_PER_MS = 40;

/** Promotes by force. Returns the end of {@link TOPIC}'s copy with its times. */
async function failOver(east: TrialSite, west: TrialSite) {
  new LinkFaults(east.world, west.world).cut();
  const { ends, checkpointMs } = (await west.promote('forced')).topics.find(({ name }) => name === TOPIC)!;
  return { ...ends[0]!, checkpointMs };
}

describe('a small topic behind a backlog that fills the link', () => {
  /** The source is lost before the record and the commit of `writtenMs` have had their turn. */
  async function loseSource() {
    // Both topics stay in one fetch loop, as two that catch up may.
    onTestFinished(patch(FetchLoop, 'judge', () => () => []));
    const source = { properties: { 'fetch.max.bytes': String(BATCH_BYTES) } };
    const { east, west } = await TrialSite.startBoth({ source });
    await east.finish(east.operator.createTopic({ name: BIG, partitions: BIG_PARTITIONS, configs: {} }));
    await east.write(['a']);
    await west.mirror();
    await west.checkpoint();
    new LinkFaults(east.world, west.world).limit(BYTES_PER_MS);
    const begunMs = east.stage.wallMs;
    for (let batch = 0; batch < 6 * BIG_PARTITIONS; batch++)
      await east.write([`k=${'x'.repeat(BATCH_BYTES)}`], { topic: BIG, partition: batch % BIG_PARTITIONS });
    await east.write(['lost']);
    const writtenMs = east.stage.wallMs;
    await east.commit('billing', 2);
    await east.stage.pass(7_000);
    const status = summarizeMirror(await west.status()).topics.find(({ name }) => name === TOPIC)!;
    const end = await failOver(east, west);
    expect([await west.values(), await west.offsetsOf('billing')]).toEqual([['a'], []]);
    return { status, end, begunMs, writtenMs };
  }

  test.each(['this release', 'a release that omits it from full answers'])(
    'is not reported as complete, with a source of %s',
    async source => {
      if (source !== 'this release') onTestFinished(omitUnservedPartitions());
      const { status, end, begunMs, writtenMs } = await loseSource();
      expect(status.copiedPercent).toBe(50);
      expect(status.lagMs).toBeGreaterThanOrEqual(7_000);
      expect(end).toMatchObject({ endOffset: 1, sourceEndOffset: 2 });
      for (const timeMs of [end.completeMs, end.checkpointMs]) {
        expect(timeMs).toBeLessThanOrEqual(writtenMs);
        expect(timeMs).toBeGreaterThan(begunMs - 2_000);
      }
    },
  );

  test('is reported as complete by a mirror that takes an omitted partition for unchanged', async () => {
    onTestFinished(omitUnservedPartitions());
    onTestFinished(mutants.get('omitted-taken-for-unchanged')!.apply());
    const { status, end, writtenMs } = await loseSource();
    expect(status.copiedPercent).toBe(100);
    expect(end.completeMs).toBeGreaterThan(writtenMs + 1_000);
  });
});

test('an idle partition has a lag of about a second, and a failover dates it after the last checkpoint', async () => {
  const target = { properties: { 'odradek.mirror.interval.ms': '30000' } };
  const { east, west } = await TrialSite.startBoth({ target });
  await east.write(['a']);
  await west.mirror();
  for (let look = 0; look < 40; look++) {
    await west.stage.pass(300);
    expect((await west.status()).partitions[0]!.lagMs).toBeLessThan(1_100);
  }
  const lostMs = west.stage.wallMs;
  expect((await failOver(east, west)).completeMs).toBeGreaterThan(lostMs - 6_500);
});

test('a new leader of the source whose high watermark is behind does not date the copy', async () => {
  const { east, west } = await TrialSite.startBoth();
  await east.write(['a']);
  await west.mirror();
  await west.alter('pause');
  await east.write(['lost']);
  const writtenMs = east.stage.wallMs;
  west.source.onListOffsets = () => ({ errorCode: Errors.OFFSET_NOT_AVAILABLE, offset: -1 });
  west.source.onFetch = ({ records }) => ({
    highWatermark: 1,
    records: records.subarray(
      0,
      records.length > 0 && records.readBigInt64BE() === 0n ? 12 + records.readInt32BE(8) : 0,
    ),
  });
  await west.alter('resume');
  await west.untilCopyIs(/^copying/);
  await west.stage.pass(7_000);
  const end = await failOver(east, west);
  expect(end.endOffset).toBe(1);
  expect(end.completeMs).toBeLessThanOrEqual(writtenMs);
});

test('a deposed leader of the source that still answers does not date a failover', async () => {
  const { east, west } = await TrialSite.startBoth({ source: { brokers: 3 } });
  await east.must(async () => {
    await reassign(east.client, [{ topic: TOPIC, partition: 0, replicas: [1, 2, 3] }]);
    await electLeaders(east.client, ElectionType.PREFERRED, undefined);
  });
  await east.stage.pass(500);
  await east.write(['a']);
  await west.mirror();
  // The mirror goes on reaching the old leader, and no other node.
  const deposed = east.leaderOf();
  const { network } = east.world;
  for (const { host } of east.world.nodes.filter(node => node !== deposed)) {
    for (const other of [deposed.host, west.leaderOf().host]) {
      network.block(other, host);
      network.block(host, other);
    }
  }
  await east.stage.pass(5_000);
  expect(east.leaderOf()).not.toBe(deposed);
  await east.write(['lost']);
  const writtenMs = east.stage.wallMs;
  await east.stage.pass(12_000);
  const end = await failOver(east, west);
  expect(end.endOffset).toBe(1);
  expect(end.completeMs).toBeGreaterThan(0);
  expect(end.completeMs).toBeLessThan(writtenMs);
});
