import type { Offset } from '../../../src/base/int64.ts';
import type { Uuid } from '../../../src/base/uuid.ts';
import { Errors, errorName } from '../../../src/protocol/errors.ts';
import {
  OffsetCommitRequest,
  OffsetCommitResponse,
} from '../../../src/protocol/messages/08-offset-commit.ts';
import { OffsetFetchRequest, OffsetFetchResponse } from '../../../src/protocol/messages/09-offset-fetch.ts';
import {
  ConsumerGroupHeartbeatRequest,
  ConsumerGroupHeartbeatResponse,
} from '../../../src/protocol/messages/68-consumer-group-heartbeat.ts';
import { GROUPED_TOPICS, SESSION_MS, unreadRecords } from '../checkers/consumer-groups.ts';
import { type History, type PartitionKey, partitionKey } from '../checkers/history.ts';
import type { ClusterClient, KnownPartition } from './cluster-client.ts';
import { committedRecords, fetchCommitted } from './committed-fetch.ts';
import { FORGOTTEN, findCoordinator, JOIN, LEAVE } from './group-requests.ts';
import { Unanswered } from './protocol-connection.ts';
import { SimWorker, type WorkerSettings } from './sim-worker.ts';

export interface GroupMemberSettings extends WorkerSettings {
  readonly assignor: string;
  /** Subscribes by a regular expression instead of names. */
  readonly hasPattern: boolean;
  readonly isStatic: boolean;
  /** The chances, per piece of work, that it stands still for longer than its session, and that it ends. */
  readonly pauses: number;
  readonly restarts: number;
  /** Records and commits may be lost in this run. */
  readonly mayLose: boolean;
  readonly meetsDamage: boolean;
}

const HEARTBEAT = { request: ConsumerGroupHeartbeatRequest, response: ConsumerGroupHeartbeatResponse };
const OFFSET_COMMIT = { request: OffsetCommitRequest, response: OffsetCommitResponse };
const OFFSET_FETCH = { request: OffsetFetchRequest, response: OffsetFetchResponse };
/** The last version of both that names topics. */
const BY_NAME = { maxVersion: 9 };
const GROUP = 'readers';
const LEAVE_FOR_A_WHILE = -2;

/**
 * A member of a consumer group (KIP-848). It reads its partitions from their committed offsets on, and commits. It also
 * outsleeps its session and commits all the same, leaves, and ends without a word.
 */
export class SimGroupMember extends SimWorker<GroupMemberSettings> {
  private readonly whenWritten: Promise<void>;
  private life = 0;
  private epoch = JOIN;
  /** The broker that answered the last heartbeat. */
  private coordinator: number | undefined;
  private dueMs = 0;
  private assigned: { topicId: Uuid; partitions: number[] }[] = [];
  /** The next offset to read of each partition that the member has; `undefined` until the coordinator has told it. */
  private positions = new Map<PartitionKey, Offset | undefined>();

  /** `whenWritten`: nobody writes any more. */
  constructor(
    cluster: ClusterClient,
    settings: GroupMemberSettings,
    history: History,
    whenWritten: Promise<void>,
  ) {
    super(cluster, settings, history);
    this.whenWritten = whenWritten;
  }

  override async stop(): Promise<void> {
    await this.whenWritten;
    await super.stop();
  }

  private get identity() {
    return { groupId: GROUP, memberId: `${this.name}-${this.life}` };
  }

  private get partitions(): KnownPartition[] {
    return GROUPED_TOPICS.flatMap(topic => this.cluster.partitionsOf(topic));
  }

  protected override async work(): Promise<void> {
    const { cluster, settings } = this;
    try {
      if (!this.isStopping && cluster.random.chance(settings.restarts)) await this.restart();
      if (this.coordinator === undefined || cluster.nowMs() >= this.dueMs) await this.beat();
      const own = this.partitions.filter(({ key }) => this.positions.has(key));
      if (this.coordinator !== undefined && own.length > 0)
        await this.consume(this.coordinator, cluster.random.pick(own));
    } catch (error) {
      if (!(error instanceof Unanswered)) throw error;
      this.coordinator = undefined;
      cluster.forgetMetadata();
    }
  }

  /** Goes on until every record has been read, and every partition has had a reader since all is whole (G7). */
  protected override async finish(): Promise<void> {
    const { cluster, history, settings } = this;
    if (settings.mayLose) return;
    const since = history.events.length;
    const isServed = ({ key }: KnownPartition): boolean =>
      history.events.findLastIndex(event => event.kind === 'groupRead' && event.partition === key) >= since;
    while (!this.partitions.every(isServed) || unreadRecords(history).length > 0) {
      await cluster.sleep(100);
      await cluster.freshMetadata();
      await this.work();
    }
  }

  private async beat(): Promise<void> {
    const coordinator = this.coordinator ?? (await findCoordinator(this.cluster, GROUP));
    if (coordinator === undefined) return;
    const { errorCode, memberEpoch, assignment, heartbeatIntervalMs } = await this.sendBeat(
      coordinator,
      this.epoch,
    );
    this.coordinator = errorCode === Errors.NONE ? coordinator : undefined;
    if (errorCode === Errors.NONE) {
      this.dueMs = this.cluster.nowMs() + heartbeatIntervalMs;
      this.take(memberEpoch, assignment?.topicPartitions ?? this.assigned);
    } else if (FORGOTTEN.has(errorCode)) {
      this.take(JOIN, []);
    }
  }

  private sendBeat(coordinator: number, memberEpoch: number) {
    const { hasPattern, isStatic, assignor } = this.settings;
    return this.cluster.ask(coordinator, HEARTBEAT, () => ({
      ...this.identity,
      memberEpoch,
      instanceId: isStatic ? this.name : null,
      rebalanceTimeoutMs: 2 * SESSION_MS,
      subscribedTopicNames: hasPattern ? [] : [...GROUPED_TOPICS],
      subscribedTopicRegex: hasPattern ? 'grouped.*' : null,
      serverAssignor: assignor,
      topicPartitions: this.assigned,
    }));
  }

  private take(epoch: number, assigned: SimGroupMember['assigned']): void {
    const partitions = assigned.flatMap(each =>
      each.partitions.map(index => partitionKey(each.topicId, index)),
    );
    this.epoch = epoch;
    this.assigned = assigned;
    this.positions = new Map(partitions.map(key => [key, this.positions.get(key)]));
    this.history.record(this.name, { kind: 'groupAssigned', epoch, partitions });
  }

  /** Leaves or is killed, and comes back under another member id. */
  private async restart(): Promise<void> {
    const { coordinator, settings } = this;
    this.take(JOIN, []);
    try {
      if (coordinator !== undefined && this.cluster.random.chance(0.7))
        await this.sendBeat(coordinator, settings.isStatic ? LEAVE_FOR_A_WHILE : LEAVE);
    } finally {
      this.life++;
      this.coordinator = undefined;
    }
  }

  private async consume(coordinator: number, partition: KnownPartition): Promise<void> {
    const { cluster, history, settings } = this;
    const from = this.positions.get(partition.key) ?? (await this.fetchOffset(coordinator, partition));
    if (from === undefined) return;
    const fetched = await fetchCommitted(cluster, partition, from, settings);
    if (fetched === undefined) return;
    const { records, position } = committedRecords(fetched, from);
    this.positions.set(partition.key, position);
    const offsets = records.map(({ offset }) => offset);
    history.record(this.name, { kind: 'groupRead', partition: partition.key, offsets });
    if (!this.isStopping && cluster.random.chance(settings.pauses)) await cluster.sleep(1.5 * SESSION_MS);
    await this.commit(coordinator, partition, position);
  }

  private async fetchOffset(
    coordinator: number,
    { key, topic, index }: KnownPartition,
  ): Promise<Offset | undefined> {
    const asked = this.history.events.length;
    const group = {
      ...this.identity,
      memberEpoch: this.epoch,
      topics: [{ name: topic, partitionIndexes: [index] }],
    };
    const { groups } = await this.cluster.ask(
      coordinator,
      OFFSET_FETCH,
      () => ({ groups: [group] }),
      BY_NAME,
    );
    const found = groups[0]?.errorCode === Errors.NONE ? groups[0].topics[0]?.partitions[0] : undefined;
    if (found?.errorCode !== Errors.NONE) return undefined;
    const { committedOffset: offset, metadata } = found;
    const op = offset < 0 ? undefined : Number(metadata);
    this.history.record(this.name, { kind: 'groupOffset', partition: key, op, offset, asked });
    return offset < 0 ? 0 : offset;
  }

  private async commit(
    coordinator: number,
    { key, topic, index }: KnownPartition,
    offset: Offset,
  ): Promise<void> {
    const { history, name, epoch } = this;
    const op = history.newOp();
    history.record(name, { kind: 'groupCommit', op, partition: key, epoch, offset });
    const partitions = [{ partitionIndex: index, committedOffset: offset, committedMetadata: String(op) }];
    const body = {
      ...this.identity,
      generationIdOrMemberEpoch: epoch,
      topics: [{ name: topic, partitions }],
    };
    const { topics } = await this.cluster.ask(coordinator, OFFSET_COMMIT, () => body, BY_NAME);
    history.record(name, {
      kind: 'groupCommitted',
      op,
      error: errorName(topics[0]!.partitions[0]!.errorCode),
    });
  }
}
