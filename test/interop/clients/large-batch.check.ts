import { expect, test } from 'vitest';
import { CompressionType } from '../../../src/common/compression/compression-type.ts';
import { PRODUCE } from '../../../src/common/protocol/messages/00-produce.ts';
import { RecordBatchBuilder } from '../../../src/common/record/record-batch-builder.ts';
import { Session } from '../../support/wire/session.ts';
import { startTarget } from '../../support/processes/broker-target.ts';

test('a batch of 18 MiB in few bytes is accepted, as by Apache Kafka', async () => {
  const target = await startTarget('large-batch');
  const session = new Session(target.broker.port, 'large', 9);
  try {
    await session.createTopic('t');
    for (const compression of [CompressionType.GZIP, CompressionType.LZ4, CompressionType.ZSTD]) {
      const builder = new RecordBatchBuilder({ compression });
      const value = Buffer.alloc(1024 * 1024);
      for (let i = 0; i < 18; i++) builder.append({ timestamp: Date.now(), key: null, value });
      const partitionData = [{ index: 0, records: builder.build() }];
      const topicData = [{ name: session.name('t'), partitionData }];
      const body = { acks: -1, timeoutMs: 5_000, topicData };
      const answer = await session.send('produce', PRODUCE, body);
      expect(answer.responses[0]!.partitionResponses[0]!.errorCode).toBe(0);
    }
  } finally {
    session.close();
    await target.dispose();
  }
});
