import { InvariantError } from '../../../common/base/assert.ts';
import { logDirectoryName } from '../../log/format/log-file-names.ts';
import { isExcluded } from './excluded-topics.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import type { BackupContext } from '../backup-context.ts';
import { logIfBroken } from '../log-if-broken.ts';
import { isNewer } from '../format/backup-folder.ts';
import { entryKey, failedEntry, type PartitionEntry, realEntry } from '../format/backup-format.ts';
import { isUnpinnedLoss, lacksRecords } from '../format/entry-losses.ts';
import type { Capture } from './leaderships.ts';
import { hasLost, type Loss } from './lost-records.ts';
import type { LedPartition, PartitionUploader } from '../upload/partition-uploader.ts';

/** Retention has deleted records during the upload, the catalog is being read, or the leader epoch has changed. */
const USUAL_ERRORS: readonly number[] = [
  Errors.OFFSET_OUT_OF_RANGE,
  Errors.REPLICA_NOT_AVAILABLE,
  Errors.NOT_LEADER_OR_FOLLOWER,
];

/** The reason why a manifest does not cover all that its broker leads. */
export interface Gap {
  readonly problem: string;
  /** Whether it comes with starts and elections, and the next round will probably close it. */
  readonly isUsual: boolean;
}

/** The knowledge from a survey of the folder. All maps are by `entryKey`. */
export interface Surveyed {
  /** The newest entries, as far as other brokers have written them. */
  readonly entries: ReadonlyMap<string, PartitionEntry>;
  /** The entries in the newest manifests of all brokers, also those that a later leader's entry hides. */
  readonly allEntries: ReadonlyMap<string, readonly PartitionEntry[]>;
  /** The epochs in which this broker led when the survey began. */
  readonly epochs: ReadonlyMap<string, number>;
}

export interface RoundFacts {
  readonly capture: Capture;
  readonly uploader: PartitionUploader;
  /** The entries of the broker's last manifest. */
  readonly before: ReadonlyMap<string, PartitionEntry>;
  readonly surveyed: Surveyed;
  /** Why a leadership is not in `surveyed`. */
  readonly unsurveyed: string;
}

/**
 * Collects the entries of one manifest. An entry stays after the broker's leadership, until a later leader has one, and
 * has pinned the records that it lacks.
 */
export class NextEntries {
  readonly entries: Map<string, PartitionEntry>;
  readonly gaps: Gap[] = [];
  /** The replaced entries that have records which the new ones lack. */
  readonly losses: Loss[] = [];
  private readonly context: BackupContext;
  private readonly facts: RoundFacts;
  private isBroken = false;

  constructor(context: BackupContext, facts: RoundFacts) {
    const { topics } = context.metadata();
    const isCurrent = ([key, entry]: [string, PartitionEntry]): boolean => {
      const newest = facts.surveyed.entries.get(key);
      const isReplaced = newest !== undefined && isNewer(newest, entry) && !isUnpinnedLoss(newest, entry);
      return topics.topicById(entry.topicId) !== undefined && !isReplaced;
    };
    this.context = context;
    this.facts = facts;
    this.entries = new Map([...facts.before].filter(isCurrent));
  }

  /** Uploads a partition. Trouble with its log or a failed assertion becomes a gap; trouble with the store rejects. */
  async add(led: LedPartition): Promise<void> {
    const key = entryKey(led);
    const [own, other] = [this.entries.get(key), this.facts.surveyed.entries.get(key)].map(realEntry);
    const previous = other !== undefined && isNewer(other, own) ? other : own;
    try {
      await this.upload(led, previous);
    } catch (error) {
      if (!(error instanceof KafkaError || error instanceof InvariantError)) throw error;
      if (previous === undefined) this.entries.set(key, failedEntry(led));
      const name = logDirectoryName(led.log.topicPartition);
      if (error instanceof InvariantError) {
        // One bug can affect every partition, so a round logs only the first.
        if (!this.isBroken) logIfBroken(this.context.logger, error);
        this.isBroken = true;
        this.gaps.push({ problem: `${name} is not covered: ${error.message}`, isUsual: false });
        return;
      }
      if (!this.leads(led)) return;
      const isUsual = USUAL_ERRORS.includes(error.code);
      const problem = isUsual ? `${name} is not covered` : `the backup cannot read ${name}`;
      this.gaps.push({ problem: `${problem}: ${error.message}`, isUsual });
    }
  }

  private async upload(led: LedPartition, previous: PartitionEntry | undefined): Promise<void> {
    const { capture, uploader, surveyed, unsurveyed } = this.facts;
    const { leaderEpoch, log } = led;
    const key = entryKey(led);
    const isFirst = previous?.leaderEpoch !== leaderEpoch;
    if (isFirst && surveyed.epochs.get(key) !== leaderEpoch)
      throw new KafkaError(Errors.REPLICA_NOT_AVAILABLE, unsurveyed);
    if ((surveyed.entries.get(key)?.leaderEpoch ?? -1) > leaderEpoch)
      throw new KafkaError(
        Errors.NOT_LEADER_OR_FOLLOWER,
        'another broker has backed it up in a later leader epoch',
      );
    const isLoss = previous !== undefined && (await hasLost(led, previous));
    // The leader before may have committed any record from before this epoch, and the high watermark shows it later.
    const epochStart = log.epochEntries.find(({ epoch }) => epoch === leaderEpoch)?.startOffset ?? 0;
    const isBehind = led.highWatermark < epochStart && (previous?.endOffset ?? 0) < epochStart;
    const behind = 'its new leader does not know yet which records are committed';
    // A last entry of that kind would hide, for good, the last entry of a leader that is stopping too.
    if (isBehind && isFirst && capture.isLast) throw new KafkaError(Errors.REPLICA_NOT_AVAILABLE, behind);
    const isLeftOut = isExcluded(this.context.config, log.topicPartition.topic);
    // Without an earlier entry there is no time until which the records are known to be complete.
    if (isBehind && previous === undefined && !isLeftOut)
      throw new KafkaError(Errors.REPLICA_NOT_AVAILABLE, behind);
    const entry = isLeftOut ? uploader.leftOut(led) : await uploader.upload(led, previous);
    if (isLoss) this.losses.push({ led, previous, isLate: false });
    const lacked = surveyed.allEntries.get(key)?.filter(each => lacksRecords(entry, each)) ?? [];
    for (const each of lacked) {
      if (previous !== undefined && isUnpinnedLoss(previous, each))
        this.losses.push({ led, previous: each, isLate: true });
    }
    const pinnedLosses = lacked.map(({ leaderEpoch, endOffset }) => ({ leaderEpoch, endOffset }));
    const isOld = isBehind && !entry.isLeftOut;
    const knownMs = Math.min(capture.confirmedMs, (isOld ? previous?.capturedMs : undefined) ?? Infinity);
    this.entries.set(key, { ...entry, pinnedLosses, capturedMs: Math.min(entry.capturedMs, knownMs) });
    if (isOld)
      this.gaps.push({
        problem: `${logDirectoryName(log.topicPartition)} may lack records: ${behind}`,
        isUsual: true,
      });
  }

  /** Also true in a later leader epoch. */
  private leads({ topicId, partition, isStillLed }: LedPartition): boolean {
    const { metadata, brokerId } = this.context;
    return isStillLed() || metadata().topics.topicById(topicId)?.partitions[partition]?.leader === brokerId;
  }
}
