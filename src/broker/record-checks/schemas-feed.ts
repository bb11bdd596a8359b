import { ClusterClient } from '../../common/client/cluster/cluster-client.ts';
import type { NetworkClient } from '../../common/client/connection/network-client.ts';
import { SchemasCopy } from '../../common/client/schemas/schemas-copy.ts';
import { ApiKeys } from '../../common/protocol/api-keys.ts';
import { Sleepers } from '../../common/runtime/waits.ts';
import type { SchemaStore } from '../../common/schemas/topic/schema-store.ts';
import { SCHEMAS_TOPIC } from '../../common/schemas/topic/topic-records.ts';
import type { CheckingBroker } from './checked-topic.ts';

/** The longest time for one attempt to reach the end of the topic. */
const CATCH_UP_MS = 3_000;
/** The least time between the starts of two attempts. It limits what unknown ids cost the topic's leader. */
const ATTEMPT_INTERVAL_MS = 50;
/** After a slow failure, callers get that failure for this long, so that pipelined requests do not each wait. */
const FAILURE_MS = 500;
const RESTART_MS = 1_000;

/** The broker's copy of `_schemas`. It begins a new copy when the topic has lost records. */
export class SchemasFeed {
  private readonly broker: CheckingBroker;
  private readonly pauses: Sleepers;
  private copy: SchemasCopy | undefined;
  private connections: NetworkClient[] = [];
  private lastAttempt: Promise<string | undefined> = Promise.resolve(undefined);
  private nextAttempt: Promise<string | undefined> | undefined;
  /** Monotonic. */
  private attemptedMs = Number.NEGATIVE_INFINITY;
  private failure: { readonly reason: string; readonly untilMs: number } | undefined;
  private isClosed = false;

  constructor(broker: CheckingBroker) {
    this.broker = broker;
    this.pauses = new Sleepers(broker.runtime.timers);
    broker.runtime.memory.schemas.usedBytes = () => (this.copy?.isLoaded ? this.copy.store.heapBytes : 0);
    void this.follow();
  }

  /** `undefined` until the topic has been read once. */
  get store(): SchemaStore | undefined {
    return this.version && this.copy!.store;
  }

  /** Changes whenever {@link store} does. */
  get version(): object | undefined {
    const { copy } = this;
    return copy?.isLoaded && copy.loss === undefined ? copy.head : undefined;
  }

  /**
   * Resolves to `undefined` when the store has all that was committed before this call, or to the reason why it has not.
   * Callers share an attempt, but only one that starts after their call.
   */
  catchUp(): Promise<string | undefined> {
    const { clock } = this.broker.runtime;
    this.nextAttempt ??= this.lastAttempt.then(async () => {
      const waitMs = this.attemptedMs + ATTEMPT_INTERVAL_MS - clock.monotonicMs();
      if (waitMs > 0 && !this.isClosed) await this.pauses.sleep(waitMs);
      this.nextAttempt = undefined;
      this.lastAttempt = this.attempt();
      return await this.lastAttempt;
    });
    return this.nextAttempt;
  }

  /** Ends the requests to a former leader, which may be frozen. */
  onMetadataUpdate(): void {
    const leader = this.copy?.place?.leader;
    if (leader !== undefined && !this.isAtLeader())
      for (const client of this.connections) client.disconnect(leader);
  }

  close(): void {
    this.isClosed = true;
    this.copy?.close();
    this.pauses.wakeAll();
  }

  private async attempt(): Promise<string | undefined> {
    const { clock } = this.broker.runtime;
    if (this.failure !== undefined && clock.monotonicMs() < this.failure.untilMs) return this.failure.reason;
    if (this.broker.metadata().topics.topic(SCHEMAS_TOPIC) === undefined)
      return `there is no topic ${SCHEMAS_TOPIC}: start the schema registry`;
    this.attemptedMs = clock.monotonicMs();
    const { copy } = this;
    const place = copy?.place;
    let isAtEnd = await copy?.catchUp(CATCH_UP_MS);
    // A former leader reports an old end, and only a broker with a session can tell who leads.
    if (isAtEnd && copy!.place !== place) isAtEnd = await copy!.catchUp(CATCH_UP_MS);
    if (isAtEnd && this.isAtLeader() && this.broker.hasSession()) return undefined;
    const cause = copy?.failure === undefined ? '' : ` (${copy.failure.message})`;
    const reason = `the broker cannot read the topic ${SCHEMAS_TOPIC} to its end${cause}`;
    const nowMs = clock.monotonicMs();
    if (nowMs - this.attemptedMs >= FAILURE_MS) this.failure = { reason, untilMs: nowMs + FAILURE_MS };
    return reason;
  }

  /** Whether the copy reads from the newest leader that this broker has heard of. */
  private isAtLeader(): boolean {
    const place = this.copy?.place;
    const { topics } = this.broker.metadata();
    const partition = place && topics.partitionById(place.topicId, 0);
    return partition !== undefined && place!.leaderEpoch >= partition.leaderEpoch;
  }

  private async follow(): Promise<void> {
    const { runtime, logger } = this.broker;
    while (!this.isClosed) {
      const address = this.broker.ownAddress();
      if (address !== undefined) {
        this.connections = [];
        const connect = (): NetworkClient => {
          this.connections.push(this.broker.connect());
          return this.connections.at(-1)!;
        };
        const options = { separateApis: [ApiKeys.FETCH], retryTimeoutMs: CATCH_UP_MS, connect };
        const copy = new SchemasCopy(
          new ClusterClient(runtime, logger, [address], {}, options),
          logger,
          SCHEMAS_TOPIC,
        );
        this.copy = copy;
        await copy.follow().catch((error: unknown) => {
          logger.error('the copy of the schemas has failed, and begins anew', { error: String(error) });
        });
        copy.close();
        this.copy = undefined;
        if (copy.loss !== undefined) {
          logger.warn('the topic of the schemas is read anew', { reason: copy.loss });
          continue;
        }
      }
      if (!this.isClosed) await this.pauses.sleep(RESTART_MS);
    }
  }
}
