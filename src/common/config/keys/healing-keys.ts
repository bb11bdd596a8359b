import { boolean, int, long } from './key-definition.ts';
import { atLeast, between } from './validators.ts';

/**
 * The switches and limits of self-healing. Apache Kafka has none of these keys, and all of them can change while the
 * cluster runs. Only the role that starts an act reads its keys: a separate controller does not have a broker's file.
 */
export const HEALING_KEYS = [
  boolean(
    'healing.handover.enable',
    true,
    'MEDIUM',
    'Whether leaderships move from a broker with a failing network or disk, or with corrupt records, to a healthy ' +
      'replica. The active controller reads it.',
  ),
  int(
    'healing.handover.timeout.ms',
    5000,
    'LOW',
    "The time in ms for which a broker's network or disk must fail before its leaderships are moved. A broker " +
      'that sends no heartbeats keeps them for broker.session.timeout.ms. The active controller reads it.',
    { check: between(100, 3_600_000) },
  ),
  int(
    'healing.handover.recovery.ms',
    60000,
    'LOW',
    'The time in ms for which an unhealthy broker must be healthy before it gets partitions to lead. The active controller reads it.',
    { check: atLeast(0) },
  ),
  boolean(
    'healing.repair.enable',
    true,
    'MEDIUM',
    'Whether corrupt records are replaced by a verified copy from another replica, the tier or the backup. Brokers read it.',
  ),
  boolean(
    'healing.coordinator.skip.enable',
    false,
    'LOW',
    'Whether a coordinator gives up corrupt records of its internal topic that are not repaired within 15 s. Offsets ' +
      'can then go back, and transactions can get a wrong outcome. Brokers read it.',
  ),
  boolean(
    'healing.scrub.enable',
    true,
    'MEDIUM',
    'Whether all segments are read from disk and checked in the background. Without it, corruption is found only when ' +
      'records are read. Brokers read it.',
  ),
  long(
    'healing.scrub.bytes.per.second',
    8388608,
    'MEDIUM',
    'The most bytes per second that the background check reads from each log directory. Brokers read it.',
    { check: atLeast(65536) },
  ),
  long(
    'healing.scrub.interval.ms',
    86400000,
    'LOW',
    'The least time from the start of one background check of all segments to the start of the next. Brokers read it.',
    { check: atLeast(100) },
  ),
  boolean(
    'healing.resync.enable',
    true,
    'MEDIUM',
    'Whether a follower copies a compacted log anew if its leader has removed tombstones or transaction markers that ' +
      'it may lack. Without that it can serve deleted keys and aborted records. Brokers read it.',
  ),
  long(
    'healing.resync.wait.ms',
    3_600_000,
    'LOW',
    'The time in ms for which a leader keeps expired tombstones and transaction markers for a follower that makes no ' +
      'progress. Brokers read it.',
    { check: atLeast(0) },
  ),
  long(
    'healing.keep.ms',
    604_800_000,
    'MEDIUM',
    'The time in ms after which a broker deletes bytes that it has set aside, and stray replicas of partitions that ' +
      'are in sync elsewhere. It deletes them sooner if their disk is short of space. A cluster that starts in a new ' +
      'place deletes nothing in its store for this long. Brokers read it.',
    { check: atLeast(0) },
  ),
  boolean(
    'healing.election.enable',
    true,
    'MEDIUM',
    'Whether the replica with the most complete log is elected after all replicas in sync have stopped uncleanly. ' +
      'Without that the last leader is elected, even if it has lost records. Unclean elections compare the logs ' +
      'only if it is true. The active controller reads it.',
  ),
  int(
    'healing.election.wait.ms',
    30_000,
    'LOW',
    'The time in ms for which that election waits for the other replicas, once the last leader is back. The active ' +
      'controller reads it. Brokers wait as long for a copy of unsynced records, and an unclean election for the ' +
      'report or the return of a candidate.',
    { check: atLeast(0) },
  ),
  int(
    'healing.election.loss.wait.ms',
    300_000,
    'LOW',
    'The time in ms for which that election waits if it is known that records may be lost otherwise. It never waits ' +
      'less than healing.election.wait.ms. The active controller and the brokers read it.',
    { check: atLeast(0) },
  ),
  boolean(
    'healing.replacement.enable',
    false,
    'MEDIUM',
    'Whether the replicas of a broker that is down move to other brokers, and a new or returning broker is filled. ' +
      'Switching it off cancels the moves in progress. The active controller reads it.',
  ),
  long(
    'healing.replacement.delay.ms',
    1_800_000,
    'MEDIUM',
    'The time in ms for which a broker must be away before its replicas move, or run before it is filled. The ' +
      'active controller reads it.',
    { check: atLeast(100) },
  ),
  long(
    'healing.replacement.bytes.per.second',
    50_000_000,
    'MEDIUM',
    'The bytes per second that a broker copies at most for the replicas that replacement moves to it. Brokers read it.',
    { check: atLeast(1) },
  ),
  int(
    'healing.replacement.min.free.percent',
    20,
    'LOW',
    'The free space, in % of each log directory, that a broker needs to get a replica by replacement. Below half of ' +
      'it, the moves to the broker are cancelled. The active controller reads it.',
    { check: between(0, 100) },
  ),
] as const;
