/*
 * `.ci/run wide`: the checks of each suite that have led to the most changes of the product, as many as fit into 45
 * minutes on a new machine with two cores. Each of them is in a step of `all` or `release` too. If such a step finds a fault that these
 * miss, let its check replace one that has found nothing.
 */
import { BOOTS, checks, INSTALLS, MOUNTS } from './checks.mjs';

const inFolder = (folder, ...names) => names.map(name => `test/${folder}/${name}.check.ts`);

/** @type {readonly import('./steps.mjs').StepDefinition[]} */
export const WIDE = [
  {
    name: 'oracle',
    summary: 'requests, tools and a mixed quorum beside Apache Kafka',
    paths: inFolder(
      'interop/kafka-comparison',
      'differential',
      'config-tools',
      'apply',
      'command-line',
      'authorization',
      'quorum-with-apache-kafka',
    ),
  },
  {
    name: 'clients',
    summary:
      'librdkafka and Java: transactions, share groups, moves between disks, and Kafka Streams with kills',
    paths: [
      ...inFolder(
        'interop/clients',
        'confluent-kafka',
        'transactions',
        'share-groups',
        'log-dirs',
        'host-changes',
      ),
      ...inFolder('interop/streams-and-connect', 'streams'),
    ],
    env: { STREAMS_BROKERS: '3' },
  },
  {
    name: 'kills',
    summary:
      'each kind of failure under traffic, starts after crashes, power cuts, and requests of ten times the usual size',
    needsRoot: `${INSTALLS}, and ${MOUNTS}`,
    paths: [
      ...inFolder('faults/killed-brokers', 'failover'),
      ...inFolder('faults/broken-files', 'recovery'),
      ...inFolder('faults/power-cuts', 'power-cuts'),
      ...inFolder('faults/overload', 'ten-times'),
    ],
    env: { QUICK: '1', PARTITIONS: '300' },
  },
  {
    name: 'mirror',
    summary: 'a move from an untidy Apache Kafka, and failovers to a second region, also over a full link',
    needsRoot: `${INSTALLS}, and creates namespaces`,
    paths: [...inFolder('interop/mirror', 'untidy', 'regions'), ...inFolder('faults/distance', 'mirror')],
  },
  {
    name: 'upgrade',
    summary: "upgrades and a rollback under traffic, and the latest release's mirror",
    paths: inFolder('release/compatibility', 'rolling-upgrade', 'released-mirror'),
  },
  {
    name: 'costs',
    summary: 'the counted costs of everyday operations, beside the last release',
    paths: inFolder('release/costs', 'costs', 'lock-step'),
  },
  {
    name: 'programs',
    summary: 'the alerts with Prometheus, the console in a browser, and the registry',
    paths: [
      ...inFolder('interop/tiered-storage', 'alerts'),
      ...inFolder('programs/console', 'browser'),
      ...inFolder('programs/registry', 'processes'),
    ],
  },
  {
    name: 'hosts',
    summary: 'docs/operators/PRODUCTION.md on machines with systemd',
    needsRoot: BOOTS,
    paths: inFolder('release/linux-hosts', 'production'),
  },
].map(({ name, summary, needsRoot = INSTALLS, ...selection }) => ({
  name: `wide-${name}`,
  summary,
  needsRoot,
  limitMinutes: 20,
  ...checks(selection),
}));
