import { expect, test } from 'vitest';
import { groupRecordSerde } from '../../../../../src/coordinator/group/records/group-records.ts';

test('the record of a member has the bytes that Apache Kafka writes', () => {
  const key = Buffer.from('0005000570726f6265000170', 'hex');
  const value = Buffer.from('0000000005776972650b2f3132372e302e302e31020274010000ea600001000100', 'hex');
  const record = groupRecordSerde.deserialize(key, value)!;
  expect(record.value).toMatchObject({ clientId: 'wire', classicMemberMetadata: null });
  expect(groupRecordSerde.serialize(record)).toEqual({ key, value });
});
