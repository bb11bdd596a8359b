import type { OpenHealing } from '../../../common/base/healing.ts';
import { bytesText } from '../../../common/base/text/bytes-text.ts';
import type { Uuid } from '../../../common/base/uuid.ts';
import type { DiskError } from '../../../common/runtime/runtime.ts';
import type { Scheduler } from '../../../common/runtime/scheduler.ts';
import { shellWord } from '../../../common/runtime/shell-word.ts';
import { within } from '../../../common/runtime/waits.ts';
import { CheckpointFile } from '../disk/checkpoint-file.ts';
import { listDirectory } from '../disk/list-directory.ts';
import { ReplacedFile } from '../disk/replaced-file.ts';
import { statPath } from '../disk/stat-path.ts';
import {
  isAtOrBelow,
  KEPT_CHECKPOINT,
  LOG_SUFFIX,
  PARTITION_METADATA,
  parseLogDirectoryName,
  strayMarkOf,
} from '../format/log-file-names.ts';
import { PartitionMetadataFile } from '../format/partition-metadata-file.ts';
import { expires, isLastCopy, isSetAside } from '../recovery/set-aside-tail.ts';
import type { LogEnvironment } from '../state/log-environment.ts';
import { type Fate, fateOf, type KeptKind, type PartitionFacts } from './kept-fate.ts';
import type { LogDirectory } from './log-directory.ts';
import { isStrayReplica, removeRetired } from './retired-directory.ts';

const CHECK_MS = 500;
const DESCRIBE_WAIT_MS = 3_000;
/** The wait after an error, and the period of the look for last copies that an operator has removed by hand. */
const RETRY_MS = 5_000;
/** The ages are stored this often within `healing.keep.ms`. A restart loses the time since. */
const STORES_PER_KEEP = 50;
const STORE_MAX_MS = 60_000;

/** The parts of the broker that decide about kept files. */
export interface KeptPolicy {
  readonly nodeId: number;
  /** Returns the current `healing.keep.ms`. */
  keepMs(): number;
  /** Returns `undefined` if the topic is unknown. */
  factsOf(topicId: Uuid, partition: number): PartitionFacts | undefined;
}

export interface KeptDescription {
  readonly path: string;
  readonly kind: KeptKind;
  readonly bytes: number;
  readonly hasLastCopy: boolean;
  /** The running time of the broker until the deletion, in ms; -1 if it does not expire now. */
  readonly expiresInMs: number;
}

interface Content {
  readonly bytes: number;
  /** Tells a file from an earlier one of the same name. */
  readonly modifiedMs: number;
  readonly hasLastCopy: boolean;
  /** Whether it has neither records nor a topic id, as after a crash at the end of its removal. */
  readonly isEmpty: boolean;
  readonly topicId?: Uuid | undefined;
}

interface Kept {
  readonly path: string;
  readonly kind: KeptKind;
  readonly isDirectory: boolean;
  readonly partition: number;
  /** Monotonic clock. It lies before the start of this process by the age that earlier ones have stored. */
  sinceMs: number;
  /** `undefined` until it has been read. Nothing is deleted before. */
  content?: Content;
  /** Set after an error: the time of the next attempt. Monotonic clock. */
  retryMs?: number | undefined;
}

/**
 * The stray replicas and set-aside files of one log directory, which it deletes as {@link fateOf} says.
 *
 * An age counts only the time for which the broker has run, so that no jump of the clock deletes anything early. The
 * file `kept-checkpoint` has an entry `<age in ms> <modification time> <path in the log directory>` for each that can
 * expire.
 */
export class KeptFiles {
  private readonly environment: LogEnvironment;
  private readonly scheduler: Scheduler;
  private readonly directory: LogDirectory;
  private readonly checkpoint: ReplacedFile;
  /** By path. */
  private readonly all = new Map<string, Kept>();
  /** The directories of replicas that may have set-aside files. */
  private readonly folders = new Set<string>();
  /** The entries of the checkpoint at startup: the ages, by the rest of their line. */
  private readonly storedAges = new Map<string, number>();
  private policy: KeptPolicy | undefined;
  /** All work on the disk runs in this order. It never rejects. */
  private queue: Promise<unknown> = Promise.resolve();
  private isScheduled = false;
  private isRoomWanted = false;
  private hasStoredAges = false;
  /** Monotonic clock. */
  private storedMs = 0;
  private lookedMs = 0;

  constructor(environment: LogEnvironment, scheduler: Scheduler, directory: LogDirectory) {
    this.environment = environment;
    this.scheduler = scheduler;
    this.directory = directory;
    this.checkpoint = new ReplacedFile(environment.disk, `${directory.path}/${KEPT_CHECKPOINT}`);
    environment.healing?.addSource(() => this.lastCopies());
  }

  /** Reads the ages. Call it before the logs are loaded. */
  load(): void {
    try {
      for (const line of CheckpointFile.read(this.environment.disk, this.checkpoint.path) ?? []) {
        const [, ageMs, rest] = /^(\d+) (.+)$/.exec(line) ?? [];
        if (rest !== undefined) this.storedAges.set(rest, Number(ageMs));
      }
    } catch {
      // The ages begin again, which only delays the deletions.
    }
    this.hasStoredAges = this.storedAges.size > 0;
  }

  /** Begins to delete. Call it only when the broker has applied the metadata up to its registration. */
  start(policy: KeptPolicy): void {
    this.policy = policy;
    this.schedule(0);
  }

  /** Takes note of a stray directory, or of a set-aside file in the directory of a replica. */
  add(path: string): void {
    const [folder = '', file] = path.slice(this.directory.path.length + 1).split('/');
    const parsed = parseLogDirectoryName(folder);
    const isDirectory = file === undefined;
    if (this.all.has(path) || parsed === undefined) return;
    if (isDirectory ? !isStrayReplica(folder) : parsed.kind !== 'current' || !isSetAside(file)) return;
    const kind = isDirectory ? (strayMarkOf(folder) ?? 'earlier') : kindOfFile(file);
    const { partition } = parsed.topicPartition;
    if (!isDirectory) this.folders.add(`${this.directory.path}/${folder}`);
    this.all.set(path, { path, kind, isDirectory, partition, sinceMs: this.nowMs });
    this.schedule(0);
  }

  /** Forgets the files of a replica whose directory gets another name. */
  forgetBelow(folder: string): void {
    if (!this.folders.delete(folder)) return;
    for (const { path, isDirectory } of this.all.values())
      if (!isDirectory && isAtOrBelow(path, folder)) this.all.delete(path);
  }

  /** Lets everything go that can expire, as if the disk were short of space. Returns whether room is to be expected. */
  makeRoom(): boolean {
    if (this.policy === undefined) return false;
    const isAny = [...this.all.values()].some(
      kept => kept.retryMs === undefined && (kept.content === undefined || this.fate(kept) !== 'keep'),
    );
    this.isRoomWanted ||= isAny;
    return isAny;
  }

  /** Looks at the disk again, since an operator may have changed it, unless that is slow. Rejects with `DiskError`. */
  async describe(): Promise<KeptDescription[]> {
    await within(
      this.environment.runtime.timers,
      DESCRIBE_WAIT_MS,
      this.inOrder(() => this.refresh()),
    );
    return [...this.all.values()].flatMap(kept => {
      const { path, kind, content } = kept;
      if (content === undefined) return [];
      const expiresInMs = Math.ceil(Math.max(0, this.remainingMs(kept)));
      const { bytes, hasLastCopy } = content;
      return { path, kind, bytes, hasLastCopy, expiresInMs: expiresInMs === Infinity ? -1 : expiresInMs };
    });
  }

  /**
   * Removes a file or directory for the operator. Resolves with `false` if {@link describe} has not listed the path.
   * Rejects with `DiskError`.
   */
  remove(path: string): Promise<boolean> {
    return this.inOrder(async () => {
      const kept = this.all.get(path);
      if (kept !== undefined) await this.delete(kept, 'an operator has asked for it', true);
      return kept !== undefined;
    });
  }

  /** Resolves when no work on the disk is left. Call it after the shutdown of the scheduler. */
  async settled(): Promise<void> {
    await this.queue;
  }

  private get nowMs(): number {
    return this.environment.runtime.clock.monotonicMs();
  }

  private get isOver(): boolean {
    return this.scheduler.isStopped || this.directory.state.isOffline;
  }

  private inOrder<T>(work: () => Promise<T>): Promise<T> {
    const result = this.queue.then(work);
    this.queue = result.catch(() => {});
    return result;
  }

  private schedule(delayMs: number): void {
    if (this.isScheduled || this.policy === undefined || this.isOver) return;
    if (this.all.size === 0 && !this.hasStoredAges) return;
    this.isScheduled = true;
    this.scheduler.after(delayMs, async () => {
      let nextMs = CHECK_MS;
      await this.inOrder(() => this.check()).catch((error: Error) => {
        nextMs = RETRY_MS;
        this.environment.logger.debug('the ages of kept files could not be stored', { error });
      });
      this.isScheduled = false;
      this.schedule(nextMs);
    });
  }

  private factsOf({ content, partition }: Kept): PartitionFacts | undefined {
    return content?.topicId === undefined ? undefined : this.policy?.factsOf(content.topicId, partition);
  }

  private fate(kept: Kept): Fate {
    if (kept.content === undefined || this.policy === undefined) return 'keep';
    return kept.content.isEmpty && kept.kind !== 'earlier' ? 'delete' : fateOf(kept.kind, this.factsOf(kept));
  }

  private remainingMs(kept: Kept): number {
    const fate = this.fate(kept);
    if (fate === 'expire') return kept.sinceMs + this.policy!.keepMs() - this.nowMs;
    return fate === 'delete' ? 0 : Infinity;
  }

  private async check(): Promise<void> {
    const { background } = this.environment.runtime.turns;
    const isTurnOver = background.begin();
    const { isRoomWanted } = this;
    const looksAgain = this.nowMs - this.lookedMs >= RETRY_MS;
    if (looksAgain) this.lookedMs = this.nowMs;
    this.isRoomWanted = false;
    for (const kept of [...this.all.values()]) {
      if (isTurnOver()) await background.next();
      if (this.isOver) return;
      if (this.nowMs < (kept.retryMs ?? 0)) continue;
      try {
        if (kept.content === undefined || (looksAgain && kept.content.hasLastCopy)) await this.read(kept);
        const isShort = isRoomWanted || this.directory.space.isLow;
        const reason = this.reasonToDelete(kept, isShort);
        if (reason !== undefined)
          await this.delete(kept, reason, this.factsOf(kept)?.isTopicDeleted === true);
        kept.retryMs = undefined;
      } catch (error) {
        // A directory that the broker may not change must not take its replicas offline, or hold up a copy.
        if (kept.retryMs === undefined)
          this.environment.logger.warn('kept files cannot be read or deleted', { path: kept.path, error });
        kept.retryMs = this.nowMs + RETRY_MS;
      }
    }
    await this.storeAges();
  }

  private reasonToDelete(kept: Kept, isShort: boolean): string | undefined {
    const fate = this.fate(kept);
    if (fate === 'keep' || this.all.get(kept.path) !== kept) return undefined;
    if (fate === 'delete')
      return this.factsOf(kept)?.isTopicDeleted ? 'the topic is deleted' : 'the records are no longer needed';
    if (this.remainingMs(kept) <= 0) return `healing.keep.ms=${this.policy!.keepMs()} is over`;
    return isShort ? 'the disk is short of space' : undefined;
  }

  private async delete(kept: Kept, reason: string, withLastCopies: boolean): Promise<void> {
    const { disk, logger } = this.environment;
    const { path, kind, content } = kept;
    if (kept.isDirectory) {
      const rest = await removeRetired(disk, path, withLastCopies);
      if (rest !== undefined) this.add(rest);
    } else await disk.removeTree(path);
    this.all.delete(path);
    logger.info('kept files are deleted', { path, kind, bytes: content?.bytes, reason });
    this.directory.space.check();
  }

  private async refresh(): Promise<void> {
    const { path } = this.directory;
    for (const { name, isDirectory } of await listDirectory(this.environment.disk, path))
      if (isDirectory) this.add(`${path}/${name}`);
    for (const kept of [...this.all.values()]) {
      // The size of a directory is read once, so that a description costs one operation for each.
      if (kept.content === undefined || kept.content.hasLastCopy) await this.read(kept);
      else if ((await statPath(this.environment.runtime.disk, kept.path)) === undefined)
        this.all.delete(kept.path);
    }
  }

  private async read(kept: Kept): Promise<void> {
    const { path, isDirectory } = kept;
    await this.directory.state.changesDone(this.directory.path);
    const stat = await statPath(this.environment.runtime.disk, path);
    if (stat === undefined) return void this.all.delete(path);
    const { size: bytes, modifiedMs } = stat;
    const isFirst = kept.content === undefined;
    kept.content = isDirectory
      ? { ...(await this.readDirectory(path)), modifiedMs: 0 }
      : { bytes, modifiedMs, hasLastCopy: kept.kind === 'held', isEmpty: false };
    if (isFirst) kept.sinceMs -= this.storedAges.get(this.identityOf(kept)) ?? 0;
  }

  private async readDirectory(path: string): Promise<Omit<Content, 'modifiedMs'>> {
    const { disk } = this.environment;
    let [bytes, hasRecords, hasLastCopy] = [0, false, false];
    let topicId: Uuid | undefined;
    try {
      for (const { name } of await listDirectory(disk, path)) {
        const size = (await statPath(this.environment.runtime.disk, `${path}/${name}`))?.size ?? 0;
        bytes += size;
        hasRecords ||= size > 0 && (name.includes(LOG_SUFFIX) || isSetAside(name));
        hasLastCopy ||= isLastCopy(name);
        if (name === PARTITION_METADATA)
          topicId = PartitionMetadataFile.parse(disk.readFileSync(`${path}/${name}`));
      }
    } catch (error) {
      // An operator is removing the directory.
      if ((error as DiskError).code !== 'ENOENT') throw error;
      hasRecords = true;
    }
    return { bytes, hasLastCopy, topicId, isEmpty: !hasRecords && topicId === undefined };
  }

  private identityOf({ path, content }: Kept): string {
    return `${content?.modifiedMs} ${path.slice(this.directory.path.length + 1)}`;
  }

  private async storeAges(): Promise<void> {
    const { nowMs, checkpoint } = this;
    if (
      this.isOver ||
      nowMs - this.storedMs < Math.min(this.policy!.keepMs() / STORES_PER_KEEP, STORE_MAX_MS)
    )
      return;
    const entries = [...this.all.values()]
      .filter(({ kind, content }) => kind !== 'earlier' && kind !== 'held' && content !== undefined)
      .map(kept => `${Math.floor(nowMs - kept.sinceMs)} ${this.identityOf(kept)}`);
    if (entries.length > 0)
      await checkpoint.replace(() => ({ content: CheckpointFile.format(entries), onReplaced: () => {} }));
    else if (this.hasStoredAges) await this.environment.disk.removeTree(checkpoint.path);
    this.hasStoredAges = entries.length > 0;
    this.storedMs = nowMs;
  }

  private *lastCopies(): Iterable<OpenHealing> {
    for (const { path, content } of this.all.values()) {
      if (content?.hasLastCopy !== true) continue;
      const [folder = ''] = path.slice(this.directory.path.length + 1).split('/');
      const { topic, partition } = parseLogDirectoryName(folder)!.topicPartition;
      yield {
        act: 'damage',
        state: 'blocked',
        subject: { type: 'topic', name: topic },
        message: 'committed records that no replica has are set aside',
        evidence: { partition, path, size: bytesText(content.bytes) },
        advice:
          'Copy the files from that broker if you need their records. Then remove them: ' +
          `odradek log-dir clean ${shellWord(path)} --broker ${this.policy!.nodeId} --execute`,
      };
    }
  }
}

function kindOfFile(name: string): KeptKind {
  if (isLastCopy(name)) return 'held';
  return expires(name) ? 'aside' : 'earlier';
}
