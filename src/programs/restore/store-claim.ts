import { ToolError } from '../../common/base/tool-error.ts';
import type { Runtime } from '../../common/runtime/runtime.ts';
import { sleep } from '../../common/runtime/waits.ts';
import {
  holderOf,
  LEASE_MS,
  markName,
  type OwnerMarks,
  type OwnerRecords,
} from '../../broker/tiered/owner/owner-records.ts';

/** The token of a take-over is this much higher than the highest one, so that no running broker overtakes it. */
const TOKEN_LEAD = 1_000;
/** The clocks of two machines do not run at the same speed. */
const LEASE_WAIT_MS = 1.1 * LEASE_MS;
const LOOKS_PER_WATCH = 10;

/** A running broker of the cluster that takes a store over. */
export interface ClaimingBroker {
  readonly chain: string;
  readonly incarnationId: string;
}

/** One take-over of a store. Methods reject with `ToolError` or `StoreError`. */
export class StoreClaim {
  private readonly runtime: Runtime;
  private readonly records: OwnerRecords;
  private readonly topicIds: readonly string[];
  private readonly brokers: readonly ClaimingBroker[];
  /** The state of the store when the take-over began. */
  private readonly first: OwnerMarks;
  private readonly beganMs: number;

  /** `topicIds` are those of the cluster, and those of the backup from which it was restored. */
  static async begin(
    runtime: Runtime,
    records: OwnerRecords,
    topicIds: readonly string[],
    brokers: readonly ClaimingBroker[],
  ): Promise<StoreClaim> {
    return new StoreClaim(runtime, records, topicIds, brokers, await records.list());
  }

  private constructor(
    runtime: Runtime,
    records: OwnerRecords,
    topicIds: readonly string[],
    brokers: readonly ClaimingBroker[],
    first: OwnerMarks,
  ) {
    this.runtime = runtime;
    this.records = records;
    this.topicIds = topicIds;
    this.brokers = brokers;
    this.first = first;
    this.beganMs = runtime.clock.monotonicMs();
  }

  /**
   * Whether a broker of another cluster with these topics writes a token within `watchMs` of the take-over's start.
   * `onWait` is told the longest time that this can take.
   */
  async isOwnerRunning(watchMs: number, onWait: (waitMs: number) => void): Promise<boolean> {
    const { clock } = this.runtime;
    const ruling = await this.ruling(this.first);
    const families = new Set([...this.topicIds, ...(ruling?.topicIds ?? [])]);
    for (const { chain } of this.brokers) families.add(chain.split('/')[0]!);
    const own = new Set(this.brokers.map(({ incarnationId }) => incarnationId));
    const othersIn = ({ chains }: OwnerMarks): string[] =>
      [...chains].flatMap(([chain, [top]]) =>
        families.has(chain.split('/')[0]!) && !own.has(top!.holder) ? [markName(top!)] : [],
      );
    const known = new Set(othersIn(this.first));
    const leftMs = (): number => (known.size === 0 ? 0 : this.beganMs + watchMs - clock.monotonicMs());
    if (leftMs() > 0) onWait(leftMs());
    for (;;) {
      const isLast = leftMs() <= 0;
      if (othersIn(await this.records.list()).some(name => !known.has(name))) return true;
      if (isLast) return false;
      await sleep(this.runtime.timers, Math.ceil(watchMs / LOOKS_PER_WATCH));
    }
  }

  /**
   * Names the cluster as the owner, and waits until no earlier owner may begin a change. Of two take-overs at the same
   * time, one at most resolves. A cluster that is the owner already stays so, as with a restore on several machines.
   */
  async complete(clusterId: string, moreTopicIds: readonly string[] = []): Promise<void> {
    const { records, brokers } = this;
    const holder = holderOf(clusterId);
    const marks = await records.list();
    const ruling = await this.ruling(marks);
    const isNew = ruling !== undefined && !this.first.claims.map(markName).includes(markName(ruling));
    if (isNew && ruling.holder !== holder) throw this.lostTo(`the cluster ${ruling.holder}`);
    if (ruling?.holder !== holder || ruling.topicIds === undefined) {
      const number = (marks.claims[0]?.number ?? 0) + 1;
      await records.putClaim({ number, holder }, [...this.topicIds, ...moreTopicIds]);
    }
    for (const { chain, incarnationId } of brokers) {
      const number = (marks.chains.get(chain)?.[0]?.number ?? 0) + TOKEN_LEAD;
      await records.putToken(chain, { number, holder: incarnationId });
    }
    await sleep(this.runtime.timers, LEASE_WAIT_MS);
    const last = await records.list();
    const winner = (await this.ruling(last))?.holder;
    if (winner !== holder) throw this.lostTo(`the cluster ${winner}`);
    if (brokers.some(({ chain, incarnationId }) => last.chains.get(chain)?.[0]?.holder !== incarnationId))
      throw this.lostTo('a copy of this cluster, or a restarted broker,');
  }

  private ruling({ claims }: OwnerMarks) {
    return this.records.ruling(claims, () => this.topicIds);
  }

  private lostTo(rival: string): ToolError {
    return new ToolError(
      `${rival} has taken ${this.records.objects.name} over at the same time. Stop the cluster that is not to have ` +
        'the store, and run this again for the other one',
    );
  }
}
