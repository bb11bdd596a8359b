import { INT64_MAX } from '../../../common/base/int64.ts';
import { KafkaError } from '../../../common/protocol/errors.ts';
import type { BatchSearch, CheckedRun } from '../../../common/runtime/checked-run.ts';
import type { FileRange } from '../../../common/runtime/runtime.ts';
import { isDiskError } from '../disk/log-directory-state.ts';
import type { VolumeUser } from '../disk/volume-user.ts';
import type { LogSegment } from '../segment/log-segment.ts';
import type { LogState } from '../state/log-state.ts';
import { checkSegment, corruptionIn, readSegment, SHORTER_FILE } from './segment-reads.ts';

/**
 * For how long after their check batches are sent, ms. Later their pages may have left the cache: the event loop would
 * wait for the disk, and the socket would get bytes that nobody has checked.
 */
export const SEND_WITHIN_MS = 1_000;

/**
 * Checked batches that stay in their segment until a socket takes them. They are checked again if the socket is late.
 * The range does not keep its file open, so a client that reads slowly holds neither a descriptor nor the space of a
 * deleted segment.
 */
export class SegmentRange implements FileRange {
  readonly length: number;
  private readonly log: LogState;
  private readonly segment: LogSegment;
  private readonly position: number;
  private readonly truncations: number;
  private readonly search: BatchSearch;
  private readonly run: CheckedRun;
  private readonly user: VolumeUser;
  private checkedMs: number;

  /** `run` is the result of `search`, and was just checked. */
  constructor(log: LogState, segment: LogSegment, search: BatchSearch, run: CheckedRun, user: VolumeUser) {
    this.length = run.to - run.from;
    this.log = log;
    this.segment = segment;
    this.position = run.from;
    this.truncations = segment.truncations;
    this.search = search;
    this.run = run;
    this.user = user;
    this.checkedMs = log.environment.runtime.clock.monotonicMs();
    segment.sentBytes = Math.max(segment.sentBytes, run.to);
  }

  send(socket: number, offset: number): number {
    if (!this.isReadable || this.isLate || this.log.dir.isOffline) return 0;
    try {
      return this.segment.log.open().sendCached?.(socket, this.position + offset, this.length - offset) ?? 0;
    } catch (error) {
      // The read that follows reports why the file cannot be opened.
      if (isDiskError(error) || error instanceof KafkaError) return 0;
      throw error;
    }
  }

  async read(target: Buffer, offset: number): Promise<void> {
    const { log, segment } = this;
    this.throwIfGone();
    if (this.isLate) await this.checkAgain();
    const { length } = await readSegment(log, segment, this.position + offset, target, this.user);
    if (segment.truncations !== this.truncations) this.throwIfGone();
    if (length < target.length) throw corruptionIn(log, segment, this.position + offset, SHORTER_FILE);
  }

  private async checkAgain(): Promise<void> {
    const { log, segment, position, length } = this;
    const { firstOffset, nextOffset } = this.run;
    const search = { ...this.search, position, length, expected: firstOffset, maxOffset: INT64_MAX };
    const { run, memory } = await checkSegment(log, segment, search, 'socket', this.user);
    memory?.release();
    this.throwIfGone();
    if (run.to !== position + length || run.firstOffset !== firstOffset || run.nextOffset !== nextOffset)
      throw corruptionIn(
        log,
        segment,
        run.to,
        run.stop === 'short' ? SHORTER_FILE : 'a batch has changed since its check',
      );
    this.checkedMs = log.environment.runtime.clock.monotonicMs();
  }

  private throwIfGone(): void {
    if (this.isReadable) return;
    const message =
      'a segment was cut or deleted while its records were sent: the consumer has to fetch again';
    this.log.environment.logger.info(message, { path: this.segment.log.path });
    throw new Error(message);
  }

  private get isLate(): boolean {
    return this.log.environment.runtime.clock.monotonicMs() - this.checkedMs > SEND_WITHIN_MS;
  }

  /** A deleted segment is not opened again: after two compactions its path names the file of another segment. */
  private get isReadable(): boolean {
    const { truncations, deleted, log } = this.segment;
    return truncations === this.truncations && (!deleted || log.isOpen);
  }
}
