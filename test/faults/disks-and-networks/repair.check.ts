import { closeSync, openSync, readdirSync, readFileSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, test } from 'vitest';
import { batchesOf } from '../../../src/common/record/record-batch.ts';
import { readReplica } from '../../support/logs/replicas.ts';
import type { BrokerLaunch } from '../../support/processes/broker-process.ts';
import { ClusterProcess, type NodeOptions } from '../../support/processes/cluster-process.ts';
import { fetchKcat } from '../../support/clients/client-tools.ts';
import { runCommand } from '../../support/processes/run-command.ts';
import { createTopic } from '../../support/processes/cluster-process-admin.ts';
import { deleteRecords } from '../../support/wire/delete-records.ts';
import { readTopic, writeTopic } from '../../support/clients/kcat-records.ts';
import { odradek } from '../../support/processes/odradek-process.ts';
import { temporaryFolder } from '../../support/processes/broker-target.ts';

const RECORDS = Array.from({ length: 3_000 }, (_, index) => ({
  key: `${index}`,
  value: `${index}`.padEnd(60, '.'),
}));
const PATIENCE = { timeout: 90_000, interval: 100 };
const FIRST_SEGMENT = '00000000000000000000.log';

let cluster: ClusterProcess;
let folder: ReturnType<typeof temporaryFolder>;

afterEach(async () => {
  await cluster?.dispose();
  folder?.remove();
});

/** Node 1 is the only controller. `orders-0` has a replica on each node, and node 1 leads it. */
async function start(
  launches: readonly BrokerLaunch[],
  properties: Record<string, string>,
  configs: Record<string, string> = {},
): Promise<void> {
  folder = temporaryFolder('repair');
  const nodes = launches.map(
    (launch, slot): NodeOptions => ({
      id: slot + 1,
      roles: slot === 0 ? ['broker', 'controller'] : ['broker'],
      launch,
    }),
  );
  cluster = await ClusterProcess.create({ workDirectory: folder.path, nodes, properties });
  await cluster.start();
  await createTopic(cluster, {
    name: 'orders',
    partitions: 1,
    assignments: [nodes.map(({ id }) => id)],
    configs,
  });
  await cluster.waitUntilHealthy(['orders']);
}

const directoryOf = (id: number): string => join(cluster.node(id).process.dataDirectory, 'orders-0');
const bytesOn = (id: number): Buffer => readReplica(cluster.node(id), 'orders-0')!.bytes;
const setAsideOn = (id: number): string[] =>
  readdirSync(directoryOf(id)).filter(name => name.endsWith('.bytes'));
const values = async (): Promise<unknown[]> =>
  (await readTopic(cluster.bootstrap, 'orders')).map(({ value }) => value);

/** Flips a bit in byte `at` of the batch number `slot`. Returns the offset after that batch. */
function flip(id: number, slot: number, at: number): number {
  const path = join(directoryOf(id), FIRST_SEGMENT);
  const batch = [...batchesOf(readFileSync(path))][slot]!;
  const file = openSync(path, 'r+');
  writeSync(file, Buffer.of(batch.bytes[at]! ^ 0x10), 0, 1, batch.position + at);
  closeSync(file);
  return Number(batch.nextOffset);
}

test('three replicas with corruption in three places of one segment end whole, and stay so after kill -9', async () => {
  await start([odradek(), odradek(), odradek()], { 'healing.scrub.interval.ms': '1000' });
  await writeTopic(cluster.bootstrap, 'orders', RECORDS);
  const whole = bytesOn(1);
  await expect.poll(() => [2, 3].every(id => bytesOn(id).equals(whole)), PATIENCE).toBe(true);

  // A record of the leader, a length, and a leader epoch.
  for (const [slot, at] of [200, 11, 15].entries()) flip(slot + 1, 3 + slot, at);

  await expect.poll(() => [1, 2, 3].filter(id => !bytesOn(id).equals(whole)), PATIENCE).toEqual([]);
  expect([1, 2, 3].map(id => setAsideOn(id).length)).toEqual([1, 1, 1]);
  await writeTopic(cluster.bootstrap, 'orders', RECORDS);
  for (const { process } of cluster.nodes) await process.kill();
  await cluster.start();
  await cluster.waitUntilHealthy(['orders']);
  expect(await values()).toEqual([...RECORDS, ...RECORDS].map(({ value }) => value));
  expect([2, 3].map(id => bytesOn(id).equals(bytesOn(1)))).toEqual([true, true]);
});

test('a batch that has moved within a gap of compaction is repaired, and a consumer gets its records', async () => {
  await start(
    [odradek(), odradek(), odradek()],
    { 'healing.scrub.interval.ms': '1000', 'log.cleaner.backoff.ms': '200' },
    { 'cleanup.policy': 'compact', 'segment.bytes': '1048576' },
  );
  const kcat = async (options: string, input = '') =>
    runCommand(await fetchKcat(), `-b ${cluster.bootstrap} -t orders ${options}`.split(' '), { input });
  // The sixth batch supersedes the fourth. The second large record closes the segment.
  const lines = Array.from({ length: 120 }, (_, offset) => `${offset < 100 ? offset : offset - 40}:x\n`);
  await kcat('-P -K: -X batch.num.messages=20 -X linger.ms=2000', lines.join(''));
  for (const key of ['a', 'b']) await kcat('-P -K:', `${key}:${'x'.repeat(600_000)}\n`);
  const compacted = [0, 20, 40, 80, 100, 120];
  const offsetsOn = (id: number) =>
    [...batchesOf(readFileSync(join(directoryOf(id), FIRST_SEGMENT)))].map(each => each.baseOffset);
  await expect.poll(() => [1, 2, 3].map(offsetsOn), PATIENCE).toEqual([compacted, compacted, compacted]);

  // The base offset 80 becomes 64.
  flip(1, 3, 7);

  const { process } = cluster.node(1);
  await expect.poll(() => process.logTail(), PATIENCE).toContain('repaired from a verified copy');
  expect(offsetsOn(1)).toEqual(compacted);
  const { stdout } = await kcat('-C -q -e -o 80 -f %o,');
  expect(stdout).toBe(Array.from({ length: 42 }, (_, index) => `${80 + index},`).join(''));
});

test('without a copy nothing is cut, and the advice ends the corruption', async () => {
  await start([odradek()], { 'healing.scrub.interval.ms': '1000', 'min.insync.replicas': '1' });
  await writeTopic(cluster.bootstrap, 'orders', RECORDS);
  const { process } = cluster.node(1);
  const end = flip(1, 3, 11);
  const corrupt = bytesOn(1);

  await expect
    .poll(() => process.logTail(), PATIENCE)
    .toContain(`kafka-delete-records.sh with offset ${end} `);
  expect(bytesOn(1).equals(corrupt)).toBe(true);

  await deleteRecords(process.port, 'orders', 0, end);
  await expect.poll(() => setAsideOn(1), PATIENCE).toHaveLength(1);
  expect(await values()).toEqual(RECORDS.slice(end).map(({ value }) => value));
});
