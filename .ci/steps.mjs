import { checks, INSTALLS, MOUNTS, VITEST } from './checks.mjs';
import { BROKER, broker, CORE, common, DRIVERS, PRODUCT, PROGRAMS, programs, tests } from './concerns.mjs';
import { lint } from './lint.mjs';
import { testOnNodeRange } from './node-range.mjs';
import { RELEASE } from './release-steps.mjs';
import { FOUND, MORE_SIMULATION, ROUTINE, SIMULATION, SIMULATION_SEARCHES } from './seeded-steps.mjs';
import { WIDE } from './wide-steps.mjs';

/**
 * @typedef {(file: string, args: string[], options?: { cwd?: string, env?: object }) => Promise<void>} Run
 * @typedef {{ paths: string[], without?: string[], env?: object }} Checks files by the prefixes of their paths
 * @typedef {object} Step
 * @property {string} name
 * @property {string} summary
 * @property {'gate' | 'wide' | 'full' | 'release' | 'search'} tier `all` is the gate and the full steps
 * @property {number} cores how many cores the step keeps busy, roughly; 1 unless it says otherwise
 * @property {boolean} [isQuiet] the step judges times, so it runs alone, and waits until other programs leave the machine idle
 * @property {number} [gigabytes] the step waits until the temporary folder has this much free space
 * @property {readonly string[]} [holds] what two steps cannot use at once
 * @property {boolean} [isSearched] `search` runs the step with fresh seeds
 * @property {number} [seed] replaces the seed of the run
 * @property {number} limitMinutes ends a step that hangs; at most 20
 * @property {string} [needsRoot] the reason, such as "installs Debian packages"
 * @property {number} [shards] divides the test files among this many steps, `NAME-1` and so on
 * @property {string} [shardOf] the name that selects all shards
 * @property {readonly string[]} [concerns] path prefixes for `.ci/run changed`; without them, every change concerns the step
 * @property {readonly string[]} [beside] the step runs in the time that these steps leave idle, if any is selected
 * @property {Checks} [checks]
 * @property {(run: Run, seed: number, vitestFlags?: string[]) => Promise<void>} run
 * @typedef {Omit<Step, 'tier' | 'cores'> & { cores?: number }} StepDefinition
 */

/** One client of each family: kafkajs, librdkafka, Java and Go. */
const FIRST_CLIENTS = ['kafkajs', 'kcat', 'java-client', 'franz-go'].map(
  name => `test/interop/clients/${name}.check.ts`,
);

/** Checks of other steps that create topics on demand, change configurations, and use each kind of coordinator. */
const WITH_SEPARATE_CONTROLLER = [
  ...['kcat', 'kafkajs', 'java-admin', 'share-groups'].map(name => `test/interop/clients/${name}.check.ts`),
  'test/interop/kafka-comparison/config-tools.check.ts',
];

const UPGRADES = ['rolling-upgrade', 'mixed-repair', 'older-nodes', 'released-mirror'].map(
  name => `test/release/compatibility/${name}`,
);

const SOAK_MINUTES = 5;

/** @type {readonly StepDefinition[]} */
const GATE = [
  {
    name: 'install',
    summary: 'the pinned Node, the packages, the build and the addon; every run begins with it',
    limitMinutes: 10,
    run: async run => {
      await run('node', ['bin/build/pinned-node.mjs']);
      await run('node', ['--version']);
      await run('node', ['bin/build/ensure-built.mjs', '--dev']);
      await run('node', ['bin/build/install-codecs.mjs']);
    },
  },
  {
    name: 'test',
    summary: 'npm test',
    limitMinutes: 10,
    cores: 2,
    isSearched: true,
    run: run => run('npm', ['test']),
  },
  {
    name: 'lint',
    summary: 'format, lint rules and types',
    limitMinutes: 20,
    needsRoot: "may update apt's package lists",
    beside: ['test', 'slow-tests'],
    run: lint,
  },
  {
    name: 'slow-tests',
    summary: 'the tests that start processes or draw many cases',
    limitMinutes: 20,
    needsRoot: MOUNTS,
    cores: 2,
    isSearched: true,
    run: run => run('npx', [...VITEST, '--project', 'slow', '--project', 'alone']),
  },
  SIMULATION,
  {
    name: 'released',
    summary: 'the data of the last release, and the snippets of its manual',
    limitMinutes: 10,
    needsRoot: INSTALLS,
    concerns: [...PRODUCT, ...tests('release/compatibility', 'interop/kafka-comparison', 'interop/clients')],
    ...checks({
      paths: ['test/release/compatibility/stored-', 'test/release/compatibility/released-manual.'],
    }),
  },
  {
    name: 'first-start',
    summary: 'npm start in a fresh clone, with a C compiler and without one',
    limitMinutes: 15,
    cores: 2,
    concerns: [...PRODUCT, 'bin/', 'src/native/', 'test/release/compatibility/first-start'],
    ...checks({ paths: ['test/release/compatibility/first-start'] }),
  },
  {
    name: 'first-clients',
    summary: 'kafkajs, kcat, the newest Java client and franz-go',
    limitMinutes: 10,
    needsRoot: INSTALLS,
    concerns: [...BROKER, ...tests('interop/clients')],
    ...checks({ paths: FIRST_CLIENTS }),
  },
];

/** @type {readonly StepDefinition[]} */
const FULL = [
  {
    name: 'slow-tools',
    summary: 'the slow tests of the programs around the broker, of the simulator and of the manual',
    limitMinutes: 20,
    shards: 4,
    concerns: [
      ...PRODUCT,
      ...tests('unit/programs', 'unit/cluster', 'unit/bin', 'simulation', 'programs/registry'),
      'docs/',
      'README.md',
    ],
    run: (run, _seed, flags = []) => run('npx', [...VITEST, '--project', 'tools', ...flags]),
  },
  {
    name: 'earlier-releases',
    summary: 'the data of all releases before the last one',
    limitMinutes: 20,
    needsRoot: INSTALLS,
    concerns: [...PRODUCT, ...tests('release/compatibility', 'interop/kafka-comparison', 'interop/clients')],
    run: checks({
      paths: ['test/release/compatibility/stored-'],
      env: { RELEASES: 'earlier' },
    }).run,
  },
  {
    name: 'package',
    summary: 'the package, installed outside the checkout',
    limitMinutes: 15,
    // It builds the project twice at the same time.
    cores: 2,
    concerns: [...PROGRAMS, 'bin/', 'config/', 'src/native/', 'test/release/compatibility/package-install'],
    ...checks({ paths: ['test/release/compatibility/package-install'] }),
  },
  {
    name: 'clients',
    summary: 'all other clients, old and new, and the tools of Apache Kafka',
    limitMinutes: 20,
    needsRoot: INSTALLS,
    shards: 4,
    concerns: [...PRODUCT, ...DRIVERS, 'docs/', 'README.md'],
    ...checks({ paths: ['test/interop/clients/'], without: FIRST_CLIENTS }),
  },
  {
    name: 'oracle',
    summary: 'the same requests, tools and files with Apache Kafka',
    limitMinutes: 20,
    needsRoot: `${INSTALLS}, and creates namespaces`,
    shards: 4,
    concerns: [...PRODUCT, ...DRIVERS],
    ...checks({ paths: ['test/interop/kafka-comparison/'] }),
  },
  {
    name: 'recovery',
    summary: "2,000 partitions after crashes and operators' changes, opened by Odradek and by Apache Kafka",
    limitMinutes: 20,
    gigabytes: 2,
    isSearched: true,
    concerns: [...CORE, ...tests('faults/broken-files', 'interop/kafka-comparison')],
    ...checks({ paths: ['test/faults/broken-files/'] }),
  },
  {
    name: 'separate-controller',
    summary:
      "some of those checks again, with a controller in another process whose file lacks the broker's keys",
    limitMinutes: 15,
    needsRoot: INSTALLS,
    concerns: [...BROKER, ...DRIVERS],
    run: checks({ paths: WITH_SEPARATE_CONTROLLER, env: { CONTROLLER: 'separate' } }).run,
  },
  {
    name: 'stress',
    summary: 'large groups, requests and mirrors, and slow disks',
    limitMinutes: 20,
    isQuiet: true,
    needsRoot: MOUNTS,
    concerns: [...BROKER, ...tests('faults/overload')],
    ...checks({ paths: ['test/faults/overload/'], without: ['test/faults/overload/memory/'] }),
  },
  {
    name: 'memory',
    summary: 'clients try to fill brokers that have a memory limit',
    limitMinutes: 20,
    needsRoot: 'creates cgroups',
    concerns: [...BROKER, ...tests('faults/overload/memory')],
    ...checks({ paths: ['test/faults/overload/memory/'] }),
  },
  {
    name: 'soak',
    summary: `${SOAK_MINUTES} minutes of clients that come and go, in which a broker's memory and open files must not grow`,
    limitMinutes: 20,
    cores: 0.5,
    needsRoot: INSTALLS,
    concerns: [...BROKER, ...tests('faults/slow-leaks'), 'src/native/'],
    run: run => run('npm', ['run', 'soak', '--', '--minutes', `${SOAK_MINUTES}`]),
  },
  {
    name: 'old-clusters',
    summary: 'routine events cost at most twice as much in a cluster that is weeks old as in a new one',
    limitMinutes: 15,
    isQuiet: true,
    needsRoot: INSTALLS,
    concerns: [...CORE, ...tests('faults/old-clusters', 'support/old-cluster')],
    ...checks({ paths: ['test/faults/old-clusters/'] }),
  },
  {
    name: 'costs',
    summary: 'no counted cost of an everyday operation has grown by more than half since the last release',
    limitMinutes: 20,
    cores: 0.5,
    needsRoot: INSTALLS,
    concerns: [...PRODUCT, ...tests('release/costs')],
    ...checks({ paths: ['test/release/costs/'] }),
  },
  {
    name: 'failover',
    summary: 'each kind of failure once, under traffic of every client',
    limitMinutes: 15,
    needsRoot: INSTALLS,
    concerns: [...CORE, ...DRIVERS],
    ...checks({ paths: ['test/faults/killed-brokers/'], env: { QUICK: '1' } }),
  },
  {
    name: 'copies',
    summary: 'copies of brokers and voters beside their originals, and reboots, also beside Apache Kafka',
    limitMinutes: 15,
    cores: 0.5,
    concerns: [...CORE, ...programs('diagnosis'), ...tests('faults/copied-machines')],
    ...checks({ paths: ['test/faults/copied-machines/'] }),
  },
  {
    name: 'reliability',
    summary: 'each fault of docs/operators/RELIABILITY.md once, in a phase that the seed selects',
    limitMinutes: 20,
    isQuiet: true,
    needsRoot: `${INSTALLS}, and ${MOUNTS}`,
    isSearched: true,
    concerns: [...CORE, ...programs('nodes', 'tools'), ...DRIVERS, ...tests('faults/disks-and-networks')],
    ...checks({ paths: ['test/faults/disks-and-networks/faults.check.ts'], env: { QUICK: '1' } }),
  },
  {
    name: 'names',
    summary: 'nodes and commands on a site with name servers that change and fail, and firewalls that forget',
    limitMinutes: 10,
    cores: 0.5,
    needsRoot: `${INSTALLS}, and ${MOUNTS}`,
    concerns: [...CORE, ...programs('diagnosis', 'tools'), ...tests('faults/disks-and-networks')],
    ...checks({ paths: ['test/faults/disks-and-networks/names.check.ts'] }),
  },
  {
    name: 'distance',
    summary: 'a mirror, a cluster and commands on links with delay, a limited rate and loss',
    limitMinutes: 10,
    needsRoot: `${INSTALLS}, and creates namespaces`,
    concerns: [...PRODUCT, ...tests('faults/distance')],
    ...checks({ paths: ['test/faults/distance/'] }),
  },
  {
    name: 'volumes',
    summary: 'new replicas, replays and cold starts on cloud volumes with ext4 and XFS',
    limitMinutes: 10,
    gigabytes: 2,
    needsRoot: `${INSTALLS}, and ${MOUNTS}`,
    concerns: [...CORE, ...tests('faults/volumes')],
    ...checks({ paths: ['test/faults/volumes/'] }),
  },
  {
    name: 'power-cuts',
    summary: 'power cuts of one node and of all, under load on ext4 and XFS',
    limitMinutes: 15,
    cores: 2,
    gigabytes: 2,
    needsRoot: `${INSTALLS}, and ${MOUNTS}`,
    isSearched: true,
    concerns: [...CORE, ...programs('diagnosis'), ...tests('faults/power-cuts')],
    ...checks({ paths: ['test/faults/power-cuts/'] }),
  },
  {
    name: 'runbooks',
    summary: 'the runbooks of docs/operators/OPERATIONS.md, repairs, and full load without a fault',
    limitMinutes: 20,
    needsRoot: INSTALLS,
    concerns: [
      ...CORE,
      ...programs('nodes', 'tools'),
      ...DRIVERS,
      ...tests('faults/disks-and-networks'),
      'docs/operators/OPERATIONS.md',
    ],
    ...checks({
      paths: ['test/faults/disks-and-networks/'],
      without: ['faults', 'names'].map(name => `test/faults/disks-and-networks/${name}.check.ts`),
      env: { QUICK: '1' },
    }),
  },
  ROUTINE,
  {
    name: 'migration',
    summary: 'a cluster of Apache Kafka moves to Odradek and back under load, in two scenarios',
    limitMinutes: 20,
    concerns: [...PRODUCT, ...DRIVERS, ...tests('interop/migration'), 'docs/operators/MIGRATION.md'],
    ...checks({ paths: ['test/interop/migration/'], env: { QUICK: '1' } }),
  },
  {
    name: 'mirror',
    summary:
      'clients move in from Apache Kafka 2.1, 3.9 and 4.4 by a mirror, and fail over to a second region',
    limitMinutes: 20,
    needsRoot: INSTALLS,
    shards: 2,
    concerns: [
      ...CORE,
      ...common('security'),
      ...broker('mirror'),
      ...programs('diagnosis', 'tools'),
      ...DRIVERS,
      ...tests('interop/mirror', 'interop/migration'),
      'docs/operators/MIRRORING.md',
    ],
    ...checks({ paths: ['test/interop/mirror/'] }),
  },
  {
    name: 'take-over',
    summary: 'three brokers take over 4 GB from Apache Kafka, under traffic',
    limitMinutes: 20,
    gigabytes: 8,
    needsRoot: INSTALLS,
    concerns: [...CORE, ...DRIVERS, ...tests('interop/take-over')],
    // `npm run take-over` has more data than the machine has memory, and takes over half an hour.
    ...checks({ paths: ['test/interop/take-over/'], env: { TAKE_OVER_GB: '4' } }),
  },
  {
    name: 'kerberos',
    summary:
      'logins by Kerberos with a real KDC: clients, failures, rules, and a move from Apache Kafka and back',
    limitMinutes: 20,
    cores: 0.5,
    needsRoot: INSTALLS,
    concerns: [
      ...common('runtime', 'config', 'security', 'client'),
      ...broker('access', 'server'),
      ...programs('diagnosis', 'tools'),
      ...tests('interop/kerberos'),
      'docs/operators/KERBEROS.md',
    ],
    ...checks({ paths: ['test/interop/kerberos/'] }),
  },
  {
    name: 'upgrade',
    summary:
      'an upgrade from the last release under traffic, stored drains and mirrors, and nodes that are too old',
    limitMinutes: 10,
    concerns: [...CORE, ...DRIVERS, ...UPGRADES],
    ...checks({ paths: UPGRADES }),
  },
  {
    name: 'conformance',
    summary: 'Kafka Streams, Kafka Connect and the message copier, with kills',
    limitMinutes: 20,
    needsRoot: INSTALLS,
    shards: 2,
    concerns: [...BROKER, ...DRIVERS, ...tests('interop/streams-and-connect'), 'docs/operators/MIRRORING.md'],
    // Each program once, for a short time. `npm run conformance` runs all sizes for minutes, and Streams' smoke test. The
    // step "clients" runs the bank.
    ...checks({
      paths: ['test/interop/streams-and-connect/'],
      without: [
        'test/interop/streams-and-connect/streams-smoke.check.ts',
        'test/interop/streams-and-connect/bank.check.ts',
      ],
      env: { STREAMS_BROKERS: '3', CONNECT_BROKERS: '1', CONNECT_WORKERS: '2', COPIER_BROKERS: '3' },
    }),
  },
  {
    name: 'tiered',
    summary: 'the tier with S3 servers and with Apache Kafka, the restore, and the alerts',
    limitMinutes: 20,
    needsRoot: INSTALLS,
    shards: 3,
    concerns: [
      ...BROKER,
      ...programs('nodes', 'restore', 'registry'),
      'config/prometheus-rules.yml',
      'docs/operators/TROUBLESHOOTING.md',
      ...tests('interop/tiered-storage', 'simulation', 'release/compatibility'),
    ],
    ...checks({ paths: ['test/interop/tiered-storage/'] }),
  },
  {
    name: 'console',
    summary: 'the console in a browser and over HTTP, and the decoders with the serializers of real clients',
    limitMinutes: 20,
    needsRoot: INSTALLS,
    concerns: [...PROGRAMS, ...common('client', 'runtime'), ...tests('programs/console'), 'bin/'],
    ...checks({ paths: ['test/programs/console/'] }, run =>
      run(
        'npm',
        ['run', 'check', '--', 'test/programs/console/browser', 'test/programs/console/jobs-records'],
        {
          env: { TARGET: 'apache-kafka-4.4.0' },
        },
      ),
    ),
  },
  {
    name: 'registry',
    summary: "the schema registry with real serializers, Java's Avro and Google's Protobuf as judges",
    limitMinutes: 15,
    concerns: [
      ...PROGRAMS,
      ...common('client', 'schemas'),
      ...broker('record-checks', 'server'),
      ...tests('programs/registry'),
    ],
    ...checks({ paths: ['test/programs/registry/'] }),
  },
  MORE_SIMULATION,
  {
    name: 'every-byte',
    summary: 'a log cut at every byte of its last 64 KiB',
    limitMinutes: 10,
    concerns: [...broker('log'), ...common('record'), 'test/unit/broker/log/'],
    run: run =>
      run('npx', [...VITEST, 'test/unit/broker/log/recovery/log-recovery.'], {
        env: { ODRADEK_EVERY_BYTE: '1' },
      }),
  },
  {
    name: 'node-range',
    summary: 'the quick tests and kcat on the oldest and the newest Node that the package supports',
    limitMinutes: 15,
    needsRoot: INSTALLS,
    cores: 2,
    concerns: [...PRODUCT, 'test/unit/'],
    run: testOnNodeRange,
  },
  {
    name: 'bench',
    summary: 'each case of the bench once, small: that it runs, not how fast',
    limitMinutes: 15,
    cores: 2,
    gigabytes: 5,
    needsRoot: INSTALLS,
    concerns: [...common('client'), ...tests('bench', 'interop/clients')],
    run: run => run('npm', ['run', 'bench', '--', '--quick', '--against', 'floor']),
  },
];

const DEFINED = Object.entries({
  gate: GATE,
  wide: WIDE,
  full: FULL,
  release: RELEASE,
  search: SIMULATION_SEARCHES,
})
  .flatMap(([tier, steps]) => steps.map(step => ({ cores: 1, ...step, tier })))
  .flatMap(shardsOf);

/** @type {readonly Step[]} */
export const STEPS = [...DEFINED, ...withFoundSeeds(DEFINED, FOUND.steps)];

/**
 * One more full step for each seed with which a step has found a fault.
 *
 * @param {readonly Step[]} steps
 * @param {Record<string, number[]>} found
 * @returns {Step[]}
 */
export function withFoundSeeds(steps, found) {
  return Object.entries(found).flatMap(([name, seeds]) => {
    const step = steps.find(each => each.name === name);
    if (step === undefined) throw new Error(`.ci/found-seeds.json names '${name}', which is no step`);
    const again = { tier: 'full', isSearched: false, shardOf: undefined, checks: undefined };
    return seeds.map(seed => ({ ...step, ...again, name: `${name}-seed-${seed}`, seed }));
  });
}

/**
 * @param {Step} step
 * @returns {Step[]}
 */
function shardsOf(step) {
  const { name, summary, shards } = step;
  if (shards === undefined) return [step];
  return Array.from({ length: shards }, (_, index) => ({
    ...step,
    name: `${name}-${index + 1}`,
    shardOf: name,
    summary: `${summary} (part ${index + 1} of ${shards})`,
    run: (run, seed) => step.run(run, seed, [`--shard=${index + 1}/${shards}`]),
  }));
}
