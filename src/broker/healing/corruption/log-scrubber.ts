import { max64, type Offset } from '../../../common/base/int64.ts';
import { Sleepers } from '../../../common/runtime/waits.ts';
import type { LogDirectoryState } from '../../log/disk/log-directory-state.ts';
import { ReplacedFile } from '../../log/disk/replaced-file.ts';
import type { LogEnvironment } from '../../log/state/log-environment.ts';
import { logDirectoryName, SCRUB_CHECKPOINT } from '../../log/format/log-file-names.ts';
import type { LogSegment } from '../../log/segment/log-segment.ts';
import type { UnifiedLog } from '../../log/unified-log.ts';
import { checkerOf } from './log-checker.ts';
import { formatScrubState, readScrubState, type ScrubState } from '../../log/directories/scrub-checkpoint.ts';

/** A start has more urgent reads. */
const START_DELAY_MS = 60_000;
/** The longest sleep, so that a jump of the wall clock is noticed. */
const SLEEP_MAX_MS = 600_000;
const SAVE_INTERVAL_MS = 60_000;
const SLOW_DISK_PAUSE_MS = 1_000;
/** A smaller segment counts as this many bytes, which limits the number of reads in a second. */
const SEGMENT_BYTES_MIN = 128 * 1024;
/** A segment that changes during each of this many checks is left to the next pass. */
const TRIES_MAX = 3;

/** The keys `healing.scrub.*`. */
export interface ScrubConfig {
  readonly isEnabled: boolean;
  readonly bytesPerSecond: number;
  readonly intervalMs: number;
}

/**
 * Checks all segments of one log directory in passes, log by log in the order of their names. `scrub-checkpoint` has the
 * place of the pass, so that a broker which is restarted often still reaches every segment.
 */
export class LogScrubber {
  readonly directory: LogDirectoryState;
  private readonly environment: LogEnvironment;
  private readonly logs: () => UnifiedLog[];
  private readonly config: () => ScrubConfig;
  private readonly sleepers: Sleepers;
  private readonly file: ReplacedFile;
  private state: ScrubState = { suspects: [] };
  private savedText = formatScrubState(this.state);
  /** Monotonic clock, ms. */
  private savedMs = 0;
  private isStopped = false;

  constructor(
    environment: LogEnvironment,
    directory: LogDirectoryState,
    logs: () => UnifiedLog[],
    config: () => ScrubConfig,
  ) {
    this.environment = environment;
    this.directory = directory;
    this.logs = logs;
    this.config = config;
    this.sleepers = new Sleepers(environment.runtime.timers);
    this.file = new ReplacedFile(environment.disk, `${directory.path}/${SCRUB_CHECKPOINT}`);
  }

  /** When the last complete pass began, on the wall clock: all older bytes were checked since. */
  get completedMs(): number | undefined {
    return this.state.completedMs;
  }

  /** To be called when the logs are loaded. */
  start(): void {
    const { logger } = this.environment;
    const logDir = this.directory.path;
    this.state = readScrubState(this.environment, logDir);
    this.savedText = this.state.suspects.length > 0 ? '' : formatScrubState(this.state);
    this.run().catch(error => logger.error('a log directory is not checked any more', { logDir, error }));
  }

  onConfigChanged(): void {
    this.sleepers.wakeAll();
  }

  /** To be called before the logs are closed. Resolves when the checkpoint is on disk. */
  async stop(): Promise<void> {
    this.isStopped = true;
    this.sleepers.wakeAll();
    await this.save();
  }

  private get isOver(): boolean {
    return this.isStopped || this.directory.isOffline;
  }

  /** Never rejects. */
  private async save(): Promise<void> {
    if (this.directory.isOffline) return;
    this.savedMs = this.environment.runtime.clock.monotonicMs();
    try {
      await this.file.replace(() => {
        const text = formatScrubState(this.state);
        if (text === this.savedText) return undefined;
        const onReplaced = (): void => {
          this.savedText = text;
        };
        return { content: Buffer.from(text, 'latin1'), onReplaced };
      });
    } catch (error) {
      this.directory.roomError(error);
    }
  }

  private async run(): Promise<void> {
    const { clock } = this.environment.runtime;
    const startMs = clock.monotonicMs();
    while (!this.isOver) {
      const { isEnabled, intervalMs } = this.config();
      const { startedMs = Number.NEGATIVE_INFINITY, next } = this.state;
      const untilDueMs = next === undefined ? intervalMs - Math.abs(clock.wallMs() - startedMs) : 0;
      const waitMs = Math.max(
        untilDueMs,
        startMs + Math.min(START_DELAY_MS, intervalMs) - clock.monotonicMs(),
      );
      if (isEnabled && waitMs <= 0) await this.pass();
      else await this.sleepers.sleep(isEnabled ? Math.min(Math.ceil(waitMs), SLEEP_MAX_MS) : SLEEP_MAX_MS);
    }
  }

  /** Begins or continues a pass. Returns early if the scrubber is stopped or switched off. */
  private async pass(): Promise<void> {
    const { state } = this;
    const { clock, turns } = this.environment.runtime;
    if (state.next === undefined) state.startedMs = clock.wallMs();
    state.next ??= { log: '-', baseOffset: 0 };
    const { next } = state;
    const logs = new Map(this.logs().map(log => [nameOf(log), log]));
    for (const name of [...logs.keys()].filter(each => each >= next.log).sort()) {
      await turns.background.pause();
      if (!(await this.scrub(logs.get(name)!, name === next.log ? next.baseOffset : 0))) return;
    }
    state.next = undefined;
    state.completedMs = state.startedMs;
    await this.saveIfDue();
  }

  /** Checks the segments from the one with `from` on. Later appends wait for the next pass, or a log might never end. */
  private async scrub(log: UnifiedLog, from: Offset): Promise<boolean> {
    const endOffset = log.logEndOffset;
    let offset = from;
    for (let tries = 1; log.life >= 0;) {
      const segment: LogSegment = log.segments.floor(max64(offset, log.segments.first!.baseOffset))!;
      this.state.next = { log: nameOf(log), baseOffset: segment.baseOffset };
      await this.saveIfDue();
      const isEmpty = segment.writtenBytes === 0 && segment === log.segments.active;
      const isDone =
        isEmpty || (await checkerOf(log).check(segment, 'scrub', bytes => this.pace(bytes))) !== undefined;
      if (this.isOver || !this.config().isEnabled) return false;
      if (!isDone && tries++ < TRIES_MAX) continue;
      const following = log.segments.higher(max64(offset, segment.baseOffset));
      if (following === undefined || following.baseOffset >= endOffset) break;
      offset = following.baseOffset;
      tries = 1;
    }
    return true;
  }

  /** Waits for the time that `bytes` take at the configured rate, and while the disk is slow. */
  private async pace(bytes: number): Promise<boolean> {
    const waitMs = (Math.max(bytes, SEGMENT_BYTES_MIN) / this.config().bytesPerSecond) * 1000;
    if (!this.isOver) await this.sleepers.sleep(Math.min(Math.ceil(waitMs), SLEEP_MAX_MS));
    while (!this.isOver && this.directory.lane.isSlow) await this.sleepers.sleep(SLOW_DISK_PAUSE_MS);
    return !this.isOver && this.config().isEnabled;
  }

  private async saveIfDue(): Promise<void> {
    const isDue = this.environment.runtime.clock.monotonicMs() - this.savedMs >= SAVE_INTERVAL_MS;
    if (!this.isOver && (isDue || this.state.next === undefined)) await this.save();
  }
}

function nameOf(log: UnifiedLog): string {
  return logDirectoryName(log.topicPartition);
}
