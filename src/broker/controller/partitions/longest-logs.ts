import { type HealingRecorder, logHealing, type OpenHealing } from '../../../common/base/healing.ts';
import type { BrokerEpoch, LeaderEpoch } from '../../../common/base/int64.ts';
import type { Logger } from '../../../common/base/logger.ts';
import type { KafkaConfig } from '../../../common/config/kafka-config.ts';
import type { LogEnd, WantedLog } from '../../../common/protocol/broker-health.ts';
import type { Clock } from '../../../common/runtime/runtime.ts';
import type { MetadataImage } from '../../metadata/image/metadata-image.ts';
import { NO_LEADER, type PartitionRegistration } from '../../metadata/image/partition-registration.ts';
import type { TopicImage } from '../../metadata/image/topics-image.ts';
import { PARTITIONS_PER_STEP } from '../controller-result.ts';
import { bestLog, contains, lastEpochOf, mostCompleteLog, outdates } from './log-comparison.ts';
import type { LastResort } from './partition-change-builder.ts';
import type { PartitionIndex } from './partition-index.ts';
import { UncleanElection } from './unclean-election.ts';

/** The part of a heartbeat that tells of logs. Apache Kafka and earlier releases send no `logEnds`. */
export interface LogsHeartbeat {
  readonly brokerId: number;
  readonly brokerEpoch: BrokerEpoch;
  readonly wantFence: boolean;
  readonly logEnds?: readonly LogEnd[] | null;
}

interface ToldLog extends LogEnd {
  readonly brokerId: number;
  readonly brokerEpoch: BrokerEpoch;
}

interface Wait {
  /** The broker epoch of the last leader. The wait begins anew when that broker returns. */
  readonly brokerEpoch: BrokerEpoch | undefined;
  /** Monotonic clock, ms. */
  readonly sinceMs: number;
  /** The replicas that have not told of their logs, or have the best one and cannot lead now. */
  readonly missing: readonly number[];
  readonly isLossKnown: boolean;
  /** Set if the last leader runs on an old copy of its disk, and the original may have records that no told log has. */
  readonly copiedLeader: number | undefined;
}

/** The logs of one partition, for as long as it has no leader. They do not change in that time. */
interface Comparison extends WantedLog {
  readonly topic: string;
  readonly logs: Map<number, ToldLog>;
  wait: Wait | undefined;
  unclean: UncleanElection | undefined;
}

/**
 * Chooses the leader when the ISR and the ELR are empty, because all their members have stopped uncleanly. The last
 * leader may have lost the end of its log, and the other replicas would truncate to it. So the controller asks all
 * replicas for the ends of their logs, in the answers to their heartbeats, and elects the most complete one (like the
 * unclean recovery of KIP-966). Nothing is stored: a new controller asks again, and waits anew.
 *
 * A last leader that has lost nothing, and yet lacks committed records, runs on an old copy of its disk. The election
 * then needs so many other logs that one of them has each committed record. Otherwise it waits for the original.
 *
 * An unclean election compares the logs too, but waits only for the replicas that have been up since it began.
 */
export class LongestLogs {
  private readonly clock: Clock;
  private readonly healing: HealingRecorder | undefined;
  private readonly logger: Logger;
  private readonly config: () => KafkaConfig;
  private readonly index: PartitionIndex;
  private readonly comparisons = new Map<string, Comparison>();
  /** The brokers that cannot tell of their logs, with their broker epochs. */
  private readonly mute = new Map<number, BrokerEpoch>();

  constructor(
    clock: Clock,
    logger: Logger,
    config: () => KafkaConfig,
    index: PartitionIndex,
    healing: HealingRecorder | undefined,
  ) {
    this.clock = clock;
    this.logger = logger;
    this.config = config;
    this.index = index;
    this.healing = healing;
    this.healing?.addSource(() => this.open());
  }

  clear(): void {
    this.comparisons.clear();
    this.mute.clear();
  }

  /** Whether the log of `leader` contains that of the last leader, and that log has lost no record in its crash. */
  losesNothing(image: MetadataImage, log: WantedLog, leader: number): boolean {
    const comparison = this.comparisons.get(keyOf(log));
    const [lastLeader, ...others] = leaderlessIn(image, log)?.lastKnownElr ?? [];
    if (comparison === undefined || lastLeader === undefined || others.length > 0) return false;
    if (comparison.wait?.copiedLeader !== undefined) return false;
    const [last, elected] = [lastLeader, leader].map(id => currentLog(image, comparison, id));
    return last !== undefined && elected !== undefined && isComplete(last) && contains(elected, last);
  }

  /** The logs that the broker should tell of in its next heartbeat. */
  wantedOf(image: MetadataImage, brokerId: number): WantedLog[] {
    const wanted: WantedLog[] = [];
    const index = this.index.at(image.topics);
    if (!index.hasLeaderless || !this.isEnabled || this.isMute(image, brokerId)) return wanted;
    const brokerEpoch = image.cluster.broker(brokerId)?.epoch;
    for (const [topicId, ids] of index.partitionsOnBroker(brokerId)) {
      const { partitions } = image.topics.topicById(topicId)!;
      for (const partition of ids) {
        if (!mayNeedLastResort(partitions[partition]!)) continue;
        const log = { topicId, partition, leaderEpoch: partitions[partition]!.leaderEpoch };
        if (this.comparisons.get(keyOf(log))?.logs.get(brokerId)?.brokerEpoch === brokerEpoch) continue;
        if (wanted.push(log) === PARTITIONS_PER_STEP) return wanted;
      }
    }
    return wanted;
  }

  /** Takes the logs of a heartbeat. Returns those that count. */
  take(image: MetadataImage, { brokerId, brokerEpoch, wantFence, logEnds }: LogsHeartbeat): LogEnd[] {
    // A new process asks for the fencing of its predecessor with a plain heartbeat.
    if (wantFence || image.cluster.broker(brokerId)?.epoch !== brokerEpoch) return [];
    if (logEnds === null || logEnds === undefined) {
      this.mute.set(brokerId, brokerEpoch);
      return [];
    }
    const taken = logEnds.slice(0, PARTITIONS_PER_STEP).filter(log => leaderlessIn(image, log) !== undefined);
    for (const log of taken) {
      const { logs } = this.comparisonOf(
        image.topics.topicById(log.topicId)!,
        log.partition,
        log.leaderEpoch,
      );
      logs.set(brokerId, { ...log, brokerId, brokerEpoch });
    }
    return taken;
  }

  /** Returns the replica that is to lead, and logs the evidence; `undefined` while the election has to wait. */
  choose(image: MetadataImage, topic: TopicImage, resort: LastResort): number | undefined {
    const { lastLeader, replicas, candidates } = resort;
    const first = lastLeader ?? candidates[0]!;
    const rivals = lastLeader === undefined || resort.isInSync ? candidates : replicas;
    const key = keyOf({ topicId: topic.id, partition: resort.partitionId, leaderEpoch: resort.leaderEpoch });
    const unclean = this.comparisons.get(key)?.unclean;
    if (!this.isEnabled) return first;
    // The next attempt of the held request compares the returned last leader too.
    if (candidates.length === 0 && unclean?.isPending()) return undefined;
    const hasBegun = candidates.length > 0 && unclean !== undefined;
    if (!hasBegun && (rivals.length < 2 || this.isMute(image, first))) return first;
    const comparison = this.comparisonOf(topic, resort.partitionId, resort.leaderEpoch);
    if (candidates.length === 0) return this.chooseAfter(first, image, comparison, resort);
    comparison.unclean ??= new UncleanElection(this.clock, resort);
    return this.chooseUncleanly(comparison.unclean, image, comparison, resort);
  }

  private chooseUncleanly(
    election: UncleanElection,
    image: MetadataImage,
    comparison: Comparison,
    resort: LastResort,
  ): number | undefined {
    const { lastLeader, replicas, candidates } = resort;
    const { first, participants } = election;
    election.noteAttempt(image, candidates);
    election.missing = replicas.filter(
      id => participants.has(id) && this.needs(image, comparison, resort, id),
    );
    if (election.missing.length > 0 && election.mayWait(this.waitMs)) return undefined;
    const trustsFirst =
      candidates.includes(first) && this.isMute(image, first) && election.hasKeptDisk(image, first);
    if (lastLeader !== undefined) {
      const log = currentLog(image, comparison, lastLeader);
      const isUsable = log === undefined ? election.hasKeptDisk(image, lastLeader) : log.endOffset > 0;
      if (isUsable) return this.chooseAfter(lastLeader, image, comparison, resort);
    }
    return trustsFirst ? first : this.chooseCandidate(image, comparison, resort);
  }

  /** Whether a candidate's report is due, or a former candidate may have records that the present ones lack. */
  private needs(
    image: MetadataImage,
    comparison: Comparison,
    { candidates }: LastResort,
    id: number,
  ): boolean {
    if (candidates.includes(id))
      return !this.isMute(image, id) && currentLog(image, comparison, id) === undefined;
    if (image.cluster.broker(id) === undefined) return false;
    const log = comparison.logs.get(id);
    if (log === undefined) return true;
    const present = candidates.flatMap(each => currentLog(image, comparison, each) ?? []);
    return log.endOffset > 0 && !present.some(each => contains(each, log));
  }

  /** Prefers the best log with records, then an unknown log, then an empty one. Of equals, the healthiest leads. */
  private chooseCandidate(
    image: MetadataImage,
    comparison: Comparison,
    { candidates, conditionOf }: LastResort,
  ): number {
    const ids = [...candidates].sort((a, b) => conditionOf(a) - conditionOf(b));
    const logs = ids.flatMap(id => currentLog(image, comparison, id) ?? []);
    const missing = ids.filter(id => !logs.some(({ brokerId }) => brokerId === id));
    const leader =
      bestLog(logs.filter(({ endOffset }) => endOffset > 0))?.brokerId ??
      missing[0] ??
      logs.find(({ endOffset }) => endOffset === 0)?.brokerId ??
      ids[0]!;
    const { topic, partition } = comparison;
    const evidence = { topic, partition, leader, logs: logs.map(describe), missing };
    this.logger.info('compared the logs of the running replicas for an unclean election', evidence);
    return leader;
  }

  /** Chooses the last leader, or a replica that continues its log. */
  private chooseAfter(
    lastLeader: number,
    image: MetadataImage,
    comparison: Comparison,
    { replicas, minInSync, candidates, isAcceptable }: LastResort,
  ): number | undefined {
    const { topic, partition } = comparison;
    const logs = replicas.flatMap(id => comparison.logs.get(id) ?? []);
    const current = replicas.flatMap(id => currentLog(image, comparison, id) ?? []);
    const { chosen, better } = bestOf(
      lastLeader,
      logs,
      current.filter(({ brokerId }) => isAcceptable(brokerId)),
    );
    const missing = replicas.filter(
      id => id === better?.brokerId || !current.some(log => log.brokerId === id),
    );
    const nowMs = this.clock.monotonicMs();
    const brokerEpoch = image.cluster.broker(lastLeader)?.epoch;
    const earlier = comparison.wait?.brokerEpoch === brokerEpoch ? comparison.wait : undefined;
    const isCut = chosen?.isCut === true || comparison.logs.get(lastLeader)?.isCut === true;
    const last = currentLog(image, comparison, lastLeader);
    const isCopy = last !== undefined && isComplete(last) && logs.some(log => outdates(log, last));
    const witnesses = current.filter(log => log !== last && log.endOffset >= 0);
    const needsOriginal = isCopy && replicas.length - witnesses.length >= minInSync;
    const wait = {
      brokerEpoch,
      sinceMs: earlier?.sinceMs ?? nowMs,
      missing,
      isLossKnown: isCut || better !== undefined,
      copiedLeader: needsOriginal ? lastLeader : undefined,
    };
    comparison.wait = wait;
    if (candidates.length === 0 && !this.isOver(image, wait)) return undefined;
    const leader = chosen?.brokerId ?? lastLeader;
    const waitedMs = Math.round(nowMs - wait.sinceMs);
    const evidence = {
      topic,
      partition,
      leader,
      lastLeader,
      logs: logs.map(describe),
      missing,
      waitedMs,
    };
    const mayLose = needsOriginal || (missing.length > 0 && (last === undefined || !isComplete(last)));
    if (leader === lastLeader && !mayLose) {
      this.logger.info('the last leader leads again: no replica continues its log', evidence);
    } else {
      const message = !mayLose
        ? 'elected a replica with a longer log than the last leader has'
        : 'elected a leader without the logs of some replicas: records that only they have are lost';
      const outputs = { logger: this.logger, healing: this.healing };
      const level = mayLose ? 'warn' : 'routine';
      logHealing(outputs, 'election', { type: 'topic', name: topic }, message, evidence, level);
    }
    return leader;
  }

  /** Forgets the partitions that have got a leader. Returns the partitions whose election should be tried again. */
  review(image: MetadataImage): WantedLog[] {
    const due = new Set<WantedLog>();
    for (const [key, comparison] of this.comparisons) {
      if (comparison.unclean !== undefined) due.add(comparison);
      if (!comparison.unclean?.isPending(this.waitMs)) comparison.unclean = undefined;
      const lastKnown = leaderlessIn(image, comparison)?.lastKnownElr;
      const lastLeader = lastKnown?.length === 1 ? lastKnown[0] : undefined;
      if (lastKnown === undefined) this.comparisons.delete(key);
      else if (lastLeader === undefined || !image.cluster.isActive(lastLeader)) comparison.wait = undefined;
      else if (comparison.wait === undefined) continue;
      else if (this.isMute(image, lastLeader) || this.isOver(image, comparison.wait)) due.add(comparison);
    }
    return [...due];
  }

  private isOver(image: MetadataImage, { sinceMs, missing, isLossKnown, copiedLeader }: Wait): boolean {
    if (copiedLeader !== undefined) return !this.isEnabled;
    const { cluster } = image;
    const mayTell = (id: number): boolean =>
      cluster.broker(id) !== undefined && !(this.isMute(image, id) && cluster.isActive(id));
    if (!this.isEnabled || !missing.some(mayTell)) return true;
    const lossWaitMs = isLossKnown ? this.config().int('healing.election.loss.wait.ms') : 0;
    return this.clock.monotonicMs() - sinceMs >= Math.max(lossWaitMs, this.waitMs);
  }

  private get waitMs(): number {
    return this.config().int('healing.election.wait.ms');
  }

  private get isEnabled(): boolean {
    return this.config().boolean('healing.election.enable');
  }

  private isMute({ cluster }: MetadataImage, brokerId: number): boolean {
    return this.mute.has(brokerId) && this.mute.get(brokerId) === cluster.broker(brokerId)?.epoch;
  }

  private comparisonOf({ id, name }: TopicImage, partition: number, leaderEpoch: LeaderEpoch): Comparison {
    const log = { topicId: id, partition, leaderEpoch };
    let comparison = this.comparisons.get(keyOf(log));
    if (comparison === undefined) {
      comparison = { ...log, topic: name, logs: new Map(), wait: undefined, unclean: undefined };
      this.comparisons.set(keyOf(log), comparison);
    }
    return comparison;
  }

  private *open(): Iterable<OpenHealing> {
    for (const { topic, partition, logs, wait, unclean } of this.comparisons.values()) {
      const missing = wait?.missing ?? (unclean?.isPending() ? unclean.missing : []);
      if (missing.length === 0 && wait?.copiedLeader === undefined) continue;
      const rival = wait === undefined ? 'the other candidates' : 'the last leader';
      yield {
        act: 'election',
        subject: { type: 'topic', name: topic },
        evidence: { topic, partition, missing, logs: Array.from(logs.values(), describe) },
        ...(wait?.copiedLeader === undefined
          ? {
              state: 'working',
              message: `an election waits for replicas that may have more records than ${rival}`,
              advice: 'Start the missing brokers. To give them more time, raise healing.election.wait.ms.',
            }
          : waitForOriginal(wait.copiedLeader)),
      };
    }
  }
}

function waitForOriginal(brokerId: number): Pick<OpenHealing, 'state' | 'message' | 'advice'> {
  return {
    state: 'blocked',
    message: `an election waits, because the last leader, broker ${brokerId}, runs on an old copy of its disk`,
    advice:
      `Stop the copy, restart the original broker ${brokerId}, and start any missing broker. If the original is gone ` +
      'for good, request an unclean election, which loses the records that only it had (docs/operators/HEALING.md).',
  };
}

/** The log that the broker's present process has told of. A restart may have cost records again. */
function currentLog({ cluster }: MetadataImage, { logs }: Comparison, brokerId: number): ToldLog | undefined {
  const log = logs.get(brokerId);
  return log?.brokerEpoch === cluster.broker(brokerId)?.epoch ? log : undefined;
}

function isComplete({ hasAllConfirmed, isCut }: ToldLog): boolean {
  return hasAllConfirmed && !isCut;
}

/** `chosen`: the most complete log that can lead now. `better`: a more complete one that cannot. */
function bestOf(
  lastLeader: number,
  logs: readonly ToldLog[],
  electable: readonly ToldLog[],
): { chosen?: ToldLog; better?: ToldLog } {
  const last = electable.find(({ brokerId }) => brokerId === lastLeader);
  // Without the last leader's log, no other one is known to have its records.
  if (last === undefined || last.endOffset < 0) return {};
  const best = mostCompleteLog(last, [...electable, ...logs]);
  return electable.includes(best)
    ? { chosen: best }
    : { chosen: mostCompleteLog(last, electable), better: best };
}

/** The logs are asked for while the ISR or the ELR still has members, so that an election finds them known. */
function mayNeedLastResort({ leader, replicas }: PartitionRegistration): boolean {
  return leader === NO_LEADER && replicas.length > 1;
}

/** The partition, if it is still without a leader in the epoch of `log`. */
function leaderlessIn({ topics }: MetadataImage, log: WantedLog): PartitionRegistration | undefined {
  const partition = topics.topicById(log.topicId)?.partitions[log.partition];
  return partition?.leaderEpoch === log.leaderEpoch && mayNeedLastResort(partition) ? partition : undefined;
}

function keyOf({ topicId, partition, leaderEpoch }: WantedLog): string {
  return `${topicId}-${partition}-${leaderEpoch}`;
}

function describe(log: ToldLog): string {
  const { brokerId, endOffset, highWatermark, isCut } = log;
  if (endOffset < 0) return `broker ${brokerId}: offline`;
  const end = `end ${endOffset}, epoch ${lastEpochOf(log) ?? 'unknown'}, high watermark ${highWatermark}`;
  return `broker ${brokerId}: ${end}${isCut ? ', has lost committed records' : ''}`;
}
