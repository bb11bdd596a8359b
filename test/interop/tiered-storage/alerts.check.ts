import {
  appendFileSync,
  mkdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { Kafka, logLevel, Partitioners } from 'kafkajs';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { LastingPart } from '../../../src/common/runtime/memory-part.ts';
import { WireClient } from '../../support/wire/wire-client.ts';
import { alterConfigs, ConfigType } from '../../../src/common/client/admin/configs.ts';
import { describeMirror } from '../../../src/common/client/admin/mirrors.ts';
import { createTopics } from '../../../src/common/client/admin/topics.ts';
import type { ClusterClient } from '../../../src/common/client/cluster/cluster-client.ts';
import { commitOffsets } from '../../../src/common/client/cluster/group-offsets.ts';
import { RecordReader } from '../../../src/common/client/consumer/record-reader.ts';
import { RecordProducer } from '../../../src/common/client/producer/record-producer.ts';
import { Errors, type KafkaError } from '../../../src/common/protocol/errors.ts';
import { NodeClock } from '../../../src/common/runtime/node/node-clock.ts';
import { NodeDisk } from '../../../src/common/runtime/node/disk/node-disk.ts';
import type { KafkaRaftServer } from '../../../src/broker/server/wiring/kafka-raft-server.ts';
import { PROBLEM_KINDS, type Problem } from '../../../src/programs/diagnosis/health/problem.ts';
import { type Cluster, createCluster } from '../../../src/cluster/create-cluster.ts';
import { CertificateAuthority } from '../../support/security/certificate-authority.ts';
import { freePort, freePorts } from '../../support/processes/free-ports.ts';
import {
  awaitBackup,
  BACKUP_KEY,
  filesIn,
  manifestsIn,
  RestoreSite,
} from '../../support/tier/restore-site.ts';
import { runCommand } from '../../support/processes/run-command.ts';
import { type Terminal, TroubleshootingEntry } from '../../support/manual/troubleshooting.ts';
import { until } from '../../support/runner/until.ts';
import { Prometheus } from '../../support/metrics/prometheus.ts';
import { useStaticQuorum } from '../../support/config/static-quorum.ts';

/*
 * Each shipped alert: its trouble is caused on real nodes, and a real Prometheus finds its expression false before and
 * true after. Two things are not real: the clocks jump where a trouble takes minutes or days, and a file system has the
 * size DISK_BYTES. The troubles of one `describe` build on each other.
 *
 * The alert's entry in TROUBLESHOOTING.md is then followed: its commands must print what the page shows.
 * The verdict of `cluster status` must list the trouble too.
 */

const MINUTE_MS = 60_000;
const DAY_MS = 86_400_000;
const DISK_BYTES = 2 ** 40;
const TIERED = { 'remote.storage.enable': 'true', 'local.retention.ms': '1', 'retention.ms': '-1' };

const site = new RestoreSite();
const ballast = join(site.root, 'ballast');
const covered: string[] = [];
let prometheus: Prometheus;
/** The ports for the metrics of three nodes, and of one that Prometheus waits for longer. */
let ports: number[];
let patientPort: number;
/** The ports of the running nodes. */
let running: number[] = [];
let client: ClusterClient;
let skippedMs = 0;
/** The brokers and the port for metrics that the page's commands reach. */
let target: { address: string; metricsPort: number };
/** The values of the page's placeholders. */
const words: Record<string, string> = { 'secure/node-100.properties': 'tiered/1.properties' };

const terminal: Terminal = command => {
  if (command.startsWith('curl -sS http://localhost:9404/')) {
    const line = command.replace('localhost:9404', `127.0.0.1:${target.metricsPort}`);
    return runCommand('sh', ['-c', line], { allowedExitCodes: [7] });
  }
  const line = command.replace(/\S+/g, word => words[word] ?? word);
  return site.run(line.includes(' cluster points ') ? line : `${line} -b ${target.address}`);
};

interface Trouble {
  /** Runs before the alerts must be false. */
  prepare?(): Promise<unknown> | unknown;
  cause?(): Promise<unknown> | unknown;
  /** Is repeated until the alerts are true. */
  goOn?(): Promise<unknown> | unknown;
  /** Does what the entry's fix says in words. The commands of the fix run after it. */
  mend?(): Promise<unknown> | unknown;
  /** The alerts need not be false after the fix: they look back in time, or the trouble is left as it is. */
  readonly lasts?: true;
  /** The alerts for which the verdict of `cluster status` has no problem in this incident. */
  readonly unlisted?: readonly string[];
}

function trouble(
  what: string,
  alerts: readonly string[],
  { prepare, cause, goOn, mend, lasts, unlisted = [] }: Trouble,
): void {
  covered.push(...alerts);
  test(`${what}: ${alerts.join(', ')}`, async () => {
    await prepare?.();
    await prometheus.expectFalse(alerts, running);
    await cause?.();
    const look = async (): Promise<string[]> => {
      await goOn?.();
      return prometheus.trueOf(alerts);
    };
    await expect.poll(look, { interval: 100 }).toEqual(alerts);
    const entries = alerts.map(alert => new TroubleshootingEntry(alert));
    // A broker checks at most one suspected segment a second, so a single failed read may leave no diagnosis.
    const meanwhile: typeof terminal = async command => {
      if (lasts) await goOn?.();
      return terminal(command);
    };
    for (const entry of entries) await entry.diagnose(meanwhile);
    const listed = async (): Promise<unknown[]> =>
      JSON.parse((await meanwhile('odradek cluster status --json')).stdout).problems.map(
        ({ alert }: Problem) => alert,
      );
    const known = Object.values(PROBLEM_KINDS).map(([, alert]): string | null => alert);
    await expect
      .poll(listed)
      .toEqual(
        expect.arrayContaining(alerts.filter(each => known.includes(each) && !unlisted.includes(each))),
      );
    await mend?.();
    for (const entry of entries) await entry.fix(terminal);
    if (!lasts) await prometheus.expectFalse(alerts, running);
  });
}

/** Writes the files `<name>/1.properties` and so on, one for each port, and returns the brokers' addresses. */
async function configure(
  name: string,
  metricsPorts: readonly number[],
  lines: readonly string[],
): Promise<string> {
  const files = metricsPorts.map((_, index) => `${name}/${index + 1}.properties`);
  const address = await site.configure(files, `${name}-data`, lines);
  for (const [index, file] of files.entries()) {
    useStaticQuorum(join(site.root, file));
    appendFileSync(join(site.root, file), `metrics.listener=127.0.0.1:${metricsPorts[index]}\n`);
  }
  return address;
}

async function start(name: string, metricsPorts: readonly number[], lines: readonly string[]) {
  const address = await configure(name, metricsPorts, lines);
  site.format(name);
  const servers = await site.start(name);
  running = [...metricsPorts];
  target = { address, metricsPort: metricsPorts[0]! };
  client = site.connect(address);
  return { address, servers };
}

function storeSettings(store: string): string[] {
  mkdirSync(store, { recursive: true });
  return [
    'remote.log.storage.system.enable=true',
    `remote.log.storage.url=${store}`,
    `backup.key=${BACKUP_KEY}`,
    'remote.log.manager.task.retry.backoff.max.ms=500',
  ];
}

async function create(name: string, configs: Record<string, string> = {}, replicas = [1]): Promise<void> {
  const topic = { name, assignment: [replicas], configs: new Map(Object.entries(configs)) };
  await createTopics(client, [topic]).catch((error: KafkaError) => {
    // A request that is repeated after an election gets this answer.
    if (error.code !== Errors.TOPIC_ALREADY_EXISTS) throw error;
  });
}

async function write(topic: string, bytes = 1): Promise<void> {
  await new RecordProducer(client, topic).send([
    { key: null, value: Buffer.alloc(bytes), timestamp: Date.now() },
  ]);
}

function flipBit({ services }: KafkaRaftServer): void {
  const { path } = services!.logManager.getLog({ topic: 'orders', partition: 0 })!.segments.active.log;
  const bytes = readFileSync(path);
  bytes[100]! ^= 1;
  writeFileSync(path, bytes, { flag: 'r+' });
}

async function succeed(line: string, expectedCode = 0): Promise<void> {
  const { exitCode, stdout, stderr } = await site.run(line);
  expect(exitCode, stdout + stderr).toBe(expectedCode);
}

beforeAll(async () => {
  // A spy would record each of the many calls. This file has a process of its own.
  NodeClock.prototype.wallMs = () => Date.now() + skippedMs;
  NodeClock.prototype.monotonicMs = () => performance.now() + skippedMs;
  writeFileSync(ballast, '');
  NodeDisk.prototype.spaceSync = path => {
    statSync(path);
    return { totalBytes: DISK_BYTES, usableBytes: DISK_BYTES - statSync(ballast).size };
  };
  [patientPort, ...ports] = (await freePorts(4)) as [number, ...number[]];
  prometheus = await Prometheus.start(join(site.root, 'prometheus'), [
    { name: 'kafka', intervalMs: 500, ports },
    { name: 'patient', intervalMs: 2_000, ports: [patientPort] },
  ]);
});

afterAll(async () => {
  await prometheus?.close();
  await site.close();
});

test('every shipped alert has a trouble in this file', () => {
  expect(covered.toSorted()).toEqual([...prometheus.alerts.keys()].sort());
});

// This comes first, because an act of an earlier cluster would keep KafkaHealedItself true.
describe('three nodes that replace lost replicas', () => {
  let servers: KafkaRaftServer[];

  beforeAll(async () => {
    ({ servers } = await start('healing', ports, [
      'healing.replacement.enable=true',
      'healing.replacement.delay.ms=100',
      'healing.scrub.interval.ms=100',
    ]));
    await create('orders', {}, [1, 3]);
    await create('clicks', {}, [3]);
  });
  afterAll(() => site.stop());

  trouble('the only replica of a partition is lost with others', ['KafkaHealingBlocked'], {
    cause: () => servers[2]!.stop(),
    mend: () => site.start('healing/3.properties'),
  });

  // The alert must be false at first, although a replica has been replaced.
  trouble('a bit flips in one of two replicas', ['KafkaHealedItself'], {
    prepare: async () => {
      const journals = servers.slice(0, 2).map(({ services }) => services!.causes.healing);
      await until(
        'a routine replacement',
        () => journals.some(each => each.counts.get('replacement')!.routine > 0),
        { timeout: 60_000 },
      );
      await write('orders', 100);
    },
    cause: () => flipBit(servers[0]!),
    lasts: true,
  });
});

describe('three nodes', () => {
  let servers: KafkaRaftServer[];
  const stop = async (id: number): Promise<void> => {
    running = running.filter(port => port !== ports[id - 1]);
    await servers[id - 1]!.stop();
  };
  const restart = async (id: number): Promise<void> => {
    servers[id - 1] = (await site.start(`three/${id}.properties`))[0]!;
    running.push(ports[id - 1]!);
  };

  beforeAll(async () => {
    ({ servers } = await start('three', ports, [
      ...storeSettings(join(site.root, 'store-of-three')),
      'rlmm.config.remote.log.metadata.topic.num.partitions=3',
      'rlmm.config.remote.log.metadata.topic.replication.factor=1',
      'rlmm.config.remote.log.metadata.topic.min.isr=1',
      'broker.session.timeout.ms=3000',
      'request.timeout.ms=3000',
    ]));
    await create('payments', { 'min.insync.replicas': '3' }, [1, 2, 3]);
    await create('clicks', {}, [3]);
    await create('views', { 'unclean.leader.election.enable': 'true' }, [1, 3]);
  });
  afterAll(() => site.stop());

  trouble(
    'one stops',
    [
      'KafkaNodeDown',
      'KafkaRedundancyLost',
      'KafkaPartitionsWithoutLeader',
      'KafkaUnderMinIsr',
      'KafkaUnderReplicated',
      'KafkaTierCatalogLate',
    ],
    {
      prepare: () => awaitBackup(join(site.root, 'store-of-three'), [1, 2, 3]),
      cause: () => stop(3),
      mend: () => restart(3),
      // The node is needed, which is worse, and brokers that have just started get time to read the catalog.
      unlisted: ['KafkaNodeDown', 'KafkaTierCatalogLate'],
    },
  );

  trouble('a second one stops', ['KafkaNoActiveController'], {
    prepare: () => stop(3).then(() => write('views')),
    cause: () => stop(1),
    mend: () => restart(1),
  });

  trouble('the replica that is behind returns first', ['KafkaUncleanElection'], {
    cause: () => stop(1).then(() => restart(3)),
    lasts: true,
  });

  trouble('all stop', ['KafkaAllNodesDown'], {
    cause: () => Promise.all([2, 3].map(stop)),
    mend: () => Promise.all([1, 2, 3].map(restart)),
  });
});

describe('a node in maintenance', () => {
  beforeAll(() => start('maintained', [ports[0]!], []));
  afterAll(async () => {
    await site.stop();
    skippedMs = 0;
  });

  trouble('its drain is forgotten', ['KafkaNodeDrainedForLong'], {
    prepare: () => succeed(`odradek node drain 1 -b ${target.address}`),
    cause: () => {
      skippedMs += 2 * DAY_MS;
    },
  });
});

describe('a node with a busy event loop', () => {
  beforeAll(() => start('busy', [patientPort], []));
  afterAll(() => site.stop());

  trouble('its process is held up', ['KafkaEventLoopBlocked'], {
    goOn: () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 600),
    lasts: true,
  });
});

describe('a node with a store', () => {
  const store = join(site.root, 'store');
  const takeStoreAway = (): void => renameSync(store, `${store}-away`);
  const bringStoreBack = (): void => renameSync(`${store}-away`, store);
  const segmentsOf = (topic: string) =>
    filesIn(store).filter(path => new RegExp(`/store/${topic}-.*\\.log$`).test(path));
  const setQuota = (value: string) =>
    alterConfigs(
      client,
      ConfigType.broker,
      '',
      new Map([['remote.log.manager.copy.max.bytes.per.second', value]]),
    );
  let server: KafkaRaftServer;
  let original: string;

  beforeAll(async () => {
    const lines = [
      ...storeSettings(store),
      'backup.exclude.topics=flood',
      'broker.session.timeout.ms=3600000',
    ];
    server = (await start('tiered', [ports[0]!], lines)).servers[0]!;
    original = target.address;
    await create('events', TIERED);
    await write('events');
    await until(
      'the first segment has left the disk',
      () => server.services!.replicaManager.partition('events', 0)!.log!.localLogStartOffset === 1,
      { timeout: 60_000 },
    );
  });
  afterAll(() => site.stop());

  trouble('records come faster than the quota lets them be copied', ['KafkaTierCopyLagGrows'], {
    prepare: () =>
      create('flood', { ...TIERED, 'segment.bytes': '33554432', 'max.message.bytes': '33554432' }),
    cause: () => setQuota('1'),
    goOn: () => write('flood', 4_000_000),
    lasts: true,
  });

  trouble('the store goes away under an idle broker', ['KafkaTierStoreFailing'], {
    prepare: async () => {
      await alterConfigs(client, ConfigType.topic, 'flood', new Map([['retention.ms', '1']]));
    },
    cause: takeStoreAway,
    mend: bringStoreBack,
  });

  trouble('the store is away for minutes', ['KafkaTierPartitionsFailing', 'KafkaBackupTooOld'], {
    cause: async () => {
      takeStoreAway();
      await write('events');
      skippedMs += 3 * MINUTE_MS;
    },
    mend: bringStoreBack,
  });

  trouble('a remote segment is lost', ['KafkaTierReadsFailing'], {
    cause: () => rmSync(segmentsOf('events')[0]!),
    goOn: () =>
      new RecordReader(client, [{ topic: 'events', partition: 0, offset: 0 }], {}).poll(100).catch(() => {}),
    lasts: true,
  });

  trouble('a partition with one replica loses its files', ['KafkaBackupKeepsLostRecords'], {
    prepare: async () => {
      await create('invoices');
      await write('invoices');
      const sinceMs = Date.now() + skippedMs;
      await expect.poll(() => manifestsIn(store).some(({ capturedMs }) => capturedMs > sinceMs)).toBe(true);
    },
    cause: async () => {
      await server.stop();
      rmSync(join(site.root, 'tiered-data/1/invoices-0'), { recursive: true });
      await site.start('tiered');
    },
    mend: async () => {
      const { stdout } = await terminal('odradek why tier');
      words['TIME'] = /--until (\S+Z)/.exec(stdout)![1]!;
      words['LABEL'] = /--release ([\w-]+)/.exec(stdout)![1]!;
    },
  });

  trouble('a restored copy starts', ['KafkaTierReadOnly'], {
    cause: async () => {
      target.address = await configure('copy', [ports[1]!], storeSettings(store));
      await succeed('odradek cluster restore copy', 2);
      await site.start('copy');
    },
    lasts: true,
  });

  trouble('another cluster takes the store over', ['KafkaTierFenced'], {
    cause: async () => {
      target.address = original;
      await configure('heir', [ports[2]!], storeSettings(store));
      await succeed('odradek cluster restore heir --take-over --force', 2);
    },
  });
});

describe('a node with clients', () => {
  let address: string;
  let saslPort: number;
  const authority = new CertificateAuthority();
  const issueCertificate = (): void => {
    const notAfter = new Date(Date.now() + skippedMs + 30 * DAY_MS);
    const { certificate, privateKey } = authority.issue({
      subject: [['CN', 'node']],
      hosts: ['127.0.0.1'],
      notAfter,
    });
    writeFileSync(join(site.root, 'node.pem'), privateKey + certificate);
  };

  beforeAll(async () => {
    issueCertificate();
    address = await configure(
      'plain',
      [ports[0]!],
      [
        'log.dirs=first-disk,second-disk',
        'broker.session.timeout.ms=36000000',
        'controlled.shutdown.enable=true',
        'transaction.max.timeout.ms=7200000',
        'connection.failed.authentication.delay.ms=0',
        'sasl.enabled.mechanisms=PLAIN',
        'listener.name.sasl_plaintext.plain.sasl.jaas.config=' +
          'org.apache.kafka.common.security.plain.PlainLoginModule required user_ann="new";',
        'ssl.keystore.type=PEM',
        'ssl.keystore.location=node.pem',
      ],
    );
    saslPort = await freePort();
    const listeners = `SSL://127.0.0.1:${await freePort()},SASL_PLAINTEXT://127.0.0.1:${saslPort},`;
    const file = join(site.root, 'plain/1.properties');
    writeFileSync(file, readFileSync(file, 'utf8').replace(/^listeners=/m, `$&${listeners}`));
    site.format('plain');
    await site.start('plain');
    running = [ports[0]!];
    target = { address, metricsPort: ports[0]! };
    client = site.connect(address);
    await create('orders');
    await write('orders', 900_000);
  });
  afterAll(() => site.stop());

  // The file is sparse, and takes no room.
  trouble('the disk fills fast', ['KafkaDiskFull'], {
    cause: () => truncateSync(ballast, DISK_BYTES / 2),
    lasts: true,
  });

  trouble('the disk has little room left', ['KafkaDiskNearlyFull'], {
    cause: () => truncateSync(ballast, Math.round(0.95 * DISK_BYTES)),
    mend: () => truncateSync(ballast, 0),
  });

  trouble('the disk has less than the reserve left', ['KafkaDiskRefusesWrites'], {
    cause: () => truncateSync(ballast, DISK_BYTES - 40_000_000),
    mend: () => truncateSync(ballast, 0),
  });

  const logIn = (): Promise<unknown> => {
    const sasl = { mechanism: 'plain', username: 'ann', password: 'old' } as const;
    const options = { brokers: [`127.0.0.1:${saslPort}`], sasl, retry: { retries: 0 } };
    const admin = new Kafka({ ...options, logLevel: logLevel.NOTHING }).admin();
    return admin.connect().catch(() => admin.disconnect());
  };
  trouble('clients keep trying an old password', ['KafkaFailedLogins'], {
    goOn: () => Promise.all(Array.from({ length: 100 }, logIn)),
    lasts: true,
  });

  trouble('a group stops reading', ['KafkaGroupLag'], {
    prepare: () => commitOffsets(client, 'billing', [{ topic: 'orders', partition: 0, offset: 0 }]),
    goOn: () => (skippedMs += MINUTE_MS / 2),
  });

  trouble('a producer leaves its transaction open', ['KafkaTransactionOpenForLong'], {
    prepare: async () => {
      const producer = new Kafka({ brokers: [address], logLevel: logLevel.NOTHING }).producer({
        transactionalId: 'checkout',
        transactionTimeout: 7_200_000,
        createPartitioner: Partitioners.DefaultPartitioner,
      });
      await producer.connect();
      await (await producer.transaction()).send({ topic: 'orders', messages: [{ value: 'open' }] });
      await producer.disconnect();
    },
    cause: () => (skippedMs += 61 * MINUTE_MS),
  });

  trouble('a disk vanishes', ['KafkaLogDirectoryFailed'], {
    cause: () => renameSync(join(site.root, 'second-disk'), join(site.root, 'second-disk-away')),
    mend: async () => {
      renameSync(join(site.root, 'second-disk-away'), join(site.root, 'second-disk'));
      await site.stop();
      await site.start('plain');
    },
  });

  trouble('weeks pass without a new certificate', ['KafkaCertificateExpires'], {
    cause: () => (skippedMs += 20 * DAY_MS),
    mend: issueCertificate,
  });

  trouble('a month passes without a new certificate', ['KafkaCertificateExpired'], {
    cause: () => (skippedMs += 31 * DAY_MS),
    mend: issueCertificate,
  });
});

describe('a node near its limits', () => {
  let groups: LastingPart;
  let usualBytes: number;
  let sockets: WireClient[] = [];

  beforeAll(async () => {
    const { servers } = await start('limits', [ports[0]!], ['max.connections=100']);
    groups = servers[0]!.services!.runtime.memory.groups;
    usualBytes = groups.capBytes;
    await create('orders');
    await commitOffsets(client, 'billing', [{ topic: 'orders', partition: 0, offset: 0 }]);
  });
  afterAll(() => site.stop());

  for (const [alert, ratio] of [
    ['KafkaMemoryNearlyFull', 0.9],
    ['KafkaMemoryFull', 1],
  ] as const) {
    trouble(`groups take ${100 * ratio} % of their budget`, [alert], {
      cause: () => (groups.capBytes = Math.floor(groups.usedBytes() / ratio)),
      mend: () => (groups.capBytes = usualBytes),
    });
  }

  trouble('an application does not close its clients', ['KafkaConnectionsNearlyFull'], {
    async cause() {
      const port = Number(target.address.split(':')[1]);
      sockets = await Promise.all(Array.from({ length: 82 }, () => WireClient.open(port)));
    },
    mend() {
      for (const each of sockets) each.close();
    },
  });
});

describe('a node that checks its segments often', () => {
  let server: KafkaRaftServer;

  beforeAll(async () => {
    server = (await start('scrubbed', [ports[0]!], ['healing.scrub.interval.ms=100'])).servers[0]!;
    await create('orders');
    await write('orders', 100);
  });
  afterAll(() => site.stop());

  const flip = (): void => flipBit(server);
  trouble('a bit flips in the only replica', ['KafkaRecordsDamaged'], { cause: flip, mend: flip });
});

describe('a node with a mirror', () => {
  let east: Cluster;
  const atSource = (line: string) => succeed(`${line} -b ${east.bootstrapServers}`);

  beforeAll(async () => {
    // The source's broker is not fenced when the clocks jump.
    const session = { 'broker.session.timeout.ms': 3_600_000 };
    east = await createCluster({ brokers: 1, topics: { orders: {} }, properties: session });
    writeFileSync(join(site.root, 'east.properties'), `bootstrap.servers=${east.bootstrapServers}\n`);
    await start(
      'west',
      [ports[0]!],
      [
        `odradek.mirror.directory=${site.root}`,
        'odradek.mirror.interval.ms=200',
        'broker.session.timeout.ms=3600000',
      ],
    );
    await succeed(`odradek mirror create east -b ${target.address}`);
    const isCopied = async (): Promise<boolean> => {
      const { partitions, checkpointMs } = await describeMirror(client, 'east');
      return checkpointMs > 0 && partitions[0]?.isFirstCopy === false;
    };
    await until('the copy is complete', isCopied, { timeout: 60_000 });
  });
  afterAll(async () => {
    await site.stop();
    await east?.close();
  });

  trouble('it is paused and forgotten', ['KafkaMirrorBehind'], {
    cause: async () => {
      await succeed(`odradek mirror pause east -b ${target.address}`);
      skippedMs += 11 * MINUTE_MS;
    },
  });

  trouble('the source creates a topic anew', ['KafkaMirrorBlocked'], {
    cause: async () => {
      await atSource('odradek topic delete orders');
      await atSource('odradek topic create orders');
    },
  });
});
