import { MalformedError } from '../../../common/base/bytes/byte-reader.ts';
import type { Offset, ProducerId } from '../../../common/base/int64.ts';
import { MAGIC_V2, type RecordBatch } from '../../../common/record/record-batch.ts';
import { readEndTxnMarker } from '../producers/producer-state-manager.ts';

/** `gap`: offsets are missing before a batch, or a marker has lost its record. Either may hide the end of a transaction. */
export type TransactionStep =
  | { readonly kind: 'gap' }
  | {
      readonly kind: 'data' | 'commit' | 'abort';
      readonly producerId: ProducerId;
      readonly offset: Offset;
      readonly lastOffset: Offset;
    };

const GAP = { kind: 'gap' } as const;

/** Adds the steps of a sound batch. `expected` is the offset after the batch before. */
export function noteSteps(steps: TransactionStep[], batch: RecordBatch, expected: Offset): void {
  if (batch.baseOffset > expected && steps.at(-1) !== GAP) steps.push(GAP);
  if (batch.magic !== MAGIC_V2 || !batch.isTransactional) return;
  const { producerId, baseOffset: offset, lastOffset } = batch;
  const kind = batch.isControlBatch ? outcomeOf(batch) : 'data';
  if (kind === undefined) steps.push(GAP);
  else if (batch.count > 0) steps.push({ kind, producerId, offset, lastOffset });
}

/** The outcome that a control batch marks; `undefined` if its marker cannot be read. */
export function outcomeOf(batch: RecordBatch): 'commit' | 'abort' | undefined {
  try {
    const marker = readEndTxnMarker(batch);
    return marker && (marker.isAbort ? 'abort' : 'commit');
  } catch (error) {
    if (error instanceof MalformedError) return undefined;
    throw error;
  }
}
