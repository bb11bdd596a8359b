import { type Offset, parseInt64 } from '../../common/base/int64.ts';
import type { Logger } from '../../common/base/logger.ts';
import { PLEASE_REPORT } from '../../common/base/please-report.ts';
import type { Uuid } from '../../common/base/uuid.ts';
import type { LogConfig } from '../../common/config/topic/log-config.ts';
import type { LogAppendInfo } from '../log/append/log-append-info.ts';
import type { LogManager } from '../log/directories/log-manager.ts';
import { type TopicPartition, topicPartitionKey } from '../log/format/topic-partition.ts';
import type { UnifiedLog } from '../log/unified-log.ts';
import { DirectoryId } from '../metadata/directory-id.ts';
import type { PartitionRegistration } from '../metadata/image/partition-registration.ts';
import type { TopicImage } from '../metadata/image/topics-image.ts';
import type { HealthAdvice } from '../../common/protocol/broker-health.ts';
import { Errors, errorCodeOf, KafkaError } from '../../common/protocol/errors.ts';
import type { Runtime, Timer } from '../../common/runtime/runtime.ts';
import { AlterPartitionManager } from './partition/alter-partition-manager.ts';
import {
  DelayedDeleteRecords,
  type DeleteRecordsCallback,
  type DeleteRecordsEntry,
} from './partition/delayed-delete-records.ts';
import { DelayedFetch, type FetchSteps } from './fetch/delayed-fetch.ts';
import { AcknowledgementGuard } from './append/acknowledgement-guard.ts';
import { type AppendCallback, DelayedProduce, type ProduceCallbacks } from './append/delayed-produce.ts';
import { CONSUMER, type FetchParams } from './fetch/fetch-params.ts';
import { CorruptionPatience } from './fetch/corruption-patience.ts';
import { FetchReader } from './fetch/fetch-reader.ts';
import { type FetchContext, FetchSessions } from './fetch/fetch-session.ts';
import type { TargetRead } from './fetch/fetch-target.ts';
import { UnfitReplicas } from './unfit-replicas.ts';
import { Partition } from './partition/partition.ts';
import type { IsrOwner, PartitionContext } from './partition/partition-context.ts';
import { sickLagMaxMs } from './partition/partition-isr.ts';
import { PreferredLogDirs } from './log-dirs/preferred-log-dirs.ts';
import { ReplicaAlterLogDirsManager } from './log-dirs/replica-alter-log-dirs.ts';
import { FollowerThrottle } from './follower/follower-throttle.ts';
import { ReplicaFetcherManager } from './follower/replica-fetcher-manager.ts';
import type { ReplicaManagerOptions } from './replication-options.ts';
import { RACK_AWARE_REPLICA_SELECTOR } from './fetch/replica-selector.ts';
import { ReplicationQuota } from './replication-quota.ts';
import { PostponedWork } from './postponed-work.ts';
import { TopicTraffic } from './topic-traffic.ts';
import {
  type TransactionalAppend,
  TransactionalAppends,
  type TransactionalBatch,
  type TransactionalRequest,
} from './append/transactional-appends.ts';
import type { WriteOptions } from './partition/write-gate.ts';

export type { ReplicaManagerOptions } from './replication-options.ts';

/** The records for one partition of a Produce request. */
export interface AppendEntry {
  readonly topicPartition: TopicPartition;
  /** May be changed in place. Null where the client sent none. */
  readonly records: Buffer | null;
  /** If set, nothing is appended and this error is the result. */
  readonly refusal?: KafkaError | undefined;
  /** Set if the check of the records' schemas has not passed them. */
  readonly admit?: WriteOptions['admit'];
}

/** An append entry with its batch header, if the records are transactional. */
export interface TransactionalEntry extends AppendEntry {
  readonly batch?: TransactionalBatch | undefined;
}

const ERRORS_WITHOUT_LOG_START: ReadonlySet<number> = new Set([
  Errors.UNKNOWN_TOPIC_OR_PARTITION,
  Errors.NOT_LEADER_OR_FOLLOWER,
  Errors.MESSAGE_TOO_LARGE,
  Errors.RECORD_LIST_TOO_LARGE,
  Errors.CORRUPT_MESSAGE,
  Errors.KAFKA_STORAGE_ERROR,
]);

/** The delay before a refused ISR proposal is retried, or a joining replica is looked at again, in ms. */
const ISR_RETRY_MS = 500;

/** The most directories that a change of the metadata creates or renames before it counts as applied. */
const CHANGE_DIRECTORIES_MAX = 200;

interface HostedTopic {
  readonly id: Uuid;
  readonly name: string;
  readonly partitions: Map<number, Partition>;
  readonly traffic: TopicTraffic;
}

/** The replicas of this broker: appends and reads by clients and followers, and the roles that metadata gives them. */
export class ReplicaManager {
  private readonly runtime: Runtime;
  private readonly logger: Logger;
  private readonly logManager: LogManager;
  private readonly options: ReplicaManagerOptions;
  private readonly topics = new Map<string, HostedTopic>();
  private readonly alterPartitions: AlterPartitionManager;
  private readonly partitionContext: PartitionContext;
  private readonly reader: FetchReader;
  private readonly corruptionPatience: CorruptionPatience;
  private readonly transactionalAppends: TransactionalAppends;
  private readonly guard: AcknowledgementGuard | undefined;
  private isrTimer: Timer | undefined;
  private isrRetryTimer: Timer | undefined;
  private advice: HealthAdvice | null = null;
  private isShutDown = false;
  private sickFollowersTimer: Timer | undefined;
  /** Partitions with an ISR proposal that was refused or could not be sent yet. */
  private readonly isrRetries = new Set<IsrOwner>();
  /** Replicas whose log could not be created on a full disk. */
  private readonly withoutRoom = new Set<Partition>();
  /** Called when such a replica has got its log. */
  onOpenedLate: (partition: Partition) => void = () => {};
  /** Told when a replica leads. If it had no log yet, that is later than the change of the metadata. */
  readonly leaderListeners = new Set<(partition: Partition) => void>();
  readonly fetchSessions: FetchSessions;
  /** The fetchers of this broker's follower replicas. */
  readonly fetchers: ReplicaFetcherManager;
  /** The traffic of all topics, including deleted ones. */
  readonly traffic = new TopicTraffic();
  /** Moves between log directories. */
  readonly moves: ReplicaAlterLogDirsManager;
  readonly unfit = new UnfitReplicas();
  private readonly preferredLogDirs = new PreferredLogDirs();
  /** The replicas of new partitions that have no directory yet. A look-up by {@link partition} creates it at once. */
  private readonly creations: PostponedWork;
  /** The logs of closed replicas that still have to be deleted. */
  private readonly deletions: PostponedWork;
  /** The {@link deletions} that the current change of the metadata has added. */
  private readonly newDeletions: TopicPartition[] = [];
  /** See {@link CHANGE_DIRECTORIES_MAX}. */
  private changedDirectories = 0;

  constructor(
    runtime: Runtime,
    parentLogger: Logger,
    logManager: LogManager,
    options: ReplicaManagerOptions,
  ) {
    const logger = parentLogger.child('replication');
    const { brokerId, brokerEpoch, config, metadata } = options;
    this.runtime = runtime;
    this.logger = logger;
    this.logManager = logManager;
    this.options = options;
    logManager.holds.push({
      stops: ['tombstones'],
      reason:
        'Another replica has not fetched them yet. They stay for healing.resync.wait.ms after its last progress.',
      from: log => this.partition(log.topicPartition.topic, log.topicPartition.partition)?.removalLimit(log),
    });
    this.guard =
      options.leadership &&
      new AcknowledgementGuard(runtime, options.leadership, config().int('broker.session.timeout.ms'));
    this.creations = new PostponedWork(runtime.turns.answers);
    this.deletions = new PostponedWork(runtime.turns.answers);
    const slots = config().int('max.incremental.fetch.session.cache.slots');
    this.fetchSessions = new FetchSessions(
      runtime.clock,
      runtime.random,
      slots,
      runtime.memory.fetchSessions,
    );
    this.alterPartitions = new AlterPartitionManager(runtime.timers, logger, {
      brokerId,
      brokerEpoch,
      send: options.alterPartition,
    });
    this.partitionContext = {
      localId: brokerId,
      clock: runtime.clock,
      logger,
      alterPartitions: this.alterPartitions,
      cluster: () => metadata().cluster,
      mayShareProducerIds: options.mayShareProducerIds ?? (() => false),
      localBrokerEpoch: brokerEpoch,
      advice: () => this.advice,
      onBroken: (topicPartition, error) => this.onBroken(this.partitionOrThrow(topicPartition), error),
      checkIsrLater: partition => this.checkIsrLater(partition),
      replicaLagTimeMaxMs: () => config().long('replica.lag.time.max.ms'),
      resyncWaitMs: () =>
        config().boolean('healing.resync.enable') ? config().long('healing.resync.wait.ms') : 0,
    };
    const window = {
      samples: config().int('replication.quota.window.num'),
      sampleMs: config().int('replication.quota.window.size.seconds') * 1_000,
    };
    this.reader = new FetchReader(runtime, logger, {
      brokerId,
      partition: topicPartition => this.partitionOrThrow(topicPartition),
      cluster: () => metadata().cluster,
      selectsByRack: () => this.selectsByRack,
      leaderQuota: new ReplicationQuota(runtime.clock, window, () => throttledRate(options, 'leader')),
      traffic: this.traffic,
    });
    this.corruptionPatience = new CorruptionPatience(runtime.clock, () =>
      config().boolean('healing.repair.enable'),
    );
    this.transactionalAppends = new TransactionalAppends(runtime, options.transactionVerifier, () => ({
      backoffMs: config().int('add.partitions.to.txn.retry.backoff.ms'),
      forMs: Math.min(
        config().int('add.partitions.to.txn.retry.backoff.max.ms'),
        config().int('request.timeout.ms'),
      ),
    }));
    this.fetchers = new ReplicaFetcherManager(runtime, logger.child('fetcher'), {
      brokerId,
      brokerEpoch,
      incarnationId: options.incarnationId,
      config,
      leaderEndPoint: options.leaderEndPoint,
      throttle: new FollowerThrottle(brokerId, () => metadata().configs, {
        ofOperator: new ReplicationQuota(runtime.clock, window, () => throttledRate(options, 'follower')),
        ofReplacement: new ReplicationQuota(runtime.clock, window, () =>
          config().long('healing.replacement.bytes.per.second'),
        ),
      }),
      traffic: this.traffic,
      healing: logManager.environment.healing,
      replacements: logManager.replacements,
      onReplaced: partition => {
        this.moves.end(partition);
        this.moves.resume(partition);
      },
    });
    this.moves = new ReplicaAlterLogDirsManager(runtime, logger, {
      logManager,
      bytesPerSecond: () => dynamicRate(options, 'replica.alter.log.dirs.io.max.bytes.per.second'),
      onMoved: (partition, log) => this.onMoved(partition, log),
    });
  }

  /** Begins the periodic check of the ISRs, and the watch for pauses. */
  startup(): void {
    this.guard?.watch();
    this.checkIsrsLater();
  }

  /** Stops fetching and all waits for the controller; partitions keep their roles and answer what they can. */
  async shutdown(): Promise<void> {
    this.isShutDown = true;
    this.isrTimer?.cancel();
    this.isrTimer = undefined;
    this.isrRetryTimer?.cancel();
    this.sickFollowersTimer?.cancel();
    this.guard?.close();
    this.alterPartitions.close();
    this.moves.shutdown();
    this.creations.cancelAll();
    await this.fetchers.shutdown();
    await this.deletions.done;
  }

  /** Applies a change of the broker's configuration. */
  onConfigChanged(): void {
    this.fetchers.onConfigChanged();
    this.moves.onConfigChanged();
  }

  /** Consumers are sent to replicas in their rack. */
  get selectsByRack(): boolean {
    return this.options.config().optionalString('replica.selector.class') === RACK_AWARE_REPLICA_SELECTOR;
  }

  /** Checks the ISRs twice per `replica.lag.time.max.ms`, so a follower is dropped after at most 1.5 times that. */
  private checkIsrsLater(): void {
    const periodMs = Math.max(1, Math.floor(this.partitionContext.replicaLagTimeMaxMs() / 2));
    this.isrTimer = this.runtime.timers.after(Math.min(periodMs, 0x7fff_ffff), () => {
      this.checkEach(partition => {
        partition.maybeShrinkIsr();
        partition.maybeExpandIsrs();
      });
      this.openIfThereIsRoom();
      this.checkIsrsLater();
    });
  }

  /** Producers may wait for these checks, so they do not queue behind the background work. */
  private checkEach(check: (partition: Partition) => void): void {
    void this.runtime.turns.answers.each(this.partitions(), check);
  }

  /** Takes the controller's advice on the ISRs; null if it gives none. See `PartitionIsr.maybeShrinkIsr`. */
  onAdvice(advice: HealthAdvice | null): void {
    const isNews = this.advice !== null && JSON.stringify(advice) !== JSON.stringify(this.advice);
    this.advice = advice;
    if (isNews && advice !== null) this.checkEach(partition => partition.onBrokersChanged());
    this.checkSickFollowers();
  }

  private checkSickFollowers(): void {
    const { advice } = this;
    this.sickFollowersTimer?.cancel();
    if (advice === null || advice.sickBrokers.length === 0) return;
    this.checkEach(partition => partition.maybeShrinkIsr());
    const periodMs = Math.ceil(sickLagMaxMs(advice) / 2);
    this.sickFollowersTimer = this.runtime.timers.after(periodMs, () => this.checkSickFollowers());
  }

  private openIfThereIsRoom(): void {
    if (this.withoutRoom.size === 0 || this.logManager.hasFullLogDirs) return;
    const waiting = [...this.withoutRoom];
    this.withoutRoom.clear();
    const { topics } = this.options.metadata();
    for (const topicId of new Set(waiting.map(each => each.topicId))) {
      const topic = topics.topicById(topicId);
      if (topic !== undefined) this.applyTopic(topic);
    }
    for (const partition of waiting) if (partition.log !== undefined) this.onOpenedLate(partition);
  }

  private checkIsrLater(partition: IsrOwner): void {
    const isScheduled = this.isrRetries.size > 0;
    this.isrRetries.add(partition);
    if (isScheduled || this.isShutDown) return;
    this.isrRetryTimer = this.runtime.timers.after(ISR_RETRY_MS, () => {
      const partitions = [...this.isrRetries];
      this.isrRetries.clear();
      void this.runtime.turns.answers.each(partitions, each => each.checkIsr());
    });
  }

  // Partitions.

  /** The replica here; undefined if this broker has none. */
  partition(topic: string, partition: number): Partition | undefined {
    const found = this.topics.get(topic)?.partitions.get(partition);
    return (
      found ?? (this.creations.finish({ topic, partition }) ? this.partition(topic, partition) : undefined)
    );
  }

  /** Resolves when the log directories hold exactly the replicas that the metadata has assigned so far. */
  async whenApplied(): Promise<void> {
    await Promise.all([this.creations.done, this.deletions.done]);
  }

  /** The replica here. Throws UNKNOWN_TOPIC_OR_PARTITION, or NOT_LEADER_OR_FOLLOWER if it is on other brokers only. */
  partitionOrThrow({ topic, partition }: TopicPartition): Partition {
    const found = this.partition(topic, partition);
    if (found !== undefined) return found;
    const isElsewhere = this.options.metadata().topics.partition(topic, partition) !== undefined;
    throw new KafkaError(
      isElsewhere ? Errors.NOT_LEADER_OR_FOLLOWER : Errors.UNKNOWN_TOPIC_OR_PARTITION,
      'this broker has no replica of that partition',
    );
  }

  /** See `LogWriter.beforeWrites`. */
  beforeWrites(append: () => void): void {
    this.logManager.environment.writer.beforeWrites(append);
  }

  *partitions(): Iterable<Partition> {
    for (const topic of this.topics.values()) yield* topic.partitions.values();
  }

  /** The changes of ISRs since the start. */
  get isrChanges(): Readonly<AlterPartitionManager['counts']> {
    return this.alterPartitions.counts;
  }

  /** Yields the traffic of each topic since it got a replica on this broker. */
  *trafficByTopic(): Iterable<[topic: string, traffic: TopicTraffic]> {
    for (const { name, traffic } of this.topics.values()) yield [name, traffic];
  }

  // Appending.

  /**
   * Appends to several partitions. `onComplete` gets a result for each entry, in their order, when all are written and,
   * under acks=all, replicated, or when `timeoutMs` is over. The synchronous half is done when this returns.
   * `onWritten` is called when all are written here, and `onFailed` as soon as one has failed.
   */
  appendRecords(
    entries: readonly AppendEntry[],
    acks: number,
    timeoutMs: number,
    options: WriteOptions,
    onComplete: AppendCallback,
    onWritten?: () => void,
    onFailed?: ProduceCallbacks['onFailed'],
  ): void {
    const produce = new DelayedProduce(this.runtime.timers, this.guard, acks, timeoutMs, {
      onComplete,
      onWritten,
      onFailed,
    });
    for (const entry of entries) this.append(entry, acks, options, produce, produce.add());
    produce.seal();
  }

  /** `verified` is the replica for which a transaction was verified. Its topic may have been deleted since. */
  private append(
    { topicPartition, records, refusal, admit }: AppendEntry,
    acks: number,
    options: WriteOptions,
    produce: DelayedProduce,
    index: number,
    verified?: Partition,
  ): void {
    try {
      if (refusal !== undefined) throw refusal;
      if (records === null || records.length === 0) {
        throw new KafkaError(Errors.INVALID_RECORD, 'the request holds no record batch for this partition');
      }
      const partition = verified ?? this.partitionOrThrow(topicPartition);
      const info = partition.appendAsLeader(
        records,
        acks,
        admit === undefined ? options : { ...options, admit },
      );
      this.countAppend(partition.traffic, info);
      produce.begin(index, partition, info);
    } catch (error) {
      if (!(error instanceof KafkaError)) this.logUnexpected(topicPartition, error);
      this.countFailedAppend(topicPartition, records, error);
      produce.fail(index, error, refusal === undefined ? this.logStartOffsetFor(topicPartition, error) : -1);
    }
  }

  /**
   * Like {@link appendRecords}, for a client's transactional records. Records that begin a transaction in their
   * partition wait for the coordinator's verification, and block the producer's later appends to that partition.
   */
  appendTransactional(
    entries: readonly TransactionalEntry[],
    acks: number,
    timeoutMs: number,
    request: TransactionalRequest & Pick<WriteOptions, 'refusedBatches'>,
    onComplete: AppendCallback,
    onWritten?: () => void,
    onFailed?: ProduceCallbacks['onFailed'],
  ): void {
    const produce = new DelayedProduce(this.runtime.timers, this.guard, acks, timeoutMs, {
      onComplete,
      onWritten,
      onFailed,
    });
    const { refusedBatches } = request;
    const appends: TransactionalAppend[] = [];
    for (const entry of entries) {
      const { topicPartition, batch } = entry;
      const partition = batch && this.partition(topicPartition.topic, topicPartition.partition);
      const index = produce.add();
      const append: TransactionalAppend['append'] = verificationGuard =>
        this.append(
          entry,
          acks,
          { origin: 'client', verificationGuard, refusedBatches },
          produce,
          index,
          partition,
        );
      // Without the partition, the append fails with the right error.
      if (batch === undefined || partition === undefined) append(undefined);
      else appends.push({ partition, batch, append, refuse: error => produce.fail(index, error) });
    }
    this.transactionalAppends.submit(request, appends);
    produce.seal();
  }

  private countAppend(topic: TopicTraffic, { recordCount, validBytes }: LogAppendInfo): void {
    for (const traffic of [topic, this.traffic]) {
      traffic.produceRequests++;
      traffic.messagesIn += recordCount;
      traffic.bytesIn += validBytes;
    }
  }

  private countFailedAppend({ topic }: TopicPartition, records: Buffer | null, error: unknown): void {
    const code = errorCodeOf(error);
    const isTooLarge = code === Errors.MESSAGE_TOO_LARGE || code === Errors.RECORD_LIST_TOO_LARGE;
    for (const traffic of [this.topics.get(topic)?.traffic, this.traffic]) {
      if (traffic === undefined) continue;
      traffic.produceRequests++;
      traffic.failedProduceRequests++;
      if (isTooLarge) traffic.bytesRejected += records?.length ?? 0;
    }
  }

  /** The log start offset to send with `error`. As in Kafka, it is -1 for {@link ERRORS_WITHOUT_LOG_START}. */
  private logStartOffsetFor({ topic, partition }: TopicPartition, error: unknown): Offset {
    if (ERRORS_WITHOUT_LOG_START.has(errorCodeOf(error))) return -1;
    return this.partition(topic, partition)?.log?.logStartOffset ?? -1;
  }

  private logUnexpected(topicPartition: TopicPartition, error: unknown): void {
    const stack = String((error as Error)?.stack ?? error);
    const fields = { partition: topicPartitionKey(topicPartition), error: stack };
    this.logger.error(
      `an append failed for a reason that is none of the protocol's: ${PLEASE_REPORT}`,
      fields,
    );
  }

  // Deleting.

  /**
   * Moves the log start offsets of several partitions up. `onComplete` gets a result for each entry, in their order,
   * when all live replicas have moved theirs, or when `timeoutMs` is over.
   */
  deleteRecords(
    entries: readonly DeleteRecordsEntry[],
    timeoutMs: number,
    onComplete: DeleteRecordsCallback,
  ): void {
    const options = {
      timers: this.runtime.timers,
      turns: this.runtime.turns.answers,
      timeoutMs,
      partition: (topicPartition: TopicPartition) => this.partitionOrThrow(topicPartition),
    };
    new DelayedDeleteRecords(entries, options, onComplete);
  }

  // Reading.

  /**
   * Reads the partitions of `context` that are due. `onComplete` gets what was read, in memory, as soon as `minBytes`
   * are there or `maxWaitMs` are over. Returns a function that ends the wait without an answer. `withholds` is asked
   * first whether the caller will keep the records back.
   */
  fetch(
    params: FetchParams,
    context: FetchContext,
    onComplete: (reads: readonly TargetRead[]) => void,
    withholds?: (reads: readonly TargetRead[]) => boolean,
  ): (() => void) | undefined {
    const steps: FetchSteps = {
      read: targets => this.reader.readAll(params, context, targets),
      load: (read, isOver) => this.reader.load(params, context, read, isOver),
      tierWaitMs: () => this.options.config().int('remote.fetch.max.wait.ms'),
    };
    const fetch = new DelayedFetch(this.runtime, context, params, steps, reads => {
      const told = params.replicaId === CONSUMER ? this.corruptionPatience.soften(reads) : reads;
      // Count first: a fetch without a session forgets its partitions when it is answered.
      this.reader.recordSent(params, reads, withholds?.(told) === true);
      onComplete(told);
    });
    fetch.start();
    return fetch.isDone ? undefined : () => fetch.cancel();
  }

  // Roles.

  /**
   * Takes the roles that new metadata gives this broker. `changed` are the topics with any change, as they are now;
   * `deleted` those that are gone.
   */
  applyTopics(
    changed: Iterable<TopicImage>,
    deleted: Iterable<{ readonly id: Uuid; readonly name: string }>,
  ): void {
    this.changedDirectories = 0;
    for (const { id, name } of deleted) {
      const topic = this.topics.get(name);
      if (topic !== undefined && topic.id === id) this.deleteTopic(topic);
    }
    for (const image of changed) this.applyTopic(image);
    if (this.newDeletions.length === 0) return;
    this.logManager.announceDeletions(this.newDeletions.splice(0));
    void this.deletions.done?.then(() => this.logManager.forgetDeletions());
  }

  /** Closes all replicas, and keeps their logs. Waiting requests get NOT_LEADER_OR_FOLLOWER. Returns the partitions. */
  closeAll(): TopicPartition[] {
    const partitions = [...this.partitions()];
    this.creations.cancelAll();
    this.withoutRoom.clear();
    this.topics.clear();
    for (const partition of partitions) this.closePartition(partition);
    return partitions.map(({ topicPartition }) => topicPartition);
  }

  /** Rechecks the partitions after brokers have registered, left or been fenced: followers may now join ISRs. */
  onBrokersChanged(): void {
    this.checkEach(partition => partition.onBrokersChanged());
    this.fetchers.onBrokersChanged();
  }

  private applyTopic(image: TopicImage): void {
    const topic = this.topics.get(image.name);
    if (topic !== undefined && topic.id !== image.id) this.deleteTopic(topic);
    const config = this.options.topicConfig(image.name);
    for (let index = 0; index < image.partitions.length; index++) {
      if (this.isNewHere(image, index) && ++this.changedDirectories > CHANGE_DIRECTORIES_MAX)
        this.createLater(image, index);
      else this.applyReplica(image, index, config);
    }
  }

  /** Whether the partition is unchanged since its creation, and needs a directory on this broker. */
  private isNewHere({ id, name, partitions }: TopicImage, index: number): boolean {
    const { partitionEpoch, replicas } = partitions[index]!;
    if (partitionEpoch !== 0 || !replicas.includes(this.options.brokerId)) return false;
    if (this.topics.get(name)?.partitions.has(index) === true) return false;
    const log = this.logManager.getLog({ topic: name, partition: index });
    return log === undefined || (log.topicId ?? id) !== id;
  }

  private createLater({ id, name }: TopicImage, index: number): void {
    this.creations.add({ topic: name, partition: index }, () => {
      const image = this.options.metadata().topics.topicById(id);
      if (image !== undefined) this.applyReplica(image, index, this.options.topicConfig(name));
    });
  }

  private applyReplica(image: TopicImage, index: number, config: LogConfig): void {
    const registration = image.partitions[index]!;
    let topic = this.topics.get(image.name);
    let partition = topic?.partitions.get(index);
    if (!registration.replicas.includes(this.options.brokerId)) {
      if (partition !== undefined) this.removePartition(topic!, partition, { isTopicDeleted: false });
      return;
    }
    if (config.remoteStorageEnable && !this.logManager.hasTier && partition?.log !== undefined) {
      // Tiered storage was switched on. The replica that takes its place is offline: see openLog.
      this.closePartition(partition);
      partition = undefined;
    }
    // Metadata images share unchanged objects, so an identity check is enough.
    if (partition?.registration === registration && partition.log !== undefined) return;
    topic ??= { id: image.id, name: image.name, partitions: new Map(), traffic: new TopicTraffic() };
    this.topics.set(image.name, topic);
    if (partition === undefined) {
      const topicPartition: TopicPartition = { topic: topic.name, partition: index };
      this.deletions.finish(topicPartition);
      partition = new Partition(topicPartition, topic.id, this.partitionContext, registration, topic.traffic);
      topic.partitions.set(index, partition);
    }
    this.applyPartition(partition, registration, () => this.openLog(partition, registration, config));
  }

  private applyPartition(
    partition: Partition,
    registration: PartitionRegistration,
    openLog: () => UnifiedLog,
  ): void {
    // A log in a failed directory is not trusted again until the broker restarts.
    if (partition.log?.isOffline === true) return;
    const isOpen = partition.log !== undefined;
    try {
      const log = partition.log ?? openLog();
      if (registration.leader === this.options.brokerId) {
        this.fetchers.remove(partition);
        partition.makeLeader(registration, log);
        for (const listener of this.leaderListeners) listener(partition);
      } else {
        const { isLeader: wasLeader } = partition;
        partition.makeFollower(registration, log);
        this.fetchers.follow(partition, wasLeader);
      }
      if (!isOpen) this.moves.resume(partition);
    } catch (error) {
      if (partition.log?.stopIfBroken(error)) return;
      const fields = { partition: partition.name, error: String(error) };
      this.logger.error('a partition could not be opened and is offline on this broker', fields);
      this.takeOffline(partition, 'the log of the partition could not be opened');
      if (!isOpen && this.logManager.hasFullLogDirs) this.withoutRoom.add(partition);
    }
  }

  /**
   * Opens the log in the directory that the metadata assigns, if that directory is online. If the assigned directory
   * may be a failed one, it may still hold the log, so no empty log is created elsewhere.
   */
  private openLog(partition: Partition, registration: PartitionRegistration, config: LogConfig): UnifiedLog {
    const { logManager } = this;
    const { topicPartition, topicId } = partition;
    if (config.remoteStorageEnable && !logManager.hasTier) {
      throw new KafkaError(
        Errors.KAFKA_STORAGE_ERROR,
        'its topic needs tiered storage, which is not configured on this broker',
      );
    }
    const assigned = registration.directories[registration.replicas.indexOf(this.options.brokerId)];
    const logDir = logManager.onlineLogDirs.find(path => logManager.directoryIdOf(path) === assigned);
    const isNamed = assigned !== undefined && !isNoDirectory(assigned);
    const mayBeLost = isNamed && logDir === undefined && logManager.hasOfflineLogDirs;
    if (mayBeLost && logManager.getLog(topicPartition) === undefined) {
      throw new KafkaError(
        Errors.KAFKA_STORAGE_ERROR,
        `${partition.name} is in log directory ${assigned}, which does not work: repair its disk and start again`,
      );
    }
    const preferred = this.preferredLogDirs.take(topicPartition);
    const isUsable = preferred !== undefined && logManager.onlineLogDirs.includes(preferred);
    const place = logDir ?? (isUsable ? preferred : undefined);
    const log = logManager.getOrCreateLog(topicPartition, topicId, config, place);
    if (log.isOffline) throw new KafkaError(Errors.KAFKA_STORAGE_ERROR, `${log.logDirectory} has failed`);
    this.tellDirectory(partition, log, assigned);
    return log;
  }

  /** Reports the replica's log directory to the controller if it differs from `assigned`. */
  private tellDirectory(
    { topicPartition, topicId }: Partition,
    log: UnifiedLog,
    assigned: Uuid | undefined,
  ): void {
    const directoryId = this.logManager.directoryIdOf(log.logDirectory);
    if (directoryId === undefined || assigned === undefined || directoryId === assigned) return;
    this.options.onDirectoryAssigned?.(topicId, topicPartition.partition, directoryId);
  }

  // Moves between log directories.

  /**
   * Moves the local replica to `logDir`, or remembers `logDir` for a replica that is created later. Throws
   * LOG_DIR_NOT_FOUND, KAFKA_STORAGE_ERROR, INVALID_TOPIC_EXCEPTION, and what {@link partitionOrThrow} throws.
   */
  alterReplicaLogDir(topicPartition: TopicPartition, logDir: string): void {
    const { topic, partition: index } = topicPartition;
    const isHere = this.partition(topic, index) !== undefined;
    this.logManager.futures.checkDestination(topicPartition, logDir);
    if (!isHere) this.preferredLogDirs.remember(topicPartition, logDir);
    this.moves.alter(this.partitionOrThrow(topicPartition), logDir);
  }

  /** Puts a waiting replica into service, unless it still has an unsynced range. Returns whether it has one. */
  stillAwaitsRepair(partition: Partition): boolean {
    const { log } = partition;
    if (!partition.awaitsRepair || log === undefined || log.isOffline) return false;
    if (log.corruption.unsyncedFrom !== undefined) return true;
    partition.release(log);
    if (!partition.isLeader) this.fetchers.follow(partition);
    this.moves.resume(partition);
    return false;
  }

  /** Gives a partition the new log that a repair has made. */
  onLogReplaced(log: UnifiedLog): void {
    const partition = this.partitionOrThrow(log.topicPartition);
    partition.replaceLog(log);
    this.onMoved(partition, log);
    this.moves.end(partition);
    this.moves.resume(partition);
  }

  private onMoved(partition: Partition, log: UnifiedLog): void {
    if (!partition.isLeader) {
      this.fetchers.remove(partition);
      this.fetchers.follow(partition);
    }
    const { directories, replicas } = partition.registration;
    this.tellDirectory(partition, log, directories[replicas.indexOf(this.options.brokerId)]);
  }

  private deleteTopic(topic: HostedTopic): void {
    for (const partition of [...topic.partitions.values()])
      this.removePartition(topic, partition, { isTopicDeleted: true });
  }

  /** The topic was deleted, or this replica was moved to another broker. */
  private removePartition(
    topic: HostedTopic,
    partition: Partition,
    deletion: { isTopicDeleted: boolean },
  ): void {
    topic.partitions.delete(partition.topicPartition.partition);
    if (topic.partitions.size === 0) this.topics.delete(topic.name);
    this.closePartition(partition);
    this.unfit.withdraw(topic.id, partition.topicPartition.partition);
    const deleteLog = (): void => this.logManager.asyncDelete(partition.topicPartition, deletion);
    if (++this.changedDirectories > CHANGE_DIRECTORIES_MAX) {
      this.deletions.add(partition.topicPartition, deleteLog);
      this.newDeletions.push(partition.topicPartition);
    } else deleteLog();
  }

  private closePartition(partition: Partition): void {
    this.fetchers.remove(partition);
    this.moves.cancel(partition);
    partition.close();
  }

  /** The log directory `logDir` has failed: its partitions answer KAFKA_STORAGE_ERROR from now on. */
  onLogDirFailure(logDir: string): void {
    this.moves.onLogDirFailure(logDir);
    for (const partition of this.partitions()) {
      if (partition.log?.logDirectory !== logDir) continue;
      this.takeOffline(partition, `the log directory ${logDir} has failed`);
    }
  }

  /** Every controller, also Apache Kafka's, takes a replica in a lost directory out of the ISR and elects another one. */
  private onBroken(partition: Partition, error: Error): void {
    const { topic, partition: index } = partition.topicPartition;
    const message = 'a replica is stopped after an internal error, and its files are kept';
    const advice = `Restart that broker to recover the replica. Its log has the error: ${PLEASE_REPORT}.`;
    this.logger.error(message, { partition: partition.name, advice, error });
    const subject = { type: 'topic', name: topic } as const;
    const evidence = { partition: index, error: error.message };
    this.logManager.environment.healing?.addSource(() =>
      partition.isOffline ? [{ act: 'handover', state: 'blocked', subject, message, evidence, advice }] : [],
    );
    this.moves.end(partition);
    this.takeOffline(partition, message);
    this.options.onDirectoryAssigned?.(partition.topicId, index, DirectoryId.LOST);
  }

  private takeOffline(partition: Partition, reason: string): void {
    this.fetchers.remove(partition);
    partition.markOffline(new KafkaError(Errors.KAFKA_STORAGE_ERROR, reason));
  }
}

/** The metadata does not say in which directory the replica is. */
function isNoDirectory(id: Uuid): boolean {
  return id === DirectoryId.UNASSIGNED || id === DirectoryId.MIGRATING;
}

/** `leader.` or `follower.replication.throttled.rate`, in bytes per second. Both are dynamic-only configs. */
function throttledRate(options: ReplicaManagerOptions, role: 'leader' | 'follower'): number {
  return dynamicRate(options, `${role}.replication.throttled.rate`);
}

function dynamicRate({ metadata, brokerId }: ReplicaManagerOptions, key: string): number {
  const { configs } = metadata();
  const text = configs.broker(brokerId).get(key) ?? configs.defaultBroker().get(key);
  const rate = text === undefined ? undefined : parseInt64(text);
  return rate === undefined || typeof rate === 'bigint' ? Number.MAX_SAFE_INTEGER : rate;
}
