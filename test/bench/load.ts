import { setTimeout as sleep } from 'node:timers/promises';
import { percentiles } from './bench-case.ts';
import { Channel, type Endpoint } from '../support/load/channel.ts';
import { batchBytesIn, checkProduced, MovingFetch, produceFrame } from '../support/load/prebuilt-requests.ts';

export interface LoadResult {
  readonly seconds: number;
  readonly requests: number;
  /** Bytes of Produce requests that were acknowledged, or of record batches that were fetched. */
  readonly bytes: number;
  readonly p99Ms: number;
  /** The part of a core that the process of the load has used. */
  readonly generatorShare: number;
}

/** One connection of producers. It takes turns among its requests. */
export interface Sender extends Endpoint {
  readonly requests: readonly Buffer[];
}

/** One connection of consumers. */
export interface Reader extends Endpoint {
  readonly topic: string;
  readonly partitions: readonly number[];
  /** Where it begins in each partition. Default 0. */
  readonly offset?: number;
}

/** One request for each batch. A request has a batch for each of the partitions. */
export function produceRequests(
  topic: string,
  partitions: readonly number[],
  batches: readonly Buffer[],
): Buffer[] {
  return batches.map((_, turn) =>
    produceFrame(
      topic,
      partitions.map((index, place) => ({ index, records: batches[(turn + place) % batches.length]! })),
    ),
  );
}

/**
 * A closed loop of prebuilt requests: each answer causes the next request. It reads only error codes and offsets, so it
 * leaves nearly all CPU time to the broker. The first error ends the load, and `run` throws it.
 */
export class Load {
  /** The bytes of all batches that were acknowledged since the load began. */
  acknowledgedBytes = 0;
  private readonly channels: Channel[] = [];
  private readonly ended = new AbortController();
  private failure: unknown;
  private inFlight = 0;
  private bytes = 0;
  private bytesMax = Number.POSITIVE_INFINITY;
  private latencies: number[] = [];

  /** Keeps `window` Produce requests in flight on each connection. */
  static produce(senders: readonly Sender[], window: number): Load {
    const load = new Load();
    for (const sender of senders) {
      const send = load.producer(sender);
      for (let i = 0; i < window; i++) send();
    }
    return load;
  }

  /** At the end of its partitions a reader starts again at offset 0, or the load ends. */
  static fetch(readers: readonly Reader[], atEnd: 'rewind' | 'end'): Load {
    const load = new Load();
    for (const reader of readers) {
      load.consumer(reader, fetch => {
        if (fetch.bytes > 0) return;
        if (atEnd === 'rewind') fetch.rewind();
        else load.ended.abort();
      });
    }
    return load;
  }

  /** Counts the answers of the next `seconds`, or until the load ends or has moved `bytesMax`. The load goes on. */
  async run(seconds: number, bytesMax = Number.POSITIVE_INFINITY): Promise<LoadResult> {
    this.latencies = [];
    this.bytes = 0;
    this.bytesMax = bytesMax;
    const startedAt = performance.now();
    const cpuBefore = process.cpuUsage();
    await sleep(seconds * 1000, undefined, { signal: this.ended.signal }).catch(() => {});
    const tookSeconds = (performance.now() - startedAt) / 1000;
    const { user, system } = process.cpuUsage(cpuBefore);
    const generatorShare = (user + system) / 1e6 / tookSeconds;
    if (this.failure !== undefined) throw this.failure;
    const { bytes, latencies } = this;
    const [p99Ms] = percentiles(latencies, [0.99]);
    return { seconds: tookSeconds, requests: latencies.length, bytes, p99Ms, generatorShare };
  }

  /** Waits for the answers in flight and closes the connections. */
  async stop(): Promise<void> {
    this.ended.abort();
    while (this.inFlight > 0 && this.failure === undefined) await sleep(2);
    for (const channel of this.channels) channel.end();
    if (this.failure !== undefined) throw this.failure;
  }

  /** Returns the function that sends the next request. */
  private producer({ requests, ...endpoint }: Sender): () => void {
    let sent = 0;
    let answered = 0;
    const batchBytes = requests.map(batchBytesIn);
    const send = this.connect(endpoint, (answer, start, tookMs) => {
      checkProduced(answer, start);
      const turn = answered++ % requests.length;
      this.acknowledgedBytes += batchBytes[turn]!;
      this.count(requests[turn]!.length, tookMs);
      sendNext();
    });
    const sendNext = (): void => send(requests[sent++ % requests.length]!);
    return sendNext;
  }

  private consumer(reader: Reader, onAnswer: (fetch: MovingFetch) => void): void {
    const fetch = new MovingFetch(reader.topic, reader.partitions, 0);
    for (const partition of reader.partitions) fetch.moveTo(partition, reader.offset ?? 0);
    const send = this.connect(reader, (answer, start, tookMs) => {
      fetch.take(answer, start);
      this.count(fetch.bytes, tookMs);
      onAnswer(fetch);
      send(fetch.request);
    });
    send(fetch.request);
  }

  private count(bytes: number, tookMs: number): void {
    this.latencies.push(tookMs);
    this.bytes += bytes;
    if (this.bytes >= this.bytesMax) this.ended.abort();
  }

  private connect(
    endpoint: Endpoint,
    onAnswer: (answer: Buffer, start: number, tookMs: number) => void,
  ): (request: Buffer) => void {
    const sentAt: number[] = [];
    const { signal } = this.ended;
    const channel = new Channel(endpoint, {
      onAnswer: (answer, start) => {
        this.inFlight--;
        onAnswer(answer, start, performance.now() - sentAt.shift()!);
      },
      onFailure: error => {
        this.failure ??= error;
        this.ended.abort();
      },
    });
    this.channels.push(channel);
    return request => {
      if (signal.aborted) return;
      this.inFlight++;
      sentAt.push(performance.now());
      channel.write(request);
    };
  }
}
