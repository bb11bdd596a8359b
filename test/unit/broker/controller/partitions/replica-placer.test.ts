import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { BrokerRegistration } from '../../../../../src/broker/metadata/image/broker-registration.ts';
import { DirectoryId } from '../../../../../src/broker/metadata/directory-id.ts';
import { ReplicaPlacer } from '../../../../../src/broker/controller/partitions/replica-placer.ts';
import { ManualRuntime } from '../../../../support/runtime/manual-runtime.ts';

function broker(
  id: number,
  rack: string | null = null,
  fenced = false,
  directories = ['d'],
): BrokerRegistration {
  return {
    id,
    epoch: 1,
    incarnationId: 'x',
    listeners: new Map(),
    supportedFeatures: new Map(),
    rack,
    fenced,
    inControlledShutdown: false,
    isMigratingZkBroker: false,
    directories,
    cordonedDirectories: null,
  };
}

function onHost(registration: BrokerRegistration, host: string): BrokerRegistration {
  return {
    ...registration,
    listeners: new Map([['PLAINTEXT', { name: 'PLAINTEXT', host, port: 9092, securityProtocol: 0 }]]),
  };
}

function spread(counts: Iterable<number>): number {
  const all = [...counts];
  return Math.max(...all) - Math.min(...all);
}

describe('ReplicaPlacer', () => {
  it('puts replicas on different brokers and as many racks as it can, and leaders on unfenced brokers', async () => {
    const brokers = fc.array(
      fc.record({ rack: fc.constantFrom(null, 'a', 'b', 'c'), fenced: fc.boolean() }),
      {
        minLength: 1,
        maxLength: 8,
      },
    );
    await fc.assert(
      fc.property(
        brokers,
        fc.integer({ min: 1, max: 8 }),
        fc.nat(20),
        fc.nat(),
        (rows, factor, partitionCount, seed) => {
          const all = rows.map((row, i) => broker(i, row.rack, row.fenced));
          fc.pre(factor <= all.length && all.some(each => !each.fenced));
          const placer = new ReplicaPlacer(new ManualRuntime({ seed }).random);
          const placed = placer.place(all, { partitionCount, replicationFactor: factor });
          expect(placed).toHaveLength(partitionCount);
          const racks = new Set(all.map(each => each.rack)).size;
          for (const { replicas } of placed) {
            expect(new Set(replicas).size).toBe(factor);
            expect(all[replicas[0]!]!.fenced).toBe(false);
            const used = new Set(replicas.map(id => all[id]!.rack)).size;
            expect(used).toBeGreaterThanOrEqual(
              Math.min(factor, racks) - (all.some(each => each.fenced) ? 1 : 0),
            );
          }
        },
      ),
      { numRuns: 200 },
    );
  });

  it.each([
    [1, 6, 3],
    [2, 4, 2],
    [3, 6, 3],
    [2, 4, 3],
    [3, 6, 1],
  ])(
    'spreads leaders and replicas evenly over %i racks of %i brokers with factor %i',
    (racks, count, factor) => {
      const all = Array.from({ length: count }, (_, i) => broker(i, `r${i % racks}`));
      const placed = new ReplicaPlacer(new ManualRuntime().random).place(all, {
        partitionCount: 60,
        replicationFactor: factor,
      });
      const leaders = new Map(all.map(each => [each.id, 0]));
      const replicas = new Map(all.map(each => [each.id, 0]));
      for (const assignment of placed) {
        leaders.set(assignment.replicas[0]!, leaders.get(assignment.replicas[0]!)! + 1);
        for (const id of assignment.replicas) replicas.set(id, replicas.get(id)! + 1);
        expect(new Set(assignment.replicas.map(id => id % racks)).size).toBe(Math.min(racks, factor));
      }
      expect(spread(leaders.values())).toBe(0);
      expect(spread(replicas.values())).toBeLessThanOrEqual(2);
    },
  );

  it.each([
    // hosts, brokers of each, factor
    [4, 4, 3],
    [3, 8, 3],
    [2, 4, 2],
    [2, 3, 3],
    [1, 4, 2],
  ])('puts replicas on different hosts: %i with %i brokers each, factor %i', (hosts, perHost, factor) => {
    const all = Array.from({ length: hosts * perHost }, (_, i) =>
      onHost(broker(i), i < hosts ? `HOST-${i % hosts}` : `host-${i % hosts}`),
    );
    const placed = new ReplicaPlacer(new ManualRuntime().random).place(all, {
      partitionCount: 20 * all.length,
      replicationFactor: factor,
    });
    const leaders = new Map(all.map(each => [each.id, 0]));
    const replicas = new Map(all.map(each => [each.id, 0]));
    for (const assignment of placed) {
      leaders.set(assignment.replicas[0]!, leaders.get(assignment.replicas[0]!)! + 1);
      for (const id of assignment.replicas) replicas.set(id, replicas.get(id)! + 1);
      expect(new Set(assignment.replicas).size).toBe(factor);
      expect(new Set(assignment.replicas.map(id => id % hosts)).size).toBe(Math.min(hosts, factor));
    }
    expect(spread(leaders.values())).toBe(0);
    // Evenly, but for a tenth.
    expect(spread(replicas.values())).toBeLessThanOrEqual(2 * factor);
  });

  it('spreads topics of one partition as evenly as one topic of many', () => {
    const all = Array.from({ length: 12 }, (_, i) => onHost(broker(i), `host-${i % 4}`));
    const placer = new ReplicaPlacer(new ManualRuntime().random);
    const leaders = new Map(all.map(each => [each.id, 0]));
    const followers = new Map(all.map(each => [each.id, new Set<number>()]));
    for (let topic = 0; topic < 20 * all.length; topic++) {
      const [placed] = placer.place(all, { partitionCount: 1, replicationFactor: 3 });
      const [leader, ...others] = placed!.replicas as [number, ...number[]];
      leaders.set(leader, leaders.get(leader)! + 1);
      for (const id of others) followers.get(leader)!.add(id);
    }
    expect(spread(leaders.values())).toBe(0);
    // What one broker leads is taken over by nearly all those on other hosts.
    for (const ids of followers.values()) expect(ids.size).toBeGreaterThan(6);
  });

  it('prefers another rack to another host, and another host to the turn of a rack', () => {
    // Rack a has one host with two brokers, rack b has three hosts.
    const all = [
      onHost(broker(0, 'a'), 'x'),
      onHost(broker(1, 'a'), 'x'),
      onHost(broker(2, 'b'), 'u'),
      onHost(broker(3, 'b'), 'v'),
      onHost(broker(4, 'b'), 'w'),
    ];
    const placer = new ReplicaPlacer(new ManualRuntime().random);
    for (const { replicas } of placer.place(all, { partitionCount: 30, replicationFactor: 3 })) {
      expect(replicas.filter(id => id < 2)).toHaveLength(1);
    }
  });

  it('names the directory where there is only one to choose', () => {
    const placed = new ReplicaPlacer(new ManualRuntime().random).place(
      [broker(1, null, false, []), broker(2, null, false, ['d']), broker(3, null, false, ['d', 'e'])],
      { partitionCount: 1, replicationFactor: 3 },
    );
    const { replicas, directories } = placed[0]!;
    const byBroker = new Map(replicas.map((id, i) => [id, directories[i]]));
    expect(byBroker).toEqual(
      new Map([
        [1, DirectoryId.MIGRATING],
        [2, 'd'],
        [3, DirectoryId.UNASSIGNED],
      ]),
    );
  });

  it.each<[string, BrokerRegistration[], number, string]>([
    ['no replicas', [broker(1)], 0, 'not positive'],
    ['more replicas than brokers', [broker(1)], 2, 'only 1 broker'],
    ['only fenced brokers', [broker(1, null, true)], 1, 'all brokers are fenced'],
  ])('refuses %s', (_what, brokers, replicationFactor, message) => {
    const placer = new ReplicaPlacer(new ManualRuntime().random);
    expect(() => placer.place(brokers, { partitionCount: 1, replicationFactor })).toThrow(message);
  });

  it('gives nothing new to brokers whose directories are all cordoned', () => {
    const brokers = [
      broker(1),
      { ...broker(3, null, false, ['a', 'b']), cordonedDirectories: ['a', 'b'] },
      { ...broker(4, null, false, ['a', 'b']), cordonedDirectories: ['a'] },
    ];
    const placer = new ReplicaPlacer(new ManualRuntime().random);
    for (const { replicas } of placer.place(brokers, { partitionCount: 10, replicationFactor: 2 })) {
      expect([...replicas].sort()).toEqual([1, 4]);
    }
    expect(() => placer.place(brokers, { partitionCount: 1, replicationFactor: 3 })).toThrow('only 2 broker');
  });

  it.each([false, true])('uses a broker that stops (fenced: %s) last, and never as leader', fenced => {
    const brokers = [broker(1), { ...broker(2, null, fenced), inControlledShutdown: true }, broker(3)];
    const placer = new ReplicaPlacer(new ManualRuntime().random);
    for (const replicationFactor of [2, 3]) {
      for (const { replicas } of placer.place(brokers, { partitionCount: 10, replicationFactor })) {
        expect(replicas.slice(0, 2).sort()).toEqual([1, 3]);
        expect(replicas).toHaveLength(replicationFactor);
      }
    }
  });
});

describe('a broker that is to be avoided', () => {
  const place = (brokers: BrokerRegistration[], replicationFactor: number, avoided: number[]) =>
    new ReplicaPlacer(new ManualRuntime().random)
      .place(brokers, { partitionCount: 12, replicationFactor, avoided })
      .map(({ replicas }) => replicas);
  const usedBy = (placed: (readonly number[])[]) => [...new Set(placed.flat())].sort();

  it('gets no replica while others do as well, and gets one before a fenced broker', () => {
    expect(usedBy(place([broker(1), broker(2), broker(3)], 2, [2]))).toEqual([1, 3]);
    expect(usedBy(place([broker(1), broker(2), broker(3, null, true)], 2, [2, 3]))).toEqual([1, 2]);
  });

  it('follows where it keeps racks or hosts apart', () => {
    const hosts = [onHost(broker(1), 'a'), onHost(broker(2), 'a'), onHost(broker(3), 'b')];
    for (const brokers of [[broker(1, 'a'), broker(2, 'a'), broker(3, 'b')], hosts])
      expect(place(brokers, 2, [3]).map(([, follower]) => follower)).toEqual(Array(12).fill(3));
  });

  it('leads if no other broker runs', () => {
    expect(usedBy(place([broker(1), broker(2, null, true)], 1, [1, 2]))).toEqual([1]);
  });
});
