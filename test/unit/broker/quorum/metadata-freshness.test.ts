import { describe, expect, it } from 'vitest';
import type { MetadataImage } from '../../../../src/broker/metadata/image/metadata-image.ts';
import { MetadataFreshness } from '../../../../src/broker/quorum/metadata-freshness.ts';
import type { CommitPoint } from '../../../../src/broker/quorum/raft-network.ts';
import type { QuorumStatus } from '../../../../src/broker/raft/core/ready.ts';

function nodeOfThreeVoters() {
  const status = { voters: { majority: 2 }, replicas: [] as object[], epoch: 1, highWatermark: 10 };
  const network = { lastCommitPoint: undefined as CommitPoint | undefined };
  const provenance = { lastContainedOffset: 9, lastContainedEpoch: 1 };
  const freshness = new MetadataFreshness({ status: () => status as unknown as QuorumStatus }, network, {
    image: () => ({ provenance }) as unknown as MetadataImage,
  });
  return { status, network, provenance, freshness };
}

describe('MetadataFreshness', () => {
  it('takes no answer to a fetch that left too early', () => {
    const { network, freshness } = nodeOfThreeVoters();
    expect(freshness.isCurrentAt(100)).toBe(false);
    network.lastCommitPoint = { timeMs: 99, epoch: 1, highWatermark: 10 };
    expect(freshness.isCurrentAt(100)).toBe(false);
    network.lastCommitPoint = { timeMs: 100, epoch: 1, highWatermark: 10 };
    expect([freshness.isCurrentAt(100), freshness.isCurrentAt(101)]).toEqual([true, false]);
  });

  it('waits for the records below the high watermark of that answer, and for no later ones', () => {
    const { network, provenance, freshness } = nodeOfThreeVoters();
    network.lastCommitPoint = { timeMs: 100, epoch: 1, highWatermark: 11 };
    expect(freshness.isCurrentAt(100)).toBe(false);
    network.lastCommitPoint = { timeMs: 200, epoch: 1, highWatermark: 20 };
    provenance.lastContainedOffset = 10;
    expect([freshness.isCurrentAt(100), freshness.isCurrentAt(200)]).toEqual([true, false]);
  });

  it('waits for the first record of a new leader, whose high watermark may be too low', () => {
    const { network, provenance, freshness } = nodeOfThreeVoters();
    network.lastCommitPoint = { timeMs: 100, epoch: 2, highWatermark: 10 };
    expect(freshness.isCurrentAt(100)).toBe(false);
    Object.assign(provenance, { lastContainedOffset: 15, lastContainedEpoch: 2 });
    expect(freshness.isCurrentAt(100)).toBe(true);
  });

  it('believes a leader only if a majority of the voters has fetched since', () => {
    const { status, freshness } = nodeOfThreeVoters();
    const voters = (...times: number[]) => times.map(lastFetchMs => ({ isVoter: true, lastFetchMs }));
    status.replicas = [...voters(200, 99, -1), { isVoter: false, lastFetchMs: 200 }];
    expect(freshness.isCurrentAt(100)).toBe(false);
    status.replicas = voters(200, -1, 100);
    expect(freshness.isCurrentAt(100)).toBe(true);
  });
});
