import { afterAll, beforeAll, expect, test } from 'vitest';
import { snippetWith } from '../../support/manual/document-snippets.ts';
import { OPERATOR } from './base-system.ts';
import { builtPackage } from './built-packages.ts';
import type { Machine } from './machine.ts';
import { Machines } from './machines.ts';

/* The runbooks of OPERATIONS.md and RESTORE.md on machines that were installed from bundles. The tests share one cluster. */

const LOGIN = '--command-config admin.conf';
const PATIENCE = { timeout: 150_000, interval: 2000 };

let machines: Machines;
let nodes: [Machine, Machine, Machine];
let packageFile: string;

const operate = (machine: Machine, script: string) => machine.output(script, { user: OPERATOR });
const onWorkstation = (script: string) => operate(machines.get('workstation'), script);
const clusterIdOf = (machine: Machine) =>
  machine.output('sed -n s/^cluster.id=//p /var/lib/odradek/data/meta.properties');
/** Adds the login to each command with `-b`, as the page says. */
const follow = (machine: Machine, block: string) =>
  operate(machine, block.replaceAll('-b kafka-1:9092', `$& ${LOGIN}`));

/** Boots a bare machine, and gives it the package and the folder of the cluster. */
async function provide(machine: Machine): Promise<void> {
  await machine.powerOn();
  await machine.run(`apt-get install -y ${machine.upload(packageFile)}`);
  await onWorkstation(`scp -r secure secure/admin.conf ${machine.name}:`);
  await operate(machine, `rm secure/authority.key; odradek context add prod -b kafka-1:9092 ${LOGIN}`);
}

const install = (machine: Machine, flags = '') =>
  operate(machine, `sudo odradek node install ${flags} secure/${machine.name}.bundle`);

async function expectRecords(): Promise<void> {
  await Promise.all(nodes.map(machine => operate(machine, 'sudo odradek node install')));
  expect(await operate(nodes[2], `odradek consume orders -e -b kafka-3:9092 ${LOGIN}`)).toBe('first');
}

beforeAll(async () => {
  packageFile = await builtPackage('deb');
  machines = await Machines.open();
  const workstation = await machines.boot('workstation');
  await workstation.run(`apt-get install -y ${workstation.upload(packageFile)}`);
  await onWorkstation(
    'odradek cluster init kafka-1 kafka-2 kafka-3 --backup /mnt/backup/kafka --override backup.interval.ms=2000',
  );
  nodes = [machines.get('kafka-1'), machines.get('kafka-2'), machines.get('kafka-3')];
  await Promise.all(nodes.map(provide));
  for (const machine of nodes) await install(machine);
  await Promise.all(nodes.map(machine => install(machine)));
  await follow(
    nodes[0],
    'odradek topic create orders -b kafka-1:9092; odradek produce orders first -b kafka-1:9092',
  );
}, 900_000);

afterAll(() => machines?.close());

test('a replica is replaced', async () => {
  await follow(nodes[2], snippetWith('# Replace a corrupt replica\n'));
  expect(await nodes[2].output('grep -l first /var/lib/odradek/data/orders-0/*.log')).not.toBe('');
});

test('a setting that was changed on a machine stays, and a bundle that would undo it is refused', async () => {
  const [machine] = nodes;
  const file = '/etc/odradek/server.properties';
  await machine.run(`echo num.partitions=2 >>${file}`);
  expect(JSON.parse(await install(machine, '--json'))).toMatchObject({ changed: false, state: 'ready' });
  await onWorkstation(`echo num.partitions=3 >>secure/node-100.properties; odradek cluster bundle
    scp secure/kafka-1.bundle kafka-1:secure/`);
  await expect(install(machine)).rejects.toThrow('move these files away');
  await machine.run(`mv ${file} /root/`);
  expect(await install(machine)).toContain('apply after a restart');
  expect(await machine.output(`grep num.partitions ${file}`)).toBe('num.partitions=3');
  await expect(operate(machine, 'sudo odradek node install secure/kafka-2.bundle')).rejects.toThrow(
    'this machine is kafka-1',
  );
});

test('the cluster is restored on new machines, whose bundles begin no empty cluster', async () => {
  const rehearsal = 'sudo odradek cluster restore secure/node-100.properties --rehearse -b kafka-1:9092';
  const backedUp = 'sudo grep -rlq first /mnt/backup/kafka && echo yes';
  await expect.poll(() => operate(nodes[0], backedUp), PATIENCE).toBe('yes');
  await expect.poll(() => follow(nodes[0], rehearsal), PATIENCE).toContain('passed');
  await Promise.all(nodes.map(machine => machine.wipe()));
  await Promise.all(nodes.map(provide));
  for (const machine of nodes)
    expect(await install(machine).catch(String)).toContain('the store has a backup of this cluster');
  for (const machine of nodes) expect(await machine.output('ls /var/lib/odradek')).toBe('lost+found');

  const block = snippetWith('# Restore a machine\n');
  await Promise.all(
    nodes.map((machine, index) =>
      follow(machine, block.replace('kafka-1', machine.name).replace('100', `${100 * (index + 1)}`)),
    ),
  );
  await Promise.all(nodes.map(machine => operate(machine, 'sudo odradek node install')));
  await expectRecords();
});

test('the quorum is recovered after the loss of two machines, and the old bundle still replaces a disk', async () => {
  const [survivor, ...lost] = nodes;
  const before = await clusterIdOf(survivor);
  await Promise.all(lost.map(machine => machine.wipe()));
  const format = snippetWith('# Recovery, step 1\n').replace('storage format', '$& --no-initial-controllers');
  await Promise.all(
    lost.map(async machine => {
      await provide(machine);
      await install(machine, '--no-start');
      await follow(machine, `CLUSTER_ID='${before}'\n${format}`);
    }),
  );
  const onAll = (block: string) => Promise.all(nodes.map(machine => follow(machine, block)));
  await onAll(snippetWith('# Recovery, step 2\n'));
  await onAll('sudo cp -r /var/tmp/recovery/. /mnt/backup/recovery');
  await onAll('sudo cp -r /mnt/backup/recovery /var/tmp/ && sudo chown -R odradek /var/tmp/recovery');
  await follow(survivor, snippetWith('# Recovery, step 3\n'));
  await onAll(snippetWith('# Recovery, step 4\n'));
  await onAll(snippetWith('# Recovery, step 5\n'));
  await expectRecords();
  const after = await clusterIdOf(survivor);
  expect(after).not.toBe(before);

  await nodes[2].replaceDisk();
  await nodes[2].powerOn();
  await expectRecords();
  expect(await clusterIdOf(nodes[2])).toBe(after);
});
