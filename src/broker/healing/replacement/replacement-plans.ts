import { planFill } from '../../../common/client/reassignment/fill-planner.ts';
import {
  Placement,
  type PlannedBroker,
  type PlannedChange,
  type PlannedPartition,
} from '../../../common/client/reassignment/placement.ts';
import { mayLeave, refusalOf, sitesOf } from '../../../common/client/reassignment/placement-rule.ts';
import { evict } from '../../../common/client/reassignment/goals.ts';
import type { MetadataImage } from '../../metadata/image/metadata-image.ts';
import {
  LeaderRecoveryState,
  NO_LEADER,
  type PartitionRegistration,
} from '../../metadata/image/partition-registration.ts';
import type { ReplacementMove } from '../../metadata/replacement-marks.ts';
import { isReassigning, type PartitionLookup } from '../../controller/partitions/partition-index.ts';
import { brokerStateIn } from '../../controller/partitions/placement-states.ts';

/*
 * Chooses the next moves with the planner of `odradek cluster`. A plan covers only a few partitions, so that it holds
 * the event loop for a short time in a cluster of any size.
 */

/** The number of partitions among which one plan chooses the moves that fill a broker. */
const SAMPLE_SIZE = 1_000;

export interface PlanInput {
  readonly image: MetadataImage;
  readonly index: PartitionLookup;
  /** The moves in progress. */
  readonly moving: readonly ReplacementMove[];
  readonly movesMax: number;
  /** The brokers whose links or disks are failing, or that do not tell their free space. */
  readonly unhealthy: ReadonlySet<number>;
  hasRoom(brokerId: number): boolean;
  isLeaving(brokerId: number): boolean;
}

export interface EvacuationPlan {
  readonly moves: readonly ReplacementMove[];
  /** The partitions that have no leader to copy from. The broker that is away may have their only complete copy. */
  readonly leaderless: readonly string[];
  /** The partitions whose replica has no place. */
  readonly unplaced: readonly string[];
  /** The brokers that take replicas. */
  readonly destinations: readonly number[];
}

/** Plans moves from the broker `away`. The partitions with the fewest in-sync replicas go first. */
export function planEvacuation(input: PlanInput, away: number): EvacuationPlan {
  const { image, index, movesMax } = input;
  const sites = sitesOf(plannedBrokers(input, [], away));
  const siteOf = new Map(sites.map(site => [site.broker.id, site]));
  const hasPlace = (replicas: readonly number[]): boolean =>
    mayLeave(
      sites,
      replicas.map(id => siteOf.get(id)!),
      siteOf.get(away)!,
    );
  const leaderless: string[] = [];
  const unplaced: string[] = [];
  const movable: (PlannedPartition & { readonly inSync: number })[] = [];
  for (const [topicId, ids] of index.partitionsOnBroker(away)) {
    const { name: topic, partitions } = image.topics.topicById(topicId)!;
    for (const partition of ids) {
      const state = partitions[partition]!;
      const { replicas, isr } = state;
      if (!hasSource(state) || isr.includes(away)) leaderless.push(`${topic}-${partition}`);
      else if (isReassigning(state)) continue;
      else if (!hasPlace(replicas)) unplaced.push(`${topic}-${partition}`);
      else movable.push({ topic, partition, replicas, bytes: 0, inSync: isr.length });
    }
  }
  const chosen = movable.sort((a, b) => a.inSync - b.inSync).slice(0, movesMax);
  const placement = new Placement({ brokers: plannedBrokers(input, chosen, away), partitions: chosen });
  for (const partition of placement.partitions)
    evict(placement, partition, ({ broker }) => broker.id === away);
  const destinations = sites
    .filter(({ broker }) => refusalOf(broker) === undefined)
    .map(({ broker }) => broker.id);
  return { moves: movesOf(image, placement.changes(), 'away'), leaderless, unplaced, destinations };
}

/** The brokers that may get replicas if they have room. */
export function takers(input: PlanInput): number[] {
  return plannedBrokers(input, [])
    .filter(broker => refusalOf({ ...broker, isFull: false }) === undefined)
    .map(({ id }) => id);
}

/** The number of samples that together have all partitions. */
export function sampleCount({ topics }: MetadataImage): number {
  return Math.max(1, Math.ceil(topics.partitionCount / SAMPLE_SIZE));
}

/**
 * Plans moves to the brokers `targets`, among the partitions of sample number `turn`. Only a partition with several
 * replicas, all in sync, gives one away.
 */
export function planFilling(input: PlanInput, targets: readonly number[], turn: number): ReplacementMove[] {
  const { image, movesMax } = input;
  const stride = sampleCount(image);
  const sample: PlannedPartition[] = [];
  let partition = turn % stride;
  for (const { name: topic, partitions } of image.topics.topics()) {
    for (; partition < partitions.length; partition += stride) {
      const state = partitions[partition]!;
      const { replicas, isr } = state;
      const isWhole = replicas.length > 1 && isr.length === replicas.length;
      if (isWhole && hasSource(state) && !isReassigning(state))
        sample.push({ topic, partition, replicas, bytes: 0 });
    }
    partition -= partitions.length;
  }
  return movesOf(
    image,
    planFill(targets, { brokers: plannedBrokers(input, sample), partitions: sample }, movesMax),
    'fill',
  );
}

function hasSource({ leader, leaderRecoveryState }: PartitionRegistration): boolean {
  return leader !== NO_LEADER && leaderRecoveryState !== LeaderRecoveryState.RECOVERING;
}

/** All brokers that are registered or have replicas, with the load that they have after the moves in progress. */
function plannedBrokers(
  { image, index, moving, unhealthy, hasRoom, isLeaving }: PlanInput,
  planned: readonly PlannedPartition[],
  leaving?: number,
): PlannedBroker[] {
  const { brokers } = image.cluster;
  const counted = new Map<number, number>();
  for (const id of [...planned.flatMap(({ replicas }) => replicas), ...moving.map(({ from }) => from)])
    counted.set(id, (counted.get(id) ?? 0) + 1);
  return Array.from(new Set([...brokers.keys(), ...index.brokersWithReplicas()]), id => ({
    ...brokerStateIn(image, id),
    isLeaving: id === leaving || isLeaving(id),
    isFull: !hasRoom(id),
    isUnhealthy: unhealthy.has(id),
    otherReplicas: index.replicaCount(id) - (counted.get(id) ?? 0),
  }));
}

function movesOf(
  { topics }: MetadataImage,
  plan: readonly PlannedChange[],
  reason: ReplacementMove['reason'],
): ReplacementMove[] {
  return plan.map(({ topic, partition, from, to }) => {
    const position = from.findIndex((id, at) => id !== to[at]);
    return { topicId: topics.topic(topic)!.id, partition, from: from[position]!, to: to[position]!, reason };
  });
}
