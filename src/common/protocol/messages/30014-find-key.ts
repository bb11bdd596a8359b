import { array, f, type Infer, message, struct } from '../schema.ts';

/**
 * An Odradek-only API with which `odradek topic erase` looks for a key in all of a broker's files that have records of a
 * topic. One request reads only so much. The broker keeps no state: the next request says what has been read.
 */
export const FindKeyRequest = message(
  'FindKeyRequest',
  { kind: 'request', apiKey: 30_014, versions: '0', flexible: '0+', listeners: ['broker'] },
  {
    topic: f('string', '0+', { entityType: 'topicName' }),
    /** The forms in which the key may be stored. */
    keys: f(array(struct('Key', { bytes: f('bytes', '0+') })), '0+'),
    /** If there are any, only the dead letters of these topics count. */
    origins: f(array('string'), '0+'),
    /** From earlier responses. */
    read: f(array(struct('ReadFile', { id: f('string', '0+'), position: f('float64', '0+') })), '0+'),
    /** The broker closes the active segments of these partitions. If the topic is compacted, it compacts them now. */
    closedPartitions: f(array('int32'), '0+'),
  },
);
export type FindKeyRequest = Infer<typeof FindKeyRequest>;

export const FileKind = {
  /** A segment of a replica. */
  SEGMENT: 0,
  /** A deleted segment or replica, an unfinished copy, or a part of the journal. It goes by itself. */
  PASSING: 1,
  /** A stray replica, or bytes that were set aside. */
  KEPT: 2,
} as const;

export const FindKeyResponse = message(
  'FindKeyResponse',
  { kind: 'response', apiKey: 30_014, versions: '0', flexible: '0+' },
  {
    throttleTimeMs: f('int32', '0+'),
    errorCode: f('int16', '0+'),
    errorMessage: f('string', '0+', { nullable: '0+', default: null }),
    /** Whether all of `files` are read, and none has been renamed or removed meanwhile. */
    isComplete: f('bool', '0+'),
    offlineLogDirs: f('int32', '0+'),
    files: f(
      array(
        struct('SearchedFile', {
          /** It changes when bytes of the file may have changed, except by appends. */
          id: f('string', '0+'),
          /** Within its log directory. */
          name: f('string', '0+'),
          kind: f('int8', '0+'),
          /** -1 in the journal. */
          partition: f('int32', '0+'),
          sizeInBytes: f('float64', '0+'),
          /** This request has read the bytes in [`from`, `position`), and the next five fields are about them. */
          from: f('float64', '0+'),
          position: f('float64', '0+'),
          records: f('int32', '0+'),
          lastOffset: f('int64', '0+'),
          tombstones: f('int32', '0+'),
          hasBinaryKeys: f('bool', '0+'),
          unreadableBytes: f('float64', '0+'),
          /** The offset after a segment; -1 for other files. */
          endOffset: f('int64', '0+'),
          /** By then retention has deleted a segment, or a kept file has expired; -1 if it has no such time. */
          expiresInMs: f('float64', '0+'),
          /** Why a segment is not compacted or deleted, although that is due. */
          hold: f('string', '0+', { nullable: '0+', default: null }),
        }),
      ),
      '0+',
    ),
  },
);
export type FindKeyResponse = Infer<typeof FindKeyResponse>;
export type SearchedFile = FindKeyResponse['files'][number];

export const FIND_KEY = { request: FindKeyRequest, response: FindKeyResponse };
