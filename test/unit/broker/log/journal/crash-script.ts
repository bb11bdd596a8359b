import { appendCopied, copyRestNow } from '../../../../../src/broker/log/directories/log-copying.ts';
import type { UnifiedLog } from '../../../../../src/broker/log/unified-log.ts';
import { randomUuid, type Uuid } from '../../../../../src/common/base/uuid.ts';
import type { LogConfig } from '../../../../../src/common/config/topic/log-config.ts';
import { MemoryDisk } from '../../../../support/memory-disk.ts';
import { SimRandom } from '../../../../support/sim-random.ts';
import { CLEANER_CONFIG, keyedBatch, readKeyed } from '../cleaner/cleaner-fixture.ts';
import { bytesOf, closeManager } from '../log-fixture.ts';
import { DURABLE, SMALL_JOURNAL, startDurable } from './journal-fixture.ts';

const LOG_DIRS = ['/a', '/b'];
const TOPICS = ['plain', 'other', 'compacted'];
const CONFIG: LogConfig = {
  ...DURABLE,
  segmentBytes: 3_000,
  indexIntervalBytes: 200,
  fileDeleteDelayMs: 1_000,
};
const COMPACTED: LogConfig = { ...CONFIG, cleanupPolicy: new Set(['compact']), minCleanableDirtyRatio: 0 };
const OPTIONS = {
  logDirs: LOG_DIRS,
  configOf: (topic: string) => (topic === 'compacted' ? COMPACTED : CONFIG),
  cleanerConfig: () => CLEANER_CONFIG,
};

/** What one partition may have after a crash at some moment, and what it must have. */
interface Expectation {
  readonly topic: string;
  readonly topicId: Uuid;
  /** The value at each offset. It begins with its key. */
  readonly values: ReadonlyMap<number, string>;
  /** The values whose removal is not on disk yet. */
  readonly doomed: ReadonlySet<string>;
  readonly startOffset: number;
  readonly confirmedOffset: number;
}

/** The disk before one of its operations, with its page cache. */
export interface CrashPoint {
  readonly disk: MemoryDisk;
  readonly before: string;
  readonly expectations: readonly Expectation[];
}

interface Replica {
  readonly topic: string;
  topicId: Uuid;
  log: UnifiedLog;
  epoch: number;
  values: Map<number, string>;
  doomed: Set<string>;
}

/**
 * Random work on three logs in two log directories, whose disk operations end in a random order. It keeps a copy of the
 * disk from before each operation that changes it.
 */
export class CrashScript {
  readonly points: CrashPoint[] = [];
  /** The names of the steps that have had an effect. */
  readonly done = new Set<string>();
  private readonly random: SimRandom;
  private readonly process: Awaited<ReturnType<typeof startDurable>>;
  private readonly replicas: Replica[];
  private written = 0;

  private constructor(random: SimRandom, process: CrashScript['process']) {
    this.random = random;
    this.process = process;
    this.replicas = TOPICS.map(topic => {
      const topicId = randomUuid(size => random.bytes(size));
      return {
        topic,
        topicId,
        log: this.create(topic, topicId),
        epoch: 0,
        values: new Map(),
        doomed: new Set(),
      };
    });
  }

  static async run(seed: number, steps: number): Promise<CrashScript> {
    const random = new SimRandom(seed);
    const journalLimits = { ...SMALL_JOURNAL, parts: random.pick([2, 4, 16]) };
    const process = await startDurable(new MemoryDisk(), { ...OPTIONS, journalLimits }, CONFIG, seed);
    process.manager.startCleanup();
    const script = new CrashScript(random, process);
    process.disk.fault = (operation, path) => {
      if (operation !== 'read' && operation !== 'list') script.notePoint(`${operation} ${path}`);
      return undefined;
    };
    for (let step = 0; step < steps; step++) await script.step();
    process.disk.release();
    await closeManager(process);
    script.notePoint('the next start');
    return script;
  }

  get complaints(): string[] {
    // A truncation ends the cleaning of its log.
    return this.process.complaints().filter(message => message !== 'a log is compacted later');
  }

  private create(topic: string, topicId: Uuid): UnifiedLog {
    const log = this.process.manager.getOrCreateLog({ topic, partition: 0 }, topicId, undefined, LOG_DIRS[0]);
    log.completeness.enrol();
    return log;
  }

  private notePoint(before: string): void {
    const expectations = this.replicas.map(({ topic, topicId, log, values, doomed }) => ({
      topic,
      topicId,
      values: new Map(values),
      doomed: new Set(doomed),
      startOffset: Number(log.logStartOffset),
      confirmedOffset: Number(log.durableEndOffset),
    }));
    this.points.push({ disk: this.process.disk.fork(), before, expectations });
  }

  private async step(): Promise<void> {
    const { random } = this;
    const { disk, runtime } = this.process;
    const replica = random.pick(this.replicas);
    const choice = random.below(100);
    if (choice < 62) this.append(replica, 20);
    else if (choice < 70) this.append(replica, SMALL_JOURNAL.appendBytes);
    else if (choice < 75) replica.log.roll();
    else if (choice < 83) this.truncate(replica);
    else if (choice < 85) this.empty(replica);
    else if (choice < 88) this.recreate(replica);
    else if (choice < 90) await this.move(replica);
    else if (choice < 93) this.deleteRecords(replica);
    else this.passTime();
    // Some operations stay in flight for several steps.
    if (random.chance(0.7)) disk.release();
    disk.hangs = () => random.chance(0.15);
    await runtime.settle();
  }

  private append({ log, epoch, values }: Replica, bytes: number): void {
    const value = `${this.random.below(3)} ${this.written++} `.padEnd(bytes + this.random.below(40), '.');
    values.set(Number(log.stagedEndOffset), value);
    log.appendAsLeader(keyedBatch([[value[0]!, value]]), epoch);
  }

  /** The records from `offset` on may come back until `log` has settled, or has confirmed a new record. */
  private doom(replica: Replica, offset: number): () => void {
    const removed = [...replica.values].filter(([at]) => at >= offset);
    for (const [at, value] of removed) {
      replica.values.delete(at);
      replica.doomed.add(value);
    }
    replica.epoch++;
    return () => {
      for (const [, value] of removed) replica.doomed.delete(value);
    };
  }

  /** The expectation changes with the first operation of `cut`, and the log's end only after the last. */
  private rewind(replica: Replica, offset: number, cut: () => void): void {
    const { log } = replica;
    log.writes.writeStaged();
    if (log.stagedEndOffset !== log.logEndOffset) return;
    const forget = this.doom(replica, offset);
    cut();
    void Promise.resolve(log.settled()).then(() => replica.log === log && !log.disk.isClosed && forget());
  }

  private truncate(replica: Replica): void {
    const { log } = replica;
    const offset = Math.max(
      Number(log.highWatermark),
      Number(log.stagedEndOffset) - 1 - this.random.below(6),
    );
    if (offset >= log.stagedEndOffset) return;
    this.rewind(replica, offset, () => this.done.add(log.truncateTo(offset) ? 'truncation' : 'nothing'));
  }

  private empty(replica: Replica): void {
    const { log, topic } = replica;
    if (topic === 'compacted') return;
    const offset = this.random.chance(0.5) ? log.logStartOffset : Number(log.stagedEndOffset) + 5;
    this.rewind(replica, 0, () => log.truncateFullyAndStartAt(offset));
    this.done.add('emptying');
  }

  /** Deletes the topic and creates another one, or takes the replica away and gives it back. */
  private recreate(replica: Replica): void {
    this.doom(replica, 0);
    const doomed = [...replica.doomed];
    this.process.manager.asyncDelete(replica.log.topicPartition, { isTopicDeleted: true });
    if (this.random.chance(0.5)) replica.topicId = randomUuid(size => this.random.bytes(size));
    const isSameDisk = replica.log.logDirectory === LOG_DIRS[0];
    const log = this.create(replica.topic, replica.topicId);
    // The old folder's new name must be durable, since the other copy would win a comparison.
    if (!isSameDisk) this.process.disk.syncDirectorySync(LOG_DIRS[1]!);
    replica.log = log;
    this.append(replica, 20);
    void log.settled()?.then(() => {
      if (!log.disk.isClosed) for (const value of doomed) replica.doomed.delete(value);
    });
    this.done.add('deletion');
  }

  private async move(replica: Replica): Promise<void> {
    const { disk, runtime, manager } = this.process;
    const current = replica.log;
    disk.release();
    await runtime.settle();
    if (replica.topic === 'compacted' || current.logStartOffset > 0) return;
    const future = manager.futures.create(current, LOG_DIRS.find(path => path !== current.logDirectory)!);
    while (future.logEndOffset < current.logEndOffset) {
      const records = await bytesOf(current.read(future.logEndOffset, 500, 'logEnd', true));
      await Promise.all([appendCopied(current, future, [records]), runtime.settle()]);
    }
    this.append(replica, 20);
    current.writes.finishAppends();
    if (!copyRestNow(current, future)) throw new Error('the last records are not in memory');
    manager.futures.promote(current, future, log => {
      replica.log = log;
      log.completeness.enrol();
    });
    await runtime.settle();
    this.done.add('move');
  }

  private deleteRecords({ log, topic }: Replica): void {
    if (topic === 'compacted') return;
    log.updateHighWatermark(Number(log.durableEndOffset) - 2);
    log.maybeIncrementLogStartOffset(log.highWatermark, 'DeleteRecords');
    if (log.deleteOldSegments() > 0) this.done.add('retention');
  }

  /** Lets the cleaner and the journal's checkpoints run. */
  private passTime(): void {
    const { log } = this.replicas.at(-1)!;
    log.updateHighWatermark(log.durableEndOffset);
    if (log.cleanerCheckpoint !== undefined) this.done.add('compaction');
    // With operations in flight, the disk would count as slow.
    this.process.disk.release();
    this.process.runtime.advance(1_000);
  }
}

/**
 * Starts on `disk`, and describes what is wrong. `onPoint` gets the disk before each change that the start makes, and
 * `onLog` each log that has the expected topic id.
 */
export async function problemsAtStart(
  disk: MemoryDisk,
  { expectations }: CrashPoint,
  { onPoint, onLog }: { onPoint?: (disk: MemoryDisk) => void; onLog?: (log: UnifiedLog) => void } = {},
): Promise<string[]> {
  disk.fault = operation => void (operation === 'read' || operation === 'list' || onPoint?.(disk));
  const { manager, complaints } = await startDurable(disk, OPTIONS, CONFIG);
  manager.setDuplicatesAside(topic => expectations.find(each => each.topic === topic)?.topicId);
  const problems = complaints().filter(message => /journal|offline|cannot be loaded/.test(message));
  for (const expectation of expectations) {
    const log = manager.getLog({ topic: expectation.topic, partition: 0 });
    const isOwn = log?.topicId === expectation.topicId;
    if (isOwn) onLog?.(log);
    const found = await problemsOf(isOwn ? log : undefined, expectation).catch((error: Error) => [
      error.message,
    ]);
    problems.push(...found.map(problem => `${expectation.topic}: ${problem}`));
  }
  return problems;
}

async function problemsOf(log: UnifiedLog | undefined, expectation: Expectation): Promise<string[]> {
  const { topic, values, doomed, startOffset, confirmedOffset } = expectation;
  if (log !== undefined && log.corruption.all.length > 0)
    return [
      `the log is corrupt: ${log.corruption.all.map(({ kind, firstOffset, endOffset }) => `${kind} ${firstOffset}..${endOffset}`)}`,
    ];
  const found = new Map(
    (log ? await readKeyed(log) : []).map(({ offset, value }) => [Number(offset), value!]),
  );
  const confirmed = [...values].filter(([offset]) => offset >= startOffset && offset < confirmedOffset);
  const needed =
    topic === 'compacted' ? new Map(confirmed.map(each => [each[1][0], each])).values() : confirmed;
  const lost = [...needed].filter(([offset, value]) => found.get(offset) !== value);
  const foreign = [...found].filter(([offset, value]) => values.get(offset) !== value && !doomed.has(value));
  return [
    ...lost.map(([offset]) => `the confirmed record ${offset} is lost`),
    ...foreign.map(([offset]) => `offset ${offset} has a record that was removed`),
  ];
}
