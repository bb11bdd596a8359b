import type { BrokerLogManager } from '../../../src/broker/server/services/broker-log-manager.ts';
import type { UnifiedLog } from '../../../src/broker/log/unified-log.ts';
import { max64, type Offset } from '../../../src/common/base/int64.ts';
import { localLogOf } from '../../support/logs/local-log-of.ts';
import { isTemporary, missingFrom, validBatches } from '../../support/logs/valid-batches.ts';
import type { SimNode, WorldView } from '../simulation-types.ts';

/** Copies of `.log` files, by path. */
type Segments = ReadonlyMap<string, Buffer>;

/** A log at the moment when its broker learned of corruption. */
interface CorruptLog {
  readonly segments: Segments;
  /** A leader may tell its follower to truncate from here on. */
  readonly endOffset: Offset;
}

/**
 * S15 for one broker: each batch with a valid checksum is still in its log, or is set aside. The probe compares the
 * files before and after each startup, and before and after each repair.
 */
export class ValidBatchProbe {
  private readonly world: WorldView;
  private readonly node: SimNode;
  /** The files from before a startup that has not loaded all logs yet. They outlast a kill in the recovery. */
  private beforeStartup: Segments | undefined;
  /** Whether a power loss has left those files, so that another one cannot change them. */
  private isDurable = false;
  private readonly corruptLogs = new Map<UnifiedLog, CorruptLog>();
  /** The logs that had corruption at the last tick. */
  private repairing: UnifiedLog[] = [];

  constructor(world: WorldView, node: SimNode) {
    this.world = world;
    this.node = node;
    world.onNodeChange((changed, change) => {
      if (changed !== node) return;
      this.corruptLogs.clear();
      this.repairing = [];
      if (change === 'started') this.beforeStartup ??= this.segmentsUnder('');
      else if (change !== 'crashed' && !(change === 'powerLost' && this.isDurable))
        this.beforeStartup = undefined;
      if (change === 'powerLost') this.isDurable = true;
    });
    world.onTick(process => {
      const logManager = process === node.process ? node.server?.services?.logManager : undefined;
      if (logManager === undefined) return;
      this.checkStartup(logManager);
      this.checkRepairs(logManager);
      this.checkResyncs(logManager);
    });
  }

  private checkStartup(logManager: BrokerLogManager): void {
    const { beforeStartup } = this;
    this.beforeStartup = undefined;
    this.isDurable = false;
    if (beforeStartup === undefined) return;
    for (const log of logManager.allLogs) {
      // A start discards what follows a torn write that was never confirmed. R3 and R4 show whether that is true.
      const isTornEndKnown = log.completeness.hasAllConfirmed;
      this.compare(log, beforeStartup, isTornEndKnown ? log.logEndOffset : Infinity, 'startup');
    }
  }

  private checkRepairs(logManager: BrokerLogManager): void {
    const { corruptLogs, world } = this;
    for (const [log, { segments, endOffset }] of corruptLogs) {
      if (endOffset === Infinity ? isWaiting(log) : log.corruption.all.length > 0) continue;
      corruptLogs.delete(log);
      if (log.life >= 0) this.compare(log, segments, endOffset, 'repair');
    }
    const mayLose = world.options.lossAllowed || world.options.uncleanElection;
    for (const log of logManager.corruption.logs) {
      if (corruptLogs.has(log) || log.corruption.all.length === 0) continue;
      if (!isWaiting(log) && (mayLose || localLogOf(log).mayBeCompacted)) continue;
      const endOffset = isWaiting(log) ? Infinity : log.highWatermark;
      corruptLogs.set(log, { segments: this.segmentsUnder(log.directory), endOffset });
    }
  }

  /**
   * The source of a resync may have thinned a batch, so batches are compared by their offsets. It may also have removed
   * a batch, so a batch may go if another replica has compacted it away.
   */
  private checkResyncs(logManager: BrokerLogManager): void {
    const { process } = this.node;
    const offsetsOf = ({ disk }: SimNode, { directory }: UnifiedLog): Offset[] =>
      disk
        .paths()
        .filter(path => folderOf(path) === directory && /\.(log|bytes)$/.test(path))
        .flatMap(path => validBatches(disk.contentOf(path)).map(each => each.lastOffset));
    for (const old of this.repairing) {
      const log = logManager.getLog(old.topicPartition);
      // Only the copy of a repair raises the count. A follower's copy from its leader begins at 0.
      if (log === undefined || log.removals.count <= old.removals.count) continue;
      const kept = new Set(offsetsOf(this.node, log));
      const isCompactedAway = (offset: Offset): boolean =>
        this.world.nodes.some(node => {
          const other =
            node === this.node ? undefined : node.server?.services?.logManager.getLog(old.topicPartition);
          return (
            other !== undefined && offset < other.logEndOffset && !offsetsOf(node, other).includes(offset)
          );
        });
      const gone = [...this.segmentsUnder(old.directory).values()]
        .flatMap(validBatches)
        .find(
          ({ count, lastOffset }) =>
            count > 0 &&
            lastOffset >= log.logStartOffset &&
            !kept.has(lastOffset) &&
            !isCompactedAway(lastOffset),
        );
      if (gone === undefined) continue;
      const message = `a resync of ${process.name} has destroyed the valid batch at offset ${gone.baseOffset} of ${log.directory}`;
      this.world.violation({ invariant: 'S15', message });
    }
    this.repairing = [...logManager.corruption.logs];
  }

  /** Leaves out a log in the middle of a compaction's swap, which a startup completes. */
  private segmentsUnder(folder: string): Segments {
    const { disk } = this.node;
    const paths = disk.paths().filter(path => path.startsWith(`${folder}/`));
    const swapping = paths.filter(path => path.endsWith('.log.swap')).map(folderOf);
    const segments = paths.filter(path => path.endsWith('.log') && !swapping.includes(folderOf(path)));
    return new Map(segments.map(path => [path, Buffer.from(disk.contentOf(path))]));
  }

  /** A follower that starts from the tier empties its log before its local start rises to that of its leader. */
  private nextLocalStart(log: UnifiedLog): Offset {
    if (!log.isTiered || log.sizeInBytes > 0) return log.localLogStartOffset;
    const logs = this.world.nodes.flatMap(
      node => node.server?.services?.logManager.getLog(log.topicPartition) ?? [],
    );
    return logs.map(each => each.localLogStartOffset).reduce(max64, log.localLogStartOffset);
  }

  private compare(
    log: UnifiedLog,
    before: Segments,
    endOffset: Offset,
    occasion: 'startup' | 'repair',
  ): void {
    const { world, node } = this;
    const isOwn = (path: string): boolean => folderOf(path) === log.directory && !isTemporary(path);
    // A truncation reaches the files a little later than the segments.
    const sizeOf = (path: string): number =>
      path.endsWith('.log')
        ? (log.segments.all.find(each => each.log.path === path)?.writtenBytes ?? 0)
        : Infinity;
    const files = new Map(
      node.disk
        .paths()
        .filter(isOwn)
        .map(path => [path, node.disk.contentOf(path).subarray(0, sizeOf(path))]),
    );
    // S9 and S13 say when these offsets may rise.
    const startOffset = occasion === 'repair' ? this.nextLocalStart(log) : log.localLogStartOffset;
    for (const [path, bytes] of before) {
      if (!isOwn(path) || files.get(path)?.equals(bytes) === true) continue;
      const valid = validBatches(bytes).filter(
        ({ lastOffset }) => lastOffset >= startOffset && lastOffset < endOffset,
      );
      const [gone] = missingFrom([...files.values()], valid);
      if (gone !== undefined) {
        const message = `a ${occasion} of ${node.process.name} has destroyed the valid batch at offset ${gone.baseOffset} of ${path}`;
        world.violation({ invariant: 'S15', message });
      }
      const segments = [...files].flatMap(([name, content]) => (name.endsWith('.log') ? [content] : []));
      if (missingFrom(segments, valid).length > 0) world.sometimes('valid batches were set aside');
    }
  }
}

/** Such a replica fetches nothing until other copies have decided about a hole in its unsynced bytes. */
function isWaiting(log: UnifiedLog): boolean {
  return log.corruption.unsyncedFrom !== undefined;
}

function folderOf(path: string): string {
  return path.slice(0, path.lastIndexOf('/'));
}
