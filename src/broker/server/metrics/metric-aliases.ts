/*
 * The JMX exporter makes different names of the same metric of Apache Kafka, depending on its rules. Strimzi's rules and
 * Confluent's are both widespread. A metric that their dashboards ask for by two names is published under both.
 */

/** Counters that are `NAME_total` with Strimzi's rules, and `NAMEpersec` with Confluent's. */
const METERS = [
  ...['messagesin', 'bytesin', 'bytesout', 'totalproducerequests', 'totalfetchrequests'].map(topicMeter),
  ...['producemessageconversions', 'fetchmessageconversions'].map(topicMeter),
  'kafka_server_replicamanager_isrexpands',
  'kafka_server_replicamanager_isrshrinks',
  'kafka_server_fetchsessioncache_incrementalfetchsessionevictions',
  'kafka_network_requestmetrics_requests',
  'kafka_network_requestmetrics_errors',
  'kafka_controller_controllerstats_uncleanleaderelections',
];

const RAFT_GAUGES = [
  ...['current_leader', 'current_vote', 'current_epoch', 'high_watermark', 'log_end_offset'],
  ...['append_records_rate', 'fetch_records_rate', 'commit_latency_avg'],
];

const SOCKET_GAUGES = ['connection_count', 'connection_creation_rate', 'connection_close_rate'];

function topicMeter(name: string): string {
  return `kafka_server_brokertopicmetrics_${name}`;
}

/** The second name of a family, by its first. */
export const METRIC_ALIASES: ReadonlyMap<string, string> = new Map([
  ...METERS.map(name => [`${name}_total`, `${name}persec`] as const),
  ...RAFT_GAUGES.map(
    name => [`kafka_server_raft_metrics_${name}`, `kafka_server_raftmetrics_${name}`] as const,
  ),
  ...SOCKET_GAUGES.map(
    name =>
      [`kafka_server_socket_server_metrics_${name}`, `kafka_server_socketservermetrics_${name}`] as const,
  ),
  [
    'kafka_network_socketserver_networkprocessoravgidle_percent',
    'kafka_network_socketserver_networkprocessoravgidlepercent',
  ],
  [
    'kafka_server_kafkarequesthandlerpool_requesthandleravgidle_percent',
    'kafka_server_kafkarequesthandlerpool_requesthandleravgidlepercent_oneminuterate',
  ],
]);
