import { add64, diff64, type Offset } from '../../common/base/int64.ts';
import { Errors, KafkaError } from '../../common/protocol/errors.ts';
import type { RecordInput } from '../../common/record/record.ts';
import type { RecordBatch } from '../../common/record/record-batch.ts';
import { inFormatV2, storedBatchesOf } from '../../common/record/stored-batch.ts';
import { RecordBatchBuilder } from '../../common/record/record-batch-builder.ts';
import type { RecordSelector } from './record-selector.ts';
import type { DeadLetterCause } from './record-state.ts';
import type { ShareLog, ShareTopicPartition } from './share-log.ts';

/** The size of one read and of one batch of dead letters, bytes. A single record may exceed it. */
const BATCH_BYTES = 1024 * 1024;

const MESSAGES: Readonly<Record<DeadLetterCause, string>> = {
  rejected: 'Offset rejected by client.',
  exhausted: 'Offset delivery count exceeded the threshold.',
};

/** One record that a share group has given up. */
export interface DeadLetter {
  readonly groupId: string;
  readonly source: ShareTopicPartition;
  readonly offset: Offset;
  readonly deliveryCount: number;
  readonly cause: DeadLetterCause;
  /** Whether the letter has the id of its source topic, which tells that topic from a later one of the same name. */
  readonly hasTopicId: boolean;
}

/**
 * The letter's own headers. They follow those of the record, and replace all of the same name (KAFKA-21197). So a letter
 * that dies again names only its last origin, and does not grow.
 */
const OWN_HEADERS = Object.entries<(letter: DeadLetter) => unknown>({
  '__dlq.errors.topic': ({ source }) => source.topic,
  '__dlq.errors.topic.id': ({ source, hasTopicId }) => (hasTopicId ? source.topicId : undefined),
  '__dlq.errors.partition': ({ source }) => source.partition,
  '__dlq.errors.offset': ({ offset }) => offset,
  '__dlq.errors.group': ({ groupId }) => groupId,
  '__dlq.errors.delivery.count': ({ deliveryCount }) => deliveryCount,
  '__dlq.errors.message': ({ cause }) => MESSAGES[cause],
});
const OWN_KEYS = OWN_HEADERS.map(([key]) => Buffer.from(key));

/** The content of a record; `undefined` if the log has deleted the record, or if its batch is corrupt. */
export type RecordCopy = Pick<RecordInput, 'key' | 'value' | 'copiedHeaders'> | undefined;

/** The records are on their way from the tier. The caller waits for `pending` without holding up other groups. */
export class RecordsPending extends Error {
  readonly pending: Promise<void>;

  constructor(pending: Promise<void>) {
    super('the records are being read from the tier');
    this.pending = pending;
  }
}

/**
 * Copies the records at a prefix of `offsets`, which are ascending: as many as one read returns, and at least one.
 * Rejects with KafkaError if the log cannot be read now, or with {@link RecordsPending}.
 */
export async function readCopies(
  log: ShareLog,
  offsets: readonly Offset[],
  selector: RecordSelector,
): Promise<RecordCopy[]> {
  const { logStartOffset } = log;
  const deleted = offsets.filter(offset => offset < logStartOffset);
  if (deleted.length > 0) return deleted.map(() => undefined);
  const { slices, pending } = log.read(offsets[0]!, BATCH_BYTES, 'logEnd', true);
  if (pending !== undefined) throw new RecordsPending(pending);
  // Compaction has removed all records from this offset on.
  if (slices.length === 0) return offsets.map(() => undefined);
  const copies: RecordCopy[] = [];
  try {
    let bytesLeft = BATCH_BYTES;
    for (const slice of slices) {
      for (const stored of storedBatchesOf(await slice.load())) {
        const batch = inFormatV2(stored);
        const { baseOffset, lastOffset } = batch;
        const wanted: Offset[] = [];
        for (let at = copies.length; at < offsets.length && offsets[at]! <= lastOffset; at++)
          wanted.push(offsets[at]!);
        if (wanted.length === 0) continue;
        const ranges = wanted
          .map(offset => diff64(offset, baseOffset))
          .map(first => ({ first, last: first }));
        const part = batch.isControlBatch ? undefined : await selector.select(batch, ranges, bytesLeft);
        const found = copiesIn(part);
        for (const offset of wanted) if (offset <= (part ?? batch).lastOffset) copies.push(found.get(offset));
        bytesLeft -= part?.sizeInBytes ?? 0;
        if (bytesLeft <= 0 || copies.length === offsets.length) return copies;
      }
    }
  } finally {
    for (const slice of slices) slice.release();
  }
  if (copies.length > 0) return copies;
  throw new KafkaError(Errors.OFFSET_NOT_AVAILABLE, `the log returned no batch for offset ${offsets[0]}`);
}

/**
 * Builds a batch from a prefix of `letters` and `copies`: as many as fit into `maxBytes`, and at least one. `count` is
 * the number of letters in it.
 */
export function deadLetterBatch(
  letters: readonly DeadLetter[],
  copies: readonly RecordCopy[],
  maxBytes: number,
  timestamp: number,
): { readonly records: Buffer; readonly count: number } {
  const builder = new RecordBatchBuilder();
  const limit = Math.min(maxBytes, BATCH_BYTES);
  for (const [index, copy] of copies.entries()) {
    const headers = OWN_HEADERS.flatMap(([key, read]) => {
      const value = read(letters[index]!);
      return value === undefined ? [] : [{ key, value: Buffer.from(String(value)) }];
    });
    const record = { timestamp, key: null, value: null, ...copy, headers };
    if (builder.count > 0 && builder.sizeInBytes + builder.sizeOf(record) > limit) break;
    builder.append(record);
  }
  return { count: builder.count, records: builder.build() };
}

/** The records of a batch that {@link RecordSelector} has made, by offset. */
function copiesIn(part: RecordBatch | undefined): Map<Offset, RecordCopy> {
  const copies = new Map<Offset, RecordCopy>();
  if (part === undefined) return copies;
  for (const cursor = part.cursor(); !cursor.done;) {
    cursor.next();
    const copy = { key: cursor.key(), value: cursor.value(), copiedHeaders: cursor.copyHeaders(OWN_KEYS) };
    copies.set(add64(part.baseOffset, cursor.offsetDelta), copy);
  }
  return copies;
}
