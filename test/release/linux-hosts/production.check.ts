import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest';
import { RELEASE } from '../../../src/common/base/version.ts';
import { propertiesOf } from '../../support/manual/document-snippets.ts';
import { builtPackage, reportedVersion } from './built-packages.ts';
import type { SteadyProducer } from './steady-producer.ts';
import type { Machine, MachineCommandOptions } from './machine.ts';
import type { Machines } from './machines.ts';
import { Prometheus } from './prometheus.ts';
import { ADMIN, Administrator, blocksOf, CHECK, FIRST, GUIDE, PATIENCE, START } from './administrator.ts';

/*
 * The life of one cluster, made and run by the blocks of the production guide, unchanged, under a producer with acks=all.
 * The tests run in order.
 */

const BLOCKS = blocksOf(GUIDE);
/** one-machine.check.ts follows these blocks. */
const OF_ONE_MACHINE = ['Make a cluster of one machine', 'Grow to three machines'];
const NEXT_VERSION = RELEASE.replace(/\d+$/, patch => `${Number(patch) + 1}`);
const STORE = '/mnt/backup/kafka';

let administrator: Administrator;
let machines: Machines;
let workstation: Machine;
let prometheus: Prometheus;
let producer: SteadyProducer;

const nodes = () => administrator.nodes;
const onNodes = (script: string) => administrator.onNodes(script);
const operate = (script: string, options: MachineCommandOptions = {}) => administrator.run(script, options);
const follow = (title: string, edit?: (text: string) => string) => administrator.follow(title, edit);
const expectServing = () => administrator.expectServing(producer);
const json = async (script: string) => JSON.parse((await operate(script)).stdout);
const check = () => operate(CHECK, { allowedExitCodes: [1, 2, 3] });
const starts = () => onNodes(START);

/** The voters must be the first three machines, each with the disk that it has now. */
async function expectVoters(): Promise<void> {
  const { stdout } = await operate(`kafka-metadata-quorum.sh ${ADMIN} describe --status`);
  const voters: { id: number; directoryId: string }[] = JSON.parse(/^CurrentVoters:(.*)$/m.exec(stdout)![1]!);
  const disks = await Promise.all(
    FIRST.map(async name =>
      propertiesOf(await machines.get(name).output('cat /var/lib/odradek/data/meta.properties')),
    ),
  );
  expect(voters.map(({ id, directoryId }) => `${id} ${directoryId}`).sort()).toEqual(
    disks.map(disk => `${disk['node.id']} ${disk['directory.id']}`),
  );
}

async function brokers(): Promise<{ address: string; version: string; leaders: number }[]> {
  return (await json(`odradek cluster status --json ${ADMIN}`)).brokers;
}

const restorePoints = () => administrator.restorePoints();
const awaitNewBackup = () => administrator.awaitNewBackup();

/** Every node's process must be able to read the whole store, and to write into each of its folders. */
async function expectSharedStore(): Promise<void> {
  const denied = await onNodes(`
    ids() { awk -v key="$1:" '$1 == key { $1 = ""; print }' /proc/$(systemctl show odradek --value -p MainPID)/status | xargs; }
    setpriv --reuid "$(ids Uid | cut -d ' ' -f 1)" --regid "$(ids Gid | cut -d ' ' -f 1)" --groups "$(ids Groups | tr ' ' ,)" \\
      env -C ${STORE} find . -ignore_readdir_race '(' ! -readable -o -type d ! -writable ')' -ls`);
  expect(denied).toEqual(nodes().map(() => ''));
}

beforeAll(async () => {
  administrator = await Administrator.arrive(BLOCKS);
  ({ machines, workstation } = administrator);
  prometheus = new Prometheus(workstation);
  await Promise.all(FIRST.map(name => machines.boot(name)));
  await machines.get('kafka-2').run('useradd --system --uid 777 --user-group odradek');
  try {
    for (const title of ['Make the cluster', 'Monitor it', 'Use it']) await follow(title);
    producer = await administrator.startProducer();
  } catch (error) {
    await administrator.printJournals();
    throw error;
  }
}, 900_000);

beforeEach(({ onTestFailed }) => onTestFailed(() => administrator.printJournals()));

afterAll(() => machines?.close());

test('at most ten commands and no editor lead from bare machines to a secured, monitored cluster with a backup', async () => {
  const commands = ['Make the cluster', 'Monitor it'].flatMap(title =>
    BLOCKS.get(title)!.trim().split('\n').slice(1),
  );
  expect(commands.length).toBeLessThanOrEqual(10);
  expect(commands.filter(line => />|<<|\b(sed|tee|edit|sudoedit)\b/.test(line))).toEqual([]);
  await expectServing();
  await expectVoters();
  const { stdout: topic } = await operate(`kafka-topics.sh ${ADMIN} --describe --topic orders`);
  expect(topic).toContain('ReplicationFactor: 3');
  expect((await operate(`odradek consume orders -e ${ADMIN}`)).stdout).toBe('hello\n');
  const anonymous =
    'kcat -L -m 3 -b kafka-1:9092 -X security.protocol=ssl -X ssl.ca.location=secure/authority.pem';
  expect(await operate(anonymous, { allowedExitCodes: [1] })).toMatchObject({ exitCode: 1 });
  const secrets = `{ grep -rlE 'PRIVATE KEY|password=' /etc/odradek; find /etc/odradek -name '*.key'; } |
    while read -r file; do runuser -u nobody -- test -r "$file" && echo "readable $file" || echo hidden; done | sort -u`;
  expect(await onNodes(secrets)).toEqual(FIRST.map(() => 'hidden'));
  await expect.poll(() => prometheus.scrapedHosts(), PATIENCE).toEqual(FIRST);
  await awaitNewBackup();
  expect(await onNodes('id -u odradek')).toEqual(['9092', '777', '9092']);
  await expectSharedStore();
});

test('a second installation changes no file and restarts nothing', async () => {
  const files = () =>
    onNodes(`find /etc/odradek /etc/systemd/system /etc/passwd /etc/group /var/lib/odradek/data/meta.properties \\
      ! -type d -printf '%p %i %m %U %G %T@\\n' | sort`);
  const before = [await files(), await starts()];
  for (const name of FIRST) {
    const again = `scp secure/${name}.bundle ${name}: && ssh ${name} sudo odradek node install ${name}.bundle --json`;
    expect(await json(again)).toMatchObject({ changed: false });
  }
  expect([await files(), await starts()]).toEqual(before);
});

test('the cluster comes back by itself after a reboot of all machines', async () => {
  await Promise.all(nodes().map(node => node.reboot()));
  await expectServing();
});

test('a drained machine leads nothing, also after its reboot, until it is undrained', async () => {
  const leaders = async () => (await brokers()).find(({ address }) => address === 'kafka-2:9092')!.leaders;
  await follow('Drain a machine');
  expect(await leaders()).toBe(0);
  await machines.get('kafka-2').reboot();
  expect((await check()).stdout).toContain('Node 200 is drained');
  await follow('Undrain it');
  expect(await leaders()).toBeGreaterThan(0);
  await expectServing();
});

test('all machines can be told to restart at once, and one stops at a time', async () => {
  const times = await onNodes(`odradek node restart >/dev/null
    systemctl show odradek --value --property ActiveExitTimestampMonotonic --property ActiveEnterTimestampMonotonic`);
  const [first, second, third] = times
    .map(each =>
      each
        .split('\n')
        .map(Number)
        .sort((a, b) => a - b),
    )
    .sort((a, b) => a[0]! - b[0]!);
  expect([first![1]! < second![0]!, second![1]! < third![0]!]).toEqual([true, true]);
  await expectServing();
});

test('an upgrade and a rollback restart each node with the other package, and a pin of root blocks no broker', async () => {
  const changeTo = async (version: string) => {
    await administrator.takePackage(await builtPackage('deb', version));
    await follow('Change the version');
    await expectServing();
    expect((await brokers()).map(broker => broker.version)).toEqual(
      FIRST.map(() => reportedVersion(version)),
    );
  };
  const pins = async () => (await restorePoints()).flatMap(({ pin }) => pin?.label ?? []);

  await expect.poll(restorePoints, PATIENCE).not.toEqual([]);
  await follow('Pin a restore point');
  await expectSharedStore();
  await changeTo(NEXT_VERSION);
  await changeTo(RELEASE);
  expect(await pins()).toEqual(['before-upgrade']);
  await follow('Release the pin');
  expect(await pins()).toEqual([]);
}, 600_000);

test('renewed certificates are served without a restart', async () => {
  const serialOf = async (source: string) =>
    (await operate(`${source} | openssl x509 -noout -serial`)).stdout;
  const served = () =>
    Promise.all(
      FIRST.flatMap(name =>
        [9092, 9093].map(port => serialOf(`{ openssl s_client -connect ${name}:${port} || true; }`)),
      ),
    );
  const [old, before] = [await served(), await starts()];
  await follow('Renew the certificates');
  await expect
    .poll(async () => (await served()).filter(serial => old.includes(serial)), PATIENCE)
    .toEqual([]);
  expect(await starts()).toEqual(before);
  await expectServing();
});

test('a machine with a new disk copies its replicas and votes again', async () => {
  const machine = machines.get('kafka-3');
  await machine.replaceDisk();
  await producer.advances();
  await machine.powerOn();
  await follow('Replace a disk');
  await expectVoters();
  await expectServing();
});

test('a new machine with the bundle of a lost one takes its place, so that another machine may fail', async () => {
  const [lost, other] = [machines.get('kafka-3'), machines.get('kafka-1')];
  await lost.wipe();
  await producer.advances();
  await lost.powerOn();
  await follow('Replace a machine');
  await expectVoters();
  await other.powerOff();
  await producer.advances();
  expect(await producer.problems()).toEqual([]);
  expect(await check()).toMatchObject({ stdout: expect.stringContaining('kafka-1') });
  await other.powerOn();
  await expectServing();
});

test('a fourth machine gets a share of the partitions, backs them up, and is monitored', async () => {
  await machines.boot('kafka-4');
  await follow('Add a machine');
  const added = async () => (await brokers()).find(({ address }) => address === 'kafka-4:9092');
  await expect.poll(async () => (await added())?.leaders, PATIENCE).toBeGreaterThan(0);
  await expectServing();
  await expectVoters();
  await expect.poll(() => prometheus.scrapedHosts(), PATIENCE).toEqual([...FIRST, 'kafka-4']);
  await awaitNewBackup();
  await expectSharedStore();
});

test('the rehearsal of a restore passes', async () => {
  await awaitNewBackup();
  await follow('Rehearse a restore');
});

test('routine has paged nobody, and leaves no alert', async () => {
  const restless = async () =>
    (await prometheus.rules()).filter(({ state, health }) => state !== 'inactive' || health !== 'ok');
  expect(await prometheus.rules()).not.toEqual([]);
  await expect.poll(restless, PATIENCE).toEqual([]);
  expect(
    await prometheus.select('count_over_time(ALERTS{alertstate="firing", severity="critical"}[1h])'),
  ).toEqual([]);
});

test('full disks page somebody and fail the check of the cluster, until there is room again', async () => {
  const paging = async () =>
    (await prometheus.rules())
      .filter(({ state, labels }) => state === 'firing' && labels['severity'] === 'critical')
      .map(({ name }) => name);
  await onNodes(`cd /var/lib/odradek
    fallocate --length $(($(df --output=avail --block-size=1 . | tail -1) - 30 * 2 ** 20)) filler`);
  await expect.poll(paging, { ...PATIENCE, timeout: 240_000 }).toContain('KafkaDiskRefusesWrites');
  const acknowledged = producer.acknowledged.length;
  const [verdict] = await Promise.all([check(), sleep(2000)]);
  expect(producer.acknowledged).toHaveLength(acknowledged);
  expect(verdict.exitCode).toBe(2);
  expect(verdict.stdout).toMatch(/disk.* full|full.* disk/i);

  await onNodes('rm /var/lib/odradek/filler');
  await expectServing();
  await expect.poll(paging, PATIENCE).toEqual([]);
}, 600_000);

// This is no routine: a partition has no leader for over a minute, which rightly pages somebody.
test('a version that has broken one node is rolled back, although a topic has one replica', async () => {
  const install = async (version: string, order: readonly string[]) => {
    await administrator.takePackage(await builtPackage('deb', version));
    await follow('Change the version', text => text.replace(FIRST.join(' '), order.join(' ')));
  };
  await operate(`odradek topic create scratch -p 4 -r 1 ${ADMIN}`);
  await machines.get('kafka-2').run(`cat >/etc/systemd/system/odradek.service.d/broken.conf <<'END'
[Service]
ExecStartPre=sh -c '! odradek --version | grep -F ${NEXT_VERSION}'
END`);
  const lastStart = () => machines.get('kafka-3').output(START);
  const before = await lastStart();
  await expect(install(NEXT_VERSION, FIRST)).rejects.toThrow('the node does not run');
  expect(await lastStart()).toBe(before);
  await producer.advances();
  await expect(install(RELEASE, FIRST)).rejects.toThrow('Bring node 200 back in sync first');
  await install(RELEASE, ['kafka-2', 'kafka-1']);
  await machines
    .get('kafka-2')
    .run('rm /etc/systemd/system/odradek.service.d/broken.conf; systemctl daemon-reload');
  await operate(`odradek topic delete scratch ${ADMIN}`);
  await expectServing();
  expect((await brokers()).map(broker => broker.version)).toEqual(
    nodes().map(() => reportedVersion(RELEASE)),
  );
}, 600_000);

// The nodes cannot know that the page cache has survived. They report a possible loss, so this follows the tests of alerts.
test('the cluster takes writes again after a power cut of all machines', async () => {
  const all = nodes();
  await Promise.all(all.map(node => node.powerOff()));
  await Promise.all(all.map(node => node.powerOn()));
  await producer.advances();
});

test('the topic has exactly the acknowledged records', async () => {
  await producer.drain();
  expect(await producer.problems()).toEqual([]);
  expect(await producer.read()).toHaveLength(producer.acknowledged.length);
});

test('every block of the guide has run', () => {
  expect([...administrator.followed, ...OF_ONE_MACHINE].sort()).toEqual([...BLOCKS.keys()].sort());
  expect(GUIDE).toHaveLength(BLOCKS.size);
});
