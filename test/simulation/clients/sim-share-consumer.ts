import type { Offset } from '../../../src/common/base/int64.ts';
import { errorName, Errors } from '../../../src/common/protocol/errors.ts';
import {
  SHARE_FETCH,
  type ShareFetchResponse,
} from '../../../src/common/protocol/messages/78-share-fetch.ts';
import { SHARE_ACKNOWLEDGE } from '../../../src/common/protocol/messages/79-share-acknowledge.ts';
import type { Infer } from '../../../src/common/protocol/schema.ts';
import { batchesOf } from '../../../src/common/record/record-batch.ts';
import { AcknowledgeType } from '../../../src/broker/share-delivery/record-state.ts';
import type { History, PartitionKey } from '../checkers/history.ts';
import { LOCK_MS, SHARED_TOPIC, unfinishedRecords } from '../checkers/share-groups.ts';
import type { ClusterClient, KnownPartition } from './cluster-client.ts';
import { Unanswered } from './protocol-connection.ts';
import { ShareMembership } from './share-membership.ts';
import { SimWorker, type WorkerSettings } from './sim-worker.ts';

export interface ShareMemberSettings extends WorkerSettings {
  readonly group: string;
  /** The mean time that the records of a fetch take, ms. */
  readonly workMs: number;
  readonly maxRecords: number;
  /** How often the member gives a record back, or rejects it, per record. */
  readonly releases: number;
  /** How often it asks for more time, per fetch. */
  readonly renews: number;
  /** How often it stands still for longer than it may keep records, per fetch. */
  readonly pauses: number;
  /** How often it leaves or is killed, and comes back as a new member, per fetch. */
  readonly restarts: number;
  /** Records may be lost: nobody waits for all of them in the end. */
  readonly mayLose: boolean;
  /** A broker may serve what its disk has corrupted. */
  readonly meetsCorruption: boolean;
}

export interface ShareConsumerOptions {
  /** Resolves when the group is configured. */
  readonly whenConfigured: Promise<void>;
  /** Resolves when no more records are written. */
  readonly whenWritten: Promise<void>;
  /** A text that is another one after each change of a broker's process or of its leadership of the partition. */
  readonly leadershipOf: (broker: number, partition: PartitionKey) => string;
}

const MAX_WAIT_MS = 200;
const FINAL_EPOCH = -1;
/** `record_limit` */
const STRICT = 1;
/** The clocks of brokers may be so much faster, and a little more. */
const LOCK_SHARE = 0.95;
/** A member gives up after this time, and the checker says which records nobody has got. */
const FINISH_MS = 90_000;

/** A share session with one broker. */
interface Session {
  /** That of the next request. */
  epoch: number;
  readonly partitions: Set<KnownPartition>;
}

interface HeldRecord {
  readonly partition: KnownPartition;
  readonly offset: Offset;
  /** The record could not be read. */
  readonly isCorrupt: boolean;
}

/** The records of one fetch, which the member has to answer for. */
interface Acquired {
  readonly broker: number;
  readonly session: Session;
  /** The locks of the records began then, or later. */
  lockedFromMs: number;
  readonly leaderships: ReadonlyMap<KnownPartition, string>;
  readonly records: HeldRecord[];
}

interface Ending {
  readonly op: number;
  readonly partition: KnownPartition;
  readonly offset: Offset;
  readonly type: number;
}

/** A member of a share group, which fetches from the leaders of its partitions and says what became of each record. */
export class SimShareConsumer extends SimWorker<ShareMemberSettings> {
  private readonly options: ShareConsumerOptions;
  private readonly sessions = new Map<number, Session>();
  /** Records whose acknowledgements go with the next fetch from their broker. */
  private readonly unsent = new Map<number, Acquired>();
  private membership: ShareMembership;
  private lives = 1;

  constructor(
    cluster: ClusterClient,
    settings: ShareMemberSettings,
    history: History,
    options: ShareConsumerOptions,
  ) {
    super(cluster, settings, history);
    this.options = options;
    this.membership = new ShareMembership(cluster, settings.group, `${cluster.name}-1`);
  }

  protected override prepare(): Promise<void> {
    return this.options.whenConfigured;
  }

  protected override async work(): Promise<void> {
    if (this.cluster.random.chance(this.settings.restarts)) await this.restart();
    await this.fetchAndWork();
  }

  /** When everything is whole, the members go on until nothing is left. */
  protected override async finish(): Promise<void> {
    if (this.settings.mayLose) return;
    await this.options.whenWritten;
    const { cluster, history } = this;
    const untilMs = cluster.nowMs() + FINISH_MS;
    while (cluster.nowMs() < untilMs) {
      await cluster.freshMetadata();
      if (!(await this.fetchAndWork()) && unfinishedRecords(history).length === 0) return;
      await cluster.sleep(10);
    }
  }

  /** Leaves the group in order, or without a word, and comes back with another member id. */
  private async restart(): Promise<void> {
    const { cluster, settings, name, sessions } = this;
    const isKilled = cluster.random.chance(0.5);
    if (!isKilled) {
      for (const broker of [...sessions.keys()]) await this.endSession(broker);
      await this.membership.leave();
    }
    for (const broker of cluster.knownBrokers()) cluster.disconnect(broker, 'the member has gone');
    sessions.clear();
    this.unsent.clear();
    this.membership = new ShareMembership(cluster, settings.group, `${name}-${++this.lives}`);
    await cluster.sleep(1_000 * cluster.random.next());
  }

  private async endSession(broker: number): Promise<void> {
    const last = this.unsent.get(broker);
    const session = this.sessions.get(broker)!;
    session.epoch = FINAL_EPOCH;
    const nothing = { broker, session, lockedFromMs: 0, leaderships: new Map(), records: [] };
    await this.attempt(broker, () => this.acknowledge(last ?? nothing));
  }

  /** Whether there were records. */
  private async fetchAndWork(): Promise<boolean> {
    const { cluster, membership } = this;
    await membership.beat();
    const mine = cluster
      .partitionsOf(SHARED_TOPIC)
      .filter(partition => partition.leader >= 0 && membership.has(partition));
    if (mine.length === 0) return false;
    const broker = cluster.random.pick(mine).leader;
    let count = 0;
    await this.attempt(broker, async () => {
      const acquired = await this.fetch(
        broker,
        mine.filter(({ leader }) => leader === broker),
      );
      count = acquired.records.length;
      if (count === 0) return;
      await this.workOn(acquired);
      if (cluster.random.chance(0.5)) await this.acknowledge(acquired);
      else this.unsent.set(broker, acquired);
    });
    return count > 0;
  }

  /** Without an answer nobody knows the state of the session: the next one begins. */
  private async attempt(broker: number, act: () => Promise<void>): Promise<void> {
    try {
      await act();
    } catch (error) {
      if (!(error instanceof Unanswered)) throw error;
      this.forgetSession(broker);
    }
  }

  private forgetSession(broker: number): void {
    this.sessions.delete(broker);
    this.unsent.delete(broker);
    this.cluster.forgetMetadata();
  }

  private async workOn(acquired: Acquired): Promise<void> {
    const { cluster, settings, isStopping } = this;
    const { random } = cluster;
    // In the end a single key may be left, whose records come one after the other: they have to be done in time.
    if (isStopping) return;
    await cluster.sleep(settings.workMs * 2 * random.next());
    if (random.chance(settings.pauses)) await cluster.sleep(LOCK_MS * (1 + 3 * random.next()));
    if (!random.chance(settings.renews)) return;
    await this.renew(acquired);
    await cluster.sleep(settings.workMs * 2 * random.next());
  }

  // Requests

  private async fetch(broker: number, led: readonly KnownPartition[]): Promise<Acquired> {
    const { cluster, settings, membership, history } = this;
    let session = this.sessions.get(broker);
    const isNew = session === undefined;
    if (session === undefined) this.sessions.set(broker, (session = { epoch: 0, partitions: new Set() }));
    const last = isNew ? undefined : this.unsent.get(broker);
    this.unsent.delete(broker);
    const endings = last === undefined ? [] : this.endingsOf(last);
    const forgotten = [...session.partitions].filter(partition => !led.includes(partition));
    for (const partition of forgotten) session.partitions.delete(partition);
    for (const partition of led) session.partitions.add(partition);
    const lockedFromMs = cluster.nowMs();
    const leaderships = new Map(
      led.map(partition => [partition, this.options.leadershipOf(broker, partition.key)]),
    );
    const asked = history.events.length;
    const answer = await cluster.ask(
      broker,
      SHARE_FETCH,
      () => ({
        groupId: settings.group,
        memberId: membership.memberId,
        shareSessionEpoch: session.epoch,
        maxWaitMs: MAX_WAIT_MS,
        minBytes: 1,
        maxRecords: settings.maxRecords,
        batchSize: settings.maxRecords,
        shareAcquireMode: settings.maxRecords === 1 ? STRICT : 0,
        isRenewAck: false,
        topics: topicsOf(endings, led),
        forgottenTopicsData: forgotten.map(({ topicId, index }) => ({ topicId, partitions: [index] })),
      }),
      { timeoutMs: cluster.options.requestTimeoutMs + MAX_WAIT_MS },
    );
    const partitions = answer.responses.flatMap(each => each.partitions);
    if (last !== undefined) {
      const codes = new Map(partitions.map(each => [each.partitionIndex, each.acknowledgeErrorCode]));
      this.noteEnded(last, endings, answer.errorCode, codes);
    }
    const acquired: Acquired = { broker, session, lockedFromMs, leaderships, records: [] };
    if (answer.errorCode !== Errors.NONE) {
      this.forgetSession(broker);
      await cluster.sleep(50);
      return acquired;
    }
    session.epoch++;
    for (const each of partitions) this.take(each, acquired, asked);
    return acquired;
  }

  private take(
    answer: Infer<typeof ShareFetchResponse>['responses'][number]['partitions'][number],
    { leaderships, records: held }: Acquired,
    asked: number,
  ): void {
    const { cluster, history, name } = this;
    if (answer.errorCode !== Errors.NONE) cluster.forgetMetadata();
    const partition = [...leaderships.keys()].find(({ index }) => index === answer.partitionIndex);
    if (partition === undefined) return;
    const { key: partitionKey } = partition;
    const keys = this.keysOf(answer.records ?? Buffer.alloc(0), partitionKey);
    for (const { firstOffset, lastOffset, deliveryCount } of answer.acquiredRecords) {
      for (let offset = Number(firstOffset); offset <= lastOffset; offset++) {
        const key = keys.get(offset);
        if (key === undefined) {
          const text = `${partitionKey}@${offset} is acquired, and not among the records`;
          history.record(name, { kind: 'protocolError', text });
          continue;
        }
        if (key !== null) {
          const event = { partition: partitionKey, offset, key, deliveryCount, asked };
          history.record(name, { kind: 'shareAcquired', ...event });
        }
        held.push({ partition, offset, isCorrupt: key === null });
      }
    }
  }

  /** The key of each record; `null` in a batch that the leader's disk has corrupted. */
  private keysOf(records: Buffer, partition: PartitionKey): ReadonlyMap<number, string | null> {
    const { history, name, settings } = this;
    const keys = new Map<number, string | null>();
    for (const batch of batchesOf(records)) {
      if (batch.isValid()) {
        for (const { offset, key } of batch.records()) keys.set(Number(offset), String(key));
        continue;
      }
      const firstOffset = batch.baseOffset;
      const { lastOffset } = batch;
      if (!settings.meetsCorruption) {
        const text = `the batch ${firstOffset} to ${lastOffset} of ${partition} is corrupt`;
        history.record(name, { kind: 'protocolError', text });
      }
      history.record(name, { kind: 'shareCorrupt', partition, firstOffset, lastOffset });
      for (let offset = Number(firstOffset); offset <= lastOffset; offset++) keys.set(offset, null);
    }
    return keys;
  }

  /**
   * The locks of the records begin anew. Afterwards that is known only if they had not ended before: what is asked of
   * records that others have finished meanwhile is passed over without an error.
   */
  private async renew(acquired: Acquired): Promise<void> {
    const sentMs = this.cluster.nowMs();
    const endings = acquired.records.map(each => ({ ...each, op: 0, type: AcknowledgeType.RENEW }));
    const answer = await this.sendAcknowledgements(acquired, endings);
    const codes = answer?.responses.flatMap(each => each.partitions).map(({ errorCode }) => errorCode);
    const isRenewed = codes?.every(code => code === Errors.NONE) === true && this.isWithinLock(acquired);
    if (isRenewed) acquired.lockedFromMs = sentMs;
  }

  private async acknowledge(acquired: Acquired): Promise<void> {
    const endings = this.endingsOf(acquired);
    const answer = await this.sendAcknowledgements(acquired, endings);
    if (answer === undefined) return;
    const partitions = answer.responses.flatMap(each => each.partitions);
    const codes = new Map(partitions.map(each => [each.partitionIndex, each.errorCode]));
    this.noteEnded(acquired, endings, answer.errorCode, codes);
  }

  /** `undefined` if the session is over. */
  private async sendAcknowledgements({ broker, session }: Acquired, endings: readonly Ending[]) {
    const { cluster, settings, membership } = this;
    if (this.sessions.get(broker) !== session) return undefined;
    const answer = await cluster.ask(broker, SHARE_ACKNOWLEDGE, () => ({
      groupId: settings.group,
      memberId: membership.memberId,
      shareSessionEpoch: session.epoch,
      isRenewAck: endings.some(({ type }) => type === AcknowledgeType.RENEW),
      topics: topicsOf(endings),
    }));
    if (answer.errorCode === Errors.NONE) session.epoch++;
    else this.forgetSession(broker);
    return answer;
  }

  /** Decides what became of the records: in the end all are accepted. */
  private endingsOf({ records }: Acquired): Ending[] {
    const { cluster, settings, history, name, isStopping } = this;
    return records.map(({ partition, offset, isCorrupt }) => {
      const fails = !isStopping && cluster.random.chance(settings.releases);
      const failure = cluster.random.chance(0.8) ? AcknowledgeType.RELEASE : AcknowledgeType.REJECT;
      const intact = fails ? failure : AcknowledgeType.ACCEPT;
      const type = isCorrupt ? AcknowledgeType.REJECT : intact;
      const op = history.newOp();
      const isFinal = type !== AcknowledgeType.RELEASE;
      history.record(name, { kind: 'shareEnding', op, partition: partition.key, offset, isFinal });
      return { op, partition, offset, type };
    });
  }

  private isWithinLock({ lockedFromMs }: Acquired): boolean {
    return this.cluster.nowMs() - lockedFromMs < LOCK_MS * LOCK_SHARE;
  }

  private noteEnded(
    acquired: Acquired,
    endings: readonly Ending[],
    errorCode: number,
    codes: ReadonlyMap<number, number>,
  ): void {
    const { cluster, history, name, options } = this;
    const { broker, leaderships } = acquired;
    for (const { op, partition } of endings) {
      const code = errorCode === Errors.NONE ? codes.get(partition.index) : errorCode;
      if (code === undefined) {
        const text = `nothing was said of acknowledgements of ${partition.key}`;
        history.record(name, { kind: 'protocolError', text });
        continue;
      }
      const isLocked =
        this.isWithinLock(acquired) &&
        options.leadershipOf(broker, partition.key) === leaderships.get(partition);
      history.record(name, { kind: 'shareEnded', op, error: errorName(code), isLocked });
      if (code !== Errors.NONE) cluster.forgetMetadata();
    }
  }
}

/** The partitions of a request, with acknowledgements or without. */
function topicsOf(endings: readonly Ending[], others: readonly KnownPartition[] = []) {
  const partitions = [...new Set([...endings.map(({ partition }) => partition), ...others])];
  if (partitions.length === 0) return [];
  return [
    {
      topicId: partitions[0]!.topicId,
      partitions: partitions.map(partition => ({
        partitionIndex: partition.index,
        acknowledgementBatches: endings
          .filter(ending => ending.partition === partition)
          .map(({ offset, type }) => ({ firstOffset: offset, lastOffset: offset, acknowledgeTypes: [type] })),
      })),
    },
  ];
}
