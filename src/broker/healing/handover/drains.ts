import type { Offset } from '../../../common/base/int64.ts';
import { Condition } from '../../../common/protocol/broker-health.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import type {
  DrainNodesRequest,
  DrainOutcome,
  NodeTrouble,
} from '../../../common/protocol/messages/30012-drain-nodes.ts';
import type { DrainAnswer, HealerParts } from '../../controller/controller-healer.ts';
import { atomicResult, type ControllerDecision } from '../../controller/controller-result.ts';
import {
  drainedNodes,
  drainRecords,
  isDrained,
  nodeIdsOf,
  undrainRecords,
} from '../../metadata/drain-marks.ts';
import type { MetadataImage } from '../../metadata/image/metadata-image.ts';
import { metadataRecord } from '../../metadata/records/metadata-record.ts';
import {
  isPause,
  judgeStop,
  type StopFacts,
  type StopFinding,
  type StopPartition,
} from '../../metadata/stop-rule.ts';
import type { BrokerHealth } from './broker-health.ts';
import { concerns } from './diagnosis.ts';
import type { Handovers } from './handovers.ts';

/** The time in which a node must fetch the record of a roll call, and the interval at which that is checked. */
const ROLL_CALL_MS = 2_000;
const ROLL_CALL_CHECK_MS = 10;
/** A voter that has not fetched for this long is down. */
const VOTER_DOWN_MS = 5_000;
/** A drained controller that is elected again keeps the quorum's leadership for at least this long. */
const RESIGN_PERIOD_MS = 5_000;

/**
 * The active controller's side of drains. It grants a drain by the stop rule, and hands the quorum's leadership over if
 * its own node is drained. {@link Handovers} moves the partitions.
 *
 * A frozen node keeps its session and its place in the ISRs for seconds. So each request begins with a roll call: the
 * controller appends a record, and counts only on the nodes that fetch it.
 */
export class Drains {
  private readonly parts: HealerParts;
  private readonly health: BrokerHealth;
  private readonly handovers: Handovers;
  /** By node, the number of requests that have taken effect under this controller. */
  private readonly changes = new Map<number, number>();
  /** Both are on the monotonic clock. */
  private activeSinceMs: number | undefined;
  private resignedMs = Number.NEGATIVE_INFINITY;

  constructor(parts: HealerParts, health: BrokerHealth, handovers: Handovers) {
    this.parts = parts;
    this.health = health;
    this.handovers = handovers;
  }

  reset(): void {
    this.changes.clear();
    this.activeSinceMs = undefined;
  }

  /** Rejects with INVALID_REQUEST for a drain of a node that the cluster does not have. */
  async serve(request: DrainNodesRequest): Promise<DrainAnswer> {
    const { writer, clock } = this.parts;
    const answer = await writer.write('drainNodes', request.timeoutMs, ({ image, nextOffset }) => {
      const asked = { ...request, nodeIds: this.knownNodes(image, request) };
      if (!asked.isDrained || this.isOutdated(asked)) return this.decide(image, asked, nextOffset);
      const endMs = clock.monotonicMs() + ROLL_CALL_MS;
      const rest = (newest: MetadataImage): ControllerDecision<DrainAnswer> =>
        clock.monotonicMs() < endMs && this.isAwaited(newest, nextOffset)
          ? { records: [], pauseMs: ROLL_CALL_CHECK_MS, rest }
          : this.decide(newest, asked, nextOffset);
      return { records: [metadataRecord('NoOpRecord', {})], pauseMs: ROLL_CALL_CHECK_MS, rest };
    });
    if (answer.outcome === 'handing-over') {
      this.handovers.handOver();
      this.handOverQuorum();
    }
    return answer;
  }

  /** Resigns if this node is drained, leads no partition that could move, and another voter can win the election. */
  handOverQuorum(): void {
    const { writer, quorum, clock, logger, nodeId } = this.parts;
    const nowMs = clock.monotonicMs();
    const { active } = writer;
    if (active === undefined || quorum === undefined) return;
    this.activeSinceMs ??= nowMs;
    if (nowMs - this.resignedMs < RESIGN_PERIOD_MS || !isDrained(active.image.configs, nodeId)) return;
    const { replicas, highWatermark = -1 } = quorum.status();
    // A successor must have all records, or this node would refuse its vote.
    const isReady = (id: number) =>
      replicas.some(each => each.id === id && each.logEndOffset >= active.nextOffset);
    if (highWatermark < active.nextOffset || !this.successors(active.image).some(isReady)) return;
    if (this.handovers.hasMovable(active.image, [nodeId])) return;
    this.resignedMs = nowMs;
    logger.info('this node is drained, and resigns as the active controller');
    quorum.resign(active.epoch, this.drained(active.image));
  }

  private decide(
    image: MetadataImage,
    request: DrainNodesRequest,
    rollCall: Offset,
  ): ControllerDecision<DrainAnswer> {
    const { nodeIds } = request;
    const before = this.drained(image);
    const answer = (outcome: DrainOutcome, drainedNodes: number[], findings: StopFinding[] = []) => ({
      outcome,
      drainedNodes,
      findings,
      revision: this.revisionOf(nodeIds),
    });
    if (this.isOutdated(request)) return atomicResult([], answer('outdated', before));
    const findings = request.isDrained ? judgeStop(this.factsOf(image, nodeIds, rollCall), nodeIds) : [];
    if (!findings.every(isPause)) return atomicResult([], answer('refused', before, findings));

    for (const id of nodeIds) this.changes.set(id, (this.changes.get(id) ?? 0) + 1);
    const records = request.isDrained
      ? drainRecords(image.configs, nodeIds, this.parts.clock.wallMs())
      : undrainRecords(image.configs, nodeIds);
    const others = before.filter(id => !nodeIds.includes(id));
    if (!request.isDrained) return atomicResult(records, answer('done', others));
    const leadsQuorum = nodeIds.includes(this.parts.nodeId) && this.successors(image).length > 0;
    const isDone = records.length === 0 && !leadsQuorum && !this.handovers.hasMovable(image, nodeIds);
    const after = [...others, ...nodeIds].sort((a, b) => a - b);
    return atomicResult(records, answer(isDone ? 'done' : 'handing-over', after, findings));
  }

  private knownNodes(image: MetadataImage, request: DrainNodesRequest): number[] {
    const known = new Set(nodeIdsOf(image, this.voterIds()));
    const unknown = request.isDrained ? request.nodeIds.find(id => !known.has(id)) : undefined;
    if (unknown !== undefined)
      throw new KafkaError(Errors.INVALID_REQUEST, `the cluster has no node with the id ${unknown}`);
    return [...new Set(request.nodeIds.filter(id => known.has(id)))];
  }

  private revisionOf(nodeIds: readonly number[]): string {
    const count = nodeIds.reduce((sum, id) => sum + (this.changes.get(id) ?? 0), 0);
    return `${this.parts.writer.active!.epoch}.${count}`;
  }

  private isOutdated({ nodeIds, revision }: DrainNodesRequest): boolean {
    return revision !== this.revisionOf(nodeIds);
  }

  /** Whether a node that counts as running has not answered the roll call yet. */
  private isAwaited(image: MetadataImage, rollCall: Offset): boolean {
    const { brokers, voters } = this.presenceOf(image, rollCall);
    return [...brokers.values(), ...voters.values()].includes('silent');
  }

  /** Whether each registered broker and each voter is down, is silent, or has fetched the record at `rollCall`. */
  private presenceOf({ cluster }: MetadataImage, rollCall: Offset) {
    const { quorum, clock } = this.parts;
    const nowMs = clock.monotonicMs();
    this.activeSinceMs ??= nowMs;
    const replicas = quorum?.status().replicas ?? [];
    const present = new Set(replicas.filter(each => each.logEndOffset > rollCall).map(({ id }) => id));
    const brokers = new Map<number, NodeTrouble | undefined>();
    for (const id of cluster.brokers.keys())
      brokers.set(id, !cluster.isActive(id) ? 'down' : present.has(id) ? undefined : 'silent');
    const voters = new Map<number, NodeTrouble | undefined>();
    for (const { id, logEndOffset, lastFetchMs } of replicas.filter(({ isVoter }) => isVoter)) {
      const isDown = nowMs - Math.max(lastFetchMs, this.activeSinceMs) > VOTER_DOWN_MS;
      voters.set(id, isDown ? 'down' : logEndOffset > rollCall ? undefined : 'silent');
    }
    return { brokers, voters };
  }

  private factsOf(image: MetadataImage, nodeIds: readonly number[], rollCall: Offset): StopFacts {
    const { brokers, voters } = this.presenceOf(image, rollCall);
    const drained = new Set(this.drained(image));
    const withDrain = (id: number, trouble: NodeTrouble | undefined): NodeTrouble | undefined =>
      trouble ?? (drained.has(id) ? 'drained' : undefined);
    return {
      partitions: this.partitionsOf(image, nodeIds),
      brokerIds: [...brokers.keys()],
      troubleOf: id => (brokers.has(id) ? withDrain(id, brokers.get(id)) : 'down'),
      voters: new Map(Array.from(voters, ([id, trouble]) => [id, withDrain(id, trouble)])),
    };
  }

  private *partitionsOf(image: MetadataImage, nodeIds: readonly number[]): Iterable<StopPartition> {
    const { index, configs } = this.parts;
    const findings = this.health.findings(image.cluster);
    const asked = new Set(nodeIds);
    for (const nodeId of nodeIds) {
      for (const [topicId, ids] of index.at(image.topics).partitionsOnBroker(nodeId)) {
        const { name: topic, partitions } = image.topics.topicById(topicId)!;
        const minimum = configs.minInsyncReplicas(image, topic);
        for (const partition of ids) {
          const {
            replicas,
            isr,
            addingReplicas: adding,
            removingReplicas: removing,
            directories,
          } = partitions[partition]!;
          // A partition with replicas on several of the nodes is yielded for the first of them.
          if (replicas.find(id => asked.has(id)) !== nodeId) continue;
          const stalled = replicas.filter((id, slot) =>
            findings
              .get(id)
              ?.some(
                each =>
                  each.condition === Condition.FAILING &&
                  each.directory !== undefined &&
                  concerns(each, directories[slot]),
              ),
          );
          yield { topic, partition, replicas, isr, adding, removing, stalled, minimum };
        }
      }
    }
  }

  /** The other voters that are not drained, and follow this leader. */
  private successors({ configs }: MetadataImage): number[] {
    const { quorum, clock, nodeId } = this.parts;
    const sinceMs = Math.max(0, clock.monotonicMs() - ROLL_CALL_MS);
    return (quorum?.status().replicas ?? [])
      .filter(({ id, isVoter, lastFetchMs }) => isVoter && id !== nodeId && lastFetchMs >= sinceMs)
      .map(({ id }) => id)
      .filter(id => !isDrained(configs, id));
  }

  private drained(image: MetadataImage): number[] {
    return drainedNodes(image, this.voterIds());
  }

  private voterIds(): readonly number[] {
    return this.parts.quorum?.voters.ids ?? [];
  }
}
