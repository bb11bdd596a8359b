import type {
  PlannedBroker,
  PlannedChange,
  PlannedCluster,
  PlannedDirectory,
  PlannedPartition,
} from '../../../../../src/common/client/reassignment/placement.ts';

export const MB = 1 << 20;

/** A log directory on a disk of its own. Sizes are in MB. */
export function disk(name: string, total = 10_000, free = total / 2): PlannedDirectory {
  return { path: name, disk: name, totalBytes: total * MB, freeBytes: free * MB };
}

/** Broker n is in the zone `zones[n - 1]`, or in none for a dash. Each has a host and a disk of its own. */
export function brokersIn(zones: string, more: Record<number, Partial<PlannedBroker>> = {}): PlannedBroker[] {
  return [...zones].map((zone, at) => ({
    id: at + 1,
    rack: zone === '-' ? null : zone,
    host: `host-${at + 1}`,
    directories: [disk(`d${at + 1}`)],
    ...more[at + 1],
  }));
}

/** Partitions of one topic, from their replicas, their size in MB, and further fields. */
export function partitionsOf(
  ...rows: (readonly [replicas: number[], megabytes: number, more?: Partial<PlannedPartition>])[]
): PlannedPartition[] {
  return rows.map(([replicas, megabytes, more], partition) => ({
    ...{ topic: 't', partition, replicas, bytes: megabytes * MB },
    directories: replicas.map(id => `d${id}`),
    ...more,
  }));
}

export function times<T>(count: number, make: (index: number) => T): T[] {
  return Array.from({ length: count }, (_, index) => make(index));
}

/** The cluster after the changes. The free space of its disks stays as it is. */
export function after(
  { brokers, partitions }: PlannedCluster,
  changes: readonly PlannedChange[],
): PlannedCluster {
  const byName = new Map(changes.map(each => [`${each.topic}-${each.partition}`, each]));
  const changed = partitions.map(each => {
    const change = byName.get(`${each.topic}-${each.partition}`);
    if (change === undefined) return each;
    const directories = change.to.map(
      id =>
        change.directories.find(({ broker }) => broker === id)?.to ??
        each.directories?.[each.replicas.indexOf(id)] ??
        `d${id}`,
    );
    return { ...each, replicas: change.to, directories };
  });
  return { brokers, partitions: changed };
}

/** The MB on each broker. */
export function megabytesOf({ brokers, partitions }: PlannedCluster): number[] {
  return brokers.map(({ id }) =>
    partitions.reduce((sum, each) => sum + (each.replicas.includes(id) ? each.bytes / MB : 0), 0),
  );
}

/** The greatest distance of a load from the mean, as a part of the mean. */
export function deviationOf(loads: readonly number[]): number {
  const mean = loads.reduce((a, b) => a + b) / loads.length;
  return Math.max(...loads.map(load => Math.abs(load / mean - 1)));
}

export const copiedBy = (changes: readonly PlannedChange[]): number =>
  changes.reduce((sum, { bytes }) => sum + bytes / MB, 0);
