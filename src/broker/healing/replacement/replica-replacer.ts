import { type HealingRecorder, logHealing, type OpenHealing } from '../../../common/base/healing.ts';
import type { BrokerEpoch } from '../../../common/base/int64.ts';
import type { LogFields, Logger } from '../../../common/base/logger.ts';
import type { Clock } from '../../../common/runtime/runtime.ts';
import { OWN_NODE_FEATURE } from '../../metadata/features.ts';
import { isDirectoryOnline } from '../../metadata/image/broker-registration.ts';
import type { MetadataImage } from '../../metadata/image/metadata-image.ts';
import { mergePartition } from '../../metadata/image/partition-registration.ts';
import type { MetadataRecord } from '../../metadata/records/metadata-record.ts';
import { incomingMoves, isToBeFilled, type ReplacementMove } from '../../metadata/replacement-marks.ts';
import type { BrokerHeartbeatManager } from '../../controller/cluster/broker-heartbeat-manager.ts';
import type { ConfigurationControlManager } from '../../controller/configs/configuration-control-manager.ts';
import type { BrokerHealth } from '../handover/broker-health.ts';
import {
  isReassigning,
  type PartitionIndex,
  type PartitionLookup,
} from '../../controller/partitions/partition-index.ts';
import type { PlacementStates } from '../../controller/partitions/placement-states.ts';
import { hasUncordonedDirectory } from '../../controller/partitions/replica-placer.ts';
import { BrokerWatch } from './broker-watch.ts';
import { ReplacementChanges } from './replacement-changes.ts';
import { type PlanInput, planEvacuation, planFilling, sampleCount, takers } from './replacement-plans.ts';
import { OPEN_REPLACEMENTS, type OpenReplacement } from './open-replacements.ts';

/** The moves in progress at one time, in the whole cluster. */
const MOVES_MAX = 10;
/** A move that takes longer needs an operator. */
const SLOW_MOVE_MS = 12 * 3_600_000;

export interface ReplacerParts {
  readonly configs: ConfigurationControlManager;
  readonly index: PartitionIndex;
  readonly heartbeats: BrokerHeartbeatManager;
  readonly health: BrokerHealth;
  readonly placementStates: PlacementStates;
  readonly healing: HealingRecorder | undefined;
}

/** The inputs and results of one round while replacement is switched on. */
interface Round {
  readonly image: MetadataImage;
  readonly index: PartitionLookup;
  readonly watch: BrokerWatch;
  readonly changes: ReplacementChanges;
  readonly delayMs: number;
  readonly minFreePercent: number;
  /** The brokers whose links or disks are failing. */
  readonly sick: readonly number[];
  readonly open: OpenHealing[];
}

/**
 * Replaces the replicas of a broker that is away, and fills a broker that is new or has returned. Each round decides on
 * the newest image. It first settles its moves in progress, and then starts further ones:
 *
 * | the cluster                                           | further moves                                  |
 * |-------------------------------------------------------|------------------------------------------------|
 * | an operator's reassignment, or one within the delay   | none                                           |
 * | several brokers away                                  | none                                           |
 * | one broker away, alone and for the delay              | its replicas go to the others                  |
 * | none away for the delay, and a broker has a fill mark | to that broker, until it has its share         |
 *
 * A broker gets its fill mark when it joins or loses a replica here, and the filling uses the mark up. So a broker that
 * an operator has emptied stays empty, and a cluster without faults comes to rest.
 */
export class ReplicaReplacer {
  private readonly clock: Clock;
  private readonly logger: Logger;
  private readonly parts: ReplacerParts;
  /** `undefined` while replacement is switched off, or this controller is not active. */
  private watch: BrokerWatch | undefined;
  private open: readonly OpenHealing[] = [];
  /** When an operator was last seen to reassign partitions. Monotonic clock. */
  private operatorMs = Number.NEGATIVE_INFINITY;
  /** When this controller first saw each move in progress. */
  private seenMs = new Map<string, number>();
  /** The number of plans to fill brokers, and of those in a row that found no move. */
  private fillTurn = 0;
  private emptyFillTurns = 0;

  constructor(clock: Clock, logger: Logger, parts: ReplacerParts) {
    this.clock = clock;
    this.logger = logger;
    this.parts = parts;
    this.parts.healing?.addSource(() => this.open);
  }

  /** Forgets all observations. Call it when this controller stops being active. */
  reset(): void {
    this.watch = undefined;
    this.open = [];
    this.seenMs.clear();
    this.emptyFillTurns = 0;
  }

  takeFreeSpace(brokerId: number, epoch: BrokerEpoch, percent: number): void {
    this.watch?.takeFreeSpace(brokerId, epoch, percent);
  }

  /**
   * Gives way to an operator's request for reassignments, even an empty one. Returns the records to append with its
   * `records`: the operator owns the partitions that it changes, and a broker that it drains is no longer filled.
   */
  onReassignment(image: MetadataImage, records: readonly MetadataRecord[]): MetadataRecord[] {
    this.operatorMs = this.clock.monotonicMs();
    const changes = new ReplacementChanges(image, this.parts.configs);
    for (const { type, data } of records) {
      if (type !== 'PartitionChangeRecord') continue;
      const { topicId, partitionId: partition } = data;
      const before = image.topics.partitionById(topicId, partition)!;
      for (const move of before.addingReplicas.flatMap(id => incomingMoves(image.configs, id)))
        if (move.topicId === topicId && move.partition === partition) changes.forget(move);
      const { replicas, removingReplicas } = mergePartition(before, data);
      for (const id of before.replicas)
        if (!replicas.includes(id) || removingReplicas.includes(id)) changes.setToBeFilled(id, false);
    }
    return changes.records;
  }

  /** Runs one round. `append` must append the records atomically. */
  run(image: MetadataImage, append: (records: readonly MetadataRecord[]) => void): void {
    const config = this.parts.configs.brokerConfig(image);
    const index = this.parts.index.at(image.topics);
    const changes = new ReplacementChanges(image, this.parts.configs);
    const brokers = [...new Set([...image.cluster.brokers.keys(), ...index.brokersWithReplicas()])];
    const marked = brokers.flatMap(id => incomingMoves(image.configs, id));
    const open: OpenHealing[] = [];
    if (config.boolean('healing.replacement.enable')) {
      const watch = (this.watch ??= new BrokerWatch(this.parts.heartbeats, this.clock.monotonicMs()));
      watch.look(image, index, this.clock.monotonicMs());
      const delayMs = config.long('healing.replacement.delay.ms');
      const minFreePercent = config.int('healing.replacement.min.free.percent');
      const sick = this.parts.health.failing(image);
      this.heal({ image, index, watch, changes, delayMs, minFreePercent, sick, open }, marked);
    } else {
      this.reset();
      for (const move of marked) {
        if (changes.isInProgress(move)) changes.cancel(move, 'healing.replacement.enable is false');
        else changes.forget(move);
      }
      for (const id of brokers) changes.setToBeFilled(id, false);
    }
    append(changes.records);
    const outputs = { logger: this.logger, healing: this.parts.healing };
    for (const { subject, message, evidence } of changes.acts)
      logHealing(outputs, 'replacement', subject, message, evidence, 'info');
    for (const { state, subject, message, evidence } of open) {
      const isNew = !this.open.some(each => each.message === message && each.subject.name === subject.name);
      if (isNew) this.logger[state === 'blocked' ? 'warn' : 'info'](message, evidence);
    }
    this.open = open;
  }

  private heal(round: Round, marked: readonly ReplacementMove[]): void {
    const { image, index, watch, changes, delayMs } = round;
    for (const id of image.topics.size === 0 ? [] : watch.joined) markForFilling(changes, id);
    const moving = this.settle(round, marked);
    const nowMs = this.clock.monotonicMs();
    const foreign = foreignReassignment(round, marked);
    // An operator's tool waits for the moves in progress before it plans, so its time begins when they have ended.
    if (foreign !== undefined || (moving.length > 0 && nowMs - this.operatorMs < delayMs))
      this.operatorMs = nowMs;
    // The image does not have the cancellations of this round yet, so a plan must wait for the next round.
    const movesMax = changes.hasCancelled ? 0 : MOVES_MAX - moving.length;
    const silent = [...image.cluster.brokers.keys()].filter(id => watch.freePercent(image, id) === undefined);
    const unhealthy = new Set([...round.sick, ...silent]);
    const input = {
      image,
      index,
      moving,
      movesMax,
      unhealthy,
      hasRoom: (id: number) => hasRoom(round, id),
      isLeaving: (id: number) => this.parts.placementStates.isLeaving(id),
    };
    const [away] = watch.away;
    const waitMs = (id: number): number =>
      delayMs - Math.min(watch.settledForMs(id), nowMs - this.operatorMs);
    const wait = (id: number, kind: OpenReplacement): void => {
      if (foreign === undefined) report(round, kind, id, { startsInSeconds: Math.ceil(waitMs(id) / 1000) });
      else {
        const isOverdue = id === away && watch.settledForMs(id) >= delayMs;
        report(round, isOverdue ? 'heldByOperator' : 'waitsForOperator', id, { partition: foreign });
      }
    };
    if (watch.away.length > 1) {
      const isOverdue = watch.away.some(id => watch.unchangedForMs(id) >= delayMs);
      report(round, isOverdue ? 'severalAway' : 'severalBrieflyAway', undefined, { brokers: watch.away });
    } else if (away !== undefined) {
      if (waitMs(away) > 0) wait(away, 'waitsForReturn');
      else this.evacuate(round, input, away);
    } else {
      const targets = takers(input).filter(id => isToBeFilled(image.configs, id));
      for (const id of targets) if (waitMs(id) > 0) wait(id, 'waitsToFill');
      const due = targets.filter(id => waitMs(id) <= 0);
      if (due.length > 0) this.fill(round, input, due);
      else this.emptyFillTurns = 0;
    }
  }

  /** Ends the moves that are complete or no longer wanted. Returns the others. */
  private settle(round: Round, marked: readonly ReplacementMove[]): ReplacementMove[] {
    const { changes, watch } = round;
    const nowMs = this.clock.monotonicMs();
    const seenMs = new Map<string, number>();
    const overflowed = new Set<number>();
    const moving = marked.filter(move => {
      if (!changes.isInProgress(move)) {
        finish(changes, move);
        return false;
      }
      const why = reasonToCancel(round, move);
      if (why === NO_ROOM) overflowed.add(move.to);
      if (why !== undefined) changes.cancel(move, why);
      return why === undefined;
    });
    for (const id of overflowed) watch.onOverflow(id);
    for (const { topicId, partition, from, to } of moving) {
      const name = `${round.image.topics.topicById(topicId)!.name}-${partition}`;
      seenMs.set(name, this.seenMs.get(name) ?? nowMs);
      if (nowMs - seenMs.get(name)! > SLOW_MOVE_MS) report(round, 'slowMove', to, { partition: name, from });
    }
    this.seenMs = seenMs;
    return moving;
  }

  private evacuate(round: Round, input: PlanInput, away: number): void {
    const { watch, changes, index } = round;
    const { moves, leaderless, unplaced, destinations } = planEvacuation(input, away);
    const awaySeconds = Math.round(watch.unchangedForMs(away) / 1000);
    for (const move of moves) changes.start(move, { awaySeconds });
    const moving = input.moving.length + moves.length;
    if (moving > 0) report(round, 'evacuates', away, { replicasLeft: index.replicaCount(away), moving });
    if (leaderless.length > 0) report(round, 'onlyCopy', away, listed(leaderless));
    if (unplaced.length > 0) report(round, 'noDestination', away, { ...listed(unplaced), destinations });
  }

  private fill(round: Round, input: PlanInput, due: readonly number[]): void {
    const { image, changes, index } = round;
    const targets = due.filter(id => hasRoom(round, id));
    const moves =
      input.movesMax > 0 && targets.length > 0 ? planFilling(input, targets, this.fillTurn++) : [];
    for (const move of moves) {
      const [replicasOfFrom, replicasOfTo] = [move.from, move.to].map(id => index.replicaCount(id));
      changes.start(move, { replicasOfFrom, replicasOfTo });
    }
    const isIdle = input.movesMax === MOVES_MAX && moves.length === 0;
    this.emptyFillTurns = isIdle ? this.emptyFillTurns + 1 : 0;
    for (const brokerId of due) {
      const evidence = { brokerId, replicas: index.replicaCount(brokerId) };
      if (this.emptyFillTurns < sampleCount(image)) {
        report(round, 'fills', brokerId, evidence);
        continue;
      }
      changes.setToBeFilled(brokerId, false);
      const message = targets.includes(brokerId)
        ? 'a broker that is new or has returned has its share of the replicas'
        : 'a broker that is new or has returned gets no more replicas: it has too little free space';
      changes.acts.push({ subject: { type: 'broker', name: String(brokerId) }, message, evidence });
    }
  }
}

const NO_ROOM = 'the new broker is short of disk space';

function reasonToCancel(round: Round, move: ReplacementMove): string | undefined {
  const { image, watch, changes, delayMs, minFreePercent } = round;
  const { isr, replicas, directories } = changes.partitionOf(move)!;
  if (move.reason === 'away' && isr.includes(move.from))
    return 'the broker has returned, and its replica is in sync';
  const broker = image.cluster.broker(move.to);
  if (broker === undefined || !image.cluster.isActive(move.to))
    return watch.unchangedForMs(move.to) >= delayMs ? 'the new broker is down' : undefined;
  if (!hasUncordonedDirectory(broker)) return 'the new broker is cordoned';
  const directory = directories[replicas.indexOf(move.to)];
  if (directory !== undefined && !isDirectoryOnline(broker, directory))
    return 'the new log directory has failed';
  const free = watch.freePercent(image, move.to);
  return free !== undefined && free < Math.max(1, minFreePercent / 2) ? NO_ROOM : undefined;
}

/** Removes the mark of a move that is no longer in progress. */
function finish(changes: ReplacementChanges, move: ReplacementMove): void {
  changes.forget(move);
  const replicas = changes.partitionOf(move)?.replicas ?? [];
  if (!replicas.includes(move.to) || replicas.includes(move.from)) return;
  changes.note(move, 'a replica has moved: the new one is in sync', { replicas });
  if (move.reason === 'away') markForFilling(changes, move.from);
}

function markForFilling(changes: ReplacementChanges, brokerId: number): void {
  const isOdradek = changes.image.cluster.broker(brokerId)?.supportedFeatures.has(OWN_NODE_FEATURE) === true;
  if (isOdradek) changes.setToBeFilled(brokerId, true);
}

/** The name of a partition that an operator is reassigning; `undefined` if there is none. */
function foreignReassignment(
  { image, index, changes }: Round,
  marked: readonly ReplacementMove[],
): string | undefined {
  const own = marked.filter(move => changes.isInProgress(move));
  for (const topicId of index.reassigningTopics()) {
    const { name, partitions } = image.topics.topicById(topicId)!;
    const isOwn = (id: number): boolean =>
      own.some(move => move.topicId === topicId && move.partition === id);
    const id = partitions.findIndex((state, at) => isReassigning(state) && !isOwn(at));
    if (id >= 0) return `${name}-${id}`;
  }
  return undefined;
}

function hasRoom({ image, watch, minFreePercent }: Round, brokerId: number): boolean {
  return (watch.freePercent(image, brokerId) ?? 0) >= watch.neededPercent(brokerId, minFreePercent);
}

/** `brokerId` is `undefined` for a matter of the whole cluster. */
function report(
  { open }: Round,
  kind: OpenReplacement,
  brokerId: number | undefined,
  evidence: LogFields,
): void {
  const subject = { type: 'broker', name: String(brokerId ?? '') } as const;
  open.push({ act: 'replacement', ...OPEN_REPLACEMENTS[kind], subject, evidence: { brokerId, ...evidence } });
}

function listed(partitions: readonly string[]): LogFields {
  return { count: partitions.length, partitions: partitions.slice(0, 5) };
}
