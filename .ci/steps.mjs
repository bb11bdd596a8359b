import { cpSync, existsSync, mkdirSync, mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, dirname, join } from 'node:path';
import { BOOTS, checks, INSTALLS, MOUNTS } from './checks.mjs';
import { root } from './command.mjs';
import { lint } from './lint.mjs';
import { WIDE } from './wide-steps.mjs';

/**
 * @typedef {(file: string, args: string[], options?: { cwd?: string, env?: object }) => Promise<void>} Run
 * @typedef {{ paths: string[], without?: string[], env?: object }} Checks files by the prefixes of their paths
 * @typedef {object} Step
 * @property {string} name
 * @property {string} summary
 * @property {'gate' | 'wide' | 'full'} tier the wide steps repeat parts of the full ones, so `all` and `changed` leave them out
 * @property {number} limitMinutes ends a step that hangs; at most 20
 * @property {string} [needsRoot] the reason, such as "installs Debian packages"
 * @property {number} [shards] divides the test files among this many steps, `NAME-1` and so on
 * @property {string} [shardOf] the name that selects all shards
 * @property {readonly string[]} [concerns] path prefixes for `.ci/run changed`; without them, every change concerns the step
 * @property {readonly string[]} [beside] the step runs in the time that these steps leave idle, if any is selected
 * @property {Checks} [checks]
 * @property {(run: Run, seed: number, vitestFlags?: string[]) => Promise<void>} run
 */

const common = (...folders) => folders.map(folder => `src/common/${folder}/`);
const broker = (...folders) => folders.map(folder => `src/broker/${folder}/`);
const programs = (...folders) => folders.map(folder => `src/programs/${folder}/`);
const tests = (...folders) => folders.map(folder => `test/${folder}/`);

/** The code that every request passes, and that stores and replicates records. */
const CORE = [
  ...common('base', 'runtime', 'config', 'compression', 'protocol', 'record', 'client', 'schemas'),
  ...broker('log', 'raft', 'metadata', 'controller', 'replication', 'coordinator', 'quorum', 'channels'),
  ...broker(
    'access',
    'membership',
    'auto-topics',
    'healing',
    'delay',
    'record-checks',
    'telemetry',
    'server',
  ),
];
const BROKER = [...CORE, ...common('security'), ...broker('share-delivery', 'tiered', 'backup', 'mirror')];
/** The programs around the broker. */
const PROGRAMS = [
  ...programs(
    'nodes',
    'restore',
    'diagnosis',
    'decoding',
    'search',
    'console',
    'registry',
    'local-cluster',
    'tools',
  ),
  'src/cluster/',
];
const PRODUCT = [...BROKER, ...PROGRAMS, 'bin/', 'config/', 'src/native/'];
/** Checks with real programs share the helpers of these folders. */
const DRIVERS = tests('interop/clients', 'interop/kafka-comparison', 'faults/killed-brokers');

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

const GATE_SIMULATION_SEEDS = 10;
const FULL_SIMULATION_SEEDS = 40;
const TIERED_SIMULATION_SEEDS = 100;
const REPLACEMENT_SEEDS = 15;
const GATE_ROUTINE_SEEDS = 2;
const FULL_ROUTINE_SEEDS = 60;
const MONTH_PARTS = 5;
const MONTHS = 20;
const GATE_BACKUP_SEEDS = 4;
const FULL_BACKUP_SEEDS = 60;
const GATE_MIRROR_SEEDS = 2;
const FULL_MIRROR_SEEDS = 100;
const SOAK_MINUTES = 5;

/** @type {readonly Omit<Step, 'tier'>[]} */
const GATE = [
  {
    name: 'install',
    summary: 'the packages, the build and the addon for this machine; every run begins with it',
    limitMinutes: 10,
    run: async run => {
      await run(process.execPath, ['bin/build/ensure-built.mjs', '--dev']);
      await run(process.execPath, ['bin/build/install-codecs.mjs']);
    },
  },
  {
    name: 'test',
    summary: 'npm test',
    limitMinutes: 10,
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
    run: run => run('npx', [...VITEST, '--project', 'slow', '--project', 'alone']),
  },
  {
    name: 'simulation',
    summary: `the simulator: its canary, ${GATE_SIMULATION_SEEDS} seeds, ${GATE_BACKUP_SEEDS} with a restore, ${GATE_MIRROR_SEEDS} with a mirror and ${GATE_ROUTINE_SEEDS} of routine`,
    limitMinutes: 10,
    concerns: [...BROKER, ...tests('simulation')],
    run: async (run, seed) => {
      await simulate(run, seed, GATE_SIMULATION_SEEDS);
      await simulate(run, seed, GATE_BACKUP_SEEDS, '--backup', '--verify', '0');
      await simulate(run, seed, GATE_MIRROR_SEEDS, '--mirror', '--verify', '0');
      await simulate(run, seed, GATE_ROUTINE_SEEDS, '--routine', '--verify', '0');
      await findCanary(run);
    },
  },
  {
    name: 'released',
    summary: 'the data and the surface of the second release',
    limitMinutes: 10,
    needsRoot: INSTALLS,
    concerns: [...PRODUCT, ...tests('release/compatibility', 'interop/kafka-comparison', 'interop/clients')],
    ...checks({ paths: ['test/release/compatibility/stored-', 'test/release/compatibility/surface.'] }),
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

/** @type {readonly Omit<Step, 'tier'>[]} */
const FULL = [
  {
    name: 'slow-tools',
    summary: 'the slow tests of the programs around the broker, of the simulator and of the manual',
    limitMinutes: 20,
    shards: 2,
    concerns: [
      ...PRODUCT,
      ...tests('unit/programs', 'unit/cluster', 'unit/bin', 'simulation', 'programs/registry'),
      'docs/',
      'README.md',
    ],
    run: (run, _seed, flags = []) => run('npx', [...VITEST, '--project', 'tools', ...flags]),
  },
  {
    name: 'first-release',
    summary: 'the data and the surface of the first release',
    limitMinutes: 10,
    needsRoot: INSTALLS,
    concerns: [...PRODUCT, ...tests('release/compatibility', 'interop/kafka-comparison', 'interop/clients')],
    run: checks({
      paths: ['test/release/compatibility/stored-records.', 'test/release/compatibility/surface.'],
      env: { RELEASE_FORMAT: '1' },
    }).run,
  },
  {
    name: 'package',
    summary: 'the package, installed outside the checkout',
    limitMinutes: 10,
    concerns: [...PROGRAMS, 'bin/', 'config/', 'src/native/', 'test/release/compatibility/package-install'],
    ...checks({ paths: ['test/release/compatibility/package-install'] }),
  },
  {
    name: 'installs',
    summary:
      'all addons, the executable, Yarn 1, a git URL without scripts, old Nodes, fake timers, Bun and Deno',
    limitMinutes: 20,
    concerns: [
      ...PROGRAMS,
      ...common('runtime'),
      'bin/',
      'config/',
      'src/native/',
      ...tests('release/compatibility'),
    ],
    ...checks({
      paths: ['git-url', 'node-versions', 'release', 'test-runners'].map(
        name => `test/release/compatibility/${name}.check.ts`,
      ),
    }),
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
    needsRoot: MOUNTS,
    concerns: [...BROKER, ...tests('faults/overload')],
    ...checks({ paths: ['test/faults/overload/'] }),
  },
  {
    name: 'soak',
    summary: `${SOAK_MINUTES} minutes of clients that come and go, in which a broker's memory and open files must not grow`,
    limitMinutes: 20,
    needsRoot: INSTALLS,
    concerns: [...BROKER, ...tests('faults/slow-leaks'), 'src/native/'],
    run: run => run('npm', ['run', 'soak', '--', '--minutes', `${SOAK_MINUTES}`]),
  },
  {
    name: 'old-clusters',
    summary: 'routine events cost at most twice as much in a cluster that is weeks old as in a new one',
    limitMinutes: 15,
    needsRoot: INSTALLS,
    concerns: [...CORE, ...tests('faults/old-clusters', 'support/old-cluster')],
    ...checks({ paths: ['test/faults/old-clusters/'] }),
  },
  {
    name: 'costs',
    summary: 'no counted cost of an everyday operation has grown by more than half since the last release',
    limitMinutes: 20,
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
    concerns: [...CORE, ...programs('diagnosis'), ...tests('faults/copied-machines')],
    ...checks({ paths: ['test/faults/copied-machines/'] }),
  },
  {
    name: 'reliability',
    summary: 'each fault of docs/operators/RELIABILITY.md once, in a phase that the seed selects',
    limitMinutes: 20,
    needsRoot: `${INSTALLS}, and ${MOUNTS}`,
    concerns: [...CORE, ...programs('nodes', 'tools'), ...DRIVERS, ...tests('faults/disks-and-networks')],
    ...checks({ paths: ['test/faults/disks-and-networks/faults.check.ts'], env: { QUICK: '1' } }),
  },
  {
    name: 'names',
    summary: 'nodes and commands on a site with name servers that change and fail, and firewalls that forget',
    limitMinutes: 10,
    needsRoot: `${INSTALLS}, and ${MOUNTS}`,
    concerns: [...CORE, ...programs('diagnosis', 'tools'), ...tests('faults/disks-and-networks')],
    ...checks({ paths: ['test/faults/disks-and-networks/names.check.ts'] }),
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
  ...Array.from({ length: MONTH_PARTS }, (_, index) => {
    const [first, end] = [index, index + 1].map(part => Math.round((part * MONTHS) / MONTH_PARTS));
    const paths = ['test/faults/month-of-routine/'];
    return {
      name: `routine-${index + 1}`,
      shardOf: 'routine',
      summary: `${MONTHS} seeds of a month of routine events, with real clients (part ${index + 1} of ${MONTH_PARTS})`,
      limitMinutes: 20,
      needsRoot: INSTALLS,
      concerns: [
        ...BROKER,
        ...programs('nodes', 'tools'),
        ...DRIVERS,
        ...tests('faults/month-of-routine', 'faults/disks-and-networks', 'interop/tiered-storage'),
        'config/prometheus-rules.yml',
      ],
      checks: { paths },
      run: (run, seed) =>
        checks({ paths, env: { SEED: `${seed + first}`, SEEDS: `${end - first}` } }).run(run, seed),
    };
  }),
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
  ...[
    ['container', 'compose', 'compose files'],
    ['container-volumes', 'volumes', 'empty, lost and foreign volumes'],
    ['chart', 'chart', "the Helm chart with Kubernetes' control plane"],
    ['testcontainers', 'testcontainers', 'Testcontainers in four languages'],
  ].map(([name, file, subject]) => ({
    name,
    summary: `the image in Podman: ${subject}`,
    needsRoot: `${INSTALLS}, and runs containers`,
    limitMinutes: 20,
    concerns: [
      ...CORE,
      ...programs('nodes', 'tools'),
      ...tests('release/container'),
      'bin/',
      'config/',
      'src/native/',
      'docs/operators/CONTAINERS.md',
    ],
    ...checks({ paths: [`test/release/container/${file}.check.ts`] }),
  })),
  ...[
    ['hosts', 'docs/operators/PRODUCTION.md and the runbooks', ['production', 'install', 'runbooks']],
    [
      'first-year',
      'a year of changes to a cluster, and one machine that grows',
      ['first-year', 'one-machine'],
    ],
    ['linux-packages', 'the .deb, the .rpm and the service', ['packages', 'service']],
  ].map(([name, subject, files]) => ({
    name,
    summary: `${subject}, on machines with systemd`,
    limitMinutes: 20,
    needsRoot: BOOTS,
    concerns: [...PRODUCT, ...tests('release/linux-hosts', 'faults/disks-and-networks'), 'docs/operators/'],
    ...checks({ paths: files.map(file => `test/release/linux-hosts/${file}.check.ts`) }),
  })),
  {
    name: 'upgrade',
    summary:
      'clusters of three releases, upgraded under traffic, and repairs and mirrors beside the latest release',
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
    concerns: [...BROKER, ...DRIVERS, ...tests('interop/streams-and-connect')],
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
    name: 'tiered-simulation',
    summary: `${TIERED_SIMULATION_SEEDS} seeds of the simulator with tiered storage`,
    limitMinutes: 20,
    concerns: [...BROKER, ...tests('simulation')],
    run: (run, seed) => simulate(run, seed, TIERED_SIMULATION_SEEDS, '--tiered'),
  },
  {
    name: 'routine-simulation',
    summary: `${FULL_ROUTINE_SEEDS} more seeds of the simulator with routine events only, which must leave nothing behind`,
    limitMinutes: 20,
    concerns: [...BROKER, ...tests('simulation', 'faults/month-of-routine')],
    run: (run, seed) => simulate(run, seed + GATE_ROUTINE_SEEDS, FULL_ROUTINE_SEEDS, '--routine'),
  },
  {
    name: 'backup-simulation',
    summary: `${FULL_BACKUP_SEEDS} more seeds of the simulator with a restore`,
    limitMinutes: 20,
    concerns: [...BROKER, ...programs('nodes', 'restore'), ...tests('simulation')],
    run: (run, seed) => simulate(run, seed + GATE_BACKUP_SEEDS, FULL_BACKUP_SEEDS, '--backup'),
  },
  {
    name: 'mirror-simulation',
    summary: `${FULL_MIRROR_SEEDS} more seeds of the simulator with a mirror and its promotion`,
    limitMinutes: 20,
    concerns: [...BROKER, ...common('client'), ...tests('simulation')],
    run: (run, seed) => simulate(run, seed + GATE_MIRROR_SEEDS, FULL_MIRROR_SEEDS, '--mirror'),
  },
  {
    name: 'console',
    summary: 'the console in a browser and over HTTP, and the decoders with the serializers of real clients',
    limitMinutes: 15,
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
  {
    name: 'more-simulation',
    summary: `${FULL_SIMULATION_SEEDS} more seeds of the simulator, and ${REPLACEMENT_SEEDS} with automatic replacement`,
    limitMinutes: 20,
    concerns: [...BROKER, ...tests('simulation')],
    run: async (run, seed) => {
      await simulate(run, seed + GATE_SIMULATION_SEEDS, FULL_SIMULATION_SEEDS);
      await simulate(run, seed, REPLACEMENT_SEEDS, '--replacement');
    },
  },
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
    name: 'no-compiler',
    summary: 'npm ci and the portable codecs on a machine without a compiler',
    limitMinutes: 10,
    concerns: [...common('compression'), 'bin/', 'src/native/'],
    run: installWithoutCompiler,
  },
  {
    name: 'current-node',
    summary: 'the quick and the slow tests on the newest Node',
    limitMinutes: 20,
    needsRoot: MOUNTS,
    shards: 3,
    concerns: [
      ...common('base', 'runtime', 'compression', 'security'),
      ...programs('local-cluster'),
      'src/cluster/',
      'src/broker/server/network/',
      'bin/',
    ],
    run: testOnCurrentNode,
  },
  ...[
    ['windows', "Windows' Node under Wine"],
    ['arm64', 'Node for arm64 under qemu'],
    ['musl', "Node for Alpine's C library"],
  ].map(([name, node]) => ({
    name,
    summary: `the package and its addon on ${node}`,
    needsRoot: INSTALLS,
    limitMinutes: 20,
    concerns: [
      ...common('base', 'runtime', 'compression'),
      ...programs('nodes', 'local-cluster', 'tools'),
      ...tests('release/platforms'),
      'bin/',
      'config/',
      'src/native/',
    ],
    ...checks({ paths: [`test/release/platforms/${name}.check.ts`] }),
  })),
  {
    name: 'bench',
    summary: 'each case of the bench once, small: that it runs, not how fast',
    limitMinutes: 15,
    needsRoot: INSTALLS,
    concerns: [...common('client'), ...tests('bench', 'interop/clients')],
    run: run => run('npm', ['run', 'bench', '--', '--quick', '--against', 'floor']),
  },
];

/** @type {readonly Step[]} */
export const STEPS = [
  ...GATE.map(step => ({ ...step, tier: 'gate' })),
  ...WIDE.map(step => ({ ...step, tier: 'wide' })),
  ...FULL.map(step => ({ ...step, tier: 'full' })),
].flatMap(shardsOf);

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

const VITEST = ['--no-install', 'vitest', 'run', '--config', 'test/vitest.config.ts'];

function simulate(run, firstSeed, count, ...flags) {
  return run('npm', ['run', 'simulate', '--', ...flags, '--seeds', `${firstSeed}..${firstSeed + count - 1}`]);
}

/**
 * The canary is a deliberate defect: the leader answers acks=all alone. A simulator that does not find it proves nothing
 * with its other seeds. Uses the simulator as `simulate` has built it.
 */
function findCanary(run) {
  const args = ['--seeds', '1..40', '--mutant', 'canary', '--stop-on-failure', '--must-fail', '--json'];
  return run(process.execPath, [join(root, '.simulation/test/simulation/simulate.js'), ...args]);
}

/** Runs `npm ci` and the tests of the codecs in a copy of the checkout, with a PATH that has Node, npm and a shell. */
async function installWithoutCompiler(run) {
  const folder = mkdtempSync(join(tmpdir(), 'odradek-no-compiler-'));
  try {
    const generated = ['node_modules', 'dist', 'data', '.git', '.tools', '.bench', '.simulation', '.soak'];
    generated.push('release', 'src/native/node_modules', 'src/native/build');
    cpSync(root, folder, {
      recursive: true,
      filter: path => !generated.some(name => path === join(root, name)),
    });
    const bin = join(folder, '.path');
    mkdirSync(bin);
    for (const name of ['node', 'npm', 'npx', 'sh', 'env', 'uname', 'dirname', 'readlink', 'sed']) {
      const candidates = process.env.PATH.split(delimiter).map(path => join(path, name));
      symlinkSync(candidates.find(existsSync), join(bin, name));
    }
    const options = { cwd: folder, env: { PATH: bin } };
    await run('npm', ['ci', '--no-audit', '--no-fund'], options);
    await run(
      'npx',
      [...VITEST, 'test/unit/common/compression/', 'crc32c', 'test/faults/hostile-input/batches'],
      options,
    );
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

/** The npm package `node` brings the binary. Its version is not pinned: the step exists to meet new versions. */
async function testOnCurrentNode(run, _seed, flags = []) {
  const folder = join(root, '.tools', 'node-current');
  mkdirSync(folder, { recursive: true });
  await run('npm', ['install', '--prefix', folder, '--no-audit', '--no-fund', '--no-save', 'node@latest']);
  const node = join(folder, 'node_modules', 'node', 'bin', 'node');
  const args = [
    join(root, 'node_modules', 'vitest', 'vitest.mjs'),
    'run',
    '--config',
    'test/vitest.config.ts',
    ...flags,
  ];
  await run(node, args, { env: { PATH: `${dirname(node)}${delimiter}${process.env.PATH}` } });
}
