import type { Uuid } from '../../../common/base/uuid.ts';
import { deletesOnDisable, isTieredTopic } from '../../../common/config/topic/topic-config.ts';
import type { UnifiedLog } from '../../log/unified-log.ts';
import { ConfigResourceType } from '../../metadata/config-resource.ts';
import type { MetadataDelta } from '../../metadata/image/metadata-delta.ts';
import { MetadataImage } from '../../metadata/image/metadata-image.ts';
import type { TopicImage } from '../../metadata/image/topics-image.ts';
import { KafkaError } from '../../../common/protocol/errors.ts';
import type { Timer } from '../../../common/runtime/runtime.ts';
import type { RemoteReader } from '../read/remote-reader.ts';
import { ReplicaRemoteLog } from '../read/replica-remote-log.ts';
import { tierConfigOf } from '../../../common/config/tier/tier-config.ts';
import { clusterIdInKeys, listNotes } from '../layout/deletion-notes.ts';
import type { RemoteSegment } from '../remote-segment.ts';
import { UploadQuota } from './upload-quota.ts';
import { DeletedTopics, type PendingDeletion } from './deleted-topics.ts';
import { FailureReporter } from './failure-reporter.ts';
import { HistoryRepair } from './history-repair.ts';
import { partitionStatus } from './partition-status.ts';
import { ReplicaTerm, Superseded, type TierReplica, WORK_KINDS, type WorkKind } from './replica-term.ts';
import { SeenTopics } from './seen-topics.ts';
import { SegmentAudit } from './segment-audit.ts';
import { SegmentUploader } from './segment-uploader.ts';
import { SegmentExpirer } from './segment-expirer.ts';
import { type SwitchedReplica, SwitchFence } from './switch-fence.ts';
import { roundMs, type TierContext } from './tier-context.ts';
import type { PartitionTierStatus, TierTotals, UnknownTopic } from './tier-status.ts';
import { UntieredStart } from './untiered-start.ts';
import { WorkQueue } from './work-queue.ts';

export interface RemoteLogManagerOptions extends Omit<TierContext, 'totals' | 'readDeletions'> {
  readonly reader: RemoteReader;
  readonly replicas: {
    partitions(): Iterable<TierReplica>;
    partition(topic: string, partition: number): TierReplica | undefined;
  };
  /** Deletes the local segments of a tiered log that are below its start, or copied and beyond the local retention. */
  readonly cleanUp: (log: UnifiedLog) => Promise<void>;
  /** False while another owner of the store may delete remote segments. Their local copies then stay. */
  readonly trustsCopies?: () => boolean;
  readonly clusterId: string;
  /** The directory of the file in which the broker remembers its tiered topics. */
  readonly directory: string;
}

/**
 * Copies segments to the tier and deletes them there, for the partitions that this broker leads (KIP-405).
 *
 * The manager looks at a replica when its metadata changes, when a segment has become stable, and once in every
 * `remote.log.manager.task.interval.ms`. A look reads only memory. A replica with work goes into a queue, first for
 * catching up with the catalog, and then for copying or deleting. An idle replica has no timer and causes no request.
 */
export class RemoteLogManager {
  private readonly options: RemoteLogManagerOptions;
  private readonly context: TierContext;
  private readonly remotes = new WeakMap<UnifiedLog, ReplicaRemoteLog>();
  private readonly terms = new Map<TierReplica, ReplicaTerm>();
  private readonly quota: UploadQuota;
  private readonly uploader: SegmentUploader;
  private readonly expirer: SegmentExpirer;
  private readonly audit: SegmentAudit;
  private readonly repair: HistoryRepair;
  private readonly fence: SwitchFence;
  private readonly untieredStart: UntieredStart;
  private readonly failures: FailureReporter;
  private readonly queues: Readonly<Record<WorkKind, WorkQueue<TierReplica>>>;
  private readonly deletions: WorkQueue<PendingDeletion>;
  /** The replicas that wait for a look. */
  private readonly pending = new Set<TierReplica>();
  /** The topics that had remote segments in the latest round, tiered or not. */
  private withSegments: ReadonlySet<Uuid> = new Set();
  private image = MetadataImage.EMPTY;
  /** Made with the first metadata. */
  private topics: { readonly seen: SeenTopics; readonly deleted: DeletedTopics } | undefined;
  private timer: Timer | undefined;
  private isRunning = false;

  constructor(options: RemoteLogManagerOptions) {
    const { runtime, config, catalog } = options;
    const totals = {
      copiedBytes: 0,
      copiedSegments: 0,
      copyErrors: 0,
      deletedBytes: 0,
      deletedSegments: 0,
      deleteErrors: 0,
    };
    const context = { ...options, totals, readDeletions: () => readDeletions(options) };
    this.options = options;
    this.context = context;
    this.quota = new UploadQuota(runtime, config);
    this.uploader = new SegmentUploader(context, this.quota);
    this.expirer = new SegmentExpirer(context, this.uploader);
    this.audit = new SegmentAudit(
      context,
      term => term.isLeader && term.isCurrent && this.expirer.obstacle(term) === undefined,
    );
    this.repair = new HistoryRepair(context, options.reader);
    this.fence = new SwitchFence(context, options.directory);
    this.untieredStart = new UntieredStart(context);
    this.failures = new FailureReporter(context);
    const uploaders = () => config().int('remote.log.manager.copier.thread.pool.size');
    const expirers = () => config().int('remote.log.manager.expiration.thread.pool.size');
    const catchUp = async (term: ReplicaTerm): Promise<boolean> => {
      if (term.isCaughtUp) return false;
      await catalog.catchUp(term.remote.partition);
      term.isCaughtUp = true;
      this.repair.reportLostLineage(term);
      return true;
    };
    this.queues = {
      // Without a limit, so that an offline partition of the catalog holds up only the replicas that need it.
      catalog: this.queue('catalog', () => Number.POSITIVE_INFINITY, catchUp),
      history: this.queue('history', expirers, term => this.repair.step(term)),
      copy: this.queue('copy', uploaders, term => this.uploader.step(term)),
      audit: this.queue('audit', expirers, term => this.audit.step(term)),
      deletion: this.queue('deletion', expirers, term => this.expirer.step(term)),
    };
    this.deletions = new WorkQueue(runtime, {
      config,
      parallelism: expirers,
      work: deletion =>
        this.topics!.deleted.step(deletion).catch((error: unknown) => {
          if (this.isRunning) this.failures.report('deletion', error, { ...deletion.partition });
          throw error;
        }),
    });
  }

  get totals(): TierTotals {
    return { ...this.context.totals, copyThrottledMs: this.quota.throttledMs };
  }

  get unknownTopics(): readonly UnknownTopic[] {
    return this.topics?.deleted.unknownTopics ?? [];
  }

  /** The remote part of a log; `undefined` if the log has no topic id yet. */
  remoteOf(log: UnifiedLog): ReplicaRemoteLog | undefined {
    let remote = this.remotes.get(log);
    if (remote === undefined && log.topicId !== undefined) {
      const { catalog, reader, store, runtime, replicas } = this.options;
      const onWanted = (): void => {
        const replica = replicas.partition(log.topicPartition.topic, log.topicPartition.partition);
        if (replica !== undefined) this.lookSoon(replica);
      };
      const source = { clock: runtime.clock, store, catalog, onWanted };
      const trustsCopies = this.options.trustsCopies ?? (() => true);
      remote = new ReplicaRemoteLog(
        log,
        source,
        reader,
        each => !trustsCopies() || this.fence.isInDoubt(each),
      );
      this.remotes.set(log, remote);
    }
    return remote;
  }

  /** `undefined` if the topic is not tiered and has no remote segments. */
  statusOf(log: UnifiedLog): PartitionTierStatus | undefined {
    const remote = this.concerns(log) ? this.remoteOf(log) : undefined;
    if (remote === undefined) return undefined;
    const { catalog, replicas } = this.options;
    const stored = catalog.of(remote.partition);
    const replica = replicas.partition(log.topicPartition.topic, log.topicPartition.partition);
    const term = replica && this.terms.get(replica);
    let problem = stored === undefined ? catalog.problem : undefined;
    if (term?.log === log && term.isCurrent) {
      for (const kind of WORK_KINDS) problem ??= term.problems[kind];
      if (term.isLeader) problem ??= this.expirer.obstacle(term);
      const loss = this.audit.problemOf(term);
      if (loss !== undefined) problem = problem === undefined ? loss : `${loss} ${problem}`;
    }
    return partitionStatus(log, stored?.segments ?? [], remote.soundLineage, problem);
  }

  /** Takes every delta from the broker's registration on, after the replicas have their new roles. */
  onMetadataUpdate(delta: MetadataDelta, image: MetadataImage): void {
    const before = this.image;
    const isFirst = this.topics === undefined;
    this.image = image;
    if (this.topics === undefined) {
      const seen = new SeenTopics(this.context, this.options.directory, this.options.clusterId, image);
      this.topics = { seen, deleted: new DeletedTopics(this.context, seen, () => this.image) };
    }
    if (!isFirst && delta.topics === undefined && delta.configs === undefined) return;
    const tiered: Uuid[] = [];
    for (const [{ id, name }, partitions] of changedPartitions(isFirst ? undefined : delta, image)) {
      const configs = image.configs.topic(name);
      const replicas: SwitchedReplica[] = [];
      for (const partition of partitions) {
        const replica = this.options.replicas.partition(name, partition);
        if (replica === undefined) continue;
        if (replica.log !== undefined)
          replicas.push({ partition: { topicId: id, topic: name, partition }, log: replica.log });
        this.lookSoon(replica);
      }
      if (!isTieredTopic(configs)) {
        if (deletesOnDisable(configs) && replicas.length > 0) this.fence.onSwitchedOff(id);
        continue;
      }
      tiered.push(id);
      // One delta can switch the tier off and on, so the previous image does not tell.
      const changes = delta.configs?.changed(ConfigResourceType.TOPIC, name)?.changes;
      // Only a topic with that key can be switched off.
      if (isFirst) this.fence.onSwitchedOn(id, replicas, deletesOnDisable(configs) || this.fence.isFileLost);
      else if (changes?.has('remote.storage.enable'))
        this.fence.onSwitchedOn(id, replicas, before.topics.topicById(id) !== undefined);
    }
    this.topics.seen.note(tiered, image);
    this.fence.save(image);
  }

  /** Begins the rounds. Call it after the first metadata. */
  start(): void {
    this.isRunning = true;
    this.round();
  }

  /** Starts no more work. Uploads end at their next read, and the next leader removes what they leave. */
  close(): void {
    this.isRunning = false;
    this.timer?.cancel();
    this.pending.clear();
    for (const queue of [...Object.values(this.queues), this.deletions]) queue.close();
    for (const term of this.terms.values()) term.end();
    this.terms.clear();
    this.fence.close();
    this.quota.interrupt();
  }

  private round(): void {
    const { catalog, replicas, runtime } = this.options;
    this.timer = runtime.timers.after(roundMs(this.context), () => this.round());
    const partitions = [...catalog.partitions()];
    this.withSegments = new Set(partitions.map(({ topicId }) => topicId));
    // The replicas that have left the broker are only in `terms`.
    for (const replica of [...replicas.partitions(), ...this.terms.keys()]) this.lookSoon(replica);
    if (this.topics === undefined) return;
    const { seen, deleted } = this.topics;
    if (catalog.problem === undefined) seen.prune(this.withSegments, this.image);
    seen.note(this.withSegments, this.image);
    this.fence.save(this.image);
    for (const deletion of deleted.look(partitions)) this.deletions.add(deletion);
  }

  private lookSoon(replica: TierReplica): void {
    if (!this.isRunning) return;
    if (this.pending.size === 0) this.options.runtime.timers.soon(() => this.lookAtPending());
    this.pending.add(replica);
  }

  private lookAtPending(): void {
    const { background } = this.options.runtime.turns;
    const isOver = background.begin();
    for (const replica of this.pending) {
      try {
        this.look(replica);
      } catch (error) {
        // The disk of the log has failed.
        this.failures.report('copy', error, { ...replica.log?.topicPartition });
      }
      this.pending.delete(replica);
      if (isOver()) break;
    }
    if (this.pending.size > 0) background.wait(() => this.lookAtPending());
  }

  private look(replica: TierReplica): void {
    const term = this.termOf(replica);
    const { queues, uploader, expirer, repair } = this;
    if (term !== undefined) this.fence.look(term.remote.partition);
    const expired = term && expirer.expiredUpTo(term);
    if (expired !== undefined && term?.isCaughtUp) expirer.moveLogStart(term, expired);
    this.cleanUp(replica);
    const { log } = replica;
    if (log !== undefined && !log.config.remoteStorageEnable && log.logStartOffset < log.localLogStartOffset)
      void this.untieredStart.look(log, this.image);
    if (term === undefined) return;
    // A check of the store needs no current catalog, so followers go on deleting while a part of it has no leader.
    if (this.audit.hasWork(term)) queues.audit.add(replica);
    else term.problems.audit = undefined;
    const hasWork = {
      history: repair.hasWork(term),
      copy: uploader.hasWork(term),
      deletion: expirer.hasWork(term),
    };
    if (!term.isCaughtUp) {
      const { isLeader, remote } = term;
      const isWaiting =
        isLeader &&
        (remote.evidence.lost.size > 0 || (term.log.segments.size > 1 && remote.lineage === undefined));
      if (isWaiting || expired !== undefined || Object.values(hasWork).includes(true))
        queues.catalog.add(replica);
      return;
    }
    for (const kind of ['history', 'copy', 'deletion'] as const) {
      if (hasWork[kind]) queues[kind].add(replica);
      else if (kind !== 'history' || term.gap === undefined) term.problems[kind] = undefined;
    }
  }

  private cleanUp(replica: TierReplica): void {
    const { log } = replica;
    if (!log?.isTiered || log.segments.first!.baseOffset >= log.logEndOffset) return;
    const { active } = log.segments;
    void this.options.cleanUp(log).then(() => {
      // The local retention has rolled the log, without an append that would report it.
      if (log.segments.active !== active) this.lookSoon(replica);
    });
  }

  private concerns({ config, topicId }: UnifiedLog): boolean {
    return config.remoteStorageEnable || (topicId !== undefined && this.withSegments.has(topicId));
  }

  /** Ends a term that is over. Returns `undefined` for a replica that has nothing to do with the tier now. */
  private termOf(replica: TierReplica): ReplicaTerm | undefined {
    const { log } = replica;
    const isWanted = log !== undefined && !log.isOffline && this.concerns(log);
    const known = this.terms.get(replica);
    if (isWanted && known?.isCurrent) return known;
    known?.end();
    this.terms.delete(replica);
    const remote = isWanted ? this.remoteOf(log) : undefined;
    if (remote === undefined) return undefined;
    const nowMs = this.options.runtime.clock.monotonicMs();
    const term = new ReplicaTerm(replica, remote, nowMs, each => this.lookSoon(each));
    this.terms.set(replica, term);
    return term;
  }

  /** The queues hold replicas and not terms, so that a new term waits until the step of the old one has ended. */
  private queue(
    kind: WorkKind,
    parallelism: () => number,
    step: (term: ReplicaTerm) => Promise<boolean>,
  ): WorkQueue<TierReplica> {
    const { runtime, config } = this.options;
    const needsCatalog = kind !== 'catalog' && kind !== 'audit';
    const work = async (replica: TierReplica): Promise<boolean> => {
      const term = this.terms.get(replica);
      if (term === undefined || !term.isCurrent || (needsCatalog && !term.isCaughtUp)) return false;
      try {
        const hasWorked = await step(term);
        if (!hasWorked) return false;
        if (kind !== 'history') term.problems[kind] = undefined;
        this.failures.onSuccess(kind);
        this.lookSoon(replica);
        return true;
      } catch (error) {
        if (error instanceof Superseded || !term.isCurrent || term.log.stopIfBroken(error)) return false;
        term.problems[kind] = this.failures.report(kind, error, { partition: term.name });
        // The catalog may be away. Wait for it outside this queue, whose places other partitions need.
        if (error instanceof KafkaError) term.isCaughtUp = false;
        throw error;
      }
    };
    return new WorkQueue(runtime, { config, parallelism, work });
  }
}

/** The notes of other clusters do not count: a cluster that was restored to an earlier time uses such segments. */
async function readDeletions({ store, config, clusterId }: RemoteLogManagerOptions) {
  const notes = await listNotes(store.objects, tierConfigOf(config())!.keyPrefix);
  const own = notes.filter(({ backup }) => backup.startsWith(`${clusterIdInKeys(clusterId)}.`));
  const ids = new Set(own.map(({ segment }) => segment?.id));
  return ({ id }: RemoteSegment): boolean => ids.has(id);
}

/** The topics that `delta` changes, each with the partitions that it concerns. Without a delta, all. */
function* changedPartitions(
  delta: MetadataDelta | undefined,
  image: MetadataImage,
): Iterable<[TopicImage, Iterable<number>]> {
  if (delta === undefined) {
    for (const topic of image.topics.topics()) yield [topic, topic.partitions.keys()];
    return;
  }
  for (const [id, { partitionChanges }] of delta.topics?.changedTopics ?? []) {
    const topic = image.topics.topicById(id);
    if (topic !== undefined) yield [topic, partitionChanges.keys()];
  }
  for (const { resource } of delta.configs?.changes.values() ?? []) {
    const topic = resource.type === ConfigResourceType.TOPIC ? image.topics.topic(resource.name) : undefined;
    if (topic !== undefined) yield [topic, topic.partitions.keys()];
  }
}
