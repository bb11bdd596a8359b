import type { LogDirectoryState } from './disk/log-directory-state.ts';
import type { LocalLog } from './local-log.ts';
import type { LogCutter } from './log-cutter.ts';
import type { LogManifest } from './state/log-manifest.ts';

/*
 * Code outside `log/` works with a `UnifiedLog`, and with these interfaces to its parts. Each serves one purpose,
 * and is a member of `UnifiedLog`. `test/tidy.test.ts` keeps that code away from the parts themselves.
 */

/** Whether the log can use its disk now. */
export type LogDisk = Pick<LocalLog, 'hasNoRoom' | 'isDiskSlow' | 'isClosed' | 'checkSpace' | 'checkOnline'>;

/** The log directory, as far as it converts the errors of work on a log's files, and goes offline after them. */
export type LogDirectoryErrors = Pick<
  LogDirectoryState,
  'isOffline' | 'onDisk' | 'storageError' | 'roomError'
>;

/** Lets staged appends reach the disk sooner than at the end of the turn, and waits for the disk. */
export type LogWrites = Pick<
  LocalLog,
  'writeStaged' | 'writeBack' | 'pauseUntilDurable' | 'finishAppends' | 'whenDurable'
>;

/** The limit of consumers' reads, and the listener that wakes waiting readers. */
export type LogReaders = Pick<LocalLog, 'readLimit' | 'listener' | 'endOfRead'>;

/** The evidence on whether this replica has all committed records. Elections and coordinators depend on it. */
export type LogCompleteness = Pick<
  LocalLog,
  | 'isHighWatermarkExact'
  | 'lacksCommittedRecords'
  | 'hasAllConfirmed'
  | 'enrol'
  | 'removeToken'
  | 'isEnrolled'
  | 'hasLostTopicId'
  | 'lossEpochs'
  | 'noteLoss'
>;

/** The log start offset: the cause of its last move, and how much of it is on disk. */
export type LogStart = Pick<
  LogCutter,
  'startMove' | 'savedStartOffset' | 'persistLogStartOffset' | 'saveLogStartOffset' | 'forgetRemovedSegments'
>;

/** The facts in the partition's manifest. */
export type RecordedFacts = Pick<
  LogManifest,
  'hasGaps' | 'mayHaveGaps' | 'isOwed' | 'learnedUpTo' | 'hasLostEpochsOf' | 'mayHideEpochStart' | 'write'
>;

/** The work of `healing/` on the files of a log. */
export type LogRepairs = Pick<
  LocalLog,
  | 'hasChangedSince'
  | 'watchSegment'
  | 'addSegment'
  | 'replaceLogFile'
  | 'skipToActiveSegment'
  | 'takeProducerState'
  | 'persistEpochs'
>;

/** The files that `tiered/` must make durable before it moves the local start of a log (S14). */
export type LogDurability = Pick<LocalLog, 'checkpointedStartOffset' | 'persistBesideSegments' | 'syncNames'>;

/** The two ways in which `tiered/` moves the local start of a log. */
export type LocalStart = Pick<LogCutter, 'deleteLocalSegments' | 'skipTo'>;

// The interfaces below serve only the folders of `log/` that work on whole logs.

/** The progress of `cleaner/` in a log, and the manifest in which it announces the segments that it replaces. */
export type LogCompaction = Pick<LocalLog, 'cleanerCheckpoint' | 'changesDone' | 'manifest'>;

/** How much of a log is durable, how much of that `directories/` has recorded, and the pause until both agree. */
export type LogCheckpoints = Pick<
  LocalLog,
  | 'recoveryPoint'
  | 'checkpointedRecoveryPoint'
  | 'checkpointedStartOffset'
  | 'syncStart'
  | 'isSyncingStart'
  | 'owesSync'
  | 'isDirty'
  | 'lastFlushTimeMs'
  | 'manifest'
  | 'pauseAppends'
  | 'untilStored'
>;

/** The ways in which `directories/` takes a log out of service. */
export type LogLifeCycle = Pick<
  LocalLog,
  'isClosing' | 'closeNow' | 'closeFiles' | 'markOffline' | 'moveAside' | 'retireTo'
>;
