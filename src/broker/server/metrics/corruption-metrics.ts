import { diff64, max64 } from '../../../common/base/int64.ts';
import { metricLabels } from '../../../common/base/metrics/metric-page.ts';
import type { MetricSource } from '../../../common/base/metrics/metrics-registry.ts';
import type { Clock } from '../../../common/runtime/runtime.ts';
import type { BrokerLogManager } from '../services/broker-log-manager.ts';

/** The corruption in a broker's logs, and the search for it. */
export function corruptionMetrics(clock: Clock, { corruption, scrubbers }: BrokerLogManager): MetricSource {
  return function* write(page) {
    let total = 0;
    for (const { logStartOffset, stagedEndOffset, corruption: ofLog } of corruption.logs) {
      for (const { firstOffset, endOffset } of ofLog.overlapping(logStartOffset, stagedEndOffset))
        total += diff64(endOffset, max64(firstOffset, logStartOffset));
    }
    page.gauge('odradek_damaged_offsets', 'Offsets whose records are corrupt on this broker.', total);
    yield;
    page.counter('odradek_scrub_bytes_total', 'Bytes checked on the disks.', corruption.checkedBytes);
    page.open(
      'odradek_scrub_age_seconds',
      'gauge',
      'Seconds since the last complete check of a directory began.',
    );
    for (const { completedMs, directory } of scrubbers) {
      if (completedMs === undefined) continue;
      page.add(
        Math.max(0, clock.wallMs() - completedMs) / 1_000,
        metricLabels({ logDirectory: directory.path }),
      );
    }
  };
}
