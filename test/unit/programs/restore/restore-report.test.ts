import { expect, test } from 'vitest';
import type { PartitionEntry } from '../../../../src/broker/backup/format/backup-format.ts';
import { crc32c } from '../../../../src/common/base/bytes/crc32c.ts';
import type { PartitionPlan } from '../../../../src/programs/restore/source/partition-plan.ts';
import { PieceReader } from '../../../../src/programs/restore/source/piece-reader.ts';
import { ReplicaFiles } from '../../../../src/programs/restore/directories/replica-files.ts';
import { hasLosses, reportOf } from '../../../../src/programs/restore/restore-report.ts';
import type { RestoreSource } from '../../../../src/programs/restore/source/restore-source.ts';
import { writeRestoredLog } from '../../../../src/programs/restore/directories/restored-log.ts';
import { RecordBatchBuilder } from '../../../../src/common/record/record-batch-builder.ts';
import { ManualRuntime } from '../../../support/runtime/manual-runtime.ts';
import { entry, NOW_MS, piece } from '../../broker/backup/backup-samples.ts';
import { SampleTier } from './tiered-samples.ts';

function report(source: RestoreSource, ...plans: PartitionPlan[]) {
  const cut = { cutMs: Infinity, partitions: new Map(), doubtful: new Set<string>() };
  const rest = {
    clusterId: 'new',
    samples: new Map(),
    sizeInBytes: 0,
    overCompacted: new Map(),
    deletedFrom: new Map(),
  };
  return reportOf({ source, plans, oldestMs: NOW_MS, cut, ...rest });
}

/** The report of a backup whose store has the offsets 5 to 9 and 15 to 19. */
async function reportWithHoles(backedUp: PartitionEntry | undefined) {
  const tier = new SampleTier();
  await tier.add(5, 10);
  await tier.add(15, 20);
  const { source, plan } = await tier.plan(backedUp);
  return report(source, plan);
}

test('the report names each missing range of offsets, with its reason', async () => {
  const rangesOf = async (backedUp: PartitionEntry | undefined) =>
    (await reportWithHoles(backedUp)).lost.map(
      each => `${each.reason} ${each.firstOffset} ${each.lastOffset}`,
    );
  expect(await rangesOf(entry([piece(20, 35)], { capturedMs: NOW_MS - 1 }))).toEqual([
    'missing-start 0 4',
    'gap 10 14',
    'stale 35 null',
  ]);
  expect(await rangesOf(undefined)).toEqual(['not-covered 0 4', 'gap 10 14', 'not-covered 20 null']);
});

test('a gap makes the transactions of its partition doubtful, because their markers may be in it', async () => {
  const doubtful = async (isTransactional: boolean) =>
    (await reportWithHoles(entry([piece(20, 35)], { isTransactional }))).doubtfulTransactions;
  expect([await doubtful(true), await doubtful(false)]).toEqual([['orders-0'], []]);
});

test('a damaged piece of a coordinator makes all partitions with transactions doubtful', async () => {
  const { source, plan } = await new SampleTier().plan(entry([piece(0, 5)], { isTransactional: true }));
  expect(hasLosses(report(source, plan))).toBe(false);
  source.lost.push({ partition: '__transaction_state-7', from: 0, to: 5 });
  expect(report(source, plan).doubtfulTransactions).toEqual(['orders-0']);
});

test.each([true, false])(
  'a skipped piece is named, and makes a transaction doubtful that is open there (%s), however old it is',
  async isTransactional => {
    const builder = new RecordBatchBuilder({
      producerId: 7,
      producerEpoch: 0,
      baseSequence: 0,
      isTransactional,
    });
    builder.append({ timestamp: NOW_MS, key: null, value: null });
    const bytes = builder.build();
    const whole = piece(0, 1, { sizeInBytes: bytes.length, crc: crc32c(bytes) });
    const { source, plan } = await new SampleTier().plan(entry([whole, piece(1, 5)]));
    await source.folder.store.put(source.folder.objectKey(whole.object), bytes);
    await writeRestoredLog(plan, new ReplicaFiles(new ManualRuntime().disk, plan, []), {
      reader: new PieceReader(source, true),
      cut: undefined,
      corrections: undefined,
      timeMs: NOW_MS,
      onBytes: () => {},
    });
    expect(report(source, plan)).toMatchObject({
      lost: [{ partition: 'orders-0', firstOffset: 1, lastOffset: 4, reason: 'damaged' }],
      doubtfulTransactions: isTransactional ? ['orders-0'] : [],
    });
  },
);
