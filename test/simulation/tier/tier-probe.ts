import { max64, type Offset } from '../../../src/common/base/int64.ts';
import type { UnifiedLog } from '../../../src/broker/log/unified-log.ts';
import { InternalTopic, isInternalTopic } from '../../../src/broker/metadata/topic-name.ts';
import { SegmentState } from '../../../src/broker/tiered/remote-segment.ts';
import type { ReplicaAtRest } from '../checkers/final-state.ts';
import { type History, type PartitionKey, partitionKey } from '../checkers/history.ts';
import { describeBatch } from '../checkers/read-final-state.ts';
import type { Rest } from '../checkers/recovery.ts';
import type { SimNode } from '../simulation-types.ts';
import type { World } from '../world.ts';
import { BucketContents } from './bucket-contents.ts';
import { EXPIRING_BYTES, EXPIRING_TOPIC, PASSING_TOPIC } from './tier-plan.ts';

const WHOLE_LOOK_MS = 500;

/** A log after the latest event of its process. */
interface LogLook {
  readonly logStartOffset: Offset;
  readonly localLogStartOffset: Offset;
  readonly logEndOffset: Offset;
}

/**
 * Watches the logs of a tiered world and its bucket.
 *
 * | S9 | a log start rises only for DeleteRecords, beyond `retention.bytes`, or when the tier is switched off |
 * | S13 | the bucket has every record from the log start up to the local start of each replica, in its epochs |
 * | at rest | each closed segment is copied, and each object belongs to a finished segment that is still needed |
 */
export class TierProbe {
  private readonly world: World;
  private readonly history: History;
  private readonly bucket: BucketContents;
  private readonly looks = new WeakMap<UnifiedLog, LogLook>();
  /** The highest log start offset that any replica has had. */
  private readonly starts = new Map<PartitionKey, Offset>();

  constructor(world: World, history: History) {
    this.world = world;
    this.history = history;
    this.bucket = new BucketContents(world.store!.bucket.objects);
    world.onTick(process => {
      const node = world.nodes.find(each => each.process === process);
      if (node !== undefined) for (const log of logsOf(node)) this.look(node, log);
    });
    world.onPeriod(WHOLE_LOOK_MS, () => {
      for (const node of world.nodes) for (const log of logsOf(node)) this.checkCopied(node, log);
    });
  }

  private look(node: SimNode, log: UnifiedLog): void {
    const { logStartOffset, localLogStartOffset, logEndOffset } = log;
    const before = this.looks.get(log);
    const isSame =
      before?.logStartOffset === logStartOffset && before.localLogStartOffset === localLogStartOffset;
    if (isSame && before.logEndOffset === logEndOffset) return;
    this.looks.set(log, { logStartOffset, localLogStartOffset, logEndOffset });
    if (isSame) return;
    if (logStartOffset > this.startOf(log)) {
      this.checkStart(node, log, before !== undefined);
      this.starts.set(keyOf(log), logStartOffset);
    }
    if (logStartOffset === localLogStartOffset) return;
    if (before === undefined) this.world.sometimes('a log with a remote part was opened');
    else if (localLogStartOffset > before.logEndOffset)
      this.world.sometimes('a follower started from the tier');
    else if (localLogStartOffset > before.localLogStartOffset)
      this.world.sometimes('a copied segment left a disk');
    this.checkCopied(node, log);
  }

  private startOf(log: UnifiedLog): Offset {
    return this.starts.get(keyOf(log)) ?? 0;
  }

  private checkStart(node: SimNode, log: UnifiedLog, hasJustMoved: boolean): void {
    const { topic } = log.topicPartition;
    const { logStartOffset } = log;
    if (topic === PASSING_TOPIC) {
      this.world.sometimes('a log gave up its remote part');
    } else if (topic === EXPIRING_TOPIC) {
      // A start that comes from the disk or from a leader that has just died was not seen when it moved.
      if (!hasJustMoved || node.server?.services?.replicaManager.partition(topic, 0)?.isLeader !== true)
        return;
      this.world.sometimes('retention moved the start of a tiered log');
      const remote = this.bucket.batchesBelow(log, logStartOffset);
      const bytes = remote.reduce((sum, batch) => sum + batch.sizeInBytes, log.sizeInBytes);
      if (bytes < EXPIRING_BYTES)
        this.report('S9', node, log, `retention has left ${bytes} of ${EXPIRING_BYTES} bytes`);
    } else if (logStartOffset > (this.history.deletedBelow().get(keyOf(log)) ?? 0)) {
      this.report('S9', node, log, 'nobody has deleted the records below its log start');
    }
  }

  private checkCopied(node: SimNode, log: UnifiedLog): void {
    if (log.logStartOffset === log.localLogStartOffset || !this.isStillNeeded(log)) return;
    const missing = this.bucket.firstMissing(log, max64(log.logStartOffset, this.startOf(log)));
    if (missing !== undefined)
      this.report('S13', node, log, `offset ${missing} is neither local nor in the bucket`);
  }

  /** A broker may not have heard yet that the topic is deleted, or that its tier was switched off. */
  private isStillNeeded(log: UnifiedLog): boolean {
    return log.topicPartition.topic !== PASSING_TOPIC && !log.isOffline;
  }

  private report(invariant: string, node: SimNode, log: UnifiedLog, what: string): void {
    const offsets = `log start ${log.logStartOffset}, local start ${log.localLogStartOffset}`;
    this.world.violation({ invariant, message: `${log.directory} on node ${node.id} (${offsets}): ${what}` });
  }

  /** What the tier has still to do before it is at rest; `undefined` if nothing. */
  lack(): string | undefined {
    const { world } = this;
    const topics = world.metadata()?.topics;
    if (topics === undefined) return 'there is no active controller';
    for (const { key, topic, topicId, partition, segmentId } of this.bucket.segmentObjects()) {
      const leader = topics.partitionById(topicId, partition)?.leader;
      if (leader === undefined) return `the object ${key} of a deleted topic is an orphan`;
      const services = world.nodes.find(({ id }) => id === leader)?.server?.services;
      const log = services?.replicaManager.partition(topic, partition)?.log;
      const segment = services?.tier?.catalog
        .of({ topic, topicId, partition })
        ?.segments.find(({ id }) => id === segmentId);
      if (
        log === undefined ||
        segment?.state !== SegmentState.COPY_FINISHED ||
        segment.endOffset < log.logStartOffset
      )
        return `the object ${key} is an orphan: state ${segment?.state}, log start ${log?.logStartOffset}`;
    }
    for (const { server } of world.nodes) {
      for (const { log, isLeader, name, remoteReplicas } of server?.services?.replicaManager.partitions() ??
        []) {
        if (!isLeader || log === undefined) continue;
        // A follower that has waited for room on its disk may be behind and still in the ISR.
        for (const { brokerId, logEndOffset } of remoteReplicas)
          if (logEndOffset < log.logEndOffset) return `${name} ends at ${logEndOffset} on node ${brokerId}`;
        if (!log.isTiered) continue;
        const { baseOffset } = log.segments.active;
        const isDue = log.logStartOffset < baseOffset && baseOffset <= log.lastStableOffset;
        const uncopied = server?.services?.tier?.lineageOf(log)?.firstMissingFrom(log.logStartOffset) ?? -1;
        if (isDue && uncopied < baseOffset)
          return `${name} is not copied from ${log.logStartOffset} up to ${baseOffset}`;
      }
    }
    return undefined;
  }

  /** Returns `replicas` with their remote batches in front of the local ones. All start at the highest log start. */
  withRemoteParts(replicas: readonly ReplicaAtRest[]): ReplicaAtRest[] {
    return replicas.map(replica => {
      const log = [...logsOf(this.world.node(replica.node))].find(each => keyOf(each) === replica.partition);
      if (log === undefined) return replica;
      const start = this.startOf(log);
      const remote = this.bucket.batchesBelow(log, start).map(batch => describeBatch(batch, true));
      return startingAt({ ...replica, batches: [...remote, ...replica.batches] }, start);
    });
  }

  /** Returns `rest` without the records that have been deleted since, and without the catalog, which may have grown. */
  withoutDeleted(rest: Rest): Rest {
    const replicas = rest.replicas
      .filter(({ name }) => !name.startsWith(InternalTopic.REMOTE_LOG_METADATA))
      .map(each => startingAt(each, this.starts.get(each.partition) ?? 0));
    return { ...rest, replicas };
  }
}

function startingAt(replica: ReplicaAtRest, logStartOffset: Offset): ReplicaAtRest {
  const batches = replica.batches.filter(({ lastOffset }) => lastOffset >= logStartOffset);
  return { ...replica, logStartOffset, batches };
}

function* logsOf({ server }: SimNode): Iterable<UnifiedLog> {
  for (const { log, topicPartition } of server?.services?.replicaManager.partitions() ?? []) {
    if (log !== undefined && !isInternalTopic(topicPartition.topic)) yield log;
  }
}

function keyOf({ topicId, topicPartition }: UnifiedLog): PartitionKey {
  return partitionKey(topicId!, topicPartition.partition);
}
