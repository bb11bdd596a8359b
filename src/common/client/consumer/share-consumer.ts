import { add64, type Offset } from '../../base/int64.ts';
import { randomUuidString } from '../../base/uuid.ts';
import { addressKey, type HostAndPort } from '../connection/network-client.ts';
import { Errors, isRetriable, KafkaError } from '../../protocol/errors.ts';
import {
  SHARE_GROUP_HEARTBEAT,
  type ShareGroupHeartbeatResponse,
} from '../../protocol/messages/76-share-group-heartbeat.ts';
import { SHARE_FETCH, type ShareFetchResponse } from '../../protocol/messages/78-share-fetch.ts';
import { SHARE_ACKNOWLEDGE } from '../../protocol/messages/79-share-acknowledge.ts';
import { type ClusterClient, failOn, hasCode, topLevel } from '../cluster/cluster-client.ts';
import { askCoordinator } from '../cluster/coordinator.ts';
import { type ReadRecord, readFetched } from './fetched-records.ts';
import { TopicLeaders } from '../cluster/topic-leaders.ts';
import { partitionKey } from '../cluster/topic-partition.ts';

/** The acknowledge types of ShareAcknowledge. */
export const AcknowledgeType = { ACCEPT: 1, RELEASE: 2, REJECT: 3 } as const;
export type AcknowledgeType = (typeof AcknowledgeType)[keyof typeof AcknowledgeType];

/** A record that this consumer has to acknowledge, with its delivery count. */
export type SharedRecord = ReadRecord;

/** The share session with one broker: its partitions, and the epoch of the next request. */
interface Session {
  readonly leader: HostAndPort;
  readonly partitions: Set<number>;
  epoch: number;
}

const LEAVE = -1;
const CLOSE = -1;
const ANSWER_BYTES = 8 * 1024 * 1024;
const BATCH_RECORDS = 500;
/** Version 1 has `maxRecords`, and no byte limit for each partition. */
const MIN_VERSION = 1;

/** Errors after which a member joins again as a new one. */
const REJOIN: ReadonlySet<number> = new Set([Errors.UNKNOWN_MEMBER_ID, Errors.FENCED_MEMBER_EPOCH]);
/** Errors after which a share session begins anew. The broker releases its records. */
const NEW_SESSION: ReadonlySet<number> = new Set([
  Errors.SHARE_SESSION_NOT_FOUND,
  Errors.INVALID_SHARE_SESSION_EPOCH,
  Errors.SHARE_SESSION_LIMIT_REACHED,
]);

/** A member of a share group that consumes one topic. */
export class ShareConsumer {
  private readonly client: ClusterClient;
  private readonly group: string;
  private readonly topic: string;
  private readonly memberId: string;
  private readonly leaders: TopicLeaders;
  private readonly sessions = new Map<string, Session>();
  private readonly onUnreadable: ((error: KafkaError) => void) | undefined;
  private memberEpoch = 0;
  private nextHeartbeatMs = 0;
  private topicId = '';
  private assigned: ReadonlySet<number> = new Set();

  /** With `onUnreadable`, a poll leaves out an unreadable batch. Its records stay unacknowledged. */
  constructor(
    client: ClusterClient,
    group: string,
    topic: string,
    onUnreadable?: (error: KafkaError) => void,
  ) {
    this.onUnreadable = onUnreadable;
    this.client = client;
    this.group = group;
    this.topic = topic;
    this.memberId = randomUuidString(size => client.runtime.random.bytes(size));
    this.leaders = new TopicLeaders(client, [topic], { mayCreate: true });
  }

  /** Fetches the next records, and waits up to `waitMs`. Acknowledge the records of the previous poll first. */
  async poll(waitMs: number): Promise<SharedRecord[]> {
    await this.heartbeat();
    const byLeader = this.leaders.group(
      [...this.assigned].map(partition => ({ topic: this.topic, partition })),
    );
    if (byLeader.groups.length === 0) {
      await this.client.pause(Math.min(waitMs, 100));
      if (byLeader.leaderless.length > 0) await this.leaders.refresh();
      return [];
    }
    const answers = await Promise.all(
      byLeader.groups.map(({ leader, items }) =>
        this.fetch(
          leader,
          items.map(({ partition }) => partition),
          waitMs,
        ),
      ),
    );
    return answers.flat();
  }

  /** Acknowledges records of the last {@link poll}. */
  async acknowledge(records: readonly SharedRecord[], type: AcknowledgeType): Promise<void> {
    const { groups } = this.leaders.group(records);
    for (const { leader, items } of groups) {
      const session = this.sessions.get(addressKey(leader));
      if (session !== undefined) await this.sendAcknowledgements(session, items, type);
    }
  }

  /** Closes the share sessions, which releases unacknowledged records, and leaves the group. */
  async close(): Promise<void> {
    for (const session of this.sessions.values()) {
      session.epoch = CLOSE;
      await this.sendAcknowledgements(session, [], AcknowledgeType.RELEASE).catch((error: unknown) => {
        // The broker ends the session by itself when the connection closes.
        if (!(error instanceof KafkaError)) throw error;
      });
    }
    await this.sendHeartbeat(LEAVE);
  }

  private async heartbeat(): Promise<void> {
    const { clock } = this.client.runtime;
    if (clock.monotonicMs() < this.nextHeartbeatMs) return;
    if (this.memberEpoch === 0) {
      await this.leaders.refresh();
    }
    let answer: ShareGroupHeartbeatResponse;
    try {
      answer = await this.sendHeartbeat(this.memberEpoch);
    } catch (error) {
      if (!hasCode(error, REJOIN)) throw error;
      this.memberEpoch = 0;
      this.assigned = new Set();
      return;
    }
    const { memberEpoch, heartbeatIntervalMs, assignment } = answer;
    this.memberEpoch = memberEpoch;
    if (assignment !== null) {
      const [own] = assignment.topicPartitions;
      this.topicId = own?.topicId ?? this.topicId;
      this.assigned = new Set(own?.partitions);
    }
    // Poll quickly while nothing is assigned: a new group gets partitions as soon as they are initialized.
    const pauseMs = this.assigned.size === 0 ? 100 : heartbeatIntervalMs;
    this.nextHeartbeatMs = clock.monotonicMs() + pauseMs;
  }

  private sendHeartbeat(memberEpoch: number): Promise<ShareGroupHeartbeatResponse> {
    const { group, topic, memberId } = this;
    return askCoordinator(
      this.client,
      group,
      `be a member of group ${group}`,
      SHARE_GROUP_HEARTBEAT,
      { groupId: group, memberId, memberEpoch, subscribedTopicNames: memberEpoch === 0 ? [topic] : null },
      topLevel,
      { minVersion: 1 },
    );
  }

  private async fetch(
    leader: HostAndPort,
    partitions: readonly number[],
    waitMs: number,
  ): Promise<SharedRecord[]> {
    const key = addressKey(leader);
    const session = this.sessions.get(key) ?? { leader, partitions: new Set(), epoch: 0 };
    this.sessions.set(key, session);
    const forgotten = [...session.partitions].filter(partition => !partitions.includes(partition));
    const added = partitions.filter(partition => !session.partitions.has(partition));
    const { topicId } = this;
    const named = added.map(partitionIndex => ({ partitionIndex }));
    let answer: ShareFetchResponse;
    try {
      answer = await this.client.send(
        'read records',
        leader,
        SHARE_FETCH,
        {
          groupId: this.group,
          memberId: this.memberId,
          shareSessionEpoch: session.epoch,
          maxWaitMs: waitMs,
          minBytes: 1,
          maxBytes: ANSWER_BYTES,
          maxRecords: BATCH_RECORDS,
          batchSize: BATCH_RECORDS,
          topics: named.length === 0 ? [] : [{ topicId, partitions: named }],
          forgottenTopicsData: forgotten.length === 0 ? [] : [{ topicId, partitions: forgotten }],
        },
        { minVersion: MIN_VERSION },
      );
      failOn(`read records of ${this.topic}`, answer);
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error;
      this.sessions.delete(key);
      if (!NEW_SESSION.has(error.code) && !isRetriable(error.code)) throw error;
      await this.client.pause(100);
      await this.leaders.refresh();
      return [];
    }
    session.epoch++;
    for (const partition of added) session.partitions.add(partition);
    for (const partition of forgotten) session.partitions.delete(partition);
    const found = answer.responses.flatMap(({ partitions: own }) => own.map(each => this.take(each)));
    if (found.some(({ hasMoved }) => hasMoved)) {
      this.sessions.delete(key);
      await this.leaders.refresh();
    }
    return found.flatMap(({ records }) => records);
  }

  private take(answer: ShareFetchResponse['responses'][number]['partitions'][number]): {
    readonly records: SharedRecord[];
    readonly hasMoved: boolean;
  } {
    const { partitionIndex: partition, errorCode, errorMessage, records: bytes, acquiredRecords } = answer;
    if (errorCode !== Errors.NONE) {
      if (!isRetriable(errorCode))
        failOn(`read ${partitionKey(this.topic, partition)}`, { errorCode, errorMessage });
      return { records: [], hasMoved: true };
    }
    const [first] = acquiredRecords;
    if (bytes === null || first === undefined) return { records: [], hasMoved: false };
    const fetched = { topic: this.topic, partition, bytes, abortedTransactions: null };
    const { records } = readFetched(fetched, first.firstOffset, this.onUnreadable);
    // The batches may also contain records that this member has not acquired.
    const acquired = records.flatMap((record): SharedRecord[] => {
      const range = acquiredRecords.find(
        ({ firstOffset, lastOffset }) => firstOffset <= record.offset && record.offset <= lastOffset,
      );
      return range === undefined ? [] : [{ ...record, deliveryCount: range.deliveryCount }];
    });
    return { records: acquired, hasMoved: false };
  }

  private async sendAcknowledgements(
    session: Session,
    records: readonly SharedRecord[],
    type: AcknowledgeType,
  ): Promise<void> {
    const what = `acknowledge records of ${this.topic}`;
    const byPartition = new Map<
      number,
      { firstOffset: Offset; lastOffset: Offset; acknowledgeTypes: number[] }[]
    >();
    for (const { partition, offset } of records) {
      const batches = byPartition.get(partition) ?? [];
      byPartition.set(partition, batches);
      const last = batches.at(-1);
      if (last !== undefined && add64(last.lastOffset, 1) === offset) last.lastOffset = offset;
      else batches.push({ firstOffset: offset, lastOffset: offset, acknowledgeTypes: [type] });
    }
    const partitions = Array.from(byPartition, ([partitionIndex, acknowledgementBatches]) => ({
      partitionIndex,
      acknowledgementBatches,
    }));
    const answer = await this.client.send(
      what,
      session.leader,
      SHARE_ACKNOWLEDGE,
      {
        groupId: this.group,
        memberId: this.memberId,
        shareSessionEpoch: session.epoch,
        topics: partitions.length === 0 ? [] : [{ topicId: this.topicId, partitions }],
      },
      { minVersion: MIN_VERSION },
    );
    failOn(what, answer);
    for (const { partitions: own } of answer.responses) for (const each of own) failOn(what, each);
    session.epoch++;
  }
}
