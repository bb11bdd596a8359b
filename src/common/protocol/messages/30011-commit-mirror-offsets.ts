import { array, f, message, struct, type Infer } from '../schema.ts';

/** An Odradek-only API with which a mirror's coordinator gives the offsets of a checkpoint to group coordinators. */
export const CommitMirrorOffsetsRequest = message(
  'CommitMirrorOffsetsRequest',
  { kind: 'request', apiKey: 30_011, versions: '0', flexible: '0+', listeners: ['broker'] },
  {
    name: f('string', '0+'),
    groups: f(
      array(
        struct('CopiedGroup', {
          groupId: f('string', '0+', { entityType: 'groupId' }),
          offsets: f(
            array(
              struct('CopiedOffset', {
                topicId: f('uuid', '0+'),
                partition: f('int32', '0+'),
                offset: f('int64', '0+'),
                metadata: f('string', '0+'),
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
export type CommitMirrorOffsetsRequest = Infer<typeof CommitMirrorOffsetsRequest>;

export const CommitMirrorOffsetsResponse = message(
  'CommitMirrorOffsetsResponse',
  { kind: 'response', apiKey: 30_011, versions: '0', flexible: '0+' },
  {
    throttleTimeMs: f('int32', '0+'),
    errorCode: f('int16', '0+'),
    /** In the order of the request. */
    groups: f(
      array(
        struct('CopiedGroupResult', {
          errorCode: f('int16', '0+'),
          /** A group that was used in this cluster keeps its offsets. These are the topics in which it is behind. */
          behindIn: f(array('string'), '0+'),
        }),
      ),
      '0+',
    ),
  },
);
export type CommitMirrorOffsetsResponse = Infer<typeof CommitMirrorOffsetsResponse>;

export const COMMIT_MIRROR_OFFSETS = {
  request: CommitMirrorOffsetsRequest,
  response: CommitMirrorOffsetsResponse,
};
