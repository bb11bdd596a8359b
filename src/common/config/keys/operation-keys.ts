import { atLeast, metricsListener } from './validators.ts';
import { className, int, list, long, password, string } from './key-definition.ts';
import { JAVA_CLASS, METRICS, NO_MOVE_QUOTA } from './statuses.ts';

/** Quotas, metrics, and where values come from. */
export const OPERATION_KEYS = [
  string(
    'metrics.listener',
    null,
    'MEDIUM',
    'The address at which this node serves /metrics, /healthz and /readyz over HTTP. Without a value they are not served.',
    { check: metricsListener },
  ),
  password(
    'metrics.password',
    null,
    'MEDIUM',
    'The password that /metrics asks for by HTTP basic authentication, with any user name. Without it, a client on the ' +
      'same machine gets only the metrics that name no topic, group or client. odradek cluster init sets it.',
  ),
  className(
    'client.quota.callback.class',
    null,
    'LOW',
    'A class that decides the quotas of clients.',
    JAVA_CLASS,
  ),
  int(
    'quota.divisor',
    1,
    'LOW',
    'The number of brokers that share the quotas of a client: this node divides producer_byte_rate, ' +
      'consumer_byte_rate and request_percentage by it. odradek host start --divide-quotas sets it.',
    { check: atLeast(1) },
  ),
  int('quota.window.num', 11, 'LOW', 'The number of samples over which the quotas of clients are measured.', {
    check: atLeast(1),
  }),
  int(
    'quota.window.size.seconds',
    1,
    'LOW',
    'The length in seconds of each sample for the quotas of clients.',
    { check: atLeast(1) },
  ),
  int(
    'replication.quota.window.num',
    11,
    'LOW',
    'The number of samples over which the quotas of replication are measured.',
    { check: atLeast(1) },
  ),
  int(
    'replication.quota.window.size.seconds',
    1,
    'LOW',
    'The length in seconds of each sample for the quotas of replication.',
    { check: atLeast(1) },
  ),
  int(
    'controller.quota.window.num',
    11,
    'LOW',
    'The number of samples over which the quotas of changes to topics are measured.',
    { check: atLeast(1) },
  ),
  int(
    'controller.quota.window.size.seconds',
    1,
    'LOW',
    'The length in seconds of each sample for the quotas of changes to topics.',
    { check: atLeast(1) },
  ),
  int(
    'alter.log.dirs.replication.quota.window.num',
    11,
    'LOW',
    'The number of samples over which the quota of moves between directories is measured.',
    { check: atLeast(1), ...NO_MOVE_QUOTA },
  ),
  int(
    'alter.log.dirs.replication.quota.window.size.seconds',
    1,
    'LOW',
    'The length in seconds of each sample for the quota of moves between directories.',
    { check: atLeast(1), ...NO_MOVE_QUOTA },
  ),
  list(
    'metric.reporters',
    'org.apache.kafka.common.metrics.JmxReporter',
    'LOW',
    'The classes that publish metrics.',
    METRICS,
  ),
  int('metrics.num.samples', 2, 'LOW', 'The number of samples over which a metric is measured.', {
    check: atLeast(1),
    ...METRICS,
  }),
  long('metrics.sample.window.ms', 30000, 'LOW', 'The length in ms of each sample of a metric.', {
    check: atLeast(1),
    ...METRICS,
  }),
  string(
    'metrics.recording.level',
    'INFO',
    'LOW',
    'The level of detail of the metrics: INFO, DEBUG or TRACE.',
    METRICS,
  ),
  list('kafka.metrics.reporters', '', 'LOW', 'The classes that publish Yammer metrics.', METRICS),
  int(
    'kafka.metrics.polling.interval.secs',
    10,
    'LOW',
    'The time in seconds between two reports of kafka.metrics.reporters.',
    { check: atLeast(1), ...METRICS },
  ),
  int(
    'telemetry.max.bytes',
    1048576,
    'LOW',
    'The maximum size in bytes of the metrics that a client pushes at once, both compressed and decompressed.',
    { check: atLeast(1) },
  ),
  list(
    'config.providers',
    '',
    'LOW',
    'The names of the sources to which values in this file may refer, each with its class in ' +
      'config.providers.<name>.class. The sources env, file and directory need not be named.',
  ),
] as const;
