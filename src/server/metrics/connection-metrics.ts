import { metricLabels } from '../../base/metric-page.ts';
import type { MetricSource } from '../../base/metrics-registry.ts';
import type { Clock } from '../../runtime/runtime.ts';
import type { ListenerCounts } from '../network/listener-counts.ts';
import type { SocketServer } from '../network/socket-server.ts';
import type { TlsStores } from '../network/tls-stores.ts';

const DAY_MS = 86_400_000;

const COUNTS: readonly [field: keyof ListenerCounts, name: string, help: string][] = [
  ['created', 'connection_creation_total', 'Connections that were opened.'],
  ['closed', 'connection_close_total', 'Connections that were closed.'],
  ['successfulAuthentications', 'successful_authentication_total', 'Logins and TLS handshakes.'],
  ['failedAuthentications', 'failed_authentication_total', 'Logins and TLS handshakes that failed.'],
];

/** Connections and logins by listener, and how long the certificates of this node are valid. */
export function connectionMetrics(
  clock: Clock,
  servers: readonly SocketServer[],
  tls: TlsStores,
): MetricSource {
  return function* write(page) {
    const listeners = servers.flatMap(({ counts }) =>
      Array.from(counts, ([listener, ofListener]) => ({
        labels: metricLabels({ listener, networkProcessor: 0 }),
        counts: ofListener,
      })),
    );
    const prefix = 'kafka_server_socket_server_metrics';
    page.open(`${prefix}_connection_count`, 'gauge', 'Open connections.');
    for (const { labels, counts } of listeners) page.add(counts.connections, labels);
    for (const [field, name, help] of COUNTS) {
      page.open(`${prefix}_${name}`, 'counter', help);
      for (const { labels, counts } of listeners) page.add(counts[field], labels);
    }
    yield;
    page.open('odradek_certificate_days_left', 'gauge', 'Days until a certificate of this node expires.');
    for (const { listener, subject, expiresMs } of tls.certificates()) {
      page.add((expiresMs - clock.wallMs()) / DAY_MS, metricLabels({ listener, subject }));
    }
  };
}
