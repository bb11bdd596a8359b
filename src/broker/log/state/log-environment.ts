import type { Logger } from '../../../common/base/logger.ts';
import type { Runtime } from '../../../common/runtime/runtime.ts';
import type { IndexMemory } from '../segment/index-memory.ts';
import type { DirectoryJournal } from '../journal/directory-journal.ts';
import type { LogWriter } from '../disk/log-writer.ts';
import type { SegmentEnvironment } from '../segment/segment-indexes.ts';
import type { TailCache } from '../segment/tail-cache.ts';
import type { ProducerEnvironment } from '../producers/producer-state-manager.ts';
import type { TopicPartition } from '../format/topic-partition.ts';
import type { HealingRecorder } from '../../../common/base/healing.ts';

/** Decides whether recovery leaves bad bytes to a repair. */
export interface RepairPolicy {
  /** `healing.repair.enable` */
  readonly mayRepair: () => boolean;
  /** Whether another replica, a tier or a backup may have the records of a partition. */
  readonly hasCopies: (partition: TopicPartition) => boolean;
  readonly isBackedUp: (partition: TopicPartition) => boolean;
  readonly isOnlyReplica: (partition: TopicPartition) => boolean;
}

/** Shared by all logs of a broker. */
export interface LogEnvironment extends SegmentEnvironment, Omit<ProducerEnvironment, 'disk'> {
  readonly runtime: Runtime;
  readonly logger: Logger;
  readonly indexMemory: IndexMemory;
  readonly tailCache: TailCache;
  readonly writer: LogWriter;
  /** Whether an append that begins a transaction needs a {@link VerificationGuard}. Called at each such append. */
  readonly verifiesTransactions: () => boolean;
  /** Writes the cleaner checkpoint of a log directory. Resolves with whether it is on disk. */
  readonly writeCleanerCheckpoint?: (logDirectory: string) => Promise<boolean>;
  /** Writes the recovery points of a log directory. Resolves with whether they are on disk. */
  readonly writeRecoveryPoints?: (logDirectory: string) => Promise<boolean>;
  /** Writes the log start offsets of a log directory. Resolves when they are on disk, or when the write has failed. */
  readonly writeLogStartOffsets?: (logDirectory: string) => Promise<boolean>;
  /** Call it for each new file of set-aside bytes, and for each one that startup finds. */
  readonly onSetAside?: (path: string) => void;
  /** The journal of a log directory. There is none with `log.durability=page-cache`. */
  readonly journalOf?: (logDirectory: string) => DirectoryJournal | undefined;
  /** Whether a log may start below its first segment. */
  readonly hasTier?: boolean;
  /** `undefined` for the metadata log, whose corruption is not registered. */
  readonly corruption?: RepairPolicy | undefined;
  readonly healing: HealingRecorder | undefined;
}
