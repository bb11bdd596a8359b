import { expect, test } from 'vitest';
import { MalformedError } from '../../../../../src/common/base/bytes/byte-reader.ts';
import {
  readCatalogSnapshot,
  writeCatalogSnapshot,
} from '../../../../../src/broker/tiered/catalog/catalog-snapshot.ts';
import {
  PartitionDeletion,
  type PartitionSegments,
} from '../../../../../src/broker/tiered/catalog/segment-catalog.ts';
import { MemoryDisk } from '../../../../support/runtime/memory-disk.ts';
import { ORDERS, segmentOf } from '../../../../support/tier/catalog-fixture.ts';

const PATH = '/data/catalog';
const basisAt = (offset: number) => ({
  topicId: ORDERS.topicId,
  positions: [{ offset, lastEpoch: 4, logStartOffset: 2 }],
});
const ordersWith = (count: number): PartitionSegments => ({
  partition: ORDERS,
  segments: Array.from({ length: count }, (_, number) => segmentOf(ORDERS, number)),
  deletion: undefined,
});

async function diskWith(partitions: readonly PartitionSegments[]): Promise<MemoryDisk> {
  const disk = new MemoryDisk();
  disk.makeDirectorySync('/data');
  disk.syncDirectorySync('/');
  await writeCatalogSnapshot(disk, PATH, basisAt(1), partitions);
  return disk;
}

async function contentOf(disk: MemoryDisk) {
  const { basis, table } = (await readCatalogSnapshot(disk, PATH))!;
  return { basis, partitions: Array.from(table.entries(), entry => entry.view) };
}

test('a snapshot of several blocks gives back what was written', async () => {
  const other = { ...ORDERS, partition: 8 };
  const epochs = [
    { epoch: 1, startOffset: 0 },
    { epoch: 2, startOffset: 2n ** 60n },
  ];
  const partitions: PartitionSegments[] = [
    ordersWith(2500),
    {
      partition: other,
      segments: [
        segmentOf(other, 0, { epochs, endOffset: 2n ** 61n, customMetadata: Buffer.from('key'), state: 2 }),
      ],
      deletion: PartitionDeletion.MARKED,
    },
    { partition: { ...ORDERS, partition: 9 }, segments: [], deletion: PartitionDeletion.FINISHED },
  ];
  expect(await contentOf(await diskWith(partitions))).toEqual({ basis: basisAt(1), partitions });
});

test('a snapshot that is cut, changed or zeroed at any byte is refused', async () => {
  const disk = await diskWith([ordersWith(2)]);
  const whole = Buffer.from(disk.contentOf(PATH));
  for (let position = 0; position < whole.length; position++) {
    const changed = Buffer.from(whole);
    changed[position]! ^= 0x40;
    const zeroed = Buffer.from(whole).fill(0, position);
    for (const content of [whole.subarray(0, position), changed, zeroed].filter(
      each => !each.equals(whole),
    )) {
      disk.setContent(PATH, content);
      await expect(readCatalogSnapshot(disk, PATH)).rejects.toThrow(MalformedError);
    }
  }
  expect(disk.openHandles).toBe(0);
});

test('a power cut at any step of a write leaves the old snapshot or the new one', async () => {
  const disk = await diskWith([ordersWith(1)]);
  const crashed: MemoryDisk[] = [];
  disk.fault = () => void crashed.push(disk.clone());
  await writeCatalogSnapshot(disk, PATH, basisAt(2), [ordersWith(2)]);
  const outcomes = new Set<string>();
  for (const each of [...crashed, disk]) {
    each.fault = undefined;
    each.crash('lose');
    const { basis, partitions } = await contentOf(each);
    outcomes.add(`${basis.positions[0]!.offset} ${partitions[0]!.segments.length}`);
  }
  expect([...outcomes]).toEqual(['1 1', '2 2']);
});

test('a full disk keeps the old snapshot, and no part of the new one', async () => {
  const disk = await diskWith([ordersWith(1)]);
  disk.capacityBytes = disk.usedBytes + 1000;
  await expect(writeCatalogSnapshot(disk, PATH, basisAt(2), [ordersWith(100)])).rejects.toThrow('ENOSPC');
  expect(disk.statSync(`${PATH}.tmp`)).toBeUndefined();
  expect((await contentOf(disk)).basis).toEqual(basisAt(1));
});
