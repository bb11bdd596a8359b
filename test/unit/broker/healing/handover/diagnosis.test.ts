import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { diagnose } from '../../../../../src/broker/healing/handover/diagnosis.ts';
import { ProbePlan } from '../../../../../src/broker/healing/health/probe-plan.ts';
import { MetadataDelta } from '../../../../../src/broker/metadata/image/metadata-delta.ts';
import { MetadataImage } from '../../../../../src/broker/metadata/image/metadata-image.ts';
import { metadataRecord } from '../../../../../src/broker/metadata/records/metadata-record.ts';
import { Condition, PROBED_MAX } from '../../../../../src/common/protocol/broker-health.ts';
import { broker } from '../../server/handlers/cluster-image.ts';
import { BrokerHealth } from '../../../../../src/broker/healing/handover/broker-health.ts';
import { PartitionIndex } from '../../../../../src/broker/controller/partitions/partition-index.ts';

/** `sizes` has the number of brokers on each host. The ids of a host, and the hosts of a rack, follow each other. */
function clusterOf(sizes: readonly number[], hostsPerRack = sizes.length) {
  const hosts = sizes.flatMap((size, host) => Array<number>(size).fill(host));
  const delta = new MetadataDelta(MetadataImage.EMPTY);
  delta.replay(metadataRecord('FeatureLevelRecord', { name: 'metadata.version', featureLevel: 21 }));
  for (const [id, host] of hosts.entries())
    delta.replay(broker(id, { host: `host-${host}`, rack: `rack-${Math.floor(host / hostsPerRack)}` }));
  const { cluster } = delta.apply({
    lastContainedOffset: 0,
    lastContainedEpoch: 0,
    lastContainedLogTimeMs: 0,
  });
  const plan = new ProbePlan(cluster);
  const ids = [...hosts.keys()];
  /** The brokers that are blamed if each broker reports the bad links among those that it probes. */
  const blamed = (isBad: (from: number, to: number) => boolean): number[] => {
    const reportOf = (from: number) => ({
      ...{ sequence: 0, directories: [], unfitReplicas: [] },
      links: plan
        .targetsOf(from)
        .filter(to => isBad(from, to))
        .map(brokerId => ({ brokerId, silence: Condition.FAILING })),
    });
    return [...diagnose(plan, new Map(ids.map(id => [id, reportOf(id)])), []).keys()].sort((a, b) => a - b);
  };
  return { ids, plan, blamed };
}

test('the probes of all brokers are planned once while the brokers stay the same', () => {
  const { cluster } = clusterOf(Array(40).fill(1)).plan;
  const health = new BrokerHealth(new PartitionIndex());
  const blamedAfter = (sequence: number, brokerId: number): number[] => {
    const links = [{ brokerId, silence: Condition.FAILING }];
    health.record(0, cluster.broker(0)!.epoch, {
      sequence,
      links,
      directories: [],
      unfitReplicas: [],
    });
    return [...health.findings(cluster).keys()];
  };
  expect(blamedAfter(0, 1)).toEqual([1]);
  const targetsOf = vi.spyOn(ProbePlan.prototype, 'targetsOf');
  onTestFinished(() => targetsOf.mockRestore());
  expect(blamedAfter(1, 2)).toEqual([2]);
  expect(targetsOf).toHaveBeenCalledTimes(1);
});

test.each([[[17]], [[40]], [[16, 1]], [[5, 4, 3, 2, 1]], [[16, 16]], [[64, 3, 1]], [Array(50).fill(2)]])(
  'each broker probes 16 others, or all if there are fewer, on hosts with %j brokers',
  sizes => {
    const { ids, plan } = clusterOf(sizes);
    const counts = ids.map(id => new Set(plan.targetsOf(id).filter(each => each !== id)).size);
    expect(new Set(counts)).toEqual(new Set([Math.min(PROBED_MAX, ids.length - 1)]));
  },
);

describe.each<[string, (isFromSick: boolean, isToSick: boolean) => boolean]>([
  ['accept no connections', (from, to) => to && !from],
  ['open no connections', (from, to) => from && !to],
  ['are cut off', (from, to) => from !== to],
])('the first brokers, which %s, are blamed alone', (_, isCut) => {
  test.each<[string, number, number[], number?]>([
    ['one of three machines with 16 brokers each', 16, [16, 16, 16]],
    ['one of twenty machines with 16 brokers each', 16, Array(20).fill(16)],
    ['a machine with most brokers of a large cluster', 16, [16, 1, 1]],
    ['a machine with most brokers of a small cluster', 12, [12, 1, 1]],
    ['a small machine beside large ones', 1, [1, 16, 16]],
    ['one broker of a large machine', 1, [16, 16, 16]],
    ['one broker of the only machine', 1, [30]],
    ['one of three racks with 20 machines each', 20, Array(60).fill(1), 20],
  ])('if they are %s', (_, sick, sizes, hostsPerRack) => {
    const { ids, blamed } = clusterOf(sizes, hostsPerRack);
    expect(blamed((from, to) => isCut(from < sick, to < sick))).toEqual(ids.slice(0, sick));
  });
});
