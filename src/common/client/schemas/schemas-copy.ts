import { Backoff } from '../../base/backoff.ts';
import { MalformedError } from '../../base/bytes/byte-reader.ts';
import type { LeaderEpoch, Offset } from '../../base/int64.ts';
import type { Logger } from '../../base/logger.ts';
import type { Uuid } from '../../base/uuid.ts';
import { Errors, KafkaError } from '../../protocol/errors.ts';
import { incrementSequence } from '../../record/record.ts';
import type { RecordBatch } from '../../record/record-batch.ts';
import { storedBatchesOf } from '../../record/stored-batch.ts';
import { Sleepers, within } from '../../runtime/waits.ts';
import { SchemaStore } from '../../schemas/topic/schema-store.ts';
import { ID_MARK_KEY, REGISTRY_PRODUCER_ID } from '../../schemas/topic/topic-records.ts';
import { type ClusterClient, failOn } from '../cluster/cluster-client.ts';
import { fetchFrom } from '../cluster/fetch.ts';
import { EARLIEST, LATEST, offsetsAt } from '../cluster/list-offsets.ts';
import type { HostAndPort } from '../connection/network-client.ts';

const WAIT_MS = 5_000;
/** The records of one fetch are taken in one turn of the event loop. */
const FETCH_BYTES = 512 * 1024;
const FIRST_VERSION_WITH_EPOCH = 12;
const RETRY = new Backoff(20, 1_000);

/** Where the topic is now. */
export interface TopicPlace {
  readonly leader: HostAndPort;
  readonly leaderEpoch: LeaderEpoch;
  readonly topicId: Uuid;
  /** The ids of the cluster and the topic. A restore changes one of them. */
  readonly home: string;
}

/** The end of what has been read, and how the registry's producer goes on from there. */
export interface TopicHead {
  readonly offset: Offset;
  readonly producerEpoch: number;
  readonly sequence: number;
}

/** One pass over the topic. */
class Reading {
  readonly store: SchemaStore;
  readonly startOffset: Offset;
  head: TopicHead;
  leaderEpoch: LeaderEpoch = -1;

  constructor(logger: Logger, startOffset: Offset) {
    this.store = new SchemaStore(logger);
    this.startOffset = startOffset;
    this.head = { offset: startOffset, producerEpoch: 0, sequence: 0 };
  }
}

/**
 * Keeps a {@link SchemaStore} equal to the topic. Its client must have separate connections for Fetch. If the topic
 * loses records that it has read, it keeps what it has, and reads no more.
 */
export class SchemasCopy {
  readonly topic: string;
  /** `undefined` while the leader is not known. */
  place: TopicPlace | undefined;
  /** The {@link TopicPlace.home} of the topic from which the records come. */
  home: string | undefined;
  /** Why the last attempt to read has failed. */
  failure: KafkaError | undefined;
  /** The cause of the loss, if the topic has lost records. */
  loss: string | undefined;
  /** Gets the value of each id mark. */
  onMark: ((value: string) => void) | undefined;
  private readonly client: ClusterClient;
  private readonly logger: Logger;
  /** Woken after each attempt to read. */
  private readonly waiting: Sleepers;
  private readonly pause: Sleepers;
  /** The last pass that has reached the end. */
  private served: Reading | undefined;
  private reading: Reading | undefined;
  private askedEnd: Promise<unknown> = Promise.resolve();
  private nextEnd: Promise<Offset | undefined> | undefined;

  constructor(client: ClusterClient, logger: Logger, topic: string) {
    this.client = client;
    this.logger = logger;
    this.topic = topic;
    this.waiting = new Sleepers(client.runtime.timers);
    this.pause = new Sleepers(client.runtime.timers);
  }

  get isLoaded(): boolean {
    return this.served !== undefined;
  }

  /** Only if {@link isLoaded}, as are the next two. A later call may return another store. */
  get store(): SchemaStore {
    return this.served!.store;
  }

  get head(): TopicHead {
    return this.served!.head;
  }

  get startOffset(): Offset {
    return this.served!.startOffset;
  }

  /** Reads until the client is closed, or until there is a {@link loss}. */
  async follow(): Promise<void> {
    for (let failures = 0; !this.client.isClosed && this.loss === undefined;) {
      try {
        await this.read();
        this.failure = undefined;
        failures = 0;
      } catch (error) {
        if (!(error instanceof KafkaError || error instanceof MalformedError)) throw error;
        const { CORRUPT_MESSAGE } = Errors;
        this.failure = error instanceof KafkaError ? error : new KafkaError(CORRUPT_MESSAGE, error.message);
        this.place = undefined;
        failures++;
      }
      this.waiting.wakeAll();
      if (failures > 0 && !this.client.isClosed) await this.pause.sleep(RETRY.delayMs(failures - 1));
    }
  }

  /** Closes the client. */
  close(): void {
    this.client.close();
    this.pause.wakeAll();
    this.waiting.wakeAll();
  }

  /** Resolves to true when the store has all that was committed before this call, or to false after `limitMs`. */
  async catchUp(limitMs: number): Promise<boolean> {
    const { clock, timers } = this.client.runtime;
    const untilMs = clock.monotonicMs() + limitMs;
    let end: Offset | undefined;
    for (let leftMs = limitMs; leftMs > 0; leftMs = untilMs - clock.monotonicMs()) {
      if (this.client.isClosed || this.loss !== undefined) return false;
      const isAsking = end === undefined && this.place !== undefined;
      if (isAsking) end = await within(timers, leftMs, this.endOffset());
      const { served } = this;
      if (end !== undefined && served !== undefined && served.head.offset >= end)
        return this.loss === undefined;
      await this.waiting.sleep(Math.min(untilMs - clock.monotonicMs(), 100));
    }
    return false;
  }

  /** Rejects with `KafkaError`, also if the topic does not exist or has no leader. */
  async locate(): Promise<TopicPlace> {
    const what = `use topic ${this.topic}`;
    const { brokers, clusterId, topics } = await this.client.metadata(what, [this.topic]);
    for (const { host, port } of brokers) this.client.remember({ host, port });
    const [topic] = topics;
    failOn(what, topic ?? { errorCode: Errors.UNKNOWN_TOPIC_OR_PARTITION });
    const partition = topic!.partitions.find(({ partitionIndex }) => partitionIndex === 0);
    const leader = brokers.find(({ nodeId }) => nodeId === partition?.leaderId);
    if (leader === undefined) failOn(what, { errorCode: Errors.LEADER_NOT_AVAILABLE });
    const { topicId } = topic!;
    return { leader: leader!, leaderEpoch: partition!.leaderEpoch, topicId, home: `${clusterId}/${topicId}` };
  }

  /** Callers share a request, but only one that is sent after their call. */
  private endOffset(): Promise<Offset | undefined> {
    this.nextEnd ??= this.askedEnd.then(() => {
      const { place } = this;
      const asked = place && this.offsetAt(place, LATEST).catch(() => undefined);
      this.nextEnd = undefined;
      this.askedEnd = Promise.resolve(asked);
      return asked;
    });
    return this.nextEnd;
  }

  /** Unlike a fetch, ListOffsets never gives the old high watermark of a new leader. */
  private async offsetAt({ leader }: TopicPlace, timestamp: number): Promise<Offset> {
    const query = { topic: this.topic, partition: 0, timestamp };
    const [[, answer] = []] = await offsetsAt(this.client, leader, [query], false);
    if (answer === undefined || answer instanceof KafkaError)
      throw answer ?? new KafkaError(Errors.UNKNOWN_SERVER_ERROR, 'cannot look up offsets: no answer');
    return answer.offset;
  }

  private async read(): Promise<void> {
    const place = this.place ?? (await this.locate());
    if (this.served !== undefined && place.home !== this.home) {
      this.loss = 'it was made anew, or restored';
      return;
    }
    if (place.home !== this.home) this.reading = undefined;
    this.home = place.home;
    this.place = place;
    this.reading ??= new Reading(this.logger, await this.offsetAt(place, EARLIEST));
    const { reading } = this;
    const isLoading = reading !== this.served;
    const answer = await this.fetch(place, reading, isLoading ? 0 : WAIT_MS);
    if (answer.errorCode === Errors.OFFSET_OUT_OF_RANGE || answer.hasDiverged) {
      if (this.served === undefined) this.reading = undefined;
      else this.loss = 'it has lost records';
      return;
    }
    failOn(`read topic ${this.topic}`, answer);
    if (!isLoading && answer.logStartOffset > reading.startOffset) {
      this.loss = 'its oldest records were deleted';
      return;
    }
    for (const batch of storedBatchesOf(answer.bytes)) {
      if (batch.nextOffset <= reading.head.offset) continue;
      if (!isLoading && (batch.baseOffset > reading.head.offset || batch.count <= batch.lastOffsetDelta)) {
        // Compaction has passed this reader, and may have removed tombstones that it has not seen.
        this.reading = undefined;
        return;
      }
      this.take(reading, batch);
    }
    if (isLoading && reading.head.offset >= answer.highWatermark) this.serve(reading);
  }

  private serve(reading: Reading): void {
    for (const [context, id] of this.served?.store.highestIds ?? []) reading.store.noteId(context, id);
    this.served = reading;
  }

  private async fetch(place: TopicPlace, { head, leaderEpoch }: Reading, maxWaitMs: number) {
    const what = `read topic ${this.topic}`;
    const position = {
      topic: this.topic,
      topicId: place.topicId,
      partition: 0,
      // An earlier leader then refuses the fetch, and does not report records as lost that it never had.
      currentLeaderEpoch: Math.max(place.leaderEpoch, leaderEpoch),
      offset: head.offset,
      lastFetchedEpoch: leaderEpoch,
    };
    const query = { positions: [position], maxWaitMs, maxBytes: FETCH_BYTES };
    const [found] = await fetchFrom(this.client, what, place.leader, query, {
      minVersion: FIRST_VERSION_WITH_EPOCH,
    });
    if (found === undefined) throw new KafkaError(Errors.UNKNOWN_SERVER_ERROR, `cannot ${what}: no answer`);
    return found;
  }

  private take(reading: Reading, batch: RecordBatch): void {
    if (!batch.isValid())
      throw new MalformedError(
        `the batch at offset ${batch.baseOffset} of ${this.topic} has a wrong checksum`,
      );
    const isOwn = batch.producerId === REGISTRY_PRODUCER_ID;
    // A leader that has forgotten the producer stores a batch whose place another one has taken long ago.
    const isLate =
      isOwn &&
      (batch.producerEpoch - reading.head.producerEpoch || batch.baseSequence - reading.head.sequence) < 0;
    for (const { key, value, offset, timestamp } of batch.isControlBatch ? [] : [...batch.records()]) {
      if (key === null || offset < reading.head.offset) continue;
      const record = { key: key.toString(), value: value?.toString() ?? null };
      if (isLate) reading.store.overrule(record.key);
      else reading.store.apply(record, Number(timestamp), offset);
      if (!isLate && record.key === ID_MARK_KEY && record.value !== null) this.onMark?.(record.value);
    }
    const { producerEpoch, sequence } =
      isOwn && !isLate
        ? { producerEpoch: batch.producerEpoch, sequence: incrementSequence(batch.lastSequence, 1) }
        : reading.head;
    reading.head = { offset: batch.nextOffset, producerEpoch, sequence };
    reading.leaderEpoch = batch.partitionLeaderEpoch;
  }
}
