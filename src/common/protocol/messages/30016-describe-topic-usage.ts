import { array, f, type Infer, message, struct } from '../schema.ts';

/**
 * An Odradek-only API with which `odradek topic list --usage` asks a broker when topics were last written and committed.
 * A broker knows only the partitions that it leads, so the response says which those are.
 */
export const DescribeTopicUsageRequest = message(
  'DescribeTopicUsageRequest',
  { kind: 'request', apiKey: 30_016, versions: '0', flexible: '0+', listeners: ['broker'] },
  {},
);

/** The value of a time that there is none of. All times are in ms, on the brokers' wall clocks. */
export const NO_TIME = -1;

export const DescribeTopicUsageResponse = message(
  'DescribeTopicUsageResponse',
  { kind: 'response', apiKey: 30_016, versions: '0', flexible: '0+' },
  {
    throttleTimeMs: f('int32', '0+'),
    errorCode: f('int16', '0+'),
    errorMessage: f('string', '0+', { nullable: '0+', default: null }),
    brokerTimestamp: f('float64', '0+'),
    /** The internal topics that store commits, if they exist. */
    commitStores: f(
      array(
        struct('CommitStore', {
          name: f('string', '0+', { entityType: 'topicName' }),
          partitionCount: f('int32', '0+'),
          /** The partitions whose commits are all in this response. */
          readPartitions: f(array('int32'), '0+'),
          /** Another partition will probably be readable soon. */
          isLoading: f('bool', '0+'),
        }),
      ),
      '0+',
    ),
    /** The topics that the caller may describe, and of which this broker knows something. */
    topics: f(
      array(
        struct('TopicUsage', {
          topicId: f('uuid', '0+'),
          /** The partitions that the next two fields are about. */
          ledPartitions: f(array('int32'), '0+'),
          /** The last write to a partition whose last record is on this broker's disk. */
          writtenMs: f('float64', '0+'),
          /** No partition whose last record has left the disk was written after this time. */
          writtenBeforeMs: f('float64', '0+'),
          committedMs: f('float64', '0+'),
          /** The groups with members that subscribe to the topic. */
          activeGroups: f('int32', '0+'),
        }),
      ),
      '0+',
    ),
  },
);
export type DescribeTopicUsageResponse = Infer<typeof DescribeTopicUsageResponse>;

export const DESCRIBE_TOPIC_USAGE = {
  request: DescribeTopicUsageRequest,
  response: DescribeTopicUsageResponse,
};
