import { expect, test } from 'vitest';
import { ZERO_UUID } from '../../../../../src/common/base/uuid.ts';
import { groupRecordSerde } from '../../../../../src/broker/coordinator/group/records/group-records.ts';
import type { PartitionPlan } from '../../../../../src/programs/restore/source/partition-plan.ts';
import type { PieceReader } from '../../../../../src/programs/restore/source/piece-reader.ts';
import { cutTransactions } from '../../../../../src/programs/restore/cut/transaction-cut.ts';
import { readTransactionHistory } from '../../../../../src/programs/restore/cut/transaction-history.ts';
import { RecordBatchBuilder } from '../../../../../src/common/record/record-batch-builder.ts';
import { transactionMarkerBatch } from '../../../../../src/common/record/transaction-marker.ts';
import { NOW_MS, piece } from '../../../broker/backup/backup-samples.ts';

const PRODUCER = { producerId: 5, producerEpoch: 0 };
const OFFSETS = '__consumer_offsets';
const DECIDED_MS = NOW_MS + 5_000;
const LATER_MS = NOW_MS + 20_000;

function plan(topic: string, capturedMs: number, more: Partial<PartitionPlan> = {}): PartitionPlan {
  const range = { baseOffset: 0, endOffset: 100, segments: [], pieces: [] };
  const name = `${topic}-0`;
  return {
    name,
    partition: { topic, partition: 0 },
    coverage: 'covered',
    capturedMs,
    ...range,
    ...more,
  } as PartitionPlan;
}

/** The cut if one transaction has committed `offset` in an input that ends at 100. */
async function cutAfter(offset: number, input: PartitionPlan, hasMarker = true) {
  const record = groupRecordSerde(() => 99).serialize({
    type: 'offset-commit',
    key: { group: 'g', topic: 'input', partition: 0 },
    value: {
      offset,
      leaderEpoch: 0,
      metadata: '',
      commitTimestamp: 0,
      expireTimestamp: -1,
      topicId: ZERO_UUID,
    },
  });
  const commit = new RecordBatchBuilder({ ...PRODUCER, isTransactional: true })
    .append({ timestamp: DECIDED_MS, ...record })
    .build();
  const outcome = { ...PRODUCER, coordinatorEpoch: 0, isCommit: true, transactionVersion: 0 };
  const batches = hasMarker ? [commit, transactionMarkerBatch(outcome, DECIDED_MS + 1)] : [commit];
  const reader = { read: async () => Buffer.concat(batches) } as unknown as PieceReader;
  const offsets = plan(OFFSETS, LATER_MS, {
    isTransactional: true,
    pieces: [piece(0, 2, { capturedMs: LATER_MS })],
  });
  const history = await readTransactionHistory([input, offsets], reader, NOW_MS, () => {});
  const completedMs = hasMarker ? DECIDED_MS + 2 : Infinity;
  const decision = {
    ...PRODUCER,
    recordEpoch: 0,
    isCommit: true,
    decidedMs: DECIDED_MS,
    completedMs,
    partitions: [offsets.name],
  };
  const producers = new Map([[PRODUCER.producerId, { decisions: [decision], knownUntilMs: LATER_MS }]]);
  return cutTransactions({ ...history, producers }).cutMs;
}

test.each([true, false])(
  'a transaction that has read a lost record is aborted; with its marker: %s',
  async hasMarker => {
    expect(await cutAfter(101, plan('input', NOW_MS), hasMarker)).toBe(DECIDED_MS);
    expect(await cutAfter(100, plan('input', NOW_MS), hasMarker)).toBe(Infinity);
  },
);

test('the cut does not go back for an input that is stale, left out, or from the same round', async () => {
  const inputs = [
    plan('input', NOW_MS - 1),
    plan('input', NOW_MS, { coverage: 'left-out' }),
    plan('input', LATER_MS),
  ];
  for (const input of inputs) expect(await cutAfter(101, input)).toBe(Infinity);
});
