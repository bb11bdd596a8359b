import { describe, expect, test } from 'vitest';
import { writeInt64 } from '../../../../../src/common/base/int64.ts';
import { MemoryLogger } from '../../../../../src/common/base/logger.ts';
import { formatEpochs } from '../../../../../src/broker/log/state/leader-epoch-file-cache.ts';
import { ProducerSnapshotFile } from '../../../../../src/broker/log/producers/producer-snapshot-file.ts';
import { ProducerStateEntry } from '../../../../../src/broker/log/producers/producer-state-entry.ts';
import { Errors } from '../../../../../src/common/protocol/errors.ts';
import { batchesOf } from '../../../../../src/common/record/record-batch.ts';
import { RecordBatchBuilder } from '../../../../../src/common/record/record-batch-builder.ts';
import { CHUNK_BYTES } from '../../../../../src/broker/tiered/read/range-cache.ts';
import { RemoteReader } from '../../../../../src/broker/tiered/read/remote-reader.ts';
import { ReplicaRemoteLog } from '../../../../../src/broker/tiered/read/replica-remote-log.ts';
import { type RemoteSegment, SegmentState } from '../../../../../src/broker/tiered/remote-segment.ts';
import { StoreError } from '../../../../../src/broker/tiered/store/object-store.ts';
import { brokerConfig } from '../../../../support/config/broker-config.ts';
import { ManualRuntime } from '../../../../support/runtime/manual-runtime.ts';
import { MemoryCatalog } from '../../../../support/tier/memory-catalog.ts';
import { finished } from '../../healing/corruption/corruption-fixture.ts';
import { ORDERS, segmentOf } from '../../../../support/tier/catalog-fixture.ts';
import { indexReads } from '../../../../support/tier/index-fixture.ts';

const EPOCHS = [{ epoch: 3, startOffset: 0 }];

/** Two records from `baseOffset` on. The timestamp of a record is ten times its offset. */
function batch(baseOffset: number, valueBytes = 10, more = {}): Buffer {
  const builder = new RecordBatchBuilder({ baseOffset, partitionLeaderEpoch: 3, ...more });
  for (const offset of [baseOffset, baseOffset + 1])
    builder.append({ timestamp: offset * 10, key: null, value: Buffer.alloc(valueBytes, offset) });
  return builder.build();
}

function batches(from: number, to: number, valueBytes?: number): Buffer[] {
  return Array.from({ length: (to - from) / 2 }, (_, slot) => batch(from + 2 * slot, valueBytes));
}

/** An index of aborted transactions, each as producer id, first offset, offset of the marker, last stable offset. */
function abortedIndex(...entries: number[][]): Buffer {
  const index = Buffer.alloc(34 * entries.length);
  for (const [slot, fields] of entries.entries())
    for (const [field, value] of fields.entries()) writeInt64(index, slot * 34 + 2 + field * 8, value);
  return index;
}

function setUp(configLines = '') {
  const runtime = new ManualRuntime();
  const logger = new MemoryLogger();
  const catalog = new MemoryCatalog();
  const stored = new Map();
  const store = {
    requests: [] as string[],
    bytes: 0,
    indexBytes: 0,
    opens: 0,
    before: undefined as (() => unknown) | undefined,
  };
  const request = async (what: string) => {
    store.requests.push(what);
    await store.before?.();
  };
  const open = async ({ id, startOffset }: RemoteSegment) => ({
    name: `store/${startOffset}.log`,
    read: async (target: Buffer, position: number) => {
      store.bytes += target.length;
      await request(`${startOffset}@${Math.floor(position / CHUNK_BYTES)}`);
      stored.get(id).log.copy(target, 0, position, position + target.length);
    },
    ...indexReads(
      kind => stored.get(id)[kind],
      (bytes, kind) => {
        store.indexBytes += bytes;
        return request(`${startOffset} ${kind}`);
      },
    ),
  });
  const config = brokerConfig(configLines);
  const counted = (segment: RemoteSegment) => {
    store.opens++;
    return open(segment);
  };
  const reader = new RemoteReader(runtime, logger, {
    store: { open: counted } as never,
    config: () => config,
  });
  const log = {
    topicId: ORDERS.topicId,
    topicPartition: { topic: ORDERS.topic, partition: ORDERS.partition },
    epochEntries: EPOCHS,
    logStartOffset: 0,
    localLogStartOffset: 0,
    logEndOffset: 1_000,
    unreadable: { maxBytes: 2 ** 20 },
    localAborted: [] as object[],
    queries: { collectAbortedTxns: async () => log.localAborted },
  };
  const source = { clock: runtime.clock, store: {} as never, catalog, onWanted: () => {} };
  const remote = new ReplicaRemoteLog(log as never, source, reader, () => false);

  /** Stores a segment with an index entry for each batch but the first. */
  function add(startOffset: number, endOffset: number, parts: Buffer[], transactions?: Buffer) {
    const bytes = Buffer.concat(parts);
    const indexed = [...batchesOf(bytes)].slice(1);
    const [offsets, times] = [Buffer.alloc(indexed.length * 8), Buffer.alloc(indexed.length * 12)];
    for (const [slot, { lastOffset, position, maxTimestamp }] of indexed.entries()) {
      offsets.writeInt32BE(Number(lastOffset) - startOffset, slot * 8);
      offsets.writeInt32BE(position, slot * 8 + 4);
      writeInt64(times, slot * 12, maxTimestamp);
      times.writeInt32BE(Number(lastOffset) - startOffset, slot * 12 + 8);
    }
    const segment = segmentOf(ORDERS, stored.size, {
      startOffset,
      endOffset,
      state: SegmentState.COPY_FINISHED,
      sizeInBytes: bytes.length,
      maxTimestamp: [...batchesOf(bytes)].reduce((max, each) => Math.max(max, Number(each.maxTimestamp)), 0),
      epochs: [{ epoch: 3, startOffset }],
      isTxnIndexEmpty: transactions === undefined,
    });
    const objects = { log: bytes, offsets, times, transactions, leaderEpochs: formatEpochs(EPOCHS) };
    stored.set(segment.id, objects);
    catalog.addFinished(segment);
    log.localLogStartOffset = Math.max(log.localLogStartOffset, endOffset + 1);
    return objects;
  }

  async function read(startOffset: number, more = {}) {
    const limits = { maxOffset: 1_000, maxBytes: CHUNK_BYTES, minOneMessage: true, onlyCommitted: false };
    const data = await remote.read({ startOffset, ...limits, aheadBytesMax: 16 * CHUNK_BYTES, ...more });
    const bytes = Buffer.concat(data?.slices.map(slice => slice.load() as Buffer) ?? []);
    for (const slice of data?.slices ?? []) slice.release();
    const found = [...batchesOf(bytes)];
    const nextOffset = found.at(-1)?.nextOffset as number | undefined;
    return { data, bytes, nextOffset, bases: found.map(each => each.baseOffset) };
  }

  /** Reads as a consumer does, up to the local start or the first error. */
  async function readAll(from = 0, more = {}) {
    const parts: Buffer[] = [];
    try {
      for (let next: number | undefined = from; next !== undefined && next < log.localLogStartOffset;) {
        const { bytes, nextOffset } = await read(next, more);
        parts.push(bytes);
        next = nextOffset;
      }
      return { bytes: Buffer.concat(parts), error: undefined };
    } catch (error) {
      return { bytes: Buffer.concat(parts), error };
    }
  }

  return { runtime, logger, catalog, store, reader, log, remote, add, read, readAll };
}

describe('a read from the tier', () => {
  test('returns whole batches from the one with the offset, within its limits', async () => {
    const { add, read } = setUp();
    add(0, 19, batches(0, 20));
    const size = batch(0).length;
    for (let offset = 0; offset < 20; offset++)
      expect((await read(offset)).bases[0]).toBe(offset - (offset % 2));
    expect((await read(5, { maxBytes: 2 * size + 9 })).bases).toEqual([4, 6]);
    expect((await read(5, { maxOffset: 9 })).bases).toEqual([4, 6]);
    expect((await read(5, { maxBytes: 1 })).bases).toEqual([4]);
    expect((await read(5, { maxBytes: 1, minOneMessage: false })).bases).toEqual([]);
  });

  test('gives each batch once across chunks and overlapping segments, and downloads each byte once', async () => {
    const { add, readAll, store } = setUp();
    const all = [...batches(0, 30, 100_000), batch(30, 1_200_000), ...batches(32, 50, 60_000)];
    const stored = [add(0, 19, all.slice(0, 10)), add(14, 39, all.slice(7, 20)), add(40, 49, all.slice(20))];
    expect((await readAll(0, { maxBytes: 300_000 })).bytes.equals(Buffer.concat(all))).toBe(true);
    // Of the three batches that the second segment repeats, only the last is read: it vouches for the next one.
    const skipped = 2 * all[7]!.length;
    expect(store.bytes).toBe(stored.reduce((sum, { log }) => sum + log.length, -skipped));
  });

  test('prefetches for a reader that reads in order, also in the next segment, and frees it when idle', async () => {
    const { add, read, store, reader, runtime } = setUp();
    add(0, 9, batches(0, 10, 150_000));
    add(10, 19, batches(10, 20, 150_000));
    await read(0, { maxBytes: 1 });
    expect(store.requests).toEqual(['0@0']);
    await read(2, { maxBytes: 1 });
    await read(4, { maxBytes: 1 });
    await runtime.settle();
    expect(store.requests).toEqual(['0@0', '0@1', '10@0', '10@1']);
    await runtime.pass(40_000);
    expect(reader.stats.cacheBytes).toBe(0);
  });

  test('passes holes and empty segments of a topic that was compacted', async () => {
    const { add, read } = setUp();
    add(0, 9, [batch(0), batch(4)]);
    add(10, 19, []);
    add(20, 29, [batch(24)]);
    expect([(await read(2)).bases, (await read(6)).bases]).toEqual([[4], [24]]);
    expect((await read(26)).data).toBeUndefined();
  });

  test('names offsets that no segment has, and does not skip them', async () => {
    const { add, read, logger } = setUp();
    add(0, 3, batches(0, 4));
    add(10, 13, batches(10, 14));
    await expect(read(4)).rejects.toMatchObject({ code: Errors.KAFKA_STORAGE_ERROR });
    expect(logger.entries[0]!.fields?.['reason']).toMatch(/offsets 4 to 9.*continue at offset 10/);
    expect((await read(10)).bases).toEqual([10, 12]);
  });

  test('serves committed records before a gap, but no transaction whose marker may be in it', async () => {
    const { add, read } = setUp();
    const inTransaction = (producerId: number) => ({
      producerId,
      producerEpoch: 0,
      baseSequence: 0,
      isTransactional: true,
    });
    const objects = add(0, 3, [batch(0, 10, inTransaction(1)), batch(2, 10, inTransaction(2))]);
    add(10, 13, batches(10, 14));
    const producers = [new ProducerStateEntry(1, 0), new ProducerStateEntry(2, 0, -1, -1, 2)];
    Object.assign(objects, { producerSnapshot: ProducerSnapshotFile.format(producers, producers.length) });
    expect((await read(0, { onlyCommitted: true, maxBytes: 1 })).bases).toEqual([0]);
    await expect(read(2, { onlyCommitted: true })).rejects.toMatchObject({
      code: Errors.KAFKA_STORAGE_ERROR,
    });
  });

  test('is refused while the catalog is not loaded, and nothing counts as copied', async () => {
    const { add, read, catalog, remote } = setUp();
    add(0, 3, batches(0, 4));
    expect([remote.isCopied(0, 4), remote.isCopied(0, 5)]).toEqual([true, false]);
    catalog.isLoaded = false;
    expect(remote.isCopied(0, 4)).toBe(false);
    await expect(read(0)).rejects.toMatchObject({ code: Errors.REPLICA_NOT_AVAILABLE });
  });

  test('logs an absent store once, and works again when it is back', async () => {
    const { add, read, store, logger, reader } = setUp();
    add(0, 3, batches(0, 4));
    store.before = () => Promise.reject(new StoreError('unavailable', 'no answer'));
    for (let attempt = 0; attempt < 5; attempt++) await expect(read(0)).rejects.toThrow('no answer');
    expect([logger.entries.length, reader.stats.errors, reader.stats.lastError]).toEqual([1, 5, 'no answer']);
    store.before = undefined;
    expect((await read(0)).bases).toEqual([0, 2]);
    expect(reader.stats.lastError).toBeUndefined();
  });

  test('is not allowed above the quota, until the rate has come down', async () => {
    const { add, read, remote, runtime } = setUp('remote.log.manager.fetch.max.bytes.per.second=1000');
    add(0, 3, batches(0, 4, 1_000));
    await read(0);
    expect(remote.mayRead).toBe(false);
    await runtime.pass(5_000);
    expect(remote.mayRead).toBe(true);
  });
});

describe('a corrupt object', () => {
  test('is never served, whichever byte is corrupt, and is named', async () => {
    const whole = Buffer.concat(batches(0, 6, 1));
    const isLeaderEpoch = (at: number): boolean => at % (whole.length / 3) === 15;
    for (let at = 0; at < whole.length; at++) {
      for (const [bit, from] of [
        [1, 0],
        [4, 4],
        [0x80, 2],
      ] as const) {
        // A lower leader epoch is what a log without its epoch file legitimately has.
        if (bit === 1 && isLeaderEpoch(at)) continue;
        const { add, readAll } = setUp();
        add(0, 5, batches(0, 6, 1)).log[at]! ^= bit;
        const { bytes, error } = await readAll(from);
        const good = whole.subarray((from / 2) * (whole.length / 3));
        expect(bytes, `byte ${at}`).toEqual(good.subarray(0, bytes.length));
        if (bytes.length < good.length)
          expect(String(error), `byte ${at}`).toMatch(/store\/0.log.* is corrupt/);
      }
    }
  });

  test('is downloaded again, so that a good copy helps at once', async () => {
    const { add, readAll } = setUp();
    const { log } = add(0, 5, batches(0, 6));
    log[100]! ^= 1;
    expect((await readAll()).error).toBeDefined();
    log[100]! ^= 1;
    expect(await readAll()).toEqual({ bytes: log, error: undefined });
  });

  test('is opened anew after a failed download, since its manifest may have been wrong', async () => {
    const { add, readAll, store } = setUp();
    const { log } = add(0, 5, batches(0, 6));
    store.before = () => Promise.reject(new StoreError('corrupt', 'its checksum is wrong'));
    expect((await readAll()).error).toBeDefined();
    store.before = undefined;
    expect([await readAll(), store.opens]).toEqual([{ bytes: log, error: undefined }, 2]);
  });

  test('gives no wrong record if it is an offset index, even one that is evicted during the read', async () => {
    const { add, read, reader, store } = setUp('remote.log.index.file.cache.total.size.bytes=1');
    const { offsets } = add(0, 11, batches(0, 12));
    store.before = () => reader.forget({ id: '' });
    for (let at = 0; at < offsets.length; at++) {
      for (const bit of [1, 2, 0x40]) {
        offsets[at]! ^= bit;
        for (const from of [4, 9]) expect((await read(from)).bases[0]).toBe(from - (from % 2));
        offsets[at]! ^= bit;
      }
    }
  });
});

describe('aborted transactions', () => {
  const transactional = (offset: number) =>
    batch(offset, 10, { producerId: 7, producerEpoch: 0, baseSequence: 0, isTransactional: true });

  test('come from later remote segments and from the local ones', async () => {
    const { add, read, log } = setUp();
    add(0, 3, [transactional(0), transactional(2)]);
    add(4, 7, batches(4, 8), abortedIndex([7, 0, 5, 2]));
    add(4, 9, batches(4, 10), abortedIndex([7, 0, 5, 2], [9, 6, 9, 2]));
    add(8, 11, batches(8, 12), abortedIndex([9, 6, 9, 2]));
    log.localAborted = [{ producerId: 8, firstOffset: 2 }];
    expect((await read(0, { onlyCommitted: true })).data!.abortedTransactions).toEqual([
      { producerId: 7, firstOffset: 0 },
      { producerId: 8, firstOffset: 2 },
    ]);
  });

  test('are not guessed if a later segment is missing, or its index is corrupt', async () => {
    const { add, read } = setUp();
    add(0, 3, [transactional(0), transactional(2)]);
    add(8, 11, batches(8, 12));
    await expect(read(0, { onlyCommitted: true })).rejects.toThrow('offsets 4 to 7');
    add(4, 7, batches(4, 8), abortedIndex([7, 0, 5, 4]).subarray(1));
    await expect(read(0, { onlyCommitted: true })).rejects.toThrow('index of transactions');
    expect((await read(0)).bases).toEqual([0, 2]);
  });
});

describe('indexes of many pages', () => {
  const BATCHES = 8_000;
  const producer = { producerId: 7, producerEpoch: 0, baseSequence: 0, isTransactional: true };
  const parts = Array.from({ length: BATCHES }, (_, slot) => batch(2 * slot, 1, producer));
  const aborts = parts.map((_, slot) => [slot, 2 * slot, 2 * slot + 1, 2 * slot + 2]);

  /** The cache is smaller than the index of transactions. */
  function setUpLarge() {
    const { add, read, log, runtime, remote, store } = setUp(
      'remote.log.index.file.cache.total.size.bytes=200000',
    );
    log.logEndOffset = 2 * BATCHES;
    const objects = add(0, 2 * BATCHES - 1, parts, abortedIndex(...aborts));
    const limits = {
      maxOffset: 2 * BATCHES,
      maxBytes: 2 * parts[0]!.length,
      onlyCommitted: true,
      aheadBytesMax: 0,
    };
    const readTwo = (slot: number) => finished(runtime, read(2 * slot, limits));
    const offsetAt = async (time: number) =>
      (await finished(runtime, remote.offsetByTimestamp(time)))?.offset;
    return { objects, store, readTwo, offsetAt };
  }

  test('are downloaded whole once, and then by the page, also at the ends of pages', async () => {
    const { store, readTwo, offsetAt } = setUpLarge();
    await Promise.all([readTwo(1), offsetAt(100)]);
    for (const slot of [0, 1022, 1023, 1024, 1025, 1026, 7998, 4095, 7168]) {
      store.indexBytes = 0;
      const { bases, data } = await readTwo(slot);
      expect(bases).toEqual([2 * slot, 2 * slot + 2]);
      expect(data!.abortedTransactions!.map(each => each.producerId)).toEqual([slot, slot + 1]);
      expect(await offsetAt(20 * slot + 5)).toBe(2 * slot + 1);
      expect(store.indexBytes).toBeLessThan(100_000);
    }
  });

  test('give no wrong answer from a page that is corrupt after the index was verified', async () => {
    const { objects, readTwo } = setUpLarge();
    await readTwo(1);
    // The last byte of a producer id, which only a checksum can judge.
    objects.transactions![5_000 * 34 + 9]! ^= 1;
    await expect(readTwo(5_000)).rejects.toThrow('index of transactions');
  });

  test('are refused if the order breaks between two pages', async () => {
    const { objects, offsetAt } = setUpLarge();
    writeInt64(objects.times, 1024 * 12, 1);
    await expect(offsetAt(100)).rejects.toThrow('index of times');
  });
});

test('a look-up by time finds the first record from the log start on, and the latest one', async () => {
  const { add, remote, log } = setUp();
  add(0, 9, batches(0, 10));
  add(6, 19, batches(6, 20));
  log.logStartOffset = 3;
  for (let target = 0; target <= 190; target += 5) {
    const offset = Math.max(3, Math.ceil(target / 10));
    expect(await remote.offsetByTimestamp(target)).toEqual({
      timestamp: offset * 10,
      offset,
      leaderEpoch: 3,
    });
  }
  expect(await remote.offsetByTimestamp(191)).toBeUndefined();
  expect([
    (await remote.offsetOfMaxTimestamp(190, 20))?.offset,
    await remote.offsetOfMaxTimestamp(191, 20),
  ]).toEqual([19, undefined]);
});

test('the greatest timestamp is that of a record from the log start up to the bound', async () => {
  const { add, remote, log, runtime } = setUp();
  const greatest = (atLeast: number, below: number) =>
    finished(runtime, remote.offsetOfMaxTimestamp(atLeast, below));
  const times = [900, 100, 800, 300, 200, 950, 400, 700, 700, 600, 100, 500];
  for (const start of [0, 6]) {
    const parts = [0, 2, 4].map(at => {
      const builder = new RecordBatchBuilder({ baseOffset: start + at, partitionLeaderEpoch: 3 });
      for (const timestamp of times.slice(start + at, start + at + 2))
        builder.append({ timestamp, key: null, value: null });
      return builder.build();
    });
    add(start, start + 5, parts).times = Buffer.alloc(0);
  }
  for (log.logStartOffset = 0; log.logStartOffset < times.length; log.logStartOffset++) {
    for (const below of [4, 8, 12]) {
      const visible = times.slice(log.logStartOffset, below);
      const offset =
        visible.length === 0 ? undefined : times.indexOf(Math.max(...visible), log.logStartOffset);
      expect((await greatest(0, below))?.offset).toBe(offset);
    }
  }
  log.logStartOffset = 6;
  expect(await greatest(701, 12)).toBeUndefined();
  log.logStartOffset = 9;
  expect(await greatest(601, 12)).toBeUndefined();
});

test('a follower gets the state after the segment that ends first, and only of the epoch that it asks for', async () => {
  const { add, remote } = setUp();
  add(0, 19, batches(0, 20));
  add(4, 9, batches(4, 10));
  expect(await remote.stateAfter(7, 3)).toEqual({
    nextOffset: 10,
    epochs: EPOCHS,
    producerSnapshot: undefined,
  });
  await expect(remote.stateAfter(7, 2)).rejects.toThrow('no remote segment has offset 7 in leader epoch 2');
});
