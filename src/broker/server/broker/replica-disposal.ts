import type { OpenHealing } from '../../../common/base/healing.ts';
import { sleep } from '../../../common/runtime/waits.ts';
import type { Fate, RemovedReplica } from '../../log/directories/removed-replicas.ts';
import type { BrokerServices } from '../broker-services.ts';
import { type ComparisonContext, type OtherReplicas, ReplicaComparison } from './replica-comparison.ts';

const ROUND_MS = 500;
/** It must stay below the time for which `SegmentEvidence` trusts a look into the tier. */
const ASK_MAX_MS = 4_000;
const BLOCKED_MS = 300_000;

interface Asked {
  readonly comparison: ReplicaComparison;
  /** Monotonic clock. */
  readonly nextMs: number;
  readonly problem?: string;
}

/** Does not wait a second time for a broker that has given no response. */
function skippingUnreachable(others: OtherReplicas): OtherReplicas {
  const errors = new Map<number, unknown>();
  const ask = async <T>(brokerId: number, send: () => Promise<T>): Promise<T> => {
    if (errors.has(brokerId)) throw errors.get(brokerId);
    return send().catch(error => {
      errors.set(brokerId, error);
      throw error;
    });
  };
  return {
    fetch: (id, query) => ask(id, () => others.fetch(id, query)),
    epochEnd: (id, topic, query) => ask(id, () => others.epochEnd(id, topic, query)),
    read: (id, position, maxBytes) => others.read(id, position, maxBytes),
  };
}

/** Asks the remaining replicas about each {@link RemovedReplica} of a broker, and then deletes or keeps it. */
export class ReplicaDisposal {
  /** Set while replicas wait. */
  private running: Promise<void> | undefined;
  private readonly context: ComparisonContext;
  private readonly services: BrokerServices;
  private readonly others: OtherReplicas;
  private readonly asked = new WeakMap<RemovedReplica, Asked>();

  constructor(services: BrokerServices, others: OtherReplicas, signal: AbortSignal) {
    this.services = services;
    this.others = others;
    const queues = { samples: Promise.resolve(), records: Promise.resolve() };
    this.context = { logManager: services.logManager, signal, queues };
  }

  start(): void {
    const { removed, environment } = this.services.logManager;
    environment.healing?.addSource(() => this.describe());
    removed.onAdded = () => {
      if (!this.context.signal.aborted) this.running ??= this.run();
    };
    if (removed.waiting.size > 0) removed.onAdded();
  }

  /** Resolves soon after `signal` is aborted, and never rejects. */
  async ended(): Promise<void> {
    await this.running;
    await Promise.all(Object.values(this.context.queues));
  }

  private async run(): Promise<void> {
    const { signal } = this.context;
    const { timers, clock } = this.services.runtime;
    const { waiting } = this.services.logManager.removed;
    do {
      await sleep(timers, ROUND_MS, signal);
      const others = skippingUnreachable(this.others);
      for (const replica of [...waiting]) {
        // The first wait lets all removed replicas of a partition share one check.
        const dueMs = this.asked.get(replica)?.nextMs ?? replica.sinceMs + ROUND_MS / 2;
        if (!signal.aborted && clock.monotonicMs() >= dueMs) await this.decide(replica, others);
      }
    } while (waiting.size > 0 && !signal.aborted);
    this.running = undefined;
  }

  private async decide(replica: RemovedReplica, others: OtherReplicas): Promise<void> {
    const { metadata, runtime, logManager } = this.services;
    const { topicId, partition, directory } = replica;
    // The files of an offline log directory stay as they are, and wait again after a restart.
    if (directory.state.isOffline) return void logManager.removed.waiting.delete(replica);
    const topic = topicId === undefined ? undefined : metadata().topics.topicById(topicId);
    if (!topic && replica.hasSeenTopic) return this.settle(replica, 'delete', 'its topic is deleted');
    if (!topic?.partitions[partition]) return this.settle(replica, 'stray', 'its topic is unknown');
    replica.hasSeenTopic = true;
    const { isr, leader, leaderEpoch } = topic.partitions[partition];
    const nowMs = runtime.clock.monotonicMs();
    const place = { topic: topic.name, topicId: topic.id, partition };
    const comparison =
      this.asked.get(replica)?.comparison ?? new ReplicaComparison(this.context, replica, place);
    const asked = { comparison, nextMs: nowMs + Math.min((nowMs - replica.sinceMs) / 10, ASK_MAX_MS) };
    let problem = leader < 0 ? 'the partition has no leader' : undefined;
    const noteProblem = (id: number) => (error: Error) => {
      problem = `no comparison with broker ${id}: ${error.message}`;
    };
    if (leader >= 0) await comparison.closeTail(others, leader, leaderEpoch).catch(noteProblem(leader));
    // New replicas are last in the ISR, and serve no clients yet.
    for (const id of isr.toReversed()) {
      const brokerEpoch = metadata().cluster.broker(id)?.epoch;
      const fate = await comparison.fateAt(others, id, brokerEpoch).catch(noteProblem(id));
      if (fate === 'pending') return void this.asked.set(replica, asked);
      if (fate === 'delete') return this.settle(replica, fate, `broker ${id} has its records`);
    }
    if (problem !== undefined) this.asked.set(replica, { ...asked, problem });
    else await this.settle(replica, 'stray', 'no replica in sync has shown that it has all of its records');
  }

  private async settle(replica: RemovedReplica, fate: Fate, reason: string): Promise<void> {
    const { removed, environment } = this.services.logManager;
    const path = await removed.settle(replica, fate);
    if (path === undefined) return;
    const fields = { path, reason, firstOffset: replica.start, endOffset: replica.end };
    if (fate === 'stray') environment.logger.warn('a removed replica is kept as a stray', fields);
    else
      environment.logger.info('a removed replica is deleted', {
        ...fields,
        setting: `file.delete.delay.ms=${replica.deleteDelayMs}`,
      });
  }

  private describe(): OpenHealing[] {
    const { logManager, runtime } = this.services;
    const waiting = [...logManager.removed.waiting];
    const first = waiting.find(each => this.asked.get(each)?.problem) ?? waiting[0];
    if (first === undefined) return [];
    const problem = this.asked.get(first)?.problem;
    return [
      {
        act: 'replacement',
        state: problem && runtime.clock.monotonicMs() - first.sinceMs > BLOCKED_MS ? 'blocked' : 'working',
        subject: { type: 'broker', name: '' },
        message: 'removed replicas stay on disk until a remaining replica has verified its files',
        evidence: { waitingReplicas: waiting.length, first: first.path, ...(problem && { problem }) },
        ...(problem && {
          advice:
            'Bring the remaining replicas back, or make the named file readable. A broker of Apache Kafka needs this ' +
            'broker to have Read on the topic.',
        }),
      },
    ];
  }
}
