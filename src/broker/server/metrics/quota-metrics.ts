import { metricLabels } from '../../../common/base/metrics/metric-page.ts';
import type { MetricSource } from '../../../common/base/metrics/metrics-registry.ts';
import { ClientQuotaKey } from '../../../common/config/keys/quota-keys.ts';
import type { QuotaManagers } from '../quotas/quota-managers.ts';
import type { QuotaUsage } from '../quotas/quota-usage.ts';

/**
 * The most clients to report, because clients choose the names. Throttled clients come first, then the most recently
 * active.
 */
const CLIENTS_MAX = 1_000;

/** Apache Kafka's names of the quotas. */
const RESOURCES: Readonly<Record<ClientQuotaKey, string>> = {
  [ClientQuotaKey.PRODUCER_BYTE_RATE]: 'Produce',
  [ClientQuotaKey.CONSUMER_BYTE_RATE]: 'Fetch',
  [ClientQuotaKey.REQUEST_PERCENTAGE]: 'Request',
  [ClientQuotaKey.CONTROLLER_MUTATION_RATE]: 'ControllerMutation',
  [ClientQuotaKey.CONNECTION_CREATION_RATE]: 'ConnectionCreation',
};

/** The families that Confluent's rules for the JMX exporter make of a quota: its prefix, and the name of its rate. */
const BY_RESOURCE = [
  [ClientQuotaKey.PRODUCER_BYTE_RATE, 'kafka_server_produce', 'byte_rate'],
  [ClientQuotaKey.CONSUMER_BYTE_RATE, 'kafka_server_fetch', 'byte_rate'],
  [ClientQuotaKey.REQUEST_PERCENTAGE, 'kafka_server_request', 'request_time'],
] as const;

/** The clients with a quota, by name: their usage, and whether they are throttled. */
export function quotaMetrics(quotas: QuotaManagers): MetricSource {
  return function* write(page) {
    const all = [...quotas.usages()];
    const isThrottled = ({ throttledForMs }: QuotaUsage): boolean => throttledForMs > 0;
    const others = all.filter(usage => !isThrottled(usage)).reverse();
    const throttled = all.filter(isThrottled);
    const shown = [...throttled, ...others].slice(0, CLIENTS_MAX);
    const labels = shown.map(({ quota, user = '', clientId = '', ip = '' }) =>
      metricLabels({ resource: RESOURCES[quota], user, clientId, ip }),
    );
    yield;
    const gauge = (name: string, help: string, value: (usage: QuotaUsage) => number): void => {
      page.open(name, 'gauge', help);
      for (const [index, usage] of shown.entries()) page.add(value(usage), labels[index]);
    };
    gauge(
      'kafka_server_quota_throttle_time',
      'For how long a client is still held back, ms.',
      usage => usage.throttledForMs,
    );
    yield;
    gauge('odradek_quota_usage_rate', 'What a client uses, in the unit of its quota.', usage => usage.rate);
    gauge(
      'odradek_quota_limit',
      'The quota of a client: bytes, percent, ... a second.',
      usage => usage.bound,
    );
    yield;
    page.open('odradek_quota_throttled_total', 'counter', 'Requests for which a client was held back.');
    for (const [index, { throttleCount }] of shown.entries()) page.add(throttleCount, labels[index]);
    const count = throttled.length;
    page.gauge('odradek_quota_throttled_clients', 'Clients that are held back now.', count);
    for (const [key, prefix, rateName] of BY_RESOURCE) {
      yield;
      const clients = shown
        .filter(({ quota }) => quota === key)
        .map(
          usage =>
            [metricLabels({ user: usage.user ?? '', client_id: usage.clientId ?? '' }), usage] as const,
        );
      page.open(`${prefix}_${rateName}`, 'gauge', 'What a client uses, in the unit of its quota.');
      for (const [client, { rate }] of clients) page.add(rate, client);
      page.open(`${prefix}_throttle_time`, 'gauge', 'For how long a client is still held back, ms.');
      for (const [client, { throttledForMs }] of clients) page.add(throttledForMs, client);
    }
  };
}
