import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import type { FileRange } from '../../../common/runtime/runtime.ts';
import { isDiskError } from '../disk/log-directory-state.ts';
import type { LogSegment } from '../segment/log-segment.ts';
import type { LogState } from '../state/log-state.ts';

export const SHORTER_FILE = 'the file is shorter than it was';

/** Logs the damage, has the segment checked, and returns the error for the reader. */
export function damageIn(log: LogState, segment: LogSegment, position: number, reason: string): KafkaError {
  log.damage.suspect(segment, position, 'read');
  if (segment.deleted && reason === SHORTER_FILE)
    return new KafkaError(Errors.OFFSET_OUT_OF_RANGE, 'the segment was removed');
  log.environment.logger.error('a segment contains corrupt data', {
    path: segment.log.path,
    position,
    reason,
  });
  return new KafkaError(Errors.CORRUPT_MESSAGE, `a batch on disk is corrupt: ${reason}`);
}

/**
 * Fills `target` from the .log of a segment, off the event loop. Returns fewer bytes only at the end of the file.
 * Rejects with KAFKA_STORAGE_ERROR, or with OFFSET_OUT_OF_RANGE if the segment was deleted meanwhile.
 */
export async function readSegment(
  { dir, damage }: LogState,
  segment: LogSegment,
  position: number,
  target: Buffer,
): Promise<Buffer> {
  if (dir.isOffline) throw new KafkaError(Errors.KAFKA_STORAGE_ERROR, `${dir.path} is offline`);
  try {
    const count = await segment.log.read(target, position);
    return count === target.length ? target : target.subarray(0, count);
  } catch (error) {
    if (segment.deleted)
      throw new KafkaError(Errors.OFFSET_OUT_OF_RANGE, 'the segment was deleted while it was read');
    throw (await damage.checker?.onReadError(error, segment, position)) ?? dir.storageError(error);
  }
}

/**
 * Whole batches that stay in their segment until a socket takes them. The range does not keep its file open, so a
 * client that reads slowly holds neither a descriptor nor the space of a deleted segment.
 */
export class SegmentRange implements FileRange {
  readonly length: number;
  private readonly log: LogState;
  private readonly segment: LogSegment;
  private readonly position: number;
  private readonly truncations: number;

  constructor(log: LogState, segment: LogSegment, position: number, length: number) {
    this.length = length;
    this.log = log;
    this.segment = segment;
    this.position = position;
    this.truncations = segment.truncations;
    segment.sentBytes = Math.max(segment.sentBytes, position + length);
  }

  send(socket: number, offset: number): number {
    if (!this.isReadable || this.log.dir.isOffline) return 0;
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
    if (this.isReadable) {
      const { length } = await readSegment(log, segment, this.position + offset, target);
      if (segment.truncations === this.truncations) {
        if (length === target.length) return;
        throw damageIn(log, segment, this.position + offset, SHORTER_FILE);
      }
    }
    const message =
      'a segment was cut or deleted while its records were sent: the consumer has to fetch again';
    log.environment.logger.info(message, { path: segment.log.path });
    throw new Error(message);
  }

  /** A deleted segment is not opened again: after two compactions its path names the file of another segment. */
  private get isReadable(): boolean {
    const { truncations, deleted, log } = this.segment;
    return truncations === this.truncations && (!deleted || log.isOpen);
  }
}
