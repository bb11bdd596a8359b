import { array, f, message, struct, type Infer } from '../schema.ts';

export const OffsetCommitRequest = message(
  'OffsetCommitRequest',
  { kind: 'request', apiKey: 8, versions: '0-10', flexible: '8+', listeners: ['broker'] },
  {
    groupId: f('string', '0+', { entityType: 'groupId' }),
    generationIdOrMemberEpoch: f('int32', '1+', { default: -1, ignorable: true }),
    memberId: f('string', '1+', { ignorable: true }),
    groupInstanceId: f('string', '7+', { nullable: '7+', default: null }),
    retentionTimeMs: f('int64', '2-4', { default: -1, ignorable: true }),
    topics: f(
      array(
        struct('OffsetCommitRequestTopic', {
          name: f('string', '0-9', { ignorable: true, entityType: 'topicName' }),
          topicId: f('uuid', '10+', { ignorable: true }),
          partitions: f(
            array(
              struct('OffsetCommitRequestPartition', {
                partitionIndex: f('int32', '0+'),
                committedOffset: f('int64', '0+'),
                committedLeaderEpoch: f('int32', '6+', { default: -1, ignorable: true }),
                commitTimestamp: f('int64', '1', { default: -1 }),
                committedMetadata: f('string', '0+', { nullable: '0+' }),
                /** Odradek's own field, for `restoreMark`: the offset that the restore has read; -1 for none. */
                replacedOffset: f('int64', '8+', { default: -1, tag: 30_000, tagged: '8+', ignorable: true }),
              }),
            ),
            '0+',
          ),
        }),
      ),
      '0+',
    ),
    /** Odradek's own field. A restore sets it to the topic's value of `backup.restore.in.progress`. */
    restoreMark: f('string', '8+', { tag: 30_000, tagged: '8+', ignorable: true }),
  },
);
export type OffsetCommitRequest = Infer<typeof OffsetCommitRequest>;

export const OffsetCommitResponse = message(
  'OffsetCommitResponse',
  { kind: 'response', apiKey: 8, versions: '0-10', flexible: '8+' },
  {
    throttleTimeMs: f('int32', '3+', { ignorable: true }),
    topics: f(
      array(
        struct('OffsetCommitResponseTopic', {
          name: f('string', '0-9', { ignorable: true, entityType: 'topicName' }),
          topicId: f('uuid', '10+', { ignorable: true }),
          partitions: f(
            array(
              struct('OffsetCommitResponsePartition', {
                partitionIndex: f('int32', '0+'),
                errorCode: f('int16', '0+'),
              }),
            ),
            '0+',
          ),
        }),
      ),
      '0+',
    ),
  },
);
export type OffsetCommitResponse = Infer<typeof OffsetCommitResponse>;

export const OFFSET_COMMIT = { request: OffsetCommitRequest, response: OffsetCommitResponse };
