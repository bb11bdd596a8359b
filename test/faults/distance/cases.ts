/*
 * The first process of a sandbox. Its argument names a case, which throws if it fails, and else returns a line of figures.
 * The limits of times lie far from both the right behaviour and the wrong one, so a busy machine does not decide a case.
 */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { commitOffsets } from '../../../src/common/client/cluster/group-offsets.ts';
import { RecordReader } from '../../../src/common/client/consumer/record-reader.ts';
import { OFFSET_FETCH } from '../../../src/common/protocol/messages/09-offset-fetch.ts';
import { createTopic, leadersOf } from '../../support/processes/cluster-process-admin.ts';
import { addressOf, BROKER_PORT, FarHosts, HOME } from '../../support/distance/far-hosts.ts';
import { clientOf, fill } from '../../support/distance/loads.ts';
import { FULL_LINK, TwoRegions } from '../../support/distance/two-regions.ts';
import { ONE_REPLICA } from '../../support/config/node-properties.ts';
import { serveSandbox } from '../../support/faults/serve-sandbox.ts';

const MB = 1e6;
const NODES = [2, 3, 4];
const range = (count: number): number[] => Array.from({ length: count }, (_, index) => index);

async function mirrorFailover(): Promise<string> {
  const regions = await TwoRegions.start(400 * MB);
  await regions.separate({ ...FULL_LINK, loss: 0.0001 });
  const { trickle, lagsMs, linkShare } = await regions.liveBesideBacklog(15_000);
  const lagMs = Math.max(...lagsMs);
  assert.ok(
    lagsMs.length > 20 && lagMs < 5_000,
    `of ${lagsMs.length} live records, one was ${lagMs} ms late`,
  );
  assert.ok(linkShare > 0.4, `the backlog got ${linkShare} of the link`);

  // The last seconds of the live topic never arrive.
  await regions.separate({ roundTripMs: 80, loss: 1 });
  const cutMs = Date.now();
  await sleep(2_000);
  await regions.east.dispose();
  // The copy may or may not have caught up with the last end that the east has reported.
  const rows = (await regions.inWest('mirror promote east --force', [2]))
    .split('\n')
    .map(row => row.split(/\s+/));
  const completeOf = (topic: string) =>
    rows.filter(([name]) => name === topic).map(row => Date.parse(row[5]!));
  const kept = (await regions.inWest('consume live --from beginning --exit')).trim().split('\n').map(Number);
  assert.deepEqual(kept, range(kept.length));
  const [firstLostMs, completeMs] = [trickle.acknowledgedMs[kept.length]!, completeOf('live')[0]!];
  assert.ok(completeMs < firstLostMs, `complete as of ${completeMs}, but a record of ${firstLostMs} is lost`);
  assert.ok(completeMs > cutMs - 12_000, `complete only as of ${cutMs - completeMs} ms before the cut`);
  assert.ok(completeOf('big').some(Number.isNaN), 'the first copy of the backlog was over before the cut');
  return `lag up to ${lagMs} ms, ${Math.round(100 * linkShare)} % of the link, complete ${cutMs - completeMs} ms before the cut`;
}

async function pipelinedReads(): Promise<string> {
  const roundTripMs = 100;
  const hosts = await FarHosts.create(4);
  const cluster = await hosts.startCluster(NODES, { properties: { 'offsets.topic.num.partitions': '50' } });
  await createTopic(cluster, { name: 'orders', partitions: 1 });
  const client = clientOf(cluster);
  const groups = range(300).map(index => `group-${index}`);
  await Promise.all(
    groups.map(id => commitOffsets(client, id, [{ topic: 'orders', partition: 0, offset: 0 }])),
  );
  await hosts.apart(NODES, NODES, { roundTripMs });
  const to = { host: addressOf(NODES[0]!), port: BROKER_PORT };
  const begunMs = performance.now();
  const answers = await Promise.all(
    groups.map(groupId =>
      client.send('read offsets', to, OFFSET_FETCH, { groupId, topics: null }, { maxVersion: 7 }),
    ),
  );
  const trips = (performance.now() - begunMs) / roundTripMs;
  const read = answers.filter(({ topics }) => topics.length > 0).length;
  assert.ok(read > 50 && trips >= 1 && trips < 30, `${read} reads took ${trips} round trips`);
  return `${read} reads in ${trips.toFixed(1)} round trips`;
}

async function fullLink(): Promise<string> {
  const hosts = await FarHosts.create(4);
  const cluster = await hosts.startCluster(NODES);
  const [sender] = NODES as [number];
  const assignments = range(3).map(first => range(3).map(rank => NODES[(first + rank) % 3]!));
  await createTopic(cluster, { name: 'live', partitions: 3, assignments });
  const configs = { 'min.insync.replicas': '1' };
  await createTopic(cluster, {
    name: 'big',
    partitions: 12,
    assignments: range(12).map(() => [sender]),
    configs,
  });
  await cluster.waitUntilHealthy(['live', 'big']);
  await fill(cluster, 'big', 100 * MB);
  await hosts.apart(hosts.all, hosts.all, { roundTripMs: 2 });
  await hosts.limitHost(sender, { mbitPerSecond: 100, queueMs: 400 });
  const [before, begunMs] = [await hosts.carriedBytes([sender], [HOME]), performance.now()];
  const readBacklog = async (): Promise<void> => {
    const reader = new RecordReader(
      clientOf(cluster),
      range(12).map(partition => ({ topic: 'big', partition, offset: 0 })),
    );
    while (performance.now() < begunMs + 15_000) await reader.poll(100);
  };
  await Promise.all(range(6).map(readBacklog));
  const rate = ((await hosts.carriedBytes([sender], [HOME])) - before) / (performance.now() - begunMs) / 1000;
  assert.ok(rate > 8, `the link was not full: ${rate} MB/s`);
  assert.deepEqual(await leadersOf(cluster, 'live'), NODES);
  assert.doesNotMatch(await hosts.command(HOME, cluster, 'why healing'), /no answers/);
  return `${rate.toFixed(1)} MB/s`;
}

async function slowCommands(): Promise<string> {
  const [broker, laptop, roundTripMs] = [2, 3, 300];
  const hosts = await FarHosts.create(3);
  const cluster = await hosts.startCluster([broker], { baseProperties: ONE_REPLICA });
  await createTopic(cluster, { name: 'orders', partitions: 1, replicationFactor: 1 });
  await cluster.waitUntilHealthy(['orders']);
  const lines = (count: number) =>
    range(count)
      .map(index => `${index}`.padEnd(999, '.'))
      .join('\n');

  await hosts.apart([broker], [laptop], { roundTripMs });
  const input = lines(8_000);
  const begunMs = performance.now();
  await hosts.command(laptop, cluster, 'produce orders', { input });
  const trips = (performance.now() - begunMs) / roundTripMs;
  assert.ok(trips < 80, `8 MB in 122 batches took ${trips} round trips`);
  assert.ok((await hosts.command(HOME, cluster, 'consume orders --from beginning --exit')) === `${input}\n`);

  // One batch takes longer than the 15 s in which a command expects an answer.
  await createTopic(cluster, { name: 'large', partitions: 1, replicationFactor: 1 });
  await cluster.waitUntilHealthy(['large']);
  const record = 'x'.repeat(MB);
  await hosts.command(HOME, cluster, 'produce large', { input: record });
  await hosts.apart([broker], [laptop], { roundTripMs, bottleneck: { mbitPerSecond: 0.4, queueMs: 500 } });
  const before = await hosts.carriedBytes([broker], [laptop]);
  assert.ok(
    (await hosts.command(laptop, cluster, 'consume large --from beginning --exit')) === `${record}\n`,
  );
  const carried = (await hosts.carriedBytes([broker], [laptop])) - before;
  assert.ok(carried < 1.5 * MB, `${carried} bytes were downloaded for a record of 1 MB`);
  return `8 MB written in ${Math.round(trips)} round trips`;
}

const CASES = { mirrorFailover, pipelinedReads, fullLink, slowCommands };
export type CaseName = keyof typeof CASES;

await serveSandbox(([name]) => CASES[name as CaseName]());
