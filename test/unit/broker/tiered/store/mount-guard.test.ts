import { describe, expect, test } from 'vitest';
import type { TierConfig } from '../../../../../src/common/config/tier/tier-config.ts';
import { PartitionDeletion } from '../../../../../src/broker/tiered/catalog/segment-catalog.ts';
import { openSegmentStore } from '../../../../../src/broker/tiered/layout/open-segment-store.ts';
import type { SegmentStore } from '../../../../../src/broker/tiered/layout/segment-store.ts';
import { SEEN_STORE_FILE } from '../../../../../src/broker/tiered/store/mount-guard.ts';
import { checkStore } from '../../../../../src/broker/tiered/store/store-check.ts';
import { ManualRuntime } from '../../../../support/runtime/manual-runtime.ts';
import { MemoryCatalog } from '../../../../support/tier/memory-catalog.ts';
import { ORDERS, segmentOf } from '../../../../support/tier/catalog-fixture.ts';
import { CHECK, failureOf, sourceOf } from '../../../../support/tier/store-contract.ts';

const CONTENT = Buffer.from('content');
const INDEXES = {
  offsets: CONTENT,
  times: CONTENT,
  producerSnapshot: CONTENT,
  leaderEpochs: CONTENT,
  transactions: undefined,
};
const MARKER = '/tier/p/odradek-check/mounted';
const REFUSED = new RegExp(`^no-bucket: The store /tier .*Mount its disk.*create the empty file ${MARKER}$`);
const segment = (number: number) => segmentOf(ORDERS, number, { sizeInBytes: CONTENT.length });

function machine(layout: TierConfig['layout'] = { kind: 'aiven', chunkBytes: 1024 }) {
  const runtime = new ManualRuntime();
  const { disk } = runtime;
  const catalog = new MemoryCatalog();
  for (const path of ['/tier', '/data']) disk.makeDirectorySync(path);
  const configAt = (root: string): TierConfig => ({
    store: { kind: 'directory', root },
    keyPrefix: 'p/',
    layout,
  });
  return {
    disk,
    catalog,
    /** The store of a broker that has just started. */
    start: ({ isReadOnly = false, root = '/tier' } = {}) =>
      openSegmentStore(runtime, configAt(root), {
        isReadOnly: () => isReadOnly,
        broker: { catalog, directory: '/data' },
      }),
    /** The store of a broker that writes no marker, such as Apache Kafka. */
    unguarded: openSegmentStore(runtime, configAt('/tier'), { isReadOnly: () => false }),
    async copy(store: SegmentStore, number: number): Promise<void> {
      await store.write(segment(number), sourceOf(CONTENT), INDEXES);
      catalog.addFinished(segment(number));
    },
    unmount(): void {
      disk.renameSync('/tier', '/away');
      disk.makeDirectorySync('/tier');
    },
    mount(): void {
      disk.removeTreeSync('/tier');
      disk.renameSync('/away', '/tier');
    },
  };
}

describe('an empty mount point', () => {
  test('passes for no operation of a broker that has used the store, also after its restart', async () => {
    const { disk, start, unmount, mount } = machine();
    const first = start().objects;
    await first.put('p/odradek/backup', CONTENT);
    unmount();
    for (const objects of [first, start().objects]) {
      const operations = [
        () => objects.put('p/a/x', CONTENT),
        () => objects.get('p/odradek/backup', 7),
        () => objects.readRange('p/odradek/backup', 0, Buffer.alloc(1)),
        () => objects.list('p/'),
        () => objects.remove(['p/odradek/backup']),
        () => objects.removeAll('p/odradek/'),
      ];
      for (const operation of operations) expect(await failureOf(operation())).toMatch(REFUSED);
      expect((await checkStore(objects, CHECK)).map(({ failure }) => failure)).toEqual(['no-bucket']);
    }
    expect(disk.readDirectorySync('/tier')).toEqual([]);
    mount();
    await first.remove(['p/odradek/backup']);
    expect(await first.list('p/odradek/')).toEqual([]);
  });

  test('fails a deletion during which the disk goes', async () => {
    const { disk, start, unmount } = machine();
    const { objects } = start();
    await objects.put('p/a/x', CONTENT);
    disk.hangs = path => path === '/tier/p/a/x';
    const removal = failureOf(objects.remove(['p/a/x']));
    await expect.poll(() => disk.hanging.length, { interval: 1 }).toBe(1);
    unmount();
    disk.hangs = undefined;
    disk.release();
    expect(await removal).toMatch(REFUSED);
  });

  test('is refused by a broker whose note is corrupt', async () => {
    const { disk, start } = machine();
    disk.replaceFileSync(`/data/${SEEN_STORE_FILE}`, Buffer.from('0\n2\nx'));
    expect(await failureOf(start().objects.put('p/a/x', CONTENT))).toMatch(REFUSED);
  });
});

describe('a store without a marker', () => {
  test.each<TierConfig['layout']>([{ kind: 'aiven', chunkBytes: 1024 }, { kind: 'local-tiered-storage' }])(
    "in the layout $kind gets one only while it has the catalog's segments",
    async layout => {
      const { disk, start, unguarded, copy, unmount, mount } = machine(layout);
      await copy(unguarded, 0);
      unmount();
      const store = start();
      await checkStore(store.objects, CHECK);
      for (const change of [() => copy(store, 1), () => store.remove(segment(0))])
        expect(await failureOf(change())).toMatch(REFUSED);
      expect(await store.objects.list('')).toEqual([]);
      mount();
      await copy(store, 1);
      expect(disk.statSync(MARKER)).toBeDefined();
    },
  );

  test('gets none from a restored cluster, from the check, or while the catalog is not loaded', async () => {
    const { disk, catalog, start, unguarded, copy } = machine();
    await copy(unguarded, 0);
    const restored = start({ isReadOnly: true });
    expect(await restored.list(ORDERS, () => undefined, expect.unreachable)).toHaveLength(1);
    expect(await failureOf(restored.remove(segment(0)))).toMatch(/^denied/);
    expect(await checkStore(start().objects, CHECK)).toEqual([]);
    catalog.isLoaded = false;
    await start().objects.put('p/odradek/backup', CONTENT);
    expect([disk.statSync(MARKER), disk.readDirectorySync('/data')]).toEqual([undefined, []]);
  });

  test('may lack the segments of a topic that is being deleted', async () => {
    const { catalog, start, unguarded, copy } = machine();
    await copy(unguarded, 0);
    await catalog.updateDeletion(ORDERS, PartitionDeletion.MARKED);
    await unguarded.removePartition(ORDERS);
    await expect(start().removePartition(ORDERS)).resolves.toBeUndefined();
  });

  test('at a new path is used if the catalog has no segments', async () => {
    const { disk, start } = machine();
    await start().objects.put('p/odradek/backup', CONTENT);
    disk.makeDirectorySync('/other');
    await start({ root: '/other' }).objects.put('p/odradek/backup', CONTENT);
    expect(disk.statSync('/other/p/odradek-check/mounted')).toBeDefined();
  });
});

test('a broker with a full disk goes on copying, and notes the marker later', async () => {
  const { disk, start, copy } = machine();
  const store = start();
  disk.fault = (_, path) => (path.startsWith('/data/') ? { code: 'ENOSPC' } : undefined);
  await copy(store, 0);
  disk.fault = undefined;
  await copy(store, 1);
  expect(disk.readFileSync(`/data/${SEEN_STORE_FILE}`).toString()).toContain(MARKER);
});
