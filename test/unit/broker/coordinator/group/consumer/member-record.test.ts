import { expect, test } from 'vitest';
import { METADATA_VERSION_LATEST } from '../../../../../../src/broker/metadata/metadata-version.ts';
import {
  deserializeGroupRecord,
  groupRecordSerde,
} from '../../../../../../src/broker/coordinator/group/records/group-records.ts';

test('the record of a member has the bytes that Apache Kafka writes', () => {
  const key = Buffer.from('0005000570726f6265000170', 'hex');
  const value = Buffer.from('0000000005776972650b2f3132372e302e302e31020274010000ea600001000100', 'hex');
  const record = deserializeGroupRecord(key, value)!;
  expect(record.value).toMatchObject({ clientId: 'wire', classicMemberMetadata: null });
  expect(groupRecordSerde(() => METADATA_VERSION_LATEST).serialize(record)).toEqual({ key, value });
});
