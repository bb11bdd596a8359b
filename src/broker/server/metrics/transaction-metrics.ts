import { diff64 } from '../../../common/base/int64.ts';
import { metricLabels } from '../../../common/base/metrics/metric-page.ts';
import type { MetricSource } from '../../../common/base/metrics/metrics-registry.ts';
import type { TransactionCoordinator } from '../../coordinator/transaction-coordinator.ts';
import type { Clock } from '../../../common/runtime/runtime.ts';

/** Clients choose the ids: only the oldest transactions are named. */
const NAMED_MAX = 100;

/** The open transactions that this broker coordinates. */
export function transactionMetrics(clock: Clock, coordinator: TransactionCoordinator): MetricSource {
  return function* write(page) {
    const nowMs = clock.wallMs();
    const open = coordinator
      .openTransactions()
      .map(({ transactionalId, startTimestamp }) => ({
        transactionalId,
        seconds: Math.max(0, diff64(nowMs, startTimestamp) / 1_000),
      }))
      .sort((a, b) => b.seconds - a.seconds);
    yield;
    const { mean, max } = coordinator.loadTimes.recent(clock.monotonicMs());
    const load = 'kafka_server_transaction_coordinator_metrics_partition_load_time';
    page.gauge(`${load}_avg`, 'The mean time to load a partition of __transaction_state, ms.', mean);
    page.gauge(`${load}_max`, 'The longest time to load a partition of __transaction_state, ms.', max);
    page.gauge('odradek_transactions_open', 'Open transactions coordinated here.', open.length);
    const longest = open[0]?.seconds ?? 0;
    page.gauge('odradek_transaction_open_seconds_max', 'The age of the oldest of them.', longest);
    page.open('odradek_transaction_open_seconds', 'gauge', `The age of the ${NAMED_MAX} oldest of them.`);
    for (const { transactionalId, seconds } of open.slice(0, NAMED_MAX)) {
      page.add(seconds, metricLabels({ transactional_id: transactionalId }));
    }
  };
}
