import { gunzipSync } from 'node:zlib';
import { describe, expect, it } from 'vitest';
import { Errors } from '../../../../src/common/protocol/errors.ts';
import { type LegacyMagic, legacyRecords, messagesOf } from '../../../../src/common/record/message-set.ts';
import { RecordBatchBuilder } from '../../../../src/common/record/record-batch-builder.ts';
import { downConverted } from '../../../support/records/down-converted.ts';
import { goldenRecords } from './golden-records.ts';

const golden = goldenRecords('golden-down-conversions');

const offsetsIn = (records: Buffer) => Array.from(messagesOf(records), ({ offset }) => offset);

describe.each([0, 1] as LegacyMagic[])('records converted down to v%i', magic => {
  for (const type of ['createtime', 'logappendtime']) {
    for (const first of [200, 203]) {
      it(`are those of Apache Kafka 3.9.1 (${type}, from offset ${first})`, () => {
        const records = downConverted(golden.get(`none-${type}-v2`)!, magic, first);
        expect(records.toString('hex')).toBe(
          golden.get(`none-${type}-v${magic}-from-${first}`)!.toString('hex'),
        );
        expect(offsetsIn(records)).toHaveLength(first === 200 ? 8 : 6);
      });

      it(`are compressed as before, with what Apache Kafka 3.9.1 puts inside (${type}, from offset ${first})`, () => {
        const ours = [...messagesOf(downConverted(golden.get(`gzip-${type}-v2`)!, magic, first))];
        const theirs = [...messagesOf(golden.get(`gzip-${type}-v${magic}-from-${first}`)!)];
        expect(ours.length).toBe(theirs.length);
        ours.forEach((message, i) => {
          const other = theirs[i]!;
          expect(message.isValid()).toBe(true);
          expect([message.offset, message.timestamp, message.attributes]).toEqual([
            other.offset,
            other.timestamp,
            other.attributes,
          ]);
          expect(gunzipSync(message.value()!).toString('hex')).toBe(
            gunzipSync(other.value()!).toString('hex'),
          );
          expect([...legacyRecords(message)]).toEqual([...legacyRecords(other)]);
        });
      });
    }
  }
});

describe('downConvert', () => {
  const one = (options: ConstructorParameters<typeof RecordBatchBuilder>[0]) =>
    new RecordBatchBuilder(options).append({ timestamp: 1, key: null, value: Buffer.alloc(1000) }).build();

  it('refuses zstd, and stops before it where something came first', () => {
    const zstd = one({ baseOffset: 1, compression: 4 });
    expect(() => downConverted(zstd, 1, 1)).toThrow(
      expect.objectContaining({ code: Errors.UNSUPPORTED_COMPRESSION_TYPE }),
    );
    expect(offsetsIn(downConverted(Buffer.concat([one({ baseOffset: 0 }), zstd]), 1, 0))).toEqual([0]);
  });

  it('gives what stands before a corrupt batch, and refuses that when it comes first', () => {
    const corrupt = one({ baseOffset: 1, compression: 1 });
    corrupt.fill(0, 61);
    expect(() => downConverted(corrupt, 1, 1)).toThrow('cannot be read: gzip');
    expect(offsetsIn(downConverted(Buffer.concat([one({ baseOffset: 0 }), corrupt]), 1, 0))).toEqual([0]);
  });

  it('stops when it has enough, after one batch at least', () => {
    const run = Buffer.concat([0, 1, 2, 3].map(baseOffset => one({ baseOffset })));
    expect(offsetsIn(downConverted(run, 1, 0, 1))).toEqual([0]);
    expect(offsetsIn(downConverted(run, 1, 0, 1500))).toEqual([0, 1]);
    expect(offsetsIn(downConverted(run, 1, 0))).toEqual([0, 1, 2, 3]);
  });

  it('drops control records', () => {
    const run = one({ baseOffset: 6, isControlBatch: true });
    expect(downConverted(run, 0, 6)).toEqual(Buffer.alloc(0));
  });

  it('decompresses within the limit only', () => {
    const record = { timestamp: 1, key: null, value: Buffer.alloc(32 * 1024 * 1024) };
    const large = new RecordBatchBuilder({ compression: 1 }).append(record).build();
    expect(() => downConverted(large, 1, 0)).toThrow('limit');
  });
});
