import type { LeaderEpoch } from '../../../common/base/int64.ts';
import type { Uuid } from '../../../common/base/uuid.ts';
import { type TopicPartition, topicPartitionKey } from '../../log/format/topic-partition.ts';
import type { Timers } from '../../../common/runtime/runtime.ts';

/** The claim that this broker leads a partition, and that `leaderEpoch` is the latest epoch. */
export interface Claim extends TopicPartition {
  readonly topicId: Uuid;
  readonly leaderEpoch: LeaderEpoch;
}

/** The opinion of another node on a {@link Claim}. */
export type Verdict = 'confirmed' | 'replaced' | 'unknown';

/** Sends one request, with at most one claim for each partition. Missing verdicts and a rejection mean `unknown`. */
type Send = (claims: readonly Claim[]) => Promise<readonly Verdict[]>;

interface Question {
  readonly claim: Claim;
  readonly verdict: Promise<Verdict>;
  readonly resolve: (verdict: Verdict) => void;
}

/**
 * Another node that is asked about claims, in one request at a time. A claim never joins a request that has left: the
 * answer could be older than the question.
 */
export class Witness {
  private readonly timers: Timers;
  private readonly send: Send;
  /** The questions of the next request, by partition. */
  private readonly waiting = new Map<string, Question>();
  private isBusy = false;

  constructor(timers: Timers, send: Send) {
    this.timers = timers;
    this.send = send;
  }

  /** Never rejects. */
  ask(claim: Claim): Promise<Verdict> {
    const key = topicPartitionKey(claim);
    const earlier = this.waiting.get(key);
    if (earlier?.claim.leaderEpoch === claim.leaderEpoch) return earlier.verdict;
    earlier?.resolve('unknown');
    let resolve!: Question['resolve'];
    const verdict = new Promise<Verdict>(settle => {
      resolve = settle;
    });
    this.waiting.set(key, { claim, verdict, resolve });
    if (!this.isBusy) {
      this.isBusy = true;
      this.timers.soon(this.sendWaiting);
    }
    return verdict;
  }

  private readonly sendWaiting = async (): Promise<void> => {
    const questions = [...this.waiting.values()];
    this.waiting.clear();
    this.isBusy = questions.length > 0;
    if (!this.isBusy) return;
    const verdicts = await this.send(questions.map(({ claim }) => claim)).catch(() => []);
    for (const [at, { resolve }] of questions.entries()) resolve(verdicts[at] ?? 'unknown');
    this.timers.soon(this.sendWaiting);
  };
}
