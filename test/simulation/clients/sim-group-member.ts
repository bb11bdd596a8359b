import type { Offset } from '../../../src/common/base/int64.ts';
import { Errors, errorName } from '../../../src/common/protocol/errors.ts';
import { OFFSET_COMMIT } from '../../../src/common/protocol/messages/08-offset-commit.ts';
import { OFFSET_FETCH } from '../../../src/common/protocol/messages/09-offset-fetch.ts';
import { GROUPED_TOPICS, SESSION_MS, unreadRecords } from '../checkers/consumer-groups.ts';
import type { GroupAssignedEvent, History, PartitionKey } from '../checkers/history.ts';
import type { ClusterClient, KnownPartition } from './cluster-client.ts';
import { committedRecords, fetchCommitted } from './committed-fetch.ts';
import { findCoordinator, JOIN } from './group-requests.ts';
import { Unanswered } from './protocol-connection.ts';
import { SimWorker, type WorkerSettings } from './sim-worker.ts';

export interface GroupMemberSettings extends WorkerSettings {
  readonly protocol: GroupAssignedEvent['protocol'];
  /** Of the consumer protocol: its assignor, and whether it subscribes by a regular expression instead of names. */
  readonly assignor: string;
  readonly hasPattern: boolean;
  readonly isStatic: boolean;
  /** The chances, per piece of work, that it stands still for longer than its session, and that it ends. */
  readonly pauses: number;
  readonly restarts: number;
  /** Records and commits may be lost in this run. */
  readonly mayLose: boolean;
  readonly meetsCorruption: boolean;
}

/** The last version of both that names topics. */
const BY_NAME = { maxVersion: 9 };
const GROUP = 'readers';

/**
 * A member of a group of consumers. It reads its partitions from their committed offsets on, and commits. It also
 * outsleeps its session and commits all the same, leaves, and ends without a word.
 */
export abstract class SimGroupMember extends SimWorker<GroupMemberSettings> {
  private readonly whenWritten: Promise<void>;
  protected abstract memberId: string;
  /** The member epoch, or the generation. */
  protected epoch = JOIN;
  /** The broker that answered the last heartbeat. */
  private coordinator: number | undefined;
  private dueMs = 0;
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

  /** Joins if need be, and calls {@link take}. Returns the time until the next heartbeat, ms; nothing after an error. */
  protected abstract heartbeat(coordinator: number): Promise<number | undefined>;

  protected abstract leave(coordinator: number): Promise<void>;

  /** Forgets the member id, as a new process would. */
  protected abstract beginLife(): void;

  protected get identity() {
    return { groupId: GROUP, memberId: this.memberId };
  }

  protected get partitions(): KnownPartition[] {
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
    const intervalMs = await this.heartbeat(coordinator);
    this.coordinator = intervalMs === undefined ? undefined : coordinator;
    this.dueMs = this.cluster.nowMs() + (intervalMs ?? 0);
  }

  /** The member has these partitions from now on, and no others. */
  protected take(epoch: number, partitions: readonly PartitionKey[]): void {
    this.epoch = epoch;
    this.positions = new Map(partitions.map(key => [key, this.positions.get(key)]));
    const { protocol } = this.settings;
    this.history.record(this.name, { kind: 'groupAssigned', protocol, epoch, partitions });
  }

  /** Leaves or is killed, and comes back under another member id. */
  private async restart(): Promise<void> {
    const { coordinator } = this;
    this.take(JOIN, []);
    try {
      if (coordinator !== undefined && this.cluster.random.chance(0.7)) await this.leave(coordinator);
    } finally {
      this.beginLife();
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
      ...(this.settings.protocol === 'classic'
        ? { groupId: GROUP }
        : { ...this.identity, memberEpoch: this.epoch }),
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
