import { ReplicaRemoteLog } from '../../../src/broker/tiered/read/replica-remote-log.ts';
import { MemoryLogger } from '../../../src/common/base/logger.ts';
import { batchesOf } from '../../../src/common/record/record-batch.ts';
import { RecordBatchBuilder } from '../../../src/common/record/record-batch-builder.ts';
import { sleep } from '../../../src/common/runtime/waits.ts';
import { RemoteReads } from '../../../src/broker/tiered/local/remote-reads.ts';
import { RemoteReader } from '../../../src/broker/tiered/read/remote-reader.ts';
import { SegmentState } from '../../../src/broker/tiered/remote-segment.ts';
import { brokerConfig } from '../config/broker-config.ts';
import { ManualRuntime } from '../runtime/manual-runtime.ts';
import { MemoryCatalog } from './memory-catalog.ts';
import { ORDERS, segmentOf } from './catalog-fixture.ts';
import { indexReads } from './index-fixture.ts';

export const KIB = 1024;
export const MIB = 1024 * KIB;
export const STORE_MS = 50;
const STEP_MS = 10;

export interface TopicShape {
  readonly partitions: number;
  readonly partitionBytes: number;
  /** The size of each batch is drawn from half of this up to all of it. */
  readonly batchBytes: number;
}

export interface ConsumerShape {
  readonly partitionMaxBytes?: number;
  readonly maxBytes?: number;
  /** The time between an answer and the next fetch. */
  readonly pauseMs?: number;
  /** The share of each partition that the consumer skips. */
  readonly from?: number;
  /** The consumer goes away when it has got so many bytes. */
  readonly leavesAfter?: number;
  /** As librdkafka, it moves one partition to the end in each fetch. A session moves all that have got records. */
  readonly hasNoSession?: boolean;
  /** It reads only so many partitions. */
  readonly partitions?: number;
}

/** The read path of a broker for one tiered topic, on a virtual clock. Its store counts the bytes that it sends. */
export class WideTopic {
  downloaded = 0;
  delivered = 0;
  cacheBytesMax = 0;
  /** The largest buffer of which an answer was a part. */
  heldBytesMax = 0;
  readonly runtime: ManualRuntime;
  readonly reader: RemoteReader;
  private readonly reads: RemoteReads;
  private readonly partitions;
  /** The records of each partition, with one offset for each batch, and the positions of the batches and of the end. */
  private readonly records: Buffer;
  private readonly positions = [0];
  private readonly waiting: (() => void)[] = [];

  constructor({ partitions, partitionBytes, batchBytes }: TopicShape) {
    const runtime = (this.runtime = new ManualRuntime({ seed: Number(process.env['SEED'] ?? 7) }));
    const batches: Buffer[] = [];
    while (this.positions.at(-1)! < partitionBytes) {
      const baseOffset = batches.length;
      const value = Buffer.alloc(batchBytes - runtime.random.below(batchBytes / 2), baseOffset);
      const builder = new RecordBatchBuilder({ baseOffset, partitionLeaderEpoch: 0 });
      batches.push(builder.append({ timestamp: 0, key: null, value }).build());
      this.positions.push(this.positions.at(-1)! + batches.at(-1)!.length);
    }
    this.records = Buffer.concat(batches);
    const config = brokerConfig('');
    const store = { open: async () => this.openSegment() } as never;
    this.reader = new RemoteReader(runtime, new MemoryLogger(), { store, config: () => config });
    this.reads = new RemoteReads(runtime);
    const source = { clock: runtime.clock, store, catalog: new MemoryCatalog(), onWanted: () => {} };
    const epochs = [{ epoch: 0, startOffset: 0 }];
    const segment = {
      startOffset: 0,
      endOffset: batches.length - 1,
      sizeInBytes: this.records.length,
      epochs,
    };
    this.partitions = Array.from({ length: partitions }, (_, partition) => {
      const state = SegmentState.COPY_FINISHED;
      source.catalog.addFinished(segmentOf({ ...ORDERS, partition }, partition, { ...segment, state }));
      const log = {
        topicId: ORDERS.topicId,
        topicPartition: { topic: ORDERS.topic, partition },
        epochEntries: epochs,
        life: 0,
        logStartOffset: 0,
        localLogStartOffset: batches.length,
        logEndOffset: batches.length,
        readers: {
          listener: {
            onReadable: () => {
              for (const wake of this.waiting.splice(0)) wake();
            },
          },
        },
      };
      return { log, remote: new ReplicaRemoteLog(log as never, source, this.reader, () => false) };
    });
  }

  /** Runs the consumers at once, and then lets all downloads end. Returns the time that each has taken, in ms. */
  async run(...consumers: ConsumerShape[]): Promise<number[]> {
    let isOver = false;
    const all = Promise.all(consumers.map((each, slot) => this.consume(each, `connection ${slot}`)));
    const end = (): boolean => (isOver = true);
    all.then(end, end);
    while (!isOver) await this.step();
    for (let ms = 0; ms < 4 * STORE_MS; ms += STEP_MS) await this.step();
    return all;
  }

  private async step(): Promise<void> {
    this.runtime.advance(STEP_MS);
    await new Promise(setImmediate);
    this.cacheBytesMax = Math.max(this.cacheBytesMax, this.reader.stats.cacheBytes);
  }

  private openSegment() {
    const { timers, random } = this.runtime;
    const send = (bytes: number): Promise<void> => {
      this.downloaded += bytes;
      return sleep(timers, STORE_MS - random.below(2 * STEP_MS));
    };
    return {
      read: async (target: Buffer, position: number) => {
        await send(target.length);
        this.records.copy(target, 0, position);
      },
      ...indexReads(() => {
        const index = Buffer.alloc(8 * (this.positions.length - 2));
        for (const [slot, position] of this.positions.slice(1, -1).entries()) {
          index.writeInt32BE(slot + 1, 8 * slot);
          index.writeInt32BE(position, 8 * slot + 4);
        }
        return index;
      }, send),
    };
  }

  /** Reads as `FetchReader` does for a consumer. Throws if an answer has other bytes than the partition. */
  private async consume(shape: ConsumerShape, connectionId: string): Promise<number> {
    const {
      partitionMaxBytes = MIB,
      maxBytes = 50 * MIB,
      pauseMs = 0,
      from = 0,
      leavesAfter = Infinity,
    } = shape;
    const maxOffset = this.positions.length - 1;
    const startedMs = this.runtime.nowMs;
    let order = this.partitions
      .slice(0, shape.partitions)
      .map(each => ({ ...each, startOffset: Math.floor(from * maxOffset) }));
    for (let got = 0; order.length > 0 && got < leavesAfter;) {
      const served = new Set<object>();
      let left = maxBytes;
      for (const each of order) {
        if (left <= 0) break;
        const { log, remote, startOffset } = each;
        const limits = { maxBytes: Math.min(partitionMaxBytes, left), minOneMessage: served.size === 0 };
        const request = { startOffset, maxOffset, onlyCommitted: false, ...limits };
        const data = this.reads.read(log as never, remote, request, connectionId);
        for (const slice of 'slices' in data ? data.slices : []) {
          const bytes = slice.load() as Buffer;
          this.heldBytesMax = Math.max(this.heldBytesMax, bytes.buffer.byteLength);
          const position = this.positions[each.startOffset]!;
          if (!bytes.equals(this.records.subarray(position, position + bytes.length)))
            throw new Error(`wrong records at offset ${each.startOffset}`);
          each.startOffset += [...batchesOf(bytes)].length;
          left -= bytes.length;
          served.add(each);
          slice.release();
        }
      }
      if (served.size === 0) {
        await new Promise<void>(wake => this.waiting.push(wake));
        continue;
      }
      got += maxBytes - left;
      this.delivered += maxBytes - left;
      const last = shape.hasNoSession ? new Set<object>(order.slice(0, 1)) : served;
      order = [...order.filter(each => !last.has(each)), ...order.filter(each => last.has(each))];
      order = order.filter(({ startOffset }) => startOffset < maxOffset);
      if (pauseMs > 0) await sleep(this.runtime.timers, pauseMs);
    }
    return this.runtime.nowMs - startedMs;
  }
}
