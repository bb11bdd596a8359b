import { metricLabels } from '../../../common/base/metrics/metric-page.ts';
import type { MetricSource } from '../../../common/base/metrics/metrics-registry.ts';
import type { LogManager } from '../../log/directories/log-manager.ts';
import type { BulkCounts } from '../../log/disk/bulk-queue.ts';

type Family = [name: string, type: 'gauge' | 'counter', help: string, value: (counts: BulkCounts) => number];

const FAMILIES: readonly Family[] = [
  ['waiting_bytes', 'gauge', 'Bytes of large transfers that wait for their turn.', each => each.waitingBytes],
  ['bytes_total', 'counter', 'Bytes of the large transfers that have started.', each => each.startedBytes],
  ['transfers_total', 'counter', 'Large transfers that have started.', each => each.startedTransfers],
  [
    'wait_seconds_total',
    'counter',
    'The time for which those transfers have waited.',
    each => each.waitedMs / 1000,
  ],
];

/** The queue of each log directory, by the kind of its transfers. */
export function volumeQueueMetrics(
  logManager: Pick<LogManager, 'onlineLogDirs' | 'queueCountsOf'>,
): MetricSource {
  return function* write(page) {
    const rows = logManager.onlineLogDirs.flatMap(logDirectory =>
      Object.entries(logManager.queueCountsOf(logDirectory)).map(([kind, counts]) => ({
        labels: metricLabels({ logDirectory, kind }),
        counts,
      })),
    );
    yield;
    for (const [name, type, help, value] of FAMILIES) {
      page.open(`odradek_log_directory_queue_${name}`, type, help);
      for (const { labels, counts } of rows) page.add(value(counts), labels);
    }
  };
}
