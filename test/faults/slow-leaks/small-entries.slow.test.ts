import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import { describe, expect, onTestFinished, test } from 'vitest';
import { IndexMemory } from '../../../src/broker/log/segment/index-memory.ts';
import type { LogSegment } from '../../../src/broker/log/segment/log-segment.ts';
import { TailCache } from '../../../src/broker/log/segment/tail-cache.ts';
import { ResponseSender } from '../../../src/broker/server/network/response-sender.ts';
import { CompressedLogReader } from '../../../src/broker/tiered/layout/compressed-log.ts';
import { RangeCache } from '../../../src/broker/tiered/read/range-cache.ts';
import type { RemoteSegment } from '../../../src/broker/tiered/remote-segment.ts';
import type { ObjectStore } from '../../../src/broker/tiered/store/object-store.ts';
import { compress } from '../../../src/common/compression/codecs.ts';
import { CompressionType } from '../../../src/common/compression/compression-type.ts';
import { NodeSocket } from '../../../src/common/runtime/node/network/node-socket.ts';
import { MemoryBudget } from '../../../src/common/runtime/memory-budget.ts';
import { ManualRuntime } from '../../support/runtime/manual-runtime.ts';
import { KNOWS_MALLOC, usedMemory } from '../../support/memory/used-memory.ts';

const ENTRIES = 10_000;
/** A batch with one empty record. */
const BATCH_BYTES = 72;
const UNLIMITED = 1e9;
/** The sizes of objects differ a little between versions of Node. */
const KEPT_TO_COUNTED_MAX = 1.35;

/** Adds many entries, and compares the memory that they keep with the bytes that their budget has counted. */
async function expectCounted(
  add: (index: number) => unknown,
  countedBytes: () => number,
  entries = ENTRIES,
): Promise<void> {
  // The first entries also compile code and load codecs.
  for (let index = 0; index < entries / 10; index++) await add(entries + index);
  const [before, countedBefore] = [await usedMemory(), countedBytes()];
  for (let index = 0; index < entries; index++) await add(index);
  const after = await usedMemory();
  const kept = (after.heapBytes + after.mallocBytes - before.heapBytes - before.mallocBytes) / entries;
  const counted = (countedBytes() - countedBefore) / entries;
  expect(kept / counted, `an entry keeps ${kept} bytes, and counts as ${counted}`).toBeLessThan(
    KEPT_TO_COUNTED_MAX,
  );
}

describe.runIf(KNOWS_MALLOC)('a budget counts the memory that its smallest entries keep', () => {
  test.each([1, 5])('the tail cache, with %i batches in a frame', async batches => {
    const cache = new TailCache(UNLIMITED, UNLIMITED);
    const [log, segment] = [cache.forLog(), {} as LogSegment];
    let offset = 0;
    const add = (): void => {
      const frame = Buffer.allocUnsafeSlow(batches * BATCH_BYTES);
      for (let at = 0; at < frame.length; at += BATCH_BYTES, offset++)
        log.add(offset, offset + 1, segment, 0, frame.subarray(at, at + BATCH_BYTES));
    };
    await expectCounted(add, () => cache.bytes);
  });

  test('the only pages of small indexes', async () => {
    const memory = new IndexMemory(UNLIMITED);
    const add = (): void => {
      // An index makes its map for its first page.
      const pages = new Map<number, object>();
      const bytes = Buffer.allocUnsafeSlow(8);
      const page = { first: 0, end: 1, bytes, usedLately: false, evict: () => pages.delete(0) };
      pages.set(0, page);
      memory.add(page);
    };
    await expectCounted(add, () => memory.bytes);
  });

  test('the downloaded records of the tier', async () => {
    const cache = new RangeCache(new ManualRuntime(), async () => {});
    const add = async (index: number): Promise<void> => {
      const segment = {
        id: Buffer.from(`${index}`.padStart(16)).toString('base64url'),
        sizeInBytes: BATCH_BYTES,
      } as RemoteSegment;
      (await cache.read(segment, 0, BATCH_BYTES)).release();
    };
    await expectCounted(add, () => cache.bytes);
  });

  test('the decompressed chunks of the tier', async () => {
    const packed = compress(CompressionType.ZSTD, Buffer.alloc(BATCH_BYTES));
    const readRange: ObjectStore['readRange'] = async (_key, _position, target) => target.set(packed);
    const reader = new CompressedLogReader({ readRange } as ObjectStore);
    const log = {
      sizeInBytes: BATCH_BYTES,
      chunkBytes: BATCH_BYTES,
      positions: [0, packed.length],
    };
    await expectCounted(
      index => reader.read({ ...log, key: `${index}.log` }, Buffer.alloc(BATCH_BYTES), 0),
      () => reader.cachedBytes,
    );
  });

  test('the responses that a client does not read', async () => {
    const server = createServer({ pauseOnConnect: true }, accepted =>
      onTestFinished(() => void accepted.destroy()),
    );
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const socket = connect((server.address() as AddressInfo).port, '127.0.0.1');
    await Promise.all([once(socket, 'connect'), once(server, 'connection')]);
    onTestFinished(() => {
      socket.destroy();
      server.close();
    });
    const budget = new MemoryBudget().responses;
    const sender = new ResponseSender(new NodeSocket(socket), budget);
    // More than the buffers of the system take.
    sender.send([Buffer.alloc(64 * 1024 * 1024)], undefined, false);
    await expectCounted(
      () => sender.send([Buffer.allocUnsafe(14)], undefined, false),
      () => budget.unsentBytes,
      // What malloc has given out varies by about 2.5 MB, which is half of what 10,000 of these entries keep.
      4 * ENTRIES,
    );
  });
});
