import { metricLabels } from '../../../common/base/metrics/metric-page.ts';
import type { MetricSource } from '../../../common/base/metrics/metrics-registry.ts';
import type { MemoryBudget } from '../../../common/runtime/memory-budget.ts';

/** The limit and the use of each part of a node's memory. */
export function memoryMetrics({ totalBytes, parts, lastingParts }: MemoryBudget): MetricSource {
  return function* write(page) {
    page.gauge('odradek_memory_total_bytes', 'The memory that the budgets divide.', totalBytes);
    page.open('odradek_memory_limit_bytes', 'gauge', 'The limit of a memory budget.');
    for (const part of parts) page.add(part.limitBytes, metricLabels({ budget: part.name }));
    page.open('odradek_memory_used_bytes', 'gauge', 'The memory that counts against a budget.');
    for (const part of parts) page.add(part.usedBytes(), metricLabels({ budget: part.name }));
    page.open('odradek_memory_state_ratio', 'gauge', 'The use of a budget that refuses new state at 1.');
    for (const part of lastingParts)
      page.add(part.usedBytes() / part.limitBytes, metricLabels({ budget: part.name }));
    page.open('odradek_memory_refusals_total', 'counter', 'The new state that a budget has refused.');
    for (const part of lastingParts) page.add(part.refusals, metricLabels({ budget: part.name }));
    yield;
  };
}
