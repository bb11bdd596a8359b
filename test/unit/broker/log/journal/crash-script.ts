import { appendCopied, copyRestNow } from '../../../../../src/broker/log/directories/log-copying.ts';
import type { UnifiedLog } from '../../../../../src/broker/log/unified-log.ts';
import { randomUuid, type Uuid } from '../../../../../src/common/base/uuid.ts';
import type { LogConfig } from '../../../../../src/common/config/topic/log-config.ts';
import { localLogOf } from '../../../../support/logs/local-log-of.ts';
import { MemoryDisk } from '../../../../support/runtime/memory-disk.ts';
import { SimRandom } from '../../../../support/runtime/sim-random.ts';
import { CLEANER_CONFIG, keyedBatch, readKeyed } from '../cleaner/cleaner-fixture.ts';
import { bytesOf, closeManager } from '../log-fixture.ts';
import { DURABLE, SMALL_JOURNAL, startDurable } from './journal-fixture.ts';

const LOG_DIRS = ['/a', '/b'];
const TOPICS = ['plain', 'other', 'compacted'];
const CONFIG: LogConfig = {
  ...DURABLE,
  segmentBytes: 6_000,
  indexIntervalBytes: 200,
  fileDeleteDelayMs: 1_000,
};
const COMPACTED: LogConfig = { ...CONFIG, cleanupPolicy: new Set(['compact']), minCleanableDirtyRatio: 0 };
const OPTIONS = {
  logDirs: LOG_DIRS,
  configOf: (topic: string) => (topic === 'compacted' ? COMPACTED : CONFIG),
  cleanerConfig: () => CLEANER_CONFIG,
};

/** A journal that is reused all the time, one that is purged often, and one that keeps all its entries. */
const JOURNALS = { reused: { partBytes: 600, parts: 8 }, purged: {}, kept: { parts: 64, keepMs: 600_000 } };
const WEIGHTS = {
  small: 60,
  large: 8,
  roll: 7,
  truncate: 8,
  empty: 2,
  recreate: 3,
  move: 2,
  delete: 4,
  wait: 6,
  stall: 1,
};

type Action = keyof typeof WEIGHTS;

export interface Plan {
  readonly journal: keyof typeof JOURNALS;
  readonly steps: readonly string[];
}

/** `words` has an action for each step, and a number repeats the action before it. */
export function planOf(journal: Plan['journal'], topic: string, words: string): Plan {
  const actions = words.replace(/(\w+) (\d+)/g, (_, action, count) => `${action} `.repeat(count)).split(/ +/);
  return { journal, steps: actions.filter(Boolean).map(action => `${action} ${topic}`) };
}

export function drawPlan(seed: number): Plan {
  const random = new SimRandom(seed, 'plan');
  const actions = Object.entries(WEIGHTS).flatMap(([action, weight]) => Array<string>(weight).fill(action));
  const steps = Array.from({ length: 100 }, () => `${random.pick(actions)} ${random.pick(TOPICS)}`);
  return { journal: random.pick(['reused', 'purged', 'kept'] as const), steps };
}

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
  /** An earlier log may come back in place of this one, with its own evidence. */
  readonly hasPredecessor: boolean;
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
 * Work on three logs in two log directories, whose disk operations end in a random order. It keeps a copy of the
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
  /** No operation on a segment ends, until {@link finishOperations}. */
  private isStalled = false;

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

  /** Each step is an action and a topic. The seed decides the sizes of records, and when disk operations end. */
  static async run({ steps, journal }: Plan, seed: number): Promise<CrashScript> {
    const random = new SimRandom(seed);
    const journalLimits = { ...SMALL_JOURNAL, ...JOURNALS[journal] };
    // With the usual four threads, each log directory would run one operation at a time.
    const disk = Object.assign(new MemoryDisk(), { parallelOperations: 16 });
    const process = await startDurable(disk, { ...OPTIONS, journalLimits }, CONFIG, seed);
    process.manager.startCleanup();
    const script = new CrashScript(random, process);
    process.disk.fault = (operation, path) => {
      if (operation !== 'read' && operation !== 'list') script.notePoint(`${operation} ${path}`);
      return undefined;
    };
    for (const step of steps) await script.step(step);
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
      hasPredecessor: doomed.size > 0 || this.done.has('move'),
    }));
    this.points.push({ disk: this.process.disk.fork(), before, expectations });
  }

  /** Some disk operations stay in flight for several steps. */
  private async step(text: string): Promise<void> {
    const { random } = this;
    const { disk, runtime } = this.process;
    const [action, topic] = text.split(' ') as [Action, string];
    const replica = this.replicas.find(each => each.topic === topic)!;
    const actions: Record<Action, () => unknown> = {
      small: () => this.append(replica, 20),
      large: () => this.append(replica, SMALL_JOURNAL.appendBytes),
      roll: () => replica.log.roll(),
      truncate: () => this.truncate(replica),
      empty: () => this.empty(replica),
      recreate: () => this.recreate(replica),
      move: () => this.move(replica),
      delete: () => this.deleteRecords(replica),
      wait: () => this.passTime(),
      stall: () => (this.isStalled = true),
    };
    await actions[action]();
    if (!this.isStalled && random.chance(0.5)) disk.release();
    const share = this.isStalled ? { ofLogs: 1, ofOthers: 0 } : { ofLogs: 0.4, ofOthers: 0.08 };
    disk.hangs = path => random.chance(path.endsWith('.log') ? share.ofLogs : share.ofOthers);
    await runtime.settle();
  }

  private async finishOperations(): Promise<void> {
    this.isStalled = false;
    this.process.disk.release();
    await this.process.runtime.settle();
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
    const { runtime, manager } = this.process;
    const current = replica.log;
    await this.finishOperations();
    if (replica.topic === 'compacted' || current.logStartOffset > 0) return;
    const future = manager.futures.create(current, LOG_DIRS.find(path => path !== current.logDirectory)!);
    while (future.logEndOffset < current.logEndOffset) {
      const records = await bytesOf(current.read(future.logEndOffset, 500, 'logEnd', true));
      await Promise.all([appendCopied(current, future, [records]), runtime.settle()]);
    }
    this.done.add('move');
    this.append(replica, 20);
    current.writes.finishAppends();
    if (!copyRestNow(current, future)) throw new Error('the last records are not in memory');
    manager.futures.promote(current, future, log => {
      replica.log = log;
      log.completeness.enrol();
    });
    await runtime.settle();
  }

  private async deleteRecords({ log, topic }: Replica): Promise<void> {
    if (topic === 'compacted') return;
    await this.finishOperations();
    log.updateHighWatermark(Number(log.durableEndOffset) - 1);
    log.maybeIncrementLogStartOffset(log.highWatermark, 'DeleteRecords');
    if (log.deleteOldSegments() > 0) this.done.add('retention');
  }

  /** Lets the cleaner and the journal's checkpoints run. With operations in flight, the disk would count as slow. */
  private async passTime(): Promise<void> {
    await this.finishOperations();
    const { log } = this.replicas.at(-1)!;
    log.updateHighWatermark(log.durableEndOffset);
    await this.process.runtime.pass(1_000);
    if (log.cleanerCheckpoint !== undefined) this.done.add('compaction');
  }
}

/** Starts on `disk`, and describes what is wrong. `onPoint` is called before each change that the start makes. */
export async function problemsAtStart(
  disk: MemoryDisk,
  { expectations }: CrashPoint,
  onPoint?: () => void,
): Promise<string[]> {
  disk.fault = operation => void (operation === 'read' || operation === 'list' || onPoint?.());
  const { manager, complaints } = await startDurable(disk, OPTIONS, CONFIG);
  manager.setDuplicatesAside(topic => expectations.find(each => each.topic === topic)?.topicId);
  const problems = complaints().filter(message => /journal|offline|cannot be loaded/.test(message));
  for (const expectation of expectations) {
    const log = manager.getLog({ topic: expectation.topic, partition: 0 });
    const isOwn = log?.topicId === expectation.topicId;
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
  const known =
    log?.completeness.hasAllConfirmed && !expectation.hasPredecessor
      ? Reflect.get(localLogOf(log), 'replayedOffset')
      : Infinity;
  if (known < confirmedOffset && values.has(confirmedOffset - 1))
    return [`the journal does not know that ${known} is confirmed`];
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
