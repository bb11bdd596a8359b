import { randomBytes } from 'node:crypto';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { MalformedError } from '../../../../../src/common/base/bytes/byte-reader.ts';
import { compress } from '../../../../../src/common/compression/codecs.ts';
import { CompressionType } from '../../../../../src/common/compression/compression-type.ts';
import type { SegmentIndexFiles } from '../../../../../src/broker/tiered/local/segment-upload.ts';
import { AivenLayout } from '../../../../../src/broker/tiered/layout/aiven-layout.ts';
import { decodeManifest } from '../../../../../src/broker/tiered/layout/aiven-manifest.ts';
import { LocalTieredLayout } from '../../../../../src/broker/tiered/layout/local-tiered-layout.ts';
import type { IndexKind, SegmentStore } from '../../../../../src/broker/tiered/layout/segment-store.ts';
import { type RemoteSegment, SegmentState } from '../../../../../src/broker/tiered/remote-segment.ts';
import { batch } from '../../../../support/wire/raw-batch.ts';
import { MemoryStore } from '../../../../support/tier/memory-store.ts';
import { failureOf, sourceOf } from '../../../../support/tier/store-contract.ts';

const PARTITION = { topic: 'orders', topicId: 'AAAAAAAAAAAAAAAAAAAAAg', partition: 1 };
const ID = 'AAAAAAAAAAAAAAAAAAAAAw';
const NAME = `00000000000000000010-${ID}`;
const STEM = `p/orders-${PARTITION.topicId}/1/${NAME}`;
const LOG = Buffer.concat([
  batch({ baseOffset: 10, baseTimestamp: 900, maxTimestamp: 900 }),
  batch({ baseOffset: 13, baseTimestamp: 800, maxTimestamp: 800 }),
]);
const INDEXES: SegmentIndexFiles = {
  offsets: Buffer.alloc(0),
  times: Buffer.from('000000000000038400000002', 'hex'),
  producerSnapshot: Buffer.from('snapshot'),
  leaderEpochs: Buffer.from('0\n3\n0 0\n2 7\n10 13\n'),
  transactions: Buffer.from('aborted'),
};
const KINDS = Object.keys(INDEXES) as IndexKind[];
const SEGMENT: RemoteSegment = {
  partition: PARTITION,
  id: ID,
  startOffset: 10,
  endOffset: 15,
  maxTimestamp: 900,
  sizeInBytes: LOG.length,
  epochs: [
    { epoch: 2, startOffset: 10 },
    { epoch: 10, startOffset: 13 },
  ],
  isTxnIndexEmpty: false,
  customMetadata: null,
  brokerId: -1,
  changedMs: -1,
  state: SegmentState.COPY_FINISHED,
};
const aiven = (objects: MemoryStore) => new AivenLayout(objects, 'p/', 100);
const local = (objects: MemoryStore) => new LocalTieredLayout(objects, 'p/');

async function written(open: (objects: MemoryStore) => SegmentStore, segment = SEGMENT, indexes = INDEXES) {
  const objects = new MemoryStore();
  const store = open(objects);
  await store.write(segment, sourceOf(LOG), indexes);
  return { objects, store };
}

async function listed(store: SegmentStore) {
  const corrupt: string[] = [];
  return {
    segments: await store.list(
      PARTITION,
      () => undefined,
      message => corrupt.push(message),
    ),
    corrupt,
  };
}

describe.each([
  ["Aiven's layout", aiven],
  ["LocalTieredStorage's layout", local],
])('%s', (_, open) => {
  test('returns the records, the indexes and the description of a segment', async () => {
    const { store } = await written(open);
    const opened = await store.open(SEGMENT);
    const range = Buffer.alloc(50);
    await opened.read(range, 20);
    expect(range).toEqual(LOG.subarray(20, 70));
    for (const kind of KINDS) expect(await opened.index(kind), kind).toEqual(INDEXES[kind]);
    expect(await listed(store)).toEqual({ segments: [SEGMENT], corrupt: [] });
  });

  test('returns an index in pieces, and any part of it', async () => {
    const opened = await (await written(open)).store.open(SEGMENT);
    for (const kind of ['times', 'transactions'] as const) {
      const pieces: Buffer[] = [];
      for await (const piece of opened.scanIndex(kind, 3)) pieces.push(piece);
      expect([Buffer.concat(pieces), pieces[0]!.length], kind).toEqual([INDEXES[kind], 3]);
      const part = Buffer.alloc(2);
      await opened.readIndex(kind, part, 1);
      expect(part, kind).toEqual(INDEXES[kind]!.subarray(1, 3));
    }
  });

  test('tells a segment without aborted transactions from one that is gone', async () => {
    const { store } = await written(open, SEGMENT, { ...INDEXES, transactions: undefined });
    expect(await (await store.open(SEGMENT)).index('transactions')).toBeUndefined();
    expect((await listed(store)).segments[0]!.isTxnIndexEmpty).toBe(true);
    await store.remove(SEGMENT);
    expect(await failureOf(store.open(SEGMENT).then(opened => opened.index('transactions')))).toMatch(
      /^not-found/,
    );
  });

  test('does not list an upload that broke off at any object, and removes it', async () => {
    const puts = (await written(open)).objects.count('put');
    for (let failing = 1; failing <= puts; failing++) {
      const objects = new MemoryStore();
      objects.fault = ({ operation }) =>
        operation === 'put' && objects.count('put') === failing ? { fail: 'unavailable' } : undefined;
      await failureOf(open(objects).write(SEGMENT, sourceOf(LOG), INDEXES));
      expect(await listed(open(objects))).toEqual({ segments: [], corrupt: [] });
      await open(objects).remove(SEGMENT);
      expect(objects.keys()).toEqual([]);
    }
  });

  test('names a segment whose records are cut or missing, and fails a list while the store is away', async () => {
    const { objects, store } = await written(open);
    const key = objects.keys().find(each => each.endsWith('.log'))!;
    objects.fault = ({ operation }) => (operation === 'get' ? { fail: 'unavailable' } : undefined);
    expect(await failureOf(listed(store))).toMatch(/^unavailable/);
    expect(
      await store.list(
        PARTITION,
        () => SEGMENT,
        () => {},
      ),
    ).toEqual([SEGMENT]);
    objects.fault = () => undefined;
    objects.objects.set(key, LOG.subarray(0, -1));
    expect(await listed(store)).toEqual({
      segments: [],
      corrupt: [expect.stringContaining(`${key} is corrupt`)],
    });
    objects.objects.delete(key);
    expect(await listed(store)).toEqual({
      segments: [],
      corrupt: [expect.stringContaining(`${key} is missing`)],
    });
  });

  test('removes one partition, and not its neighbours or another life of its topic', async () => {
    const { objects, store } = await written(open);
    const own = objects.keys();
    for (const change of [{ partition: 10 }, { topicId: ID }]) {
      await store.write({ ...SEGMENT, partition: { ...PARTITION, ...change } }, sourceOf(LOG), INDEXES);
    }
    const others = objects.keys().filter(key => !own.includes(key));
    await store.removePartition(PARTITION);
    expect([objects.keys(), others.length]).toEqual([others, 2 * own.length]);
  });
});

test("LocalTieredStorage's layout has its names", async () => {
  const endings = ['index', 'leader_epoch_checkpoint', 'log', 'snapshot', 'timeindex', 'txnindex'];
  const folder = `p/orders-1-${PARTITION.topicId}`;
  expect((await written(local)).objects.keys()).toEqual(endings.map(ending => `${folder}/${NAME}.${ending}`));
});

describe("Aiven's objects", () => {
  /** The objects as the plug-in writes them: no checksums, and with `chunkBytes` compressed. */
  function ofPlugIn(log: Buffer, chunkBytes?: number, more: object = {}, stem = STEM) {
    const objects = new MemoryStore();
    const chunks = [];
    for (let start = 0; chunkBytes && start < log.length; start += chunkBytes) {
      chunks.push(compress(CompressionType.ZSTD, log.subarray(start, start + chunkBytes)));
    }
    const hex = (value: number, bytes: number) => value.toString(16).padStart(2 * bytes, '0');
    const middle =
      chunks.length < 2
        ? []
        : [hex(5, 4), '02', ...chunks.slice(0, -1).map(({ length }) => hex(length - 5, 2))];
    const sizes = Buffer.from(
      [hex(chunks.length, 4), ...middle, hex(chunks.at(-1)?.length ?? 0, 4)].join(''),
      'hex',
    );
    const chunkIndex = {
      type: chunkBytes ? 'variable' : 'fixed',
      originalChunkSize: chunkBytes ?? 100,
      originalFileSize: log.length,
      transformedChunks: compress(CompressionType.ZSTD, sizes).toString('base64'),
    };
    const place = (position: number, size: number) => ({ position, size });
    const segmentIndexes = {
      offset: place(0, 1),
      timestamp: place(1, 2),
      producerSnapshot: place(3, 0),
      leaderEpoch: place(3, 1),
      transaction: null,
    };
    const manifest = {
      version: '1',
      chunkIndex,
      segmentIndexes,
      compression: chunkBytes !== undefined,
      ...more,
    };
    objects.objects.set(`${stem}.log`, chunkBytes ? Buffer.concat(chunks) : log);
    objects.objects.set(`${stem}.indexes`, Buffer.from('abcd'));
    objects.objects.set(`${stem}.rsm-manifest`, Buffer.from(JSON.stringify(manifest)));
    return {
      objects,
      open: (changes: Partial<RemoteSegment> = {}) =>
        aiven(objects).open({ ...SEGMENT, sizeInBytes: log.length, ...changes }),
    };
  }

  test('get a manifest with the fields of the plug-in, and exact 64-bit numbers', async () => {
    const segment = { ...SEGMENT, maxTimestamp: 2n ** 63n - 1n, brokerId: 3, changedMs: 1000 };
    const { objects, store } = await written(aiven, segment, { ...INDEXES, transactions: undefined });
    expect(objects.keys()).toEqual([`${STEM}.indexes`, `${STEM}.log`, `${STEM}.rsm-manifest`]);
    expect(objects.objects.get(`${STEM}.rsm-manifest`)!.toString()).toBe(
      `{"version":"1","chunkIndex":{"type":"fixed","originalChunkSize":100,"originalFileSize":${LOG.length},` +
        `"transformedChunkSize":100,"finalTransformedChunkSize":${LOG.length % 100}},"segmentIndexes":{` +
        '"offset":{"position":0,"size":0},"timestamp":{"position":4,"size":12},"producerSnapshot":{"position":20,"size":8},' +
        '"leaderEpoch":{"position":32,"size":18},"transaction":null},"compression":false,"remoteLogSegmentMetadata":{' +
        `"remoteLogSegmentId":{"topicIdPartition":{"topicId":"${PARTITION.topicId}","topicPartition":{"topic":"orders",` +
        `"partition":1}},"id":"${ID}"},"startOffset":10,"endOffset":15,"maxTimestampMs":9223372036854775807,"brokerId":3,` +
        '"eventTimestampMs":1000,"segmentLeaderEpochs":{"2":10,"10":13}}}',
    );
    expect((await listed(store)).segments).toEqual([{ ...segment, isTxnIndexEmpty: true }]);
  });

  test('show a changed bit anywhere in the indexes or the manifest', async () => {
    const { objects, store } = await written(aiven);
    for (const ending of ['.indexes', '.rsm-manifest']) {
      const bytes = objects.objects.get(STEM + ending)!;
      for (let position = 0; position < bytes.length; position++) {
        bytes[position]! ^= 1;
        const isListed = (await listed(store)).corrupt.length === 0;
        const readAll = store.open(SEGMENT).then(opened => Promise.all(KINDS.map(opened.index)));
        if (isListed) expect(await failureOf(readAll), `${ending} at ${position}`).toMatch(/^corrupt/);
        else
          await readAll.then(
            indexes => expect(indexes).toEqual(Object.values(INDEXES)),
            () => {},
          );
        bytes[position]! ^= 1;
      }
    }
  });

  test('of the plug-in are read without checksums', async () => {
    const opened = await ofPlugIn(LOG).open();
    const indexes = await Promise.all(KINDS.map(opened.index));
    expect(indexes.map(each => each?.toString())).toEqual(['a', 'bc', undefined, 'd', undefined]);
    expect(await failureOf(ofPlugIn(LOG).open({ sizeInBytes: 1 }))).toContain('describes another segment');
  });

  test.each([300, 1000, 5000])(
    'in compressed chunks of %i bytes are read in any range, each chunk once',
    async chunkBytes => {
      const log = randomBytes(1000);
      const { objects, open } = ofPlugIn(log, chunkBytes);
      const opened = await open();
      const ranges = [
        [0, 1000],
        [299, 301],
        [300, 600],
        [999, 1000],
        [5, 5],
      ] as const;
      await Promise.all(
        ranges.map(async ([start, end]) => {
          const target = Buffer.alloc(end - start);
          await opened.read(target, start);
          expect(target).toEqual(log.subarray(start, end));
        }),
      );
      expect(objects.count('readRange')).toBe(Math.ceil(1000 / chunkBytes));
      expect(await failureOf(opened.read(Buffer.alloc(2), 999))).toMatch(/^corrupt/);
    },
  );

  test('with a corrupt chunk fail, and are read again after their repair', async () => {
    const { objects, open } = ofPlugIn(LOG, 100);
    const opened = await open();
    objects.corrupt(`${STEM}.log`, 0);
    expect(await failureOf(opened.read(Buffer.alloc(1), 0))).toMatch(/^corrupt: .*\.log is corrupt/);
    objects.corrupt(`${STEM}.log`, 0);
    await opened.read(Buffer.alloc(1), 0);
  });

  test('that are encrypted are refused by name', async () => {
    expect(await failureOf(ofPlugIn(LOG, undefined, { encryption: { aad: '' } }).open())).toContain(
      'encrypted',
    );
  });

  test('are found where custom metadata says, but only under their own id', async () => {
    const field = (tag: number, text: string) =>
      Buffer.from([tag, text.length + 1, text.length + 1, ...Buffer.from(text)]);
    const metadata = (prefix: string, key: string) =>
      Buffer.concat([Buffer.from([3, 0, 1, 4]), field(1, prefix), field(2, key)]);
    const { objects, open } = ofPlugIn(LOG, undefined, {}, `old/moved-${ID}`);
    const customMetadata = metadata('old/', `moved-${ID}`);
    expect((await open({ customMetadata })).name).toBe(`memory://bucket/old/moved-${ID}.log`);
    for (const wrong of [metadata('old/', 'other'), metadata('../', ID), customMetadata.subarray(0, -1)]) {
      expect(await failureOf(aiven(objects).remove({ ...SEGMENT, customMetadata: wrong }))).toMatch(
        /^corrupt/,
      );
    }
    await aiven(objects).remove({ ...SEGMENT, customMetadata });
    expect(objects.keys()).toEqual([]);
  });

  test('with any value in any field of the manifest are read or called malformed', async () => {
    const manifests = [(await written(aiven)).objects, ofPlugIn(LOG, 100).objects].map(({ objects }) =>
      objects.get(`${STEM}.rsm-manifest`)!.toString(),
    );
    const sizeLists = fc.uint8Array({ maxLength: 20 }).map(bytes => {
      const list = Buffer.from([0, 0, 0, Math.ceil(LOG.length / 100), ...bytes]);
      return compress(CompressionType.ZSTD, list).toString('base64');
    });
    const values = fc.oneof(fc.jsonValue({ maxDepth: 1 }), fc.integer(), sizeLists);
    await fc.assert(
      fc.property(fc.constantFrom(...manifests), fc.nat(35), values, (text, place, value) => {
        let seen = 0;
        const changed = JSON.stringify(JSON.parse(text), (_, each) => (seen++ === place ? value : each));
        try {
          decodeManifest(Buffer.from(changed));
        } catch (error) {
          expect(error).toBeInstanceOf(MalformedError);
        }
      }),
      { numRuns: 400 },
    );
    expect(() => decodeManifest(Buffer.from('['.repeat(100_000)))).toThrow(MalformedError);
  });
});
