import { describe, expect, it } from 'vitest';
import { Errors } from '../../../../src/common/protocol/errors.ts';
import { batch, TestCluster } from './replication-fixture.ts';

describe('a follower with one of its log directories on a disk that hangs', () => {
  it('goes on to follow in the other ones, and in this one when the disk does', async () => {
    const cluster = new TestCluster([1, 2], { logDirs: ['/a', '/b'], logConfig: { durability: 'fsync' } });
    await cluster.start({ replicas: [1, 2] }, { replicas: [1, 2] });
    const [leader, follower] = [cluster.broker(1), cluster.broker(2)];
    const directoryOf = (index: number) => follower.partition(index).log!.logDirectory;
    expect(directoryOf(0)).not.toBe(directoryOf(1));
    await cluster.run(1_000);

    follower.disk.hangs = path => path.startsWith(directoryOf(0));
    const held = leader.append(batch(), -1, 0);
    await cluster.run(500);
    for (let i = 0; i < 5; i++) {
      const { result } = await answered(cluster, leader.append(batch(), -1, 1), 200);
      expect(result).toMatchObject({ errorCode: Errors.NONE, baseOffset: i });
    }
    // Records of both came in one answer.
    const [slow, fast] = [leader.append(batch(), -1, 0), leader.append(batch(), -1, 1)];
    expect((await answered(cluster, fast, 200)).result).toMatchObject({ errorCode: Errors.NONE });
    expect([held.result, slow.result]).toEqual([undefined, undefined]);

    follower.disk.release();
    await cluster.run(500);
    for (const { result } of [held, slow]) expect(result).toMatchObject({ errorCode: Errors.NONE });
    expect(follower.partition(0).log!.logEndOffset).toBe(2);
  });
});

async function answered<Outcome>(cluster: TestCluster, outcome: Outcome, withinMs: number): Promise<Outcome> {
  await cluster.run(withinMs);
  return outcome;
}
