import { existsSync } from 'node:fs';
import { expect, onTestFinished, test } from 'vitest';
import type { UnifiedLog } from '../../../../src/broker/log/unified-log.ts';
import { DirectoryId } from '../../../../src/broker/metadata/directory-id.ts';
import { invariant } from '../../../../src/common/base/assert.ts';
import { Errors } from '../../../../src/common/protocol/errors.ts';
import { TestBroker } from '../../../support/in-process/test-broker.ts';
import { runTool } from '../../../support/commands/tool-runner.ts';
import { batch, TestCluster } from './replication-fixture.ts';

/** No input violates an invariant, so a method of the log is given the defect. */
function breakIn(log: UnifiedLog, method: keyof UnifiedLog): void {
  Object.assign(log, { [method]: () => invariant(false, 'TEST', `broken in ${method}`) });
}

test.each([
  ['checkAppend', 1],
  ['maybeIncrementHighWatermark', 1],
  ['appendAsFollower', 2],
  ['deleteOldSegments', 2],
] as const)('a broken invariant in %s stops only that replica, and keeps its records', async (method, id) => {
  const cluster = new TestCluster([1, 2]);
  await cluster.start({ replicas: [1, 2] }, { replicas: [1, 2] });
  const [leader, victim] = [cluster.broker(1), cluster.broker(id)];
  leader.append(batch(3));
  await cluster.run(100);
  const before = cluster.contentOf(id);
  breakIn(victim.log, method);
  await victim.logManager.cleanupLogs();
  leader.append(batch());
  await cluster.run(100);
  await cluster.elect(id);
  const [refused, other] = [victim.append(batch(), 1), leader.append(batch(), -1, 1)];
  await cluster.run(1_000);
  expect([refused.result?.errorCode, other.result?.errorCode]).toEqual([
    Errors.KAFKA_STORAGE_ERROR,
    Errors.NONE,
  ]);
  expect(victim.assigned.at(-1)).toBe(DirectoryId.LOST);
  expect(cluster.contentOf(id).subarray(0, before.length)).toEqual(before);
});

test('a single replica is reported, and the advised restart recovers it', async () => {
  const broker = await TestBroker.start();
  onTestFinished(() => broker.close());
  const odradek = async (line: string) =>
    (await runTool([...line.split(' '), '-b', broker.bootstrap])).stdout;
  const replica = () => broker.services.replicaManager.partition('orders', 0)!;
  const leader = () => broker.services.metadata().topics.partition('orders', 0)!.leader;
  await odradek('topic create orders');
  replica().appendAsLeader(batch(3), 1, {});
  await replica().log!.settled();
  breakIn(replica().log!, 'checkAppend');
  expect(() => replica().appendAsLeader(batch(), 1, {})).toThrow(/is stopped/);
  await expect.poll(leader, { timeout: 20_000 }).toBe(-1);
  expect(await odradek('why healing')).toMatch(/Blocked, topic orders.*broken in[\s\S]*Restart/);
  await broker.stop();
  expect(existsSync(`${broker.directory}/.kafka_cleanshutdown`)).toBe(false);
  await broker.restart();
  await expect.poll(leader, { timeout: 20_000 }).toBe(1);
  expect(replica().leaderLog().highWatermark).toBe(3);
  expect(await odradek('why healing')).toMatch(/^Nothing/);
});
