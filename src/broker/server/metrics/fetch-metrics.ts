import { type MetricPage, metricLabels } from '../../../common/base/metrics/metric-page.ts';
import type { MetricSource } from '../../../common/base/metrics/metrics-registry.ts';
import type { ReplicaManager } from '../../replication/replica-manager.ts';
import type { Clock } from '../../../common/runtime/runtime.ts';
import { RecentRate } from './recent-rate.ts';

/** Dashboards ask for the label in both spellings. */
const FETCHER_LABELS = '{clientId="Replica",clientid="Replica"}';

/** The fetch sessions of a broker, and its fetches as a follower. */
export function fetchMetrics(clock: Clock, replicaManager: ReplicaManager): MetricSource {
  const rates = new WeakMap<object, RecentRate>();
  return function* write(page) {
    const { fetchSessions, fetchers } = replicaManager;
    const cache = 'kafka_server_fetchsessioncache';
    page.gauge(`${cache}_numincrementalfetchsessions`, 'Fetch sessions.', fetchSessions.size);
    page.counter(
      `${cache}_incrementalfetchsessionevictions_total`,
      'Fetch sessions that were ended to make room for another.',
      fetchSessions.evictions,
    );
    const nowMs = clock.monotonicMs();
    const known: number[] = [];
    for (const fetcher of fetchers.all()) {
      const rate = rates.get(fetcher);
      if (rate === undefined) rates.set(fetcher, new RecentRate(nowMs, fetcher.fetchCount));
      else known.push(rate.of(fetcher.fetchCount, nowMs));
    }
    page.gauge(
      'kafka_server_replicafetchermanager_minfetchrate',
      'Requests of the slowest fetcher, a second.',
      known.length === 0 ? 0 : Math.min(...known),
      FETCHER_LABELS,
    );
    yield* writeLags(page, replicaManager);
  };
}

function* writeLags(page: MetricPage, { fetchers }: ReplicaManager): Iterable<void> {
  let longest = 0;
  page.open(
    'kafka_server_fetcherlagmetrics_consumerlag',
    'gauge',
    'Committed records that a replica here lacks. Left out where it is 0.',
  );
  for (const [{ topicPartition, leaderId }, lag] of fetchers.lags()) {
    if (lag > longest) longest = lag;
    if (lag > 0) {
      const clientId = `ReplicaFetcherThread-0-${leaderId}`;
      const { topic, partition } = topicPartition;
      page.add(lag, metricLabels({ clientId, topic, partition }));
    }
    yield;
  }
  page.gauge(
    'kafka_server_replicafetchermanager_maxlag',
    'The largest of these lags.',
    longest,
    FETCHER_LABELS,
  );
}
