import { expect, test } from 'vitest';
import type { PartitionEntry } from '../../../../../src/broker/backup/format/backup-format.ts';
import { namedSegments } from '../../../../../src/broker/backup/format/named-segments.ts';
import type { RemoteSegment } from '../../../../../src/broker/tiered/remote-segment.ts';

test('an entry keeps the earlier names while the catalog lacks segments below its records', () => {
  const segments = [{ id: 'new', endOffset: 19 }] as RemoteSegment[];
  const previous = { segmentIds: ['old'] } as unknown as PartitionEntry;
  const namesWith = (firstMissing: number) =>
    namedSegments(
      { segments, firstMissingFrom: () => firstMissing },
      { logStartOffset: 0, baseOffset: 20 },
      previous,
    );
  expect(namesWith(0).segmentIds).toEqual(['old', 'new']);
  expect(namesWith(20).segmentIds).toEqual(['new']);
});
