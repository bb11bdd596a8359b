import type { LatencyHistogram } from '../../../common/base/metrics/latency-histogram.ts';
import { type MetricPage, metricLabels } from '../../../common/base/metrics/metric-page.ts';

/** The quantile labels, as Apache Kafka's exporter writes them. */
const QUANTILE_TEXTS = ['0.50', '0.75', '0.95', '0.98', '0.99', '0.999'];
const QUANTILES = QUANTILE_TEXTS.map(Number);

/** Adds a sample for each quantile of `times` to the open family. `nowMs`: the monotonic clock. */
export function writeQuantiles(
  page: MetricPage,
  times: LatencyHistogram,
  nowMs: number,
  labels: Readonly<Record<string, string>> = {},
): void {
  for (const [at, ms] of times.quantiles(QUANTILES, nowMs).entries())
    page.add(ms, metricLabels({ ...labels, quantile: QUANTILE_TEXTS[at]! }));
}
