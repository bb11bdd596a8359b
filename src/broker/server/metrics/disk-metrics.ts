import { metricLabels } from '../../../common/base/metrics/metric-page.ts';
import type { MetricSource } from '../../../common/base/metrics/metrics-registry.ts';
import { NO_LEADER } from '../../metadata/image/partition-registration.ts';
import type { BrokerServices } from '../services/broker-services.ts';

/** How far back the free space is compared, and the shortest time between two samples of it. */
const WINDOW_MS = 3_600_000;
const SAMPLE_MS = 30_000;

interface Sample {
  readonly atMs: number;
  readonly freeBytes: number;
}

/** The free space of a disk over the last hour. */
export class FreeSpaceTrend {
  private readonly samples: Sample[] = [];

  /**
   * Records the free space. `atMs` is on the monotonic clock. While `isCopying`, the broker copies replicas much faster
   * than clients write, and will stop by itself, so the trend begins after that.
   */
  add(freeBytes: number, atMs: number, isCopying = false): void {
    if (isCopying) {
      this.samples.length = 0;
      return;
    }
    const last = this.samples.at(-1);
    if (last !== undefined && atMs - last.atMs < SAMPLE_MS) return;
    this.samples.push({ atMs, freeBytes });
    while (atMs - this.samples[0]!.atMs > WINDOW_MS) this.samples.shift();
  }

  /** Returns the seconds until the disk is full at the current rate; Infinity if the disk is not filling. */
  secondsToFull(freeBytes: number, atMs: number): number {
    const first = this.samples[0];
    if (first === undefined || atMs <= first.atMs) return Number.POSITIVE_INFINITY;
    const bytesPerMs = (first.freeBytes - freeBytes) / (atMs - first.atMs);
    return bytesPerMs > 0 ? freeBytes / bytesPerMs / 1_000 : Number.POSITIVE_INFINITY;
  }
}

/** Whether a replica follows a leader and is not in sync, as after a rebalance or on a new disk. */
function copiesReplicas({ replicaManager, nodeId }: BrokerServices): boolean {
  for (const partition of replicaManager.partitions())
    if (!partition.isOffline && partition.leaderId !== NO_LEADER && !partition.isInSync(nodeId)) return true;
  return false;
}

/** The disks of a broker. */
export function diskMetrics(broker: BrokerServices): MetricSource {
  const { logManager } = broker;
  const { clock } = broker.runtime;
  const trends = new Map<string, FreeSpaceTrend>();
  return function* write(page) {
    const online = logManager.onlineLogDirs;
    const full = logManager.logDirsShortOfSpace;
    const isCopying = copiesReplicas(broker);
    const rows = online.flatMap(logDir => {
      let space: { totalBytes: number; usableBytes: number };
      try {
        space = logManager.environment.disk.spaceSync(logDir);
      } catch {
        // The log manager detects the error itself, and takes the directory offline.
        return [];
      }
      const nowMs = clock.monotonicMs();
      const trend = trends.get(logDir) ?? new FreeSpaceTrend();
      trends.set(logDir, trend);
      trend.add(space.usableBytes, nowMs, isCopying);
      const secondsToFull = trend.secondsToFull(space.usableBytes, nowMs);
      return [{ labels: metricLabels({ logDirectory: logDir }), ...space, secondsToFull, logDir }];
    });
    yield;
    const gauge = (name: string, help: string, value: (row: (typeof rows)[number]) => number): void => {
      page.open(name, 'gauge', help);
      for (const row of rows) page.add(value(row), row.labels);
    };
    gauge('odradek_log_directory_free_bytes', 'Free bytes of its disk.', row => row.usableBytes);
    gauge('odradek_log_directory_total_bytes', 'All bytes of its disk.', row => row.totalBytes);
    gauge(
      'odradek_log_directory_refuses_writes',
      '1 while it refuses records because its disk is short of space.',
      row => Number(full.includes(row.logDir)),
    );
    gauge(
      'odradek_log_directory_seconds_to_full',
      'Seconds until its disk is full if it fills as in the last hour; +Inf if it does not fill.',
      row => row.secondsToFull,
    );
    const help = 'Log directories whose disk has failed.';
    page.gauge('kafka_log_logmanager_offlinelogdirectorycount', help, logManager.offlineLogDirCount);
  };
}
