import { CompressionType } from '../../../src/common/compression/compression-type.ts';
import { buildMessageSet } from '../../../src/common/record/message-set-builder.ts';
import { TimestampType } from '../../../src/common/record/record.ts';
import { RecordBatchBuilder } from '../../../src/common/record/record-batch-builder.ts';
import { storedBatchesOf } from '../../../src/common/record/stored-batch.ts';

const { NONE, GZIP, SNAPPY, LZ4 } = CompressionType;
export const DAY_MS = 86_400_000;

export interface OldRecord {
  readonly offset: number;
  readonly timestamp: number;
  readonly key: string;
  readonly value: string | null;
}

export interface OldSegment {
  readonly name: string;
  readonly bytes: Buffer;
  readonly modifiedMs: number;
}

type Run = readonly [magic: 0 | 1 | 2, compression: CompressionType, timestampType?: TimestampType];

/** The age of each segment in days, and its runs of three records. */
const LAYOUT: readonly (readonly [days: number, runs: readonly Run[]])[] = [
  [
    3,
    [
      [0, NONE],
      [0, GZIP],
      [0, SNAPPY],
      [0, LZ4],
    ],
  ],
  [
    2,
    [
      [1, NONE],
      [1, GZIP],
      [1, SNAPPY],
      [1, LZ4],
      [1, GZIP, TimestampType.LOG_APPEND_TIME],
    ],
  ],
  [
    0.5,
    [
      [1, GZIP],
      [2, NONE],
      [1, NONE],
      [2, GZIP],
    ],
  ],
  [
    0.1,
    [
      [1, NONE],
      [1, GZIP],
    ],
  ],
];

/**
 * A log that began with Apache Kafka 0.8: 45 records in four segments, which start at 0, 12, 27 and 39. Every third record has
 * a key of its own, the others share four keys, and record 13 is a tombstone. The codecs must be loaded.
 */
export function oldFormatLog(nowMs: number): { segments: OldSegment[]; records: OldRecord[] } {
  const records: OldRecord[] = [];
  const segments = LAYOUT.map(([days, runs]) => {
    const modifiedMs = nowMs - days * DAY_MS;
    const name = `${String(records.length).padStart(20, '0')}.log`;
    const parts = runs.map(([magic, compression, timestampType = TimestampType.CREATE_TIME]) => {
      const first = records.length;
      // The latest timestamp is in the middle of the run.
      const run = [0, 2, 1].map((delay, index): OldRecord => {
        const offset = first + index;
        const time = modifiedMs + 10 * (timestampType === TimestampType.CREATE_TIME ? first + delay : first);
        const key = index === 1 ? `own-${offset}` : `shared-${offset % 4}`;
        return {
          offset,
          timestamp: magic === 0 ? -1 : time,
          key,
          value: offset === 13 ? null : `value-${offset}`,
        };
      });
      records.push(...run);
      return encode(run, [magic, compression, timestampType]);
    });
    return { name, bytes: Buffer.concat(parts), modifiedMs };
  });
  return { segments, records };
}

function encode(run: readonly OldRecord[], [magic, compression, timestampType]: Required<Run>): Buffer {
  const inputs = run.map(({ key, value, ...rest }) => ({
    ...rest,
    key: Buffer.from(key),
    value: value === null ? null : Buffer.from(value),
  }));
  if (magic !== 2) return buildMessageSet(inputs, { magic, compression, timestampType }).bytes;
  const builder = new RecordBatchBuilder({
    baseOffset: run[0]!.offset,
    compression,
    partitionLeaderEpoch: 0,
  });
  for (const input of inputs) builder.append(input);
  return builder.build();
}

/** The records in batches of any format. */
export function recordsIn(bytes: Buffer): OldRecord[] {
  return [...storedBatchesOf(bytes)].flatMap(batch =>
    Array.from(batch.records(), ({ offset, timestamp, key, value }) => ({
      offset: Number(offset),
      timestamp: Number(timestamp),
      key: String(key),
      value: value && String(value),
    })),
  );
}

/** What compaction keeps of `records` if the active segment starts at `activeOffset`. */
export function compacted(records: readonly OldRecord[], activeOffset: number): OldRecord[] {
  const closed = records.filter(({ offset }) => offset < activeOffset);
  return records.filter(
    ({ key, offset }) => !closed.some(later => later.key === key && later.offset > offset),
  );
}
