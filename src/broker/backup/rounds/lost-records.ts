import { crc32c } from '../../../common/base/bytes/crc32c.ts';
import { add64, max64 } from '../../../common/base/int64.ts';
import { storedBatchesOf } from '../../../common/record/stored-batch.ts';
import { epochAt } from '../../tiered/lineage.ts';
import { formatTime } from '../../../common/base/text/time-text.ts';
import { logDirectoryName } from '../../log/format/log-file-names.ts';
import type { BackupContext } from '../backup-context.ts';
import type { BackupFolder } from '../format/backup-folder.ts';
import { entryKey, type PartitionEntry } from '../format/backup-format.ts';
import { isInLog } from '../upload/upload-plan.ts';
import { beginsWithin, hasRecords } from '../format/entry-losses.ts';
import { type LedPartition, readBatches } from '../upload/partition-uploader.ts';
import type { Pin } from '../format/point-format.ts';
import { pinState } from '../points/restore-points.ts';

/** The start of the labels of the pins that brokers make. */
const LABEL_START = 'lost-';
const NAMES_MAX = 20;

/** A leader that lacks committed records of `previous`, an entry of its partition. */
export interface Loss {
  readonly led: LedPartition;
  readonly previous: PartitionEntry;
  /** Whether `previous` has arrived after the entry of a later leader, so that no state of the backup has it. */
  readonly isLate: boolean;
}

/**
 * Whether a leader lacks records of `previous`. Also true if the log has grown past the end of `previous` again, or if
 * the lost records are all in the tier. Rejects with `KafkaError` if the log cannot be read.
 */
export async function hasLost(led: LedPartition, previous: PartitionEntry): Promise<boolean> {
  if (!hasRecords(previous)) return false;
  if (beginsWithin(led, previous)) return true;
  return !isInLog(previous.endOffset, previous, led.log) && !(await endsInGap(previous, led.log));
}

/**
 * Whether compaction explains why the log has an earlier leader epoch at the end of `previous`. A replica that has
 * copied a compacted log knows each epoch only from its first remaining batch on.
 */
async function endsInGap(previous: PartitionEntry, log: LedPartition['log']): Promise<boolean> {
  const last = add64(previous.endOffset, -1);
  const theirs = previous.epochs.findLast(({ startOffset }) => startOffset <= last);
  if (theirs === undefined || last >= log.logEndOffset || last < log.localLogStartOffset) return false;
  if ((epochAt(log.epochEntries, last) ?? -1) > theirs.epoch) return false;
  const from = max64(theirs.startOffset, log.localLogStartOffset);
  const [first] = storedBatchesOf(await readBatches(log, from, log.logEndOffset));
  return first === undefined || first.baseOffset > last;
}

/** Keeps the only copy of records that the cluster has lost, as with a disk or an unclean election. */
export class LostRecords {
  private readonly context: BackupContext;
  /** For each pin that a broker has made, by its label, a sentence for the operator. */
  private readonly pins = new Map<string, string>();

  constructor(context: BackupContext) {
    this.context = context;
  }

  /** One sentence for each state that the backup keeps for the operator. */
  get warnings(): string[] {
    return [...this.pins.values()];
  }

  /** Pins the newest state of the backup. It must succeed before a manifest replaces the entries. */
  async keep(losses: readonly Loss[]): Promise<void> {
    // A state has one entry of each partition, so several losses of one partition need several pins.
    const groups: Map<string, Loss>[] = [];
    for (const loss of losses) {
      const key = entryKey(loss.previous);
      const group = groups.find(each => !each.has(key));
      if (group === undefined) groups.push(new Map([[key, loss]]));
      else group.set(key, loss);
    }
    for (const group of groups) await this.pin([...group.values()]);
  }

  private async pin(losses: readonly Loss[]): Promise<void> {
    const { folder, pause, mayWrite } = this.context;
    const sorted = losses
      .map(({ led, previous }) => ({ name: logDirectoryName(led.log.topicPartition), previous }))
      .sort((a, b) => (a.name < b.name ? -1 : 1));
    // The label is a hash of the lost entries, so a repeated round makes no second pin.
    const ids = sorted.map(
      ({ previous }) => `${entryKey(previous)}:${previous.leaderEpoch}:${previous.endOffset}`,
    );
    const label = `${LABEL_START}${sorted[0]!.name.slice(-150)}-${crc32c(Buffer.from(ids.join())).toString(16)}`;
    const names = sorted
      .slice(0, NAMES_MAX)
      .map(({ name, previous }) => `${name} below offset ${previous.endOffset}`);
    const more = sorted.length > NAMES_MAX ? ` and ${sorted.length - NAMES_MAX} more partitions` : '';
    const reason = `the cluster has lost committed records of ${names.join(', ')}${more}`;
    if (!mayWrite()) throw new Error('the broker may not write to the store any more');
    const ceilings = losses
      .filter(({ isLate }) => isLate)
      .map(({ previous: { topicId, partition, leaderEpoch } }) => ({ topicId, partition, leaderEpoch }));
    const pin = await pinState(folder, label, reason, { pause, ceilings });
    if (pin === undefined) throw new Error(`${reason}, and the backup has no manifest that could keep them`);
    this.note(keptStateOf(pin, reason));
  }

  /** Reads the pins of all brokers, so that the alarm outlasts restarts and elections, and ends with the release. */
  async refresh(): Promise<void> {
    const released = new Set(this.pins.keys());
    for (const state of await listKeptStates(this.context.folder)) {
      released.delete(state.label);
      this.note(state);
    }
    for (const label of released) this.pins.delete(label);
  }

  private note(state: KeptState): void {
    if (!this.pins.has(state.label)) this.context.logger.error(lossText(state));
    this.pins.set(state.label, lossText(state));
  }
}

/** A state that a broker has pinned, for the report of a restore. */
export interface KeptState {
  readonly label: string;
  /** The time for `--until`. */
  readonly until: string;
  readonly reason: string;
}

export async function listKeptStates(folder: BackupFolder): Promise<KeptState[]> {
  const states: KeptState[] = [];
  for (const pin of await folder.listPins()) {
    if (pin.label.startsWith(LABEL_START))
      states.push(keptStateOf(pin, (await folder.readPoint(pin))?.reason));
  }
  return states;
}

function keptStateOf({ label, timeMs }: Pin, reason = 'the cluster has lost committed records'): KeptState {
  return { label, until: formatTime(timeMs), reason };
}

/** Tells the operator about a pin that a broker has made. */
function lossText({ label, until, reason }: KeptState): string {
  return (
    `${reason}. The backup keeps its state from before the loss. ` +
    `To bring a topic back from it, run 'odradek topic restore TOPIC server.properties --as NEW --until ${until}'. ` +
    `To let it go, run 'odradek cluster points server.properties --release ${label}'`
  );
}
