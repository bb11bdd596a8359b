import { ProduceRequest } from '../../../src/common/protocol/messages/00-produce.ts';
import { FetchRequest } from '../../../src/common/protocol/messages/01-fetch.ts';
import type { Input, Message } from '../../../src/common/protocol/schema.ts';
import { requestFrame } from '../wire/frames.ts';
import { batch } from '../wire/raw-batch.ts';

/** Produce and Fetch requests for one topic as bytes, and the least reading of their answers. */

const PRODUCE_VERSION = 7;
const FETCH_VERSION = 11;
const ACKS_ALL = -1;
/** The default of max.partition.fetch.bytes of Kafka's consumer. */
const PARTITION_FETCH_BYTES = 1_048_576;
/** Of a partition in a Fetch request: index, leader epoch, fetch offset, log start offset, byte limit. */
const FETCH_PARTITION_BYTES = 28;
/** Behind the last partition of a Fetch request: no forgotten topics, an empty rack. */
const FETCH_TAIL_BYTES = 6;
const BATCH_HEADER_BYTES = 61;

/** The request has no client id, so that its fields lie at fixed positions. */
function frame<Q extends Message>(request: Q, version: number, body: Input<Q>): Buffer {
  return requestFrame(request, version, body, 1, null);
}

/** A batch of plain records, all alike. */
export function plainBatch(recordBytes: number, count: number): Buffer {
  const value = 'x'.repeat(recordBytes);
  return batch({ records: Array.from({ length: count }, () => ({ value })) });
}

/** A request with acks=all and one batch for each partition. */
export function produceFrame(
  topic: string,
  partitionData: readonly { readonly index: number; readonly records: Buffer }[],
): Buffer {
  const topicData = [{ name: topic, partitionData: [...partitionData] }];
  return frame(ProduceRequest, PRODUCE_VERSION, { acks: ACKS_ALL, timeoutMs: 30_000, topicData });
}

/** The bytes of the batches in a request of {@link produceFrame}. */
export function batchBytesIn(request: Buffer): number {
  // Size, header, transactional id, acks, timeout and the count of topics stand before the topic's name.
  const countAt = 28 + request.readInt16BE(26);
  // Each batch has its partition's index and its size before it.
  return request.length - countAt - 4 - 8 * request.readInt32BE(countAt);
}

/** Throws if a partition of a Produce answer has an error code. */
export function checkProduced(answer: Buffer, start: number): void {
  const errorCode = produceErrorOf(answer, start);
  if (errorCode !== 0) throw new Error(`Produce was answered with error ${errorCode}`);
}

/** The error code of a partition of a Produce answer, or 0 if no partition has one. */
export function produceErrorOf(answer: Buffer, start: number): number {
  // Size, correlation id and the count of topics stand before the topic's name.
  const countAt = start + 14 + answer.readInt16BE(start + 12);
  for (let index = answer.readInt32BE(countAt) - 1; index >= 0; index--) {
    // A partition has 30 bytes: index, error code, base offset, append time, log start offset.
    const errorCode = answer.readInt16BE(countAt + 4 + index * 30 + 4);
    if (errorCode !== 0) return errorCode;
  }
  return 0;
}

/** The Fetch request of one consumer. Each answer moves its fetch offsets on, in place. */
export class MovingFetch {
  readonly request: Buffer;
  /** The whole batches in the last answer, and their bytes. */
  batches = 0;
  bytes = 0;
  private readonly partitions: readonly number[];

  /** With a `maxWaitMs` of 0 the end of the log gives an empty answer at once. */
  constructor(topic: string, partitions: readonly number[], maxWaitMs: number, isolationLevel = 0) {
    this.partitions = partitions;
    const wanted = partitions.map(partition => ({
      partition,
      fetchOffset: 0,
      partitionMaxBytes: PARTITION_FETCH_BYTES,
    }));
    this.request = frame(FetchRequest, FETCH_VERSION, {
      maxWaitMs,
      isolationLevel,
      minBytes: 1,
      maxBytes: 50 * PARTITION_FETCH_BYTES,
      sessionEpoch: -1,
      topics: [{ topic, partitions: wanted }],
      forgottenTopicsData: [],
    });
  }

  rewind(): void {
    for (const partition of this.partitions) this.moveTo(partition, 0);
  }

  /** Throws if the answer has an error code. */
  take(answer: Buffer, start: number): void {
    this.batches = 0;
    this.bytes = 0;
    checkFetched(answer.readInt16BE(start + 12));
    // Size, correlation id, throttle time, error code, session id and the count of topics stand before the name.
    let position = start + 24 + answer.readInt16BE(start + 22);
    let left = answer.readInt32BE(position);
    for (position += 4; left > 0; left--) {
      const partition = answer.readInt32BE(position);
      checkFetched(answer.readInt16BE(position + 4));
      // Three offsets, the aborted transactions and the preferred replica stand before the records.
      position += 34 + Math.max(0, answer.readInt32BE(position + 30)) * 16 + 4;
      const end = position + 4 + Math.max(0, answer.readInt32BE(position));
      this.takeBatches(partition, answer, position + 4, end);
      position = end;
    }
  }

  private takeBatches(partition: number, answer: Buffer, start: number, end: number): void {
    let last = -1;
    let position = start;
    while (position + BATCH_HEADER_BYTES <= end) {
      const next = position + 12 + answer.readInt32BE(position + 8);
      if (next > end) break;
      last = position;
      position = next;
      this.batches++;
    }
    this.bytes += position - start;
    // The lower six bytes of the base offset, and the last offset delta.
    if (last >= 0) this.moveTo(partition, answer.readUIntBE(last + 2, 6) + answer.readInt32BE(last + 23) + 1);
  }

  moveTo(partition: number, offset: number): void {
    this.request.writeUIntBE(offset, this.positionOf(partition), 6);
  }

  offsetOf(partition: number): number {
    return this.request.readUIntBE(this.positionOf(partition), 6);
  }

  /** Of the lower six bytes of a partition's fetch offset in the request. */
  private positionOf(partition: number): number {
    const fromEnd = (this.partitions.length - this.partitions.indexOf(partition)) * FETCH_PARTITION_BYTES;
    return this.request.length - FETCH_TAIL_BYTES - fromEnd + 10;
  }
}

function checkFetched(errorCode: number): void {
  if (errorCode !== 0) throw new Error(`Fetch was answered with error ${errorCode}`);
}
