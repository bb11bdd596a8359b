import { expect, test } from 'vitest';
import { commitOffsets } from '../../../../../src/common/client/cluster/group-offsets.ts';
import { freePort } from '../../../../support/processes/free-ports.ts';
import { PATIENCE, startEastAndWest } from '../../../../support/in-process/mirrored-clusters.ts';
import { scrape } from '../../../../support/metrics/scrape.ts';

const LIMIT = 'odradek.mirror.max.bytes.per.second';
const GROUP_LAG = 'kafka_consumergroup_lag_sum{consumergroup="billing",topic="orders"}';

test('the metrics follow a mirror from its first copy to its deletion', { timeout: 120_000 }, async () => {
  const port = await freePort();
  const { east, west } = await startEastAndWest(
    { topics: { orders: { partitions: 1 } } },
    { properties: { 'metrics.listener': port } },
  );
  const metrics = async (): Promise<Record<string, number>> =>
    Object.fromEntries(
      [...(await scrape(port))].flatMap(([name, value]) => {
        const [, family, state] =
          /^odradek_mirror_(\w+)\{mirror="east"(?:,state="(\w+)")?\}$/.exec(name) ?? [];
        return family === undefined ? [] : [[state ?? family, value]];
      }),
    );
  const until = (expected: Record<string, number>) => expect.poll(metrics, PATIENCE).toMatchObject(expected);
  const producer = await east.producer();
  for (let count = 0; count < 8; count++)
    await producer.send({ topic: 'orders', messages: [{ value: 'x'.repeat(600_000) }] });
  await commitOffsets(east.client, 'billing', [{ topic: 'orders', partition: 0, offset: 3 }]);
  expect(await metrics()).toEqual({});

  await west.must(`config set broker all ${LIMIT}=100000`);
  await west.must('mirror create east');
  await expect.poll(async () => (await metrics()).copied_offsets, PATIENCE).toBeGreaterThan(0);
  const first = await metrics();
  expect(first).toMatchObject({ first_copy: 1, copying: 0, lag_seconds: 0 });
  expect(first.copied_offsets! + first.backlog_offsets!).toBe(8);
  expect(first.checkpoint_age_seconds).toBeGreaterThan(0);

  await west.must(`config set broker all ${LIMIT}=1000000000`);
  await west.checkpoint();
  await until({ first_copy: 0, copying: 1, copied_offsets: 8, backlog_offsets: 0, problems: 0 });
  expect((await metrics()).fetched_bytes_total).toBeGreaterThan(8 * 600_000);
  expect((await scrape(port)).get(GROUP_LAG)).toBe(0);

  await east.cluster.brokers[0]!.kill();
  await until({ waiting: 1, problems: 1 });
  const cutOff = await metrics();
  expect(cutOff.lag_seconds).toBeGreaterThan(0);

  await west.must('mirror promote east --force');
  await until({ waiting: 0, promoting: 0, problems: 0, lag_seconds: 0, checkpoint_age_seconds: 0 });
  expect((await scrape(port)).get(GROUP_LAG)).toBe(5);
  await west.must('mirror delete east');
  await expect.poll(metrics, PATIENCE).toEqual({});
});
