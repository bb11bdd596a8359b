import { beforeEach, describe, expect, it } from 'vitest';
import { LeaderRecoveryState } from '../../../../src/broker/metadata/image/partition-registration.ts';
import { batch, TestCluster } from './replication-fixture.ts';

const FILE = '/data/loss-epoch-checkpoint';

let cluster: TestCluster;

const lossEpochs = () => [1, 2].map(id => cluster.broker(id).log.completeness.lossEpochs);

function electUncleanly(leader: number): Promise<void> {
  cluster.partitions = [{ ...cluster.partitions[0]!, leaderRecoveryState: LeaderRecoveryState.RECOVERING }];
  return cluster.elect(leader, [leader]);
}

async function restartWith(path: string, content: string, leader: number): Promise<void> {
  await cluster.broker(1).crash();
  cluster.broker(1).disk.setContent(path, Buffer.from(content));
  await cluster.broker(1).start();
  await cluster.elect(leader);
}

beforeEach(async () => {
  cluster = new TestCluster([1, 2]);
  await cluster.start({ replicas: [1, 2] });
  cluster.broker(1).append(batch());
  await cluster.run(600);
});

describe('the leader epochs that may have begun with lost records', () => {
  it('do not include a clean election, which leaves no file', async () => {
    await cluster.elect(2);
    await cluster.broker(1).logManager.checkpointHighWatermarks();
    expect(lossEpochs()).toEqual([[], []]);
    expect(cluster.broker(1).disk.statSync(FILE)).toBeUndefined();
  });

  it('include unclean elections on every replica, also after a crash', async () => {
    await electUncleanly(2);
    await electUncleanly(1);
    await cluster.clock.pass(5_000);
    await cluster.broker(2).crash();
    await cluster.broker(2).start();
    await cluster.publish();
    expect(lossEpochs()).toEqual([
      [1, 2],
      [1, 2],
    ]);
  });

  it('include an election that a replica has missed, if it cuts committed records', async () => {
    cluster.isLinked = () => false;
    await cluster.elect(1, [1]);
    cluster.broker(1).append(batch());
    await cluster.run(600);
    await cluster.elect(2, [2]);
    cluster.isLinked = () => true;
    await cluster.run(3_000);
    expect(cluster.broker(1).log.completeness.lossEpochs).toEqual([2]);
  });

  it.each([
    [1, [1]],
    [2, []],
  ])('include a start below the high watermark only on the leader: %i leads', async (leader, expected) => {
    await restartWith('/data/replication-offset-checkpoint', '0\n1\nt 0 77\n', leader);
    expect(cluster.broker(1).log.completeness.lossEpochs).toEqual(expected);
  });

  it('count as none if their file is corrupt', async () => {
    await restartWith(FILE, 'nonsense', 1);
    expect(lossEpochs()).toEqual([[], []]);
  });
});
