import { array, f, message, struct, type Infer } from '../schema.ts';

export const DescribeLogDirsRequest = message(
  'DescribeLogDirsRequest',
  { kind: 'request', apiKey: 35, versions: '0-5', flexible: '2+', listeners: ['broker'] },
  {
    topics: f(
      array(
        struct('DescribableLogDirTopic', {
          topic: f('string', '0+', { mapKey: true, entityType: 'topicName' }),
          partitions: f(array('int32'), '0+'),
        }),
      ),
      '0+',
      { nullable: '0+' },
    ),
    /** Odradek's own field: the answer also tells which records are held back from their deletion. */
    withHolds: f('bool', '2+', { tag: 30_000, tagged: '2+', ignorable: true }),
    /** Odradek's own field: the broker also lists the partitions' directories on its disks. */
    withDirectories: f('bool', '2+', { tag: 30_001, tagged: '2+', ignorable: true }),
    /** Odradek's own field: the answer also has the stray replicas and set-aside files. */
    withKept: f('bool', '2+', { tag: 30_002, tagged: '2+', ignorable: true }),
    /** Odradek's own field: the answer also tells which directories share a file system. */
    withDevice: f('bool', '2+', { tag: 30_003, tagged: '2+', ignorable: true }),
    /** Odradek's own field: the broker also lists the directories that hold no log of a partition. */
    withUnusedDirectories: f('bool', '2+', { tag: 30_010, tagged: '2+', ignorable: true }),
  },
);
export type DescribeLogDirsRequest = Infer<typeof DescribeLogDirsRequest>;

const Hold = struct('DescribeLogDirsHold', {
  /** The kind of deletion that is held back, such as `retention`. */
  deletion: f('string', '2+'),
  /** An index into `holdReasons`. */
  reasonIndex: f('int32', '2+'),
  /** The size of the segments that wait; -1 if the size is unknown. */
  bytes: f('int64', '2+'),
});

const Kept = struct('DescribeLogDirsKept', {
  path: f('string', '2+'),
  /** A `KeptKind`. */
  kind: f('string', '2+'),
  bytes: f('int64', '2+'),
  /** Whether it has committed records that no replica has. */
  hasLastCopy: f('bool', '2+'),
  /** The running time of the broker until it deletes the files; -1 if they do not expire now. */
  expiresInMs: f('int64', '2+'),
});

export const DescribeLogDirsResponse = message(
  'DescribeLogDirsResponse',
  { kind: 'response', apiKey: 35, versions: '0-5', flexible: '2+' },
  {
    throttleTimeMs: f('int32', '0+'),
    errorCode: f('int16', '3+', { ignorable: true }),
    results: f(
      array(
        struct('DescribeLogDirsResult', {
          errorCode: f('int16', '0+'),
          logDir: f('string', '0+'),
          topics: f(
            array(
              struct('DescribeLogDirsTopic', {
                name: f('string', '0+', { entityType: 'topicName' }),
                partitions: f(
                  array(
                    struct('DescribeLogDirsPartition', {
                      partitionIndex: f('int32', '0+'),
                      partitionSize: f('int64', '0+'),
                      offsetLag: f('int64', '0+'),
                      isFutureKey: f('bool', '0+'),
                      /** Odradek's own field, for `withHolds`; null if the log has not been checked yet. */
                      holds: f(array(Hold), '2+', {
                        tag: 30_000,
                        tagged: '2+',
                        nullable: '2+',
                        default: null,
                        ignorable: true,
                      }),
                    }),
                  ),
                  '0+',
                ),
              }),
            ),
            '0+',
          ),
          totalBytes: f('int64', '4+', { default: -1, ignorable: true }),
          usableBytes: f('int64', '4+', { default: -1, ignorable: true }),
          isCordoned: f('bool', '5+', { ignorable: true }),
          /** Odradek's own field, for `withDevice`: the number of the file system on its machine; -1 if it is unknown. */
          device: f('int64', '2+', { tag: 30_001, tagged: '2+', default: -1, ignorable: true }),
          /** Odradek's own field, for `withKept`; null if the broker has not looked. */
          kept: f(array(Kept), '2+', {
            tag: 30_000,
            tagged: '2+',
            nullable: '2+',
            default: null,
            ignorable: true,
          }),
        }),
      ),
      '0+',
    ),
    /** Odradek's own field, for `withHolds`; null if the broker does not report holds. */
    holdReasons: f(array('string'), '2+', {
      tag: 30_000,
      tagged: '2+',
      nullable: '2+',
      default: null,
      ignorable: true,
    }),
    /**
     * Odradek's own field, for `withDirectories`: the paths that may have records in the online log
     * directories, unless they are about to be deleted. Null if the broker has not looked.
     */
    directories: f(array('string'), '2+', {
      tag: 30_001,
      tagged: '2+',
      nullable: '2+',
      default: null,
      ignorable: true,
    }),
    /**
     * Odradek's own field, for `withUnusedDirectories`: the stray directories in the online log directories, and those
     * that are not named like a partition. Null if the broker has not looked.
     */
    unusedDirectories: f(array('string'), '2+', {
      tag: 30_010,
      tagged: '2+',
      nullable: '2+',
      default: null,
      ignorable: true,
    }),
  },
);
export type DescribeLogDirsResponse = Infer<typeof DescribeLogDirsResponse>;

export const DESCRIBE_LOG_DIRS = { request: DescribeLogDirsRequest, response: DescribeLogDirsResponse };
