import { f, message, struct, type Infer } from '../schema.ts';

/**
 * An Odradek-only API by which a broker copies records from another replica to repair its own. It reads a leader or a
 * follower up to the log end, and does not count as the progress of a follower.
 */
export const ReadReplicaRequest = message(
  'ReadReplicaRequest',
  { kind: 'request', apiKey: 30_006, versions: '0', flexible: '0+', listeners: ['broker'] },
  {
    topicId: f('uuid', '0+'),
    partition: f('int32', '0+'),
    offset: f('int64', '0+'),
    /** The first batch may exceed this limit. */
    maxBytes: f('int32', '0+'),
  },
);
export type ReadReplicaRequest = Infer<typeof ReadReplicaRequest>;

export const ReadReplicaResponse = message(
  'ReadReplicaResponse',
  { kind: 'response', apiKey: 30_006, versions: '0', flexible: '0+' },
  {
    throttleTimeMs: f('int32', '0+'),
    errorCode: f('int16', '0+'),
    highWatermark: f('int64', '0+', { default: -1 }),
    /**
     * The log start offset, or -1 if it is not known. With CORRUPT_MESSAGE it is the end of the range that the replica
     * has lost at the requested offset, or -1 if the replica still has bytes there.
     */
    startOffset: f('int64', '0+', { default: -1 }),
    /** The effect of compaction on the log when the records were read. */
    removals: f(
      struct('Removals', {
        endOffset: f('int64', '0+'),
        cleanOffset: f('int64', '0+'),
        count: f('int32', '0+'),
      }),
      '0+',
      { nullable: '0+', default: null },
    ),
    /** If there are none below the high watermark, they are on their way from the tier: ask again. */
    records: f('records', '0+', { nullable: '0+' }),
  },
);
export type ReadReplicaResponse = Infer<typeof ReadReplicaResponse>;

export const READ_REPLICA = { request: ReadReplicaRequest, response: ReadReplicaResponse };
