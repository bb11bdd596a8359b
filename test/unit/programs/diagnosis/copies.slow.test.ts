import { expect, test } from 'vitest';
import type { Problem } from '../../../../src/programs/diagnosis/health/problem.ts';
import { PATIENCE, startEastAndWest } from '../../../support/in-process/mirrored-clusters.ts';

test('commands give advice that works for a copy', { timeout: 120_000 }, async () => {
  const { east, west } = await startEastAndWest(
    { topics: { orders: { partitions: 1 }, old: { partitions: 1, configs: { 'retention.ms': 1 } } } },
    { properties: { 'log.retention.check.interval.ms': 50, 'log.initial.task.delay.ms': 0 } },
  );
  const verdict = async (): Promise<Problem[]> =>
    JSON.parse((await west.run('cluster status --check --json')).stdout).problems;
  await east.must('config set broker all backup.retention.paused=true');
  await east.must('produce old a');
  await west.must('mirror create east');
  await west.checkpoint();
  const transaction = await (await east.producer('writer')).transaction();
  await transaction.send({ topic: 'orders', messages: [{ value: 'open' }] });

  await expect
    .poll(() => west.must('why lso orders/0'), PATIENCE)
    .toMatch(/a producer at the source of the mirror east[\s\S]*end it at the source/);
  expect(await west.must('txn hanging --minutes 0')).toBe('No transaction hangs.\n');
  const readOnly = 'Topic orders is a read-only copy of the mirror east.';
  for (const line of ['txn abort orders 0 0', 'txn abort orders 0 0 --force', 'topic empty orders'])
    expect(await west.run(line)).toMatchObject({ exitCode: 1, stderr: expect.stringContaining(readOnly) });
  expect(await west.must('topic describe orders')).toContain(readOnly);
  await expect.poll(() => west.must('why disk'), PATIENCE).toContain('retention of old at its source');
  expect(await verdict()).toEqual([]);

  await east.must('topic delete old');
  await east.must('topic create old');
  await expect.poll(verdict, PATIENCE).toMatchObject([
    {
      kind: 'mirror-blocked',
      message: expect.stringContaining('old-0 has stopped: the source has deleted'),
    },
  ]);

  await east.cluster.brokers[0]!.kill();
  await west.lossy('mirror promote east --force');
  await expect.poll(verdict, PATIENCE).toEqual([]);
  expect(await west.must('topic describe orders')).not.toContain('copy');
  const wayBack = () => west.run('migrate status --back --allow-pause');
  expect(await wayBack()).toMatchObject({
    exitCode: 2,
    stdout: expect.stringContaining("run 'odradek mirror delete east'"),
  });
  await west.must('mirror delete east');
  await expect.poll(async () => (await wayBack()).exitCode, PATIENCE).toBe(0);
});
