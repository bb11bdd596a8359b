import { Backoff } from '../../../common/base/backoff.ts';
import { silentLogger } from '../../../common/base/logger.ts';
import { ToolError } from '../../../common/base/tool-error.ts';
import { ClusterClient, hasCode } from '../../../common/client/cluster/cluster-client.ts';
import { RetryTimer } from '../../../common/client/cluster/retry-timer.ts';
import { SchemasCopy } from '../../../common/client/schemas/schemas-copy.ts';
import { ApiKeys } from '../../../common/protocol/api-keys.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import { sleep } from '../../../common/runtime/waits.ts';
import type { SchemaStore } from '../../../common/schemas/topic/schema-store.ts';
import {
  idMarkRecord,
  SCHEMAS_TOPIC,
  type TopicRecord,
} from '../../../common/schemas/topic/topic-records.ts';
import { Codes, RegistryError } from '../registry-error.ts';
import type { RegistrySettings } from '../registry-settings.ts';
import { repairsOf } from './repairs.ts';
import { checkTopic, membersOf, mirrorOf, setUpTopic } from './topic-setup.ts';
import { TopicWriter } from './topic-writer.ts';

/** The time of a change, with its wait for earlier ones. */
const CHANGE_MS = 20_000;
const READ_MS = 5_000;
const WAITING_CHANGES_MAX = 256;
/** A plan with more records is written in parts, and made again after each. */
const BATCH_RECORDS_MAX = 500;
/** Where ids may have been lost, new ones begin this much higher, and up to ten times as much. */
export const ID_GAP = 100_000;
export const ID_MAX = 2 ** 31 - 1;
const ALL_SCHEMAS = '/schemas?deleted=true&subjectPrefix=:*:';
const WATCH_MS = 1_000;
const START_RETRY = new Backoff(100, 5_000);

const TOO_LARGE: ReadonlySet<number> = new Set([Errors.MESSAGE_TOO_LARGE, Errors.RECORD_LIST_TOO_LARGE]);
const FATAL: ReadonlySet<number> = new Set([
  Errors.TOPIC_AUTHORIZATION_FAILED,
  Errors.INVALID_TOPIC_EXCEPTION,
  Errors.POLICY_VIOLATION,
  Errors.UNSUPPORTED_VERSION,
]);

/** A change of the topic. Nothing is written if it has neither records nor an id. */
export interface Plan<Answer> {
  readonly records: readonly TopicRecord[];
  /** An id that is never given again. */
  readonly usedId?: readonly [context: string, id: number];
  /** The change is refused if the registry has no memory left. */
  readonly addsState?: boolean;
  /** Runs when the store has the records. */
  answer(store: SchemaStore): Answer;
}

export type Planner<Answer> = (store: SchemaStore) => Plan<Answer> | Promise<Plan<Answer>>;

interface Progress<Answer> {
  /** The first plan of a change, once its first batch is stored. */
  begun?: Plan<Answer>;
}

/** The refusal of a change while a mirror fills the topic. */
class MirroredError extends RegistryError {}

/** The registry's state: a copy of the topic, and changes that are made on its newest contents, one at a time. */
export class SchemasTopic {
  readonly name: string;
  private readonly settings: RegistrySettings;
  private readonly client: ClusterClient;
  private readonly copy: SchemasCopy;
  private readonly writer: TopicWriter;
  private readonly closed = new AbortController();
  /** Why the topic is not loaded yet. */
  private startFailure: Error | undefined;
  private lastChange: Promise<unknown> = Promise.resolve();
  private waitingChanges = 0;
  private wasMirrored = false;
  /** Tells a topic that has lost records which ids this instance has seen. */
  private successor: SchemasTopic | undefined;

  constructor(settings: RegistrySettings) {
    const { runtime, bootstrap, security, logger, topic = SCHEMAS_TOPIC } = settings;
    this.name = topic;
    this.settings = settings;
    this.client = new ClusterClient(runtime, silentLogger, bootstrap, security, {
      retryTimeoutMs: READ_MS,
      separateApis: [ApiKeys.FETCH, ApiKeys.PRODUCE],
    });
    this.copy = new SchemasCopy(this.client, logger, topic);
    this.writer = new TopicWriter(this.client, this.copy);
  }

  get isLoaded(): boolean {
    return this.copy.isLoaded;
  }

  /** Only if {@link isLoaded}. */
  get store(): SchemaStore {
    return this.copy.store;
  }

  get clusterId(): string | undefined {
    return this.copy.place?.home.split('/')[0];
  }

  /** Resolves when the topic is read, or this is closed. Waits for the brokers. Rejects with `ToolError`. */
  async load(): Promise<void> {
    const { logger } = this.settings;
    await this.persist(() => setUpTopic(this.client, this.name, this.settings));
    await this.read();
    if (this.closed.signal.aborted) return;
    const { startOffset } = this.copy;
    if (startOffset > 0)
      logger.warn('the oldest records of the topic were deleted, and their schemas with them', {
        topic: this.name,
        startOffset,
      });
    void this.watch();
    // A backup must have a mark from the start on, so that its restore is noticed.
    await this.mark().catch((error: Error) =>
      logger.warn('the registry cannot write now', { problem: error.message }),
    );
  }

  close(): void {
    this.closed.abort();
    this.copy.close();
    this.successor?.close();
  }

  /** Whether the store has all that was committed before this call. It does not wait for brokers that have failed. */
  async isCurrent(limitMs: number): Promise<boolean> {
    return this.copy.failure === undefined && (await this.copy.catchUp(limitMs));
  }

  /** Rejects unless the store has all that was committed before this call. */
  async catchUp(): Promise<void> {
    if (await this.copy.catchUp(READ_MS)) return;
    const { loss, failure = this.startFailure } = this.copy;
    const cause =
      loss === undefined
        ? `${failure?.message ?? 'its leader does not answer, or it is still being read'}. Try again`
        : `${loss}. This instance serves the schemas that it had read. Save them with GET ${ALL_SCHEMAS}, then restart it`;
    throw new RegistryError(Codes.STORE_FAILED, `The registry cannot read the topic ${this.name}: ${cause}.`);
  }

  /** Makes a plan on the newest contents and writes it. It plans again if another instance was first. */
  async change<Answer>(planner: Planner<Answer>): Promise<Answer> {
    if (this.waitingChanges >= WAITING_CHANGES_MAX)
      throw new RegistryError(Codes.TOO_MANY, `${WAITING_CHANGES_MAX} changes are waiting. Try again.`);
    const retry = new RetryTimer(this.settings.runtime, CHANGE_MS);
    this.waitingChanges++;
    const progress: Progress<Answer> = {};
    const changed = this.lastChange.then(() => this.planAndWrite(planner, retry, progress));
    this.lastChange = changed.catch(() => {}).finally(() => this.waitingChanges--);
    try {
      return await changed;
    } catch (error) {
      const refusal =
        error instanceof KafkaError || error instanceof ToolError ? this.refusalOf(error) : error;
      const isInParts = (progress.begun?.records.length ?? 0) > BATCH_RECORDS_MAX;
      if (!isInParts || !(refusal instanceof RegistryError)) throw refusal;
      throw new RegistryError(
        Codes.TIMED_OUT,
        `A part of the change is stored. As for the rest: ${refusal.message}`,
      );
    }
  }

  private async planAndWrite<Answer>(
    planner: Planner<Answer>,
    retry: RetryTimer,
    progress: Progress<Answer>,
  ): Promise<Answer> {
    while (!retry.isExpired) {
      await this.catchUp();
      if (this.store.home !== this.copy.home) await this.checkMirror();
      const { store, head } = this.copy;
      const firstId = this.firstIdToMark();
      const plan = firstId === undefined && store.overruledKeys.size === 0 ? await planner(store) : undefined;
      const changes = plan?.records.slice(0, BATCH_RECORDS_MAX) ?? repairsOf(store);
      if (plan?.records.length === 0 && plan.usedId === undefined)
        return (progress.begun ?? plan).answer(store);
      if (plan?.addsState) this.checkMemory();
      await Promise.all([this.checkOtherRegistry(), plan && checkTopic(this.client, this.name)]);
      const highestIds = new Map(store.highestIds);
      const [context, id] = plan?.usedId ?? [];
      if (context !== undefined) highestIds.set(context, Math.max(id!, highestIds.get(context) ?? 0));
      // Each batch ends with a mark, so compaction keeps the last batch, which has the producer's sequence.
      const mark = idMarkRecord({
        home: this.copy.home!,
        firstId: firstId ?? store.firstId,
        highestIds: Object.fromEntries(highestIds),
        write: this.settings.runtime.random.bytes(12).toString('base64url'),
      });
      const records = [...changes, mark];
      if ((await this.writer.append(head, records, retry)) === 'overtaken') continue;
      if (firstId !== undefined && firstId > store.firstId)
        this.settings.logger.warn('new schemas get ids from here on', { firstId });
      if (plan === undefined) continue;
      progress.begun ??= plan;
      if (plan.records.length <= BATCH_RECORDS_MAX) return progress.begun.answer(this.store);
    }
    throw new KafkaError(Errors.REQUEST_TIMED_OUT, 'other changes have taken all the time');
  }

  private checkMemory(): void {
    if (this.store.heapBytes < this.settings.runtime.memory.schemas.limitBytes) return;
    throw new RegistryError(
      Codes.NOT_PERMITTED,
      'The registry has no memory for more schemas. Delete unused subjects permanently, or give it more memory.',
    );
  }

  /** A mirrored topic gets its mark with the first change after the promotion. */
  private async mark(): Promise<void> {
    await this.change(() => ({ records: [], answer() {} })).catch((error: unknown) => {
      if (!(error instanceof MirroredError)) throw error;
    });
  }

  /** The `firstId` of a mark that the topic needs before any other change; `undefined` if it needs none. */
  private firstIdToMark(): number | undefined {
    const { store, home, startOffset } = this.copy;
    const wanted = Math.max(store.firstId, this.settings.firstId ?? 1);
    if (store.home === home) return wanted > store.firstId ? wanted : undefined;
    if (store.home === undefined && startOffset === 0 && !this.wasMirrored) return wanted;
    const { logger } = this.settings;
    logger.warn('the topic of the schemas was restored, copied or cut, and may lack the newest ids', {
      topic: this.name,
    });
    return Math.max(wanted, this.idBeyondLoss());
  }

  /** The random part keeps two restores of one backup apart. */
  private idBeyondLoss(): number {
    const { firstId, highestIds } = this.store;
    const random = this.settings.runtime.random.bytes(4).readUInt32BE() % (9 * ID_GAP);
    return Math.min(ID_MAX, Math.max(firstId, ...highestIds.values()) + ID_GAP + random);
  }

  private async checkMirror(): Promise<void> {
    const { leader } = this.copy.place ?? (await this.copy.locate());
    const mirror = await mirrorOf(this.client, this.name, leader);
    if (mirror === undefined) return;
    if (!this.wasMirrored)
      this.settings.logger.info('the registry only reads until its topic is promoted', { mirror });
    this.wasMirrored = true;
    throw new MirroredError(
      Codes.NOT_PERMITTED,
      `This registry only reads, because the topic ${this.name} is a copy of the mirror '${mirror}'. ` +
        `Make the change at the source's registry, or run 'odradek mirror promote ${mirror}'.`,
    );
  }

  private async checkOtherRegistry(): Promise<void> {
    const { otherGroup = 'schema-registry' } = this.settings;
    const hosts = await membersOf(this.client, otherGroup);
    if (hosts.length === 0) return;
    throw new RegistryError(
      Codes.NOT_PERMITTED,
      `This registry only reads while another one runs: the group ${otherGroup} has members at ${hosts.join(', ')}. ` +
        'Stop that registry. If it has another topic, start this one with another --other-group.',
    );
  }

  private refusalOf(error: KafkaError | ToolError): RegistryError {
    if (error instanceof ToolError)
      return new RegistryError(Codes.STORE_FAILED, `The registry takes no changes: ${error.message}`);
    if (hasCode(error, TOO_LARGE))
      return new RegistryError(
        Codes.TOO_LARGE,
        `The record is larger than max.message.bytes of the topic ${this.name}.`,
      );
    if (error.code !== Errors.REQUEST_TIMED_OUT)
      return new RegistryError(Codes.STORE_FAILED, `The registry ${error.message}.`);
    return new RegistryError(
      Codes.TIMED_OUT,
      `The change may or may not be stored: ${error.message}. Send it again.`,
    );
  }

  private async read(): Promise<void> {
    this.copy.follow().catch((error: unknown) => {
      this.copy.loss = 'a fault of the registry has stopped its reading';
      this.settings.logger.error('the registry has stopped reading its topic', { error });
    });
    await this.persist(async () => {
      if (!(await this.copy.catchUp(READ_MS)))
        throw (
          this.copy.failure ??
          new KafkaError(Errors.REQUEST_TIMED_OUT, `the topic ${this.name} is being read`)
        );
    });
  }

  /** Repeats `work` until it succeeds, or this is closed. */
  private async persist(work: () => Promise<void>): Promise<void> {
    const { logger, runtime } = this.settings;
    for (let failures = 0; !this.closed.signal.aborted; failures++) {
      try {
        return await work();
      } catch (error) {
        if (this.closed.signal.aborted) return;
        if (!(error instanceof KafkaError)) throw error;
        if (hasCode(error, FATAL))
          throw new ToolError(
            `${error.message}. The registry's login must create, read and write ${this.name}, and describe its configuration`,
          );
        if (error.message !== this.startFailure?.message)
          logger.warn('the registry waits', { problem: error.message });
        this.startFailure = error;
      }
      await sleep(runtime.timers, START_RETRY.delayMs(failures), this.closed.signal);
    }
  }

  /** Undoes late writes, and logs failures. After a loss, it writes a mark beyond the ids that it has seen. */
  private async watch(): Promise<void> {
    const { logger, runtime } = this.settings;
    const { copy, name: topic } = this;
    for (let logged: number | undefined; copy.loss === undefined; logged = copy.failure?.code) {
      await sleep(runtime.timers, WATCH_MS, this.closed.signal);
      if (this.closed.signal.aborted) return;
      if (this.store.overruledKeys.size > 0 && this.waitingChanges === 0) {
        await this.mark().catch((error: Error) =>
          logger.warn('the registry cannot undo a write that came too late', { problem: error.message }),
        );
      }
      if (copy.failure === undefined || copy.failure.code === logged) continue;
      const fields = {
        problem: copy.failure.message,
        highestId: Math.max(0, ...this.store.highestIds.values()),
      };
      logger.warn('the registry cannot read its topic, and serves the schemas that it has', fields);
    }
    logger.error(
      'the topic lacks records that this instance has read. It serves its schemas, and takes no changes until it is restarted',
      { topic, cause: copy.loss },
    );
    const successor = new SchemasTopic({ ...this.settings, firstId: this.idBeyondLoss() });
    this.successor = successor;
    try {
      await successor.read();
      await successor.mark();
    } catch (error) {
      const fields = { firstId: successor.settings.firstId, problem: (error as Error).message };
      if (!this.closed.signal.aborted)
        logger.error('restart the registry with --first-id, or it may give an id again', fields);
    }
    successor.close();
  }
}
