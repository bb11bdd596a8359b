import { array, f, message, struct, type Infer } from '../schema.ts';

/**
 * An Odradek-only API that tells the state of one broker's tiered storage and backup, for `odradek topic describe` and
 * `odradek why tier`. Apache Kafka has these figures only as metrics.
 */
export const DescribeTierRequest = message(
  'DescribeTierRequest',
  { kind: 'request', apiKey: 30_001, versions: '0', flexible: '0+', listeners: ['broker'] },
  {
    /** Null for all topics. */
    topic: f('string', '0+', { nullable: '0+', default: null, entityType: 'topicName' }),
  },
);
export type DescribeTierRequest = Infer<typeof DescribeTierRequest>;

/** The `backupAgeMs` of a broker that knows no complete backup. */
export const NO_BACKUP_AGE_MS = Number.MAX_SAFE_INTEGER;

/** A sentence for the operator; null if there is nothing to say. */
const SENTENCE = f('string', '0+', { nullable: '0+', default: null });

export const DescribeTierResponse = message(
  'DescribeTierResponse',
  { kind: 'response', apiKey: 30_001, versions: '0', flexible: '0+' },
  {
    throttleTimeMs: f('int32', '0+'),
    errorCode: f('int16', '0+'),
    errorMessage: SENTENCE,
    /** Why the broker has no tier; null if it has one. */
    noTierReason: SENTENCE,
    /** `s3://bucket` or a directory. */
    store: f('string', '0+'),
    storeProblem: SENTENCE,
    catalogProblem: SENTENCE,
    /** The error of a recent read from the store. */
    readProblem: SENTENCE,
    isReadOnly: f('bool', '0+'),
    /** The time since the broker's newest complete backup; -1 if it makes no backups. */
    backupAgeMs: f('int64', '0+', { default: -1 }),
    backupProblem: SENTENCE,
    /** Troubles that leave the broker's newest backup complete, and need the operator. */
    backupWarnings: f(array('string'), '0+', { tag: 30, tagged: '0+' }),
    /** Topic ids that have remote segments and that the cluster does not know. */
    unknownTopics: f(
      array(
        struct('UnknownTierTopic', {
          topic: f('string', '0+'),
          topicId: f('uuid', '0+'),
          remoteBytes: f('int64', '0+'),
          remoteSegments: f('int32', '0+'),
        }),
      ),
      '0+',
    ),
    /** The records that the broker keeps as a follower, because the store has lost their copies. */
    keptCopies: f(
      array(
        struct('KeptTierCopy', {
          topic: f('string', '0+', { entityType: 'topicName' }),
          partition: f('int32', '0+'),
          firstOffset: f('int64', '0+'),
          lastOffset: f('int64', '0+'),
          /** The follower could catch up only by dropping these records, and so stays behind. */
          isHeldBack: f('bool', '0+'),
        }),
      ),
      '0+',
      { tag: 20, tagged: '0+' },
    ),
    /** The partitions that the broker leads and that are tiered or have remote segments. */
    partitions: f(
      array(
        struct('TierPartition', {
          topic: f('string', '0+', { entityType: 'topicName' }),
          partition: f('int32', '0+'),
          /** False until the broker knows the remote segments. All numbers are 0 until then. */
          isLoaded: f('bool', '0+'),
          remoteBytes: f('int64', '0+'),
          remoteSegments: f('int32', '0+'),
          copyLagBytes: f('int64', '0+'),
          copyLagSegments: f('int32', '0+'),
          problem: SENTENCE,
        }),
      ),
      '0+',
    ),
    /** Why the broker deletes nothing in the store: it names another owner, or its owner cannot be read. */
    ownerProblem: f('string', '0+', { nullable: '0+', default: null, tag: 10, tagged: '0+' }),
    /** The name of the broker's tokens in the store, and the id of its process. A take-over needs both. */
    ownerChain: f('string', '0+', { nullable: '0+', default: null, tag: 11, tagged: '0+' }),
    incarnationId: f('uuid', '0+', { tag: 12, tagged: '0+' }),
    /** The broker has yet to find out whether a copy uses the store, so a missing `ownerProblem` confirms nothing. */
    isWatchingOwner: f('bool', '0+', { tag: 13, tagged: '0+' }),
    /** The time for which the broker will delete nothing in the store, because it has started in a new place. */
    probationLeftMs: f('int64', '0+', { tag: 14, tagged: '0+' }),
    /** The topics whose restore is not complete, if all topics are asked for. A name that ACLs hide is empty. */
    restoringTopics: f(array('string'), '0+', { nullable: '0+', default: null, tag: 31, tagged: '0+' }),
  },
);
export type DescribeTierResponse = Infer<typeof DescribeTierResponse>;

export const DESCRIBE_TIER = { request: DescribeTierRequest, response: DescribeTierResponse };
