import { expect, test } from 'vitest';
import { TransactionLogValue } from '../../../../src/common/protocol/records/transaction-records.ts';
import { messageJson } from '../../../../src/programs/decoding/message-json.ts';

test("a record is printed without Odradek's own fields, as Apache Kafka prints it", () => {
  const value = {
    producerId: 10,
    previousProducerId: -1,
    nextProducerId: -1,
    producerEpoch: 1,
    nextProducerEpoch: -1,
    transactionTimeoutMs: 60_000,
    transactionStatus: 2,
    transactionPartitions: null,
    transactionLastUpdateTimestampMs: 7,
    transactionStartTimestampMs: 5,
    clientTransactionVersion: 2,
    lastProducerEpoch: 0,
  };
  expect(messageJson(TransactionLogValue, 1, value)).toBe(
    '{"producerId":10,"producerEpoch":1,"transactionTimeoutMs":60000,"transactionStatus":2,"transactionPartitions":null,' +
      '"transactionLastUpdateTimestampMs":7,"transactionStartTimestampMs":5,"clientTransactionVersion":2}',
  );
});
