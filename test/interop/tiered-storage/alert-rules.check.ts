import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { temporaryFolder } from '../../support/processes/broker-target.ts';
import { fetchPrometheus } from '../../support/clients/client-tools.ts';
import { projectRoot } from '../../support/checkout/project.ts';
import { runCommand } from '../../support/processes/run-command.ts';
import { shippedAlerts } from '../../support/metrics/shipped-alerts.ts';

/*
 * promtool evaluates the shipped rules on made-up series, with a sample each minute. So this file tests the severities
 * and the times, and alerts.check.ts tests that real nodes publish such series.
 */

const EPOCH = 'kafka_server_raft_metrics_current_epoch';
const ACTIVE = 'kafka_controller_kafkacontroller_activecontrollercount';
const COMMITTED = 'kafka_server_raft_metrics_high_watermark';
const STALL = 'nodejs_eventloop_lag_max_seconds';
const CHECKPOINT_AGE = 'odradek_mirror_checkpoint_age_seconds{mirror="east"}';
const BACKLOG = 'odradek_mirror_backlog_offsets{mirror="east"}';
const MIRROR_PROBLEMS = 'odradek_mirror_problems{mirror="east"}';
const ALWAYS = '1x90';

const copies = (state: string): string => `odradek_mirror_partitions{mirror="east",state="${state}"}`;

/** The values of each series. A series without `instance` belongs to the node `a` of the job `kafka`. */
type Series = Readonly<Record<string, string>>;
const NODE: Series = { up: ALWAYS, odradek_build_info: ALWAYS, [EPOCH]: ALWAYS, [ACTIVE]: ALWAYS };

/** What happens, its series, the minute of the look, and the alerts that fire then with their severities. */
const CASES: readonly (readonly [string, Series, number, Readonly<Record<string, string>>])[] = [
  [
    'all is well',
    { odradek_certificate_days_left: '14x90', odradek_log_directory_refuses_writes: '0x90' },
    80,
    {},
  ],
  ['all nodes are down', { up: '0x9', [EPOCH]: '_', [ACTIVE]: '_' }, 2, { KafkaAllNodesDown: 'critical' }],
  ['a node cannot be scraped', { 'up{job="odradek",instance="b"}': '0x9' }, 6, { KafkaNodeDown: 'warning' }],
  [
    'a needed node stays down',
    { 'odradek_node_missing{node_id="3"}': ALWAYS },
    6,
    { KafkaRedundancyLost: 'critical' },
  ],
  [
    'a node has been drained for hours',
    { 'odradek_node_drained_seconds{node_id="3"}': '80000+60x90' },
    80,
    {},
  ],
  [
    'a drain is forgotten',
    { 'odradek_node_drained_seconds{node_id="3"}': '86400+60x9' },
    7,
    { KafkaNodeDrainedForLong: 'warning' },
  ],
  ['no controller is active', { [ACTIVE]: '0x9' }, 2, { KafkaNoActiveController: 'critical' }],
  [
    'all separate controllers are down',
    { [ACTIVE]: '_', [COMMITTED]: '7x9' },
    2,
    { KafkaNoActiveController: 'critical' },
  ],
  ['the controllers work, and are not scraped', { [ACTIVE]: '_', [COMMITTED]: '7+120x9' }, 9, {}],
  [
    'partitions are offline',
    { kafka_controller_kafkacontroller_offlinepartitionscount: ALWAYS },
    2,
    { KafkaPartitionsWithoutLeader: 'critical' },
  ],
  [
    'acks=all is refused',
    { kafka_server_replicamanager_underminisrpartitioncount: ALWAYS },
    2,
    { KafkaUnderMinIsr: 'critical' },
  ],
  [
    'a follower lags',
    { kafka_server_replicamanager_underreplicatedpartitions: ALWAYS },
    11,
    { KafkaUnderReplicated: 'warning' },
  ],
  [
    'an election was unclean',
    { kafka_controller_controllerstats_uncleanleaderelections_total: '0 1x9' },
    2,
    { KafkaUncleanElection: 'critical' },
  ],
  [
    'a disk has failed',
    { kafka_log_logmanager_offlinelogdirectorycount: ALWAYS },
    1,
    { KafkaLogDirectoryFailed: 'critical' },
  ],
  [
    'a replacement is blocked',
    { 'odradek_healing_open{act="replacement",state="blocked"}': ALWAYS },
    6,
    { KafkaHealingBlocked: 'warning' },
  ],
  [
    'the last copy of records is set aside',
    { 'odradek_healing_open{act="damage",state="blocked"}': ALWAYS },
    6,
    { KafkaHealingBlocked: 'warning', KafkaRecordsDamaged: 'critical' },
  ],
  ['records stay corrupt', { odradek_damaged_offsets: ALWAYS }, 6, { KafkaRecordsDamaged: 'critical' }],
  [
    'records were repaired',
    { 'odradek_healing_acts_total{act="repair"}': '0 1x9' },
    2,
    { KafkaHealedItself: 'info' },
  ],
  [
    'a disk refuses writes',
    { odradek_log_directory_refuses_writes: ALWAYS },
    1,
    { KafkaDiskRefusesWrites: 'critical' },
  ],
  [
    'a small disk has a smaller reserve',
    { odradek_log_directory_free_bytes: '40000000x9', odradek_log_directory_refuses_writes: '0x9' },
    9,
    {},
  ],
  ['a disk fills', { odradek_log_directory_seconds_to_full: '3600x20' }, 16, { KafkaDiskFull: 'warning' }],
  [
    'a disk has 5 % left',
    { odradek_log_directory_free_bytes: '5e9x9', odradek_log_directory_total_bytes: '1e11x9' },
    6,
    { KafkaDiskNearlyFull: 'warning' },
  ],
  [
    'a memory budget fills',
    { odradek_memory_state_ratio: '0.85x9' },
    6,
    { KafkaMemoryNearlyFull: 'warning' },
  ],
  [
    'connections near their limit',
    { odradek_connections_ratio: '0.85x9' },
    6,
    { KafkaConnectionsNearlyFull: 'warning' },
  ],
  ['a memory budget is full', { odradek_memory_state_ratio: '1x9' }, 6, { KafkaMemoryFull: 'critical' }],
  ['a group is behind', { kafka_consumergroup_lag_seconds_max: '900x20' }, 11, { KafkaGroupLag: 'warning' }],
  [
    'a transaction stays open',
    { odradek_transaction_open_seconds_max: '4000x9' },
    1,
    { KafkaTransactionOpenForLong: 'warning' },
  ],
  [
    'a node stalls every other minute',
    { [STALL]: '6 0 6 0 6 0 6 0' },
    7,
    { KafkaEventLoopBlocked: 'warning' },
  ],
  ['a node stalls once', { [STALL]: '6 0x9' }, 5, {}],
  ['another Node program stalls', { [`${STALL}{job="shop",instance="a"}`]: '6x9' }, 9, {}],
  [
    'logins fail',
    { kafka_server_socket_server_metrics_failed_authentication_total: '0+600x20' },
    15,
    { KafkaFailedLogins: 'warning' },
  ],
  [
    'a certificate expires soon',
    { odradek_certificate_days_left: '3x9' },
    1,
    { KafkaCertificateExpires: 'warning' },
  ],
  [
    'a certificate has expired',
    { odradek_certificate_days_left: '-0.01x9' },
    1,
    { KafkaCertificateExpired: 'critical' },
  ],
  ['the store fails', { odradek_tier_store_failing: ALWAYS }, 6, { KafkaTierStoreFailing: 'critical' }],
  ['the catalog is late', { odradek_tier_catalog_late: ALWAYS }, 6, { KafkaTierCatalogLate: 'critical' }],
  [
    'uploads fail',
    { odradek_tier_failing_partitions: ALWAYS },
    16,
    { KafkaTierPartitionsFailing: 'warning' },
  ],
  [
    'uploads are slow',
    { kafka_server_brokertopicmetrics_remotecopylagbytes: '0+1e9x90' },
    80,
    { KafkaTierCopyLagGrows: 'warning' },
  ],
  [
    'reads from the tier fail',
    { kafka_server_brokertopicmetrics_remotefetcherrors_total: '0+1x20' },
    15,
    { KafkaTierReadsFailing: 'critical' },
  ],
  [
    'a restored cluster has no backup',
    { odradek_tier_read_only: ALWAYS },
    61,
    { KafkaTierReadOnly: 'critical' },
  ],
  [
    'only the backup has some records',
    { odradek_backup_kept_states: ALWAYS },
    1,
    { KafkaBackupKeepsLostRecords: 'critical' },
  ],
  ['the store has another owner', { odradek_tier_fenced: ALWAYS }, 2, { KafkaTierFenced: 'critical' }],
  [
    'the backup has stopped',
    { odradek_backup_age_seconds: '180+60x9' },
    6,
    { KafkaBackupTooOld: 'critical' },
  ],
  [
    'a mirror is paused, or its offsets of groups are held up',
    { [CHECKPOINT_AGE]: '0+60x30', [BACKLOG]: '0x30' },
    22,
    { KafkaMirrorBehind: 'warning' },
  ],
  [
    'a mirror is slower than its source',
    { [CHECKPOINT_AGE]: '0+60x30', [BACKLOG]: '0+1000x30' },
    22,
    { KafkaMirrorBehind: 'warning' },
  ],
  [
    'a first copy comes to a standstill',
    { [CHECKPOINT_AGE]: '0+60x60', [BACKLOG]: '9000-100x30 6000x30' },
    46,
    { KafkaMirrorBehind: 'warning' },
  ],
  [
    'a mirrored partition has stopped',
    { [copies('stopped')]: ALWAYS, [MIRROR_PROBLEMS]: '0x90' },
    16,
    { KafkaMirrorBlocked: 'warning' },
  ],
  [
    'one partition of a first copy waits',
    { [CHECKPOINT_AGE]: '0+60x30', [BACKLOG]: '9000-100x30', [copies('waiting')]: ALWAYS },
    25,
    { KafkaMirrorBlocked: 'warning' },
  ],
  [
    'a mirror leaves a group out',
    { [copies('stopped')]: '0x90', [MIRROR_PROBLEMS]: ALWAYS },
    16,
    { KafkaMirrorBlocked: 'warning' },
  ],
];

/** Three nodes are away for four minutes each, one after the other, and one election is seen. */
const ROLLING_RESTART: Series = {
  [ACTIVE]: '1 0 1x20',
  kafka_server_replicamanager_underreplicatedpartitions: '0 9x12 0x9',
  odradek_backup_age_seconds: '30x4 1e9 30x20',
  ...Object.fromEntries(
    [0, 4, 8].flatMap(start => [
      [`odradek_node_missing{node_id="${start}"}`, `_x${start + 1} 1x3 stale`],
      [`up{job="kafka",instance="${start}"}`, `1x${start} 0x3 1x20`],
    ]),
  ),
};

const folder = temporaryFolder('alert-rules');
afterAll(() => folder.remove());

async function evaluate(
  series: Series,
  minute: number,
  expr: string,
  labels: readonly string[],
): Promise<void> {
  const input_series = Object.entries({ ...NODE, ...series }).map(([name, values]) => ({
    series: name.includes('instance=')
      ? name
      : name.replace(/(?:\{(.*)\})?$/, '{job="kafka",instance="a",$1}'),
    values,
  }));
  const exp_samples = labels.map(each => ({ labels: each, value: 1 }));
  const tests = [
    { interval: '1m', input_series, promql_expr_test: [{ expr, eval_time: `${minute}m`, exp_samples }] },
  ];
  const file = join(folder.path, 'rules.yml');
  // JSON is YAML.
  writeFileSync(
    file,
    JSON.stringify({ rule_files: [join(projectRoot, 'config/prometheus-rules.yml')], tests }),
  );
  const { stdout } = await runCommand(join(await fetchPrometheus(), 'promtool'), ['test', 'rules', file]);
  expect(stdout).toContain('SUCCESS');
}

test('every shipped alert has a case', () => {
  expect(new Set(CASES.flatMap(([, , , alerts]) => Object.keys(alerts)))).toEqual(
    new Set(shippedAlerts().keys()),
  );
});

test.each(CASES)('%s', (_, series, minute, alerts) =>
  evaluate(
    series,
    minute,
    'count by (alertname, severity) (ALERTS{alertstate="firing"})',
    Object.entries(alerts).map(([name, severity]) => `{alertname="${name}",severity="${severity}"}`),
  ),
);

test('a rolling restart pages nobody', () =>
  evaluate(ROLLING_RESTART, 20, 'count_over_time(ALERTS{alertstate="firing",severity="critical"}[30m])', []));

test('a long first copy raises no alert, although leaders change and the selection grows', () => {
  const series = {
    [CHECKPOINT_AGE]: '0+60x80 1200+60x4 5x9',
    // A new leader does not know the source's end at first.
    [BACKLOG]: '9000-100x20 0 6800-100x2 0 6400-100x14 9000-200x44 0x9',
    [copies('first_copy')]: '3x80 0x15',
    [copies('waiting')]: '0x20 3x12 0x60',
  };
  return evaluate(series, 90, 'count_over_time(ALERTS{alertstate="firing"}[2h])', []);
});
