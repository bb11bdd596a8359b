import type { Logger } from '../../../common/base/logger.ts';
import type { Disk, DiskFile, Runtime } from '../../../common/runtime/runtime.ts';
import { sleep } from '../../../common/runtime/waits.ts';
import { isNoRoom } from '../disk/log-dir-space.ts';
import { DELETED_SUFFIX } from '../format/log-file-names.ts';
import type { LogSegment } from './log-segment.ts';

/** After a crash, a start removes an unfinished copy because of its last suffix. So does Apache Kafka. */
const COPY_SUFFIX = `.cut${DELETED_SUFFIX}`;
const CHUNK_BYTES = 1024 * 1024;
const ROOM_RETRY_MS = 1_000;
const READERS_RETRY_MS = 5;

/** The log whose segment is cut. */
export interface SegmentCutContext {
  readonly runtime: Runtime;
  readonly disk: Disk;
  readonly logger: Logger;
  readonly logDirectory: string;
  /** Whether the log is closed or offline. Its paths may belong to another log then. */
  isOver(): boolean;
  /** Whether the log is about to be closed, and cannot wait for room. */
  isClosing(): boolean;
  isShortOfSpace(): boolean;
  /** Resolves when a rename in the partition's directory is on disk. */
  persistRename(): Promise<void> | undefined;
}

/**
 * Cuts the .log of a segment to `writtenBytes`, and fsyncs it. No append may be written meanwhile.
 *
 * `sendfile` gives a socket the pages of the file, not copies, and they stay there until the peer reads them, even
 * if this process ends. A truncation zeroes the rest of the page at the cut, and appends overwrite it.
 *
 * | the page at the cut                                   | the file is                               |
 * |-------------------------------------------------------|-------------------------------------------|
 * | was not sent, or the kernel drops it from its cache   | truncated                                 |
 * | may be in a socket                                    | replaced by a copy of its remaining bytes |
 * | may be in a socket, and the copy has no room          | unchanged, until one of the above applies |
 */
export class SegmentCut {
  private readonly context: SegmentCutContext;
  private readonly segment: LogSegment;

  constructor(context: SegmentCutContext, segment: LogSegment) {
    this.context = context;
    this.segment = segment;
  }

  /** Rejects with a `DiskError`, also if the log is closed while the copy has no room. */
  async run(): Promise<void> {
    const { context, segment } = this;
    const { runtime, logger } = context;
    if (!segment.log.exists) return;
    if (!segment.isSentBeyondEnd) return this.truncate();
    for (let attempt = 0; !this.isOver; attempt++) {
      // The kernel keeps a page that is not on disk yet.
      await segment.syncLog(0);
      if (this.isOver) return;
      if (runtime.pageCache?.drop(segment.log.path, segment.writtenBytes) === true) return this.truncate();
      if (await this.replace()) return;
      const { path } = segment.log;
      if (context.isClosing())
        throw Object.assign(new Error(`ENOSPC: no room to truncate ${path}`), { code: 'ENOSPC' });
      if (attempt === 0) {
        logger.warn(
          'a truncation needs room for a copy of its segment, and the partition takes no records until then; free some space',
          { path, bytes: 2 * segment.writtenBytes },
        );
      }
      await sleep(this.context.runtime.timers, ROOM_RETRY_MS);
    }
  }

  private get isOver(): boolean {
    return this.context.isOver() || this.segment.deleted;
  }

  private async truncate(): Promise<void> {
    const { segment } = this;
    segment.log.open().truncateSync(segment.writtenBytes);
    segment.sentBytes = Math.min(segment.sentBytes, segment.writtenBytes);
    await segment.syncLog(0);
  }

  /** Renames a complete, fsynced copy over the .log. Returns `false` if the copy has no room. */
  private async replace(): Promise<boolean> {
    const { context, segment } = this;
    const { disk } = context;
    const size = segment.writtenBytes;
    const { usableBytes } = await disk.space(context.logDirectory);
    if (this.isOver) return true;
    // The other partitions need room too.
    if (context.isShortOfSpace() || usableBytes < 2 * size) return false;
    const path = segment.log.path + COPY_SUFFIX;
    let isRenamed = false;
    try {
      const copy = await disk.open(path, 'write');
      try {
        await this.fill(copy, size);
      } finally {
        await copy.close();
      }
      // The file cannot be closed during a read, and appends must not get the old one.
      while (segment.log.pinned && !this.isOver) await sleep(this.context.runtime.timers, READERS_RETRY_MS);
      if (this.isOver) return true;
      segment.replaceLog(path);
      isRenamed = true;
    } catch (error) {
      if (!isNoRoom(error)) throw error;
      return false;
    } finally {
      if (!isRenamed && !context.isOver()) await disk.removeTree(path);
    }
    segment.sentBytes = Math.min(segment.sentBytes, size);
    await context.persistRename();
    return true;
  }

  private async fill(copy: DiskFile, size: number): Promise<void> {
    const { log } = this.segment;
    const chunk = Buffer.allocUnsafeSlow(Math.min(CHUNK_BYTES, size));
    for (let position = 0; position < size; position += chunk.length) {
      if (this.isOver) return;
      const length = Math.min(chunk.length, size - position);
      const count = await log.read(chunk.subarray(0, length), position);
      if (count < length)
        throw Object.assign(new Error(`EIO: ${log.path} is shorter than it was`), { code: 'EIO' });
      await copy.write([chunk.subarray(0, length)], position);
    }
    await copy.sync();
  }
}
