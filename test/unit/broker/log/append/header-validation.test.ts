import { describe, expect, test } from 'vitest';
import { validateAndAssignOffsets } from '../../../../../src/broker/log/append/log-validator.ts';
import { logConfigOf } from '../../../../../src/common/config/topic/topic-config.ts';
import { errorCodeOf, errorName } from '../../../../../src/common/protocol/errors.ts';
import { TimestampType } from '../../../../../src/common/record/record.ts';
import {
  ATTRIBUTES_POSITION,
  BASE_TIMESTAMP_POSITION,
  LAST_OFFSET_DELTA_POSITION,
  MAX_TIMESTAMP_POSITION,
  RECORD_COUNT_POSITION,
  RecordBatch,
} from '../../../../../src/common/record/record-batch.ts';
import { brokerConfig } from '../../../../support/config/broker-config.ts';
import { FLAWS, unreadableBatch } from '../../../../support/records/unreadable-batches.ts';

const NOW = 1_700_000_000_000;
const HEADER = 'log.compressed.batch.validation=header';

type Keys = Record<string, string>;

function append(records: Buffer, own: Keys = {}, topic = 'orders', broker = HEADER) {
  const config = logConfigOf(brokerConfig(broker), new Map(Object.entries(own)));
  const context = { origin: 'client', topic, firstOffset: 100, leaderEpoch: 7, nowMs: NOW, config } as const;
  return validateAndAssignOffsets(records, context);
}

function answerTo(...parameters: Parameters<typeof append>): string {
  try {
    append(...parameters);
    return 'NONE';
  } catch (error) {
    return errorName(errorCodeOf(error));
  }
}

/** A batch that is refused if it is opened. */
function garbage(change: (bytes: Buffer) => unknown = () => {}): Buffer {
  const bytes = unreadableBatch('is not in the format of its codec', NOW - 5000);
  change(bytes);
  new RecordBatch(bytes).updateCrc();
  return bytes;
}

describe('by default', () => {
  // The validator corrects wrong offsets, and refuses the rest.
  test.each(FLAWS)('a batch that %s is not stored as it is', flaw => {
    const answer = answerTo(unreadableBatch(flaw, NOW), {}, 'orders', '');
    if (!flaw.includes('offset')) expect(answer).toMatch(/INVALID_RECORD|MESSAGE_TOO_LARGE/);
    else expect(append(unreadableBatch(flaw, NOW), {}, 'orders', '').rewritten).toBe(true);
  });
});

describe('with log.compressed.batch.validation=header', () => {
  test.each(FLAWS)('a batch that %s gets its offsets in place', flaw => {
    const records = unreadableBatch(flaw, NOW - 1);
    const result = append(records);
    expect(result).toMatchObject({ firstOffset: 100, lastOffset: 102, maxTimestamp: NOW - 1 });
    expect(result.records).toBe(records);
    const batch = new RecordBatch(records);
    expect([batch.baseOffset, batch.partitionLeaderEpoch, batch.isValid()]).toEqual([100, 7, true]);
  });

  test.each<Keys>([{ 'message.timestamp.type': 'LogAppendTime' }, { 'delivery.delay.ms': '1000' }])(
    "a topic with %o writes the broker's time into the header",
    own => {
      const batch = new RecordBatch(append(garbage(), own).records);
      expect(batch.timestampType).toBe(TimestampType.LOG_APPEND_TIME);
      expect([batch.maxTimestamp, batch.isValid()]).toEqual([NOW, true]);
    },
  );

  test('the checksum, the size and the count are still checked', () => {
    expect(answerTo(garbage().fill(0, 70))).toBe('CORRUPT_MESSAGE');
    expect(answerTo(garbage(), { 'max.message.bytes': '70' })).toBe('MESSAGE_TOO_LARGE');
    expect(answerTo(garbage(bytes => bytes.writeInt32BE(4, RECORD_COUNT_POSITION)))).toBe('INVALID_RECORD');
  });

  test.each<Keys>([
    { 'cleanup.policy': 'compact' },
    { 'cleanup.policy': 'delete,compact' },
    { 'cleanup.policy': 'unreadable' },
    { 'compression.type': 'zstd' },
    { 'compression.type': 'uncompressed' },
    { 'confluent.key.schema.validation': 'true' },
    { 'value.schema.bytes.validation': 'true' },
    { 'max.decompressed.message.bytes': '1000000' },
    { 'message.timestamp.before.max.ms': '1000' },
  ])('a topic with %o opens the batch', own => {
    expect(answerTo(garbage(), own)).toBe('INVALID_RECORD');
  });

  test('a topic that asks for the codec of the batch does not open it', () => {
    expect(answerTo(garbage(), { 'compression.type': 'lz4' })).toBe('NONE');
  });

  test.each(['_schemas', '__remote_log_metadata', '__share_group_state'])('%s opens the batch', topic => {
    expect(answerTo(garbage(), {}, topic)).toBe('INVALID_RECORD');
  });

  test.each<[string, (bytes: Buffer) => unknown]>([
    ['no codec', bytes => bytes.writeInt16BE(0, ATTRIBUTES_POSITION)],
    ['LogAppendTime', bytes => bytes.writeInt16BE(3 | 8, ATTRIBUTES_POSITION)],
    ['no maximum timestamp', bytes => bytes.writeBigInt64BE(-1n, MAX_TIMESTAMP_POSITION)],
    ['no timestamps', bytes => bytes.fill(0xff, BASE_TIMESTAMP_POSITION, MAX_TIMESTAMP_POSITION + 8)],
    ['a maximum below its first timestamp', bytes => bytes.writeBigInt64BE(5n, MAX_TIMESTAMP_POSITION)],
    ['a timestamp far ahead', bytes => bytes.writeBigInt64BE(2n ** 62n, MAX_TIMESTAMP_POSITION)],
    [
      'more records than bytes',
      bytes => {
        bytes.writeInt32BE(2_000_000_000, RECORD_COUNT_POSITION);
        bytes.writeInt32BE(1_999_999_999, LAST_OFFSET_DELTA_POSITION);
      },
    ],
  ])('a batch whose header has %s is opened', (_name, change) => {
    expect(answerTo(garbage(change))).toBe('INVALID_RECORD');
  });
});
