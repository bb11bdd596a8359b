import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { untilPasses } from '../../support/runner/until.ts';
import { OPERATOR } from './base-system.ts';
import { builtPackage } from './built-packages.ts';
import type { Machine } from './machine.ts';
import { Machines } from './machines.ts';

/* `odradek node install` in the situations that the production guide does not show. The tests share one cluster. */

const ADMIN = '-b kafka-1:9092,kafka-2:9092,kafka-3:9092 --command-config secure/admin.conf';
const PATIENCE = { timeout: 150_000, interval: 2000 };

let machines: Machines;
let nodes: [Machine, Machine, Machine];

const operate = (script: string) => machines.get('workstation').output(script, { user: OPERATOR });
const formattedFolders = (machine: Machine) => machine.output('find /var/lib/odradek -name meta.properties');

async function expectFirstRecord(): Promise<void> {
  await untilPasses(() => operate(`odradek cluster status --check ${ADMIN}`), PATIENCE);
  expect(await operate(`odradek consume orders -e ${ADMIN}`)).toBe('first');
}

beforeAll(async () => {
  const file = await builtPackage('deb');
  machines = await Machines.open();
  nodes = [machines.get('kafka-1'), machines.get('kafka-2'), machines.get('kafka-3')];
  await Promise.all(
    [machines.get('workstation'), ...nodes].map(async machine => {
      await machine.powerOn();
      await machine.run(`apt-get install -y ${machine.upload(file)}`);
    }),
  );
}, 900_000);

afterAll(() => machines?.close());

test('three installations at the same time make one cluster', async () => {
  await operate(`odradek cluster init kafka-1 kafka-2 kafka-3 --backup /mnt/backup/kafka
    for m in kafka-1 kafka-2 kafka-3; do scp secure/$m.bundle $m:; done`);
  await Promise.all(nodes.map(({ name }) => operate(`ssh ${name} sudo odradek node install ${name}.bundle`)));
  await expect.poll(() => operate(`odradek cluster status ${ADMIN}`), PATIENCE).toContain('kafka-3:9092');
  await operate(`odradek topic create orders ${ADMIN}; odradek produce orders first ${ADMIN}`);
  await expectFirstRecord();
});

test('a machine whose data disk is not mounted starts no node on its system disk', async () => {
  const [machine] = nodes;
  await machine.run(`echo 'LABEL=data /var/lib/odradek ext4 nofail 0 2' >/etc/fstab`);
  await machine.reboot({ mountsDisk: false });
  const refusal = await machine.run('odradek node install', { allowedExitCodes: [1] });
  expect(refusal).toMatchObject({ exitCode: 1 });
  expect(refusal.stdout + refusal.stderr).toMatch(/not mounted/);
  expect(await formattedFolders(machine)).toBe('');
  await machine.reboot();
  await expectFirstRecord();
});

test('an empty disk stays empty while the other machines are off, also over a reboot, and joins when they are back', async () => {
  const [first, second, emptied] = nodes;
  await Promise.all([first.shutDown(), second.shutDown()]);
  await emptied.replaceDisk();
  await emptied.powerOn();
  await emptied.run('odradek node install');
  await emptied.reboot();
  await sleep(10_000);
  expect(await formattedFolders(emptied)).toBe('');
  await Promise.all([first.powerOn(), second.powerOn()]);
  await expectFirstRecord();
  expect(await formattedFolders(emptied)).not.toBe('');
  expect(await emptied.output('find /etc/systemd -name "odradek-install*"')).toBe('');
});

test('a node becomes a host with a clean stop, and all its brokers return after the loss of its disk', async () => {
  const [, machine] = nodes;
  await machine.run(`sed 's/host start/& --brokers 2/' /usr/lib/odradek/config/systemd/host.conf \\
      >/etc/systemd/system/odradek.service.d/host.conf
    systemctl daemon-reload; systemctl restart odradek`);
  expect(await machine.output('journalctl -u odradek')).toMatch(/stopping .*SIGHUP/);
  const status = () => operate(`odradek cluster status ${ADMIN}`);
  await expect.poll(status, PATIENCE).toMatch(/^201 +\S+ +running/m);
  await operate(`odradek cluster rebalance --execute ${ADMIN}`);
  await machine.replaceDisk();
  await machine.powerOn();
  await expect
    .poll(() => machine.output('journalctl -u odradek -n 20; systemctl start odradek || true'), PATIENCE)
    .toContain("'sudo odradek node install' formats a new disk");
  await machine.run('odradek node install');
  await expectFirstRecord();
  expect(await status()).toMatch(/^201 +\S+ +running/m);
});

test('a new machine in the place of a host says how to run all its brokers', async () => {
  const [, machine] = nodes;
  await machine.wipe();
  await machine.powerOn();
  await machine.run(`apt-get install -y ${machine.upload(await builtPackage('deb'))}`);
  await operate('scp secure/kafka-2.bundle kafka-2:');
  await expect
    .poll(() => operate(`odradek cluster status ${ADMIN}`), PATIENCE)
    .toMatch(/^201 +\S+ +not running/m);
  const { stderr } = await machine.run('sudo odradek node install kafka-2.bundle', { user: OPERATOR });
  const advice = /also has broker 201 .*\n((?: {2}.*\n)+)/.exec(stderr)![1]!;
  await machine.run(`echo 'LABEL=second /var/lib/odradek/data-201 ext4 noauto 0 2' >/etc/fstab`);
  await expect(machine.run(advice, { user: OPERATOR })).rejects.toThrow(/data-201, is not mounted/);
  expect(await formattedFolders(machine)).not.toContain('data-201');
  await machine.run(': >/etc/fstab');
  await machine.run(advice, { user: OPERATOR });
  await expectFirstRecord();
});
