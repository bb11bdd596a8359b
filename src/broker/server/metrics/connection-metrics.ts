import { type MetricPage, metricLabels } from '../../../common/base/metrics/metric-page.ts';
import type { MetricSource } from '../../../common/base/metrics/metrics-registry.ts';
import type { Clock } from '../../../common/runtime/runtime.ts';
import type { ListenerCounts } from '../network/listener-counts.ts';
import type { SocketServer } from '../network/socket-server.ts';
import type { TlsStores } from '../network/tls-stores.ts';
import { RecentRate } from './recent-rate.ts';

const DAY_MS = 86_400_000;
/** The most client software names to report. Clients choose the names. */
const SOFTWARE_MAX = 200;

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
  const startMs = clock.monotonicMs();
  const rates = new Map<string, RecentRate>();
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
    for (const [field, name] of [
      ['created', 'creation'],
      ['closed', 'close'],
    ] as const) {
      page.open(`${prefix}_connection_${name}_rate`, 'gauge', `Connections that were ${field}, a second.`);
      for (const { labels, counts } of listeners) {
        if (!rates.has(name + labels)) rates.set(name + labels, new RecentRate(startMs));
        page.add(rates.get(name + labels)!.of(counts[field], clock.monotonicMs()), labels);
      }
    }
    page.open(
      'kafka_network_acceptor_acceptorblockedpercent',
      'counter',
      'Time for which max.connection.creation.rate held back new connections, ns.',
    );
    for (const { labels, counts } of listeners) page.add(counts.blockedMs * 1e6, labels);
    page.gauge(
      'odradek_connections_ratio',
      'The use of the nearest limit on the number of connections, which refuses new ones at 1.',
      Math.max(
        0,
        ...servers.flatMap(server =>
          server.connectionUses.map(({ open, max }) => (max > 0 ? open / max : 0)),
        ),
      ),
    );
    yield* writeOpenConnections(page, servers);
    page.open(
      'odradek_certificate_days_left',
      'gauge',
      'Days until a certificate of this node, or of its authorities, expires.',
    );
    for (const { listener, subject, expiresMs } of tls.certificates()) {
      page.add((expiresMs - clock.wallMs()) / DAY_MS, metricLabels({ listener, subject }));
    }
  };
}

/** Writes the queue sizes of the open connections, and their client software. */
function* writeOpenConnections(page: MetricPage, servers: readonly SocketServer[]): Iterable<void> {
  const bySoftware = new Map<string, number>();
  let requests = 0;
  let answers = 0;
  for (const connection of servers.flatMap(server => [...server.openConnections()])) {
    if (connection.hasWaitingRequest) requests++;
    answers += connection.waitingAnswers;
    const { listenerName: listener, software } = connection;
    const labelsOf = (name = 'unknown', version = 'unknown'): string =>
      metricLabels({ client_software_name: name, client_software_version: version, listener });
    let labels = labelsOf(software?.name, software?.version);
    if (!bySoftware.has(labels) && bySoftware.size >= SOFTWARE_MAX) labels = labelsOf();
    bySoftware.set(labels, (bySoftware.get(labels) ?? 0) + 1);
    yield;
  }
  const channel = 'kafka_network_requestchannel';
  page.gauge(`${channel}_requestqueuesize`, 'Connections whose next request cannot start yet.', requests);
  page.gauge(`${channel}_responsequeuesize`, 'Answers that wait for an earlier one.', answers);
  page.gauge(
    'kafka_network_socketserver_memorypoolused',
    'Bytes of requests that count against queued.max.request.bytes.',
    servers.reduce((sum, { queuedBytes }) => sum + queuedBytes, 0),
  );
  page.open('kafka_server_socketservermetrics_connections', 'gauge', 'Open connections by client software.');
  for (const [labels, count] of bySoftware) page.add(count, labels);
}
