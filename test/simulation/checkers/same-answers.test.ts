import { describe, expect, it } from 'vitest';
import type { BatchAtRest, FinalState } from './final-state.ts';
import { batchAtRest, EMPTY, HistoryBuilder, PARTITION, replicaAtRest, STRICT } from './history-builder.ts';
import { checkSameAnswers } from './same-answers.ts';

const NAME = 'changelog-0';

function record(offset: number, key: string, value = ''): BatchAtRest {
  return { ...batchAtRest(offset, [value]), keys: [key] };
}

function inTransaction(batch: BatchAtRest): BatchAtRest {
  return { ...batch, producerId: 7, isTransactional: true };
}

function marker(offset: number, isCommit: boolean): BatchAtRest {
  return {
    ...inTransaction(batchAtRest(offset, [])),
    isControl: true,
    marker: { isCommit, coordinatorEpoch: 0 },
  };
}

function check(...logs: BatchAtRest[][]): string[] {
  const replicas = logs.map((batches, index) => ({ ...replicaAtRest(index + 1, batches), name: NAME }));
  const state: FinalState = { ...EMPTY, replicas, partitions: [{ ...PARTITION, name: NAME }], up: [1, 2, 3] };
  return new HistoryBuilder().check(checkSameAnswers, state, STRICT);
}

describe('the answers of in-sync replicas', () => {
  const first = inTransaction(record(0, 'a', 'a1'));
  const second = [inTransaction(record(2, 'b', 'b1')), marker(3, true)];

  it('are the same if each replica is compacted in its own way', () => {
    expect(check([record(0, 'a', 'a1'), record(1, 'a')], [record(1, 'a')], [])).toEqual([]);
    expect(check([first, marker(1, false), ...second], second)).toEqual([]);
  });

  it('differ if a replica has missed a tombstone', () => {
    expect(check([], [record(0, 'a', 'a1')])).toEqual(['R14']);
  });

  it('differ if the next marker commits an aborted record', () => {
    expect(check(second, [first, ...second])).toEqual(['R14']);
  });

  it('differ if a transaction stays open on one replica', () => {
    expect(check([], [first])).toEqual(['R14']);
  });
});
