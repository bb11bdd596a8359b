import { partitionKey } from '../cluster/topic-partition.ts';
import { type Broker, type Directory, type Placement, type PlannedChange, refusalAt } from './placement.ts';
import type { Refusal } from './placement-rule.ts';

export interface DirectoryLoad {
  replicas: number;
  bytes: number;
}

export interface BrokerLoad extends DirectoryLoad {
  leaders: number;
  /** The bytes a second that are written to the partitions that it leads. */
  traffic: number;
}

interface Outlook<Load> {
  /** Its equal part of its disks; null if it is not known. */
  readonly capacityBytes: number | null;
  readonly before: Load;
  readonly after: Load;
}

export interface BrokerOutlook extends Outlook<BrokerLoad> {
  readonly id: number;
  readonly rack: string | null;
  /** Why it gets no replicas; null if it may. */
  readonly refusal: Refusal | null;
  readonly directories: readonly (Outlook<DirectoryLoad> & { readonly path: string })[];
}

export interface Plan {
  readonly changes: readonly PlannedChange[];
  /** Each broker before and after the changes. */
  readonly brokers: readonly BrokerOutlook[];
  /** Sentences on the goals that the plan does not reach, and on facts that it lacks. */
  readonly notes: readonly string[];
  /** The log directories that are nearly full before the plan, and no longer after it. */
  readonly relieved: readonly { readonly broker: number; readonly path: string }[];
}

export function planOf(
  placement: Placement,
  changes: readonly PlannedChange[],
  notes: readonly string[],
): Plan {
  const ofDirectories = new Map<Directory | undefined, Outlook<DirectoryLoad>>();
  const ofBrokers = new Map(
    placement.brokers.map(each => [each.broker.id, emptyOutlook(each, ofDirectories)]),
  );
  const changed = new Set(changes.map(({ topic, partition }) => partitionKey(topic, partition)));
  for (const partition of placement.partitions) {
    const { planned, bytes, traffic } = partition;
    const leader = planned.leader ?? planned.replicas[0]!;
    const isChanged = changed.has(partitionKey(planned.topic, planned.partition));
    for (const time of ['before', 'after'] as const) {
      const { replicas, directories } = time === 'before' ? partition.before : partition;
      const places = [
        ...replicas.map(({ broker }) => ofBrokers.get(broker.id)),
        ...directories.map(each => ofDirectories.get(each)),
      ];
      for (const place of places) {
        if (place === undefined) continue;
        place[time].replicas++;
        place[time].bytes += bytes;
      }
      const leading = ofBrokers.get(time === 'after' && isChanged ? replicas[0]!.broker.id : leader)?.[time];
      if (leading === undefined) continue;
      leading.leaders++;
      leading.traffic += traffic;
    }
  }
  const all = placement.caveat === undefined ? notes : [placement.caveat, ...notes];
  return { changes, brokers: [...ofBrokers.values()], notes: all, relieved: [] };
}

function emptyOutlook(
  each: Broker,
  ofDirectories: Map<Directory | undefined, Outlook<DirectoryLoad>>,
): BrokerOutlook {
  const empty = (): DirectoryLoad => ({ replicas: 0, bytes: 0 });
  const directories = each.directories.map(directory => {
    const outlook = {
      path: directory.path,
      capacityBytes: Math.round(directory.capacity),
      before: empty(),
      after: empty(),
    };
    ofDirectories.set(directory, outlook);
    return outlook;
  });
  return {
    id: each.broker.id,
    rack: each.broker.rack,
    refusal: refusalAt(each) ?? null,
    capacityBytes: directories.length === 0 ? null : Math.round(each.capacity),
    before: { ...empty(), leaders: 0, traffic: 0 },
    after: { ...empty(), leaders: 0, traffic: 0 },
    directories,
  };
}
