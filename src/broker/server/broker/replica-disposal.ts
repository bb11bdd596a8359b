import type { OpenHealing } from '../../../common/base/healing.ts';
import {
  type FetchPosition,
  type FetchQuery,
  partitionAnswersOf,
} from '../../../common/client/cluster/fetch.ts';
import { Errors, errorName } from '../../../common/protocol/errors.ts';
import { type FetchResponse, Verdict } from '../../../common/protocol/messages/01-fetch.ts';
import { storedBatchAt } from '../../../common/record/stored-batch.ts';
import { sleep } from '../../../common/runtime/waits.ts';
import { AbsentError, type Copy, NoCopyError } from '../../log-features/repair/copy-source.ts';
import { batchSamples, contradicts } from '../../log/directories/batch-samples.ts';
import type { Fate, RemovedReplica } from '../../log/directories/removed-replicas.ts';
import type { BrokerServices } from '../broker-services.ts';

const ROUND_MS = 500;
/** It must stay below the time for which `SegmentEvidence` trusts a look into the tier. */
const ASK_MAX_MS = 4_000;
/** The clocks of two brokers may differ by this factor in their speed. */
const DRIFT = 1.01;
const BLOCKED_MS = 300_000;

export interface OtherReplicas {
  fetch(brokerId: number, query: FetchQuery): Promise<FetchResponse>;
  /** As `CopySource.read`. */
  read(brokerId: number, position: FetchPosition, maxBytes: number): Promise<Copy>;
}

/** The fate if no other replica gives a better response; `undefined` if this one must be asked again. */
export function fateFor(replica: RemovedReplica, response: FetchResponse): Fate | undefined {
  const { verdict } = response;
  const [answer] = partitionAnswersOf(response);
  if (answer === undefined || verdict === Verdict.PENDING) return undefined;
  const startsLater = answer.logStartOffset > replica.start;
  if (verdict !== Verdict.NONE) {
    const isWhole = verdict === Verdict.WHOLE || (verdict === Verdict.WITH_GAPS && replica.mayHaveGaps);
    return isWhole && !(replica.isKept && startsLater) ? 'delete' : 'stray';
  }
  // Apache Kafka and earlier releases only fetch. They verify no files, and do not tell why their log starts later.
  if (answer.hasDiverged || answer.errorCode === Errors.OFFSET_OUT_OF_RANGE) return 'stray';
  if (answer.errorCode !== Errors.NONE) return undefined;
  return startsLater ? 'stray' : 'delete';
}

/** Asks the remaining replicas about each {@link RemovedReplica} of a broker, and then deletes or keeps it. */
export class ReplicaDisposal {
  /** Set while replicas wait. It resolves soon after `signal` is aborted, and never rejects. */
  running: Promise<void> | undefined;
  private readonly services: BrokerServices;
  private readonly others: OtherReplicas;
  private readonly signal: AbortSignal;
  private readonly asked = new WeakMap<RemovedReplica, { nextMs: number; problem?: string }>();

  constructor(services: BrokerServices, others: OtherReplicas, signal: AbortSignal) {
    this.services = services;
    this.others = others;
    this.signal = signal;
  }

  start(): void {
    const { removed, environment } = this.services.logManager;
    environment.healing?.addSource(() => this.describe());
    removed.onAdded = () => {
      if (!this.signal.aborted) this.running ??= this.run();
    };
    if (removed.waiting.size > 0) removed.onAdded();
  }

  private async run(): Promise<void> {
    const { signal } = this;
    const { timers, clock } = this.services.runtime;
    const { waiting } = this.services.logManager.removed;
    do {
      await sleep(timers, ROUND_MS, signal);
      const unreachable = new Map<number, Error>();
      for (const replica of [...waiting]) {
        // The first wait lets all removed replicas of a partition share one check.
        const dueMs = this.asked.get(replica)?.nextMs ?? replica.sinceMs + ROUND_MS / 2;
        if (!signal.aborted && clock.monotonicMs() >= dueMs) await this.decide(replica, unreachable);
      }
    } while (waiting.size > 0 && !signal.aborted);
    this.running = undefined;
  }

  private async decide(replica: RemovedReplica, unreachable: Map<number, Error>): Promise<void> {
    const { metadata, runtime } = this.services;
    const { topicId, partition, start, end, epoch } = replica;
    const topic = topicId === undefined ? undefined : metadata().topics.topicById(topicId);
    if (!topic && replica.hasSeenTopic) return this.settle(replica, 'delete', 'its topic is deleted');
    if (!topic?.partitions[partition]) return this.settle(replica, 'stray', 'its topic is unknown');
    replica.hasSeenTopic = true;
    const { isr, leader } = topic.partitions[partition];
    const ageMs = (): number => runtime.clock.monotonicMs() - replica.sinceMs;
    const nextMs = runtime.clock.monotonicMs() + Math.min(ageMs() / 10, ASK_MAX_MS);
    const place = { topic: topic.name, topicId: topic.id, partition };
    const positions = [{ ...place, offset: end, logStartOffset: start, lastFetchedEpoch: epoch }];
    let problem = leader < 0 ? 'the partition has no leader' : undefined;
    // New replicas are last in the ISR, and serve no clients yet.
    for (const id of isr.toReversed()) {
      const query = { positions, maxBytes: 1, removedAgoMs: Math.ceil(ageMs() * DRIFT) };
      const response =
        unreachable.get(id) ?? (await this.others.fetch(id, query).catch((error: Error) => error));
      if (response instanceof Error) {
        unreachable.set(id, response);
        problem = `broker ${id}: ${response.message}`;
      } else if (response.verdict === Verdict.PENDING) return void this.asked.set(replica, { nextMs });
      else {
        const fate = fateFor(replica, response);
        const { errorCode } = partitionAnswersOf(response)[0] ?? response;
        if (fate === undefined) problem = `broker ${id}: ${errorName(errorCode)}`;
        const isSame =
          fate === 'delete' && (await this.hasSameSamples(id, replica, place).catch((error: Error) => error));
        if (isSame instanceof Error) problem = `broker ${id}: ${isSame.message}`;
        else if (isSame) return this.settle(replica, 'delete', `broker ${id} has its records`);
      }
    }
    if (problem !== undefined) this.asked.set(replica, { nextMs, problem });
    else await this.settle(replica, 'stray', 'no replica in sync has shown that it has all of its records');
  }

  /** Valid files of another partition, which an operator has put there, can have the right offsets and epochs. */
  private async hasSameSamples(
    brokerId: number,
    { path, start, end }: RemovedReplica,
    place: Omit<FetchPosition, 'offset'>,
  ): Promise<boolean> {
    for await (const sample of batchSamples(this.services.logManager.environment.disk, path)) {
      const { baseOffset: offset } = sample;
      if (offset < start || offset >= end) continue;
      try {
        const batch = storedBatchAt((await this.others.read(brokerId, { ...place, offset }, 1)).records, 0);
        if (batch !== undefined && contradicts(batch, sample)) return false;
      } catch (error) {
        if (!(error instanceof NoCopyError)) throw error;
        // Retention may have passed the offset.
        if (!(error instanceof AbsentError)) return false;
      }
    }
    return true;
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
            'Bring the remaining replicas back. A broker of Apache Kafka needs this broker to have Read on the topic.',
        }),
      },
    ];
  }
}
