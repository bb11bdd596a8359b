import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { RELEASE } from '../../../src/common/base/version.ts';
import { temporaryFolder } from '../../support/processes/broker-target.ts';
import { projectRoot } from '../../support/checkout/project.ts';
import { runCommand } from '../../support/processes/run-command.ts';
import { OPERATOR } from './base-system.ts';
import { builtPackage } from './built-packages.ts';
import type { Machine } from './machine.ts';
import { Machines } from './machines.ts';

/* The unit and its drop-in for a host, under a real systemd. The tests of a group build on each other. */

const FILE = '/etc/odradek/server.properties';
const CLUSTER_ID = 'b2RyYWRlay10ZXN0LWNsdQ';
const POLL = { interval: 500, timeout: 120_000 };

let machines: Machines;
let deb: string;

beforeAll(async () => {
  deb = await builtPackage('deb');
  machines = await Machines.open();
}, 900_000);

afterAll(() => machines?.close());

async function bootWithPackage(name: string): Promise<Machine> {
  const machine = await machines.boot(name);
  await machine.run(`apt-get install -y ${machine.upload(deb)}`);
  return machine;
}

/** Boots a machine with the package, and formats a voter whose id is 100 times the number in its name. */
async function install(name: string, voters: readonly string[] = [name]): Promise<Machine> {
  const idOf = (each: string): number => 100 * Number(each.at(-1));
  const machine = await bootWithPackage(name);
  await machine.run(`mkdir /etc/odradek
cat >${FILE} <<END
process.roles=broker,controller
node.id=${idOf(name)}
listeners=PLAINTEXT://:9092,CONTROLLER://:9093
advertised.listeners=PLAINTEXT://${name}:9092,CONTROLLER://${name}:9093
controller.listener.names=CONTROLLER
controller.quorum.voters=${voters.map(each => `${idOf(each)}@${each}:9093`).join()}
log.dirs=/var/lib/odradek/data
END
chown odradek: /var/lib/odradek
cd /; sudo -u odradek odradek storage format -t ${CLUSTER_ID} -c ${FILE}`);
  return machine;
}

async function makeHost(machine: Machine, options: string): Promise<void> {
  await machine.run(`mkdir -p /etc/systemd/system/odradek.service.d
    sed 's/ host start /&${options} /' /usr/lib/odradek/config/systemd/host.conf >/etc/systemd/system/odradek.service.d/host.conf
    systemctl daemon-reload`);
}

function property(machine: Machine, name: string): Promise<string> {
  return machine.output(`systemctl show odradek --value -p ${name}`);
}

function status(machine: Machine) {
  return expect.poll(() => property(machine, 'StatusText'), POLL);
}

/** The messages since {@link clearJournal}. */
function journal(machine: Machine, options = ''): Promise<string> {
  return machine.output(`journalctl --sync; journalctl -u odradek -o cat ${options}`);
}

async function clearJournal(machine: Machine): Promise<void> {
  await machine.run('journalctl --rotate; rm -f /{var,run}/log/journal/*/*@*');
}

/** Stops the service, runs `corruption`, and expects a start that fails for good. `repair` then lets it start. */
async function expectFinalFailure(machine: Machine, corruption: string, reason: RegExp, repair: string) {
  await machine.run(`systemctl stop odradek; ${corruption}`);
  await clearJournal(machine);
  await machine.run('! systemctl start odradek');
  expect(await property(machine, 'SubState')).toBe('failed');
  expect(await machine.output('systemctl status odradek --lines=0 --full || true')).toMatch(reason);
  const errors = await journal(machine, '-p err');
  expect(errors).toMatch(reason);
  await machine.run(`${repair}\n${/then run: (.*)/.exec(errors)![1]}`);
}

/** As {@link expectFinalFailure}, but the service starts by itself after `repair`. */
async function expectRetries(machine: Machine, corruption: string, reason: RegExp, repair: string) {
  await machine.run(`systemctl stop odradek; ${corruption}`);
  await clearJournal(machine);
  await machine.run('! systemctl start odradek');
  expect(await journal(machine, '-p err')).toMatch(reason);
  expect(await property(machine, 'ActiveState')).toBe('activating');
  await machine.run(repair);
  await expect.poll(() => property(machine, 'ActiveState'), POLL).toBe('active');
}

const MISSPELT = [
  `echo log.retention.hour=1 >>${FILE}`,
  /log\.retention\.hour\b/,
  `sed -i '$d' ${FILE}`,
] as const;
const DATA = '/var/lib/odradek/data';

describe('a single node', () => {
  let machine: Machine;
  beforeAll(async () => {
    machine = await install('kafka-4');
  });
  afterAll(() => machine.powerOff());

  test('listens when its start returns, and logs readable lines', async () => {
    await machine.run('systemctl start odradek; : </dev/tcp/127.0.0.1/9092');
    await status(machine).toBe('serving');
    expect(await journal(machine)).toMatch(/^started nodeId=400 /m);
    expect(await journal(machine)).not.toMatch(/^[{<]|\d\d:\d\d:\d\d/m);
    expect(await journal(machine, '-p err')).toBe('');
  });

  test.each([
    ['a misspelt key', ...MISSPELT],
    ['an unformatted directory', `mv ${DATA} ${DATA}.away`, /not formatted/, `mv -T ${DATA}.away ${DATA}`],
    ['a directory of root', `chown -R root: ${DATA}`, /EACCES/, `chown -R odradek: ${DATA}`],
    [
      'the directory of another node',
      `sed -i s/^node.id=400/node.id=7/ ${DATA}/meta.properties`,
      /meta\.properties/,
      `sed -i s/^node.id=7/node.id=400/ ${DATA}/meta.properties`,
    ],
  ])('stays failed with %s', (_name, corruption, reason, repair) =>
    expectFinalFailure(machine, corruption, reason, repair),
  );

  test.each([
    [
      'a busy port',
      'systemd-run -u busy -p Type=exec systemd-socket-activate -l 9092 true',
      /EADDRINUSE/,
      'systemctl stop busy',
    ],
    [
      'a late address',
      `sed -i 's|^listeners=PLAINTEXT://|&10.89.0.99|' ${FILE}`,
      /EADDRNOTAVAIL/,
      'ip address add 10.89.0.99/24 dev host0',
    ],
    [
      'a late name',
      `sed -i s/10.89.0.99/late/ ${FILE}`,
      /ENOTFOUND|EAI_AGAIN/,
      'echo 0.0.0.0 late >>/etc/hosts',
    ],
    [
      'a late mount',
      `mv ${DATA} ${DATA}.disk; mkdir ${DATA}; echo ${DATA}.disk ${DATA} none bind,noauto >>/etc/fstab`,
      /data of \/etc\/fstab is not mounted/,
      `mount ${DATA}`,
    ],
  ])('starts by itself after %s', (_name, corruption, reason, repair) =>
    expectRetries(machine, corruption, reason, repair),
  );

  test('is started again after a crash, and not after odradek server stop', async () => {
    const before = await property(machine, 'MainPID');
    await machine.run(`kill -9 ${before}`);
    await expect.poll(() => property(machine, 'MainPID'), POLL).not.toMatch(new RegExp(`^(0|${before})$`));
    await status(machine).toBe('serving');
    await machine.run(`odradek server stop ${FILE}`);
    await expect.poll(() => property(machine, 'ActiveState'), POLL).toBe('inactive');
  });

  test('outlasts the timeout of its start while it works', async () => {
    await machine.run(`echo 'await new Promise(end => setTimeout(end, 8000)); export default { validate() {} }' >/etc/odradek/slow.mjs
      mkdir -p /etc/systemd/system/odradek.service.d
      printf '[Service]\\nTimeoutStartSec=8\\n' >/etc/systemd/system/odradek.service.d/short.conf
      echo create.topic.policy=/etc/odradek/slow.mjs >>${FILE}
      systemctl daemon-reload; systemctl restart odradek
      sed -i '$d' ${FILE}; rm /etc/systemd/system/odradek.service.d/short.conf; systemctl daemon-reload`);
  });

  test('runs from a script for Node, as npm installs one, and from the executable', async () => {
    const folder = temporaryFolder('executable');
    onTestFinished(() => folder.remove());
    const release = ['bin/build/release.mjs', '--host', '--only', 'executable', folder.path];
    await runCommand(process.execPath, release, { cwd: projectRoot, timeoutMs: 800_000 });
    const executable = machine.upload(join(folder.path, `odradek-${RELEASE}-linux-${process.arch}`));
    const commandLine =
      'systemctl restart odradek || journalctl -u odradek -n 20; ps -o args= $(systemctl show odradek --value -p MainPID)';
    expect(
      await machine.output(`ln -s /usr/lib/odradek/versions/*/node /usr/local/bin/node
      printf '#!/usr/bin/env node\\nimport("/usr/lib/odradek/current/dist/programs/tools/odradek.js")' >/usr/local/bin/odradek
      chmod +x /usr/local/bin/odradek
      systemctl daemon-reload; ${commandLine}`),
    ).toMatch(/^node --initial-old-space-size=128 \S+ \/usr\/local\/bin\/odradek /);
    expect(
      await machine.output(`rm /usr/local/bin/*; install ${executable} /usr/local/bin/odradek
      ${commandLine}`),
    ).toMatch(/^odradek server start/);
    await status(machine).toBe('serving');
    await machine.run('rm /usr/local/bin/odradek; systemctl daemon-reload');
  }, 900_000);
});

describe('three voters', () => {
  const names = ['kafka-1', 'kafka-2', 'kafka-3'];
  const voters: Machine[] = [];
  beforeAll(async () => {
    for (const name of names) voters.push(await install(name, names));
  });
  afterAll(() => Promise.all(voters.map(each => each.powerOff())));

  test('the first one starts alone, and names the others', async () => {
    const [first, second] = voters as [Machine, Machine];
    await first.run('systemctl start odradek');
    await status(first).toMatch(/^waiting: no quorum: cannot reach controller 200 .*controller 300 /);
    expect(await journal(first, '-p warning')).toContain('cannot reach controller 200');
    await second.run('systemctl start odradek');
    await status(first).toBe('serving');
  });

  test('a follower that cannot resolve the leader says so', async () => {
    const third = voters[2]!;
    await third.run("cp /etc/hosts /root; sed -i '/kafka-[12]/d' /etc/hosts; systemctl start odradek");
    await status(third).toMatch(/cannot reach controller 100 at kafka-1:9093 \((ENOTFOUND|EAI_AGAIN)\)/);
    expect(await journal(third)).not.toContain('the leader, is being read');
    await third.run('cat /root/hosts >/etc/hosts');
    await status(third).toBe('serving');
  });

  test('a node that serves names the controllers of a lost quorum', async () => {
    const [first, ...others] = voters as [Machine, ...Machine[]];
    for (const other of others) await other.run('systemctl stop odradek');
    await status(first).toMatch(/^no quorum: cannot reach controller 200 .*controller 300 /);
    for (const other of others) await other.run('systemctl start odradek');
    await status(first).toBe('serving');
  });

  test('a node with the directory of another cluster stays failed', () => {
    const change = (from: string, to: string): string => `sed -i s/${from}/${to}/ ${DATA}/meta.properties`;
    const other = 'YX4_mcB2TT2zmpmrpbKiPQ';
    return expectFinalFailure(voters[2]!, change(CLUSTER_ID, other), /cluster/, change(other, CLUSTER_ID));
  });
});

describe('a host', () => {
  const SERVING = 'brokers 500, 501, 502: serving';
  let machine: Machine;
  const pidOf = (directory: string): Promise<string> =>
    machine.output(`grep -oEm1 '^[0-9]+' ${directory}/.lock`);
  beforeAll(async () => {
    machine = await install('kafka-5');
    await makeHost(machine, '--brokers 3');
  });
  afterAll(() => machine.powerOff());

  test('has all brokers listening when its start returns, and gives their lines priorities', async () => {
    await machine.run(`echo no.such.setting=1 >>${FILE}; systemctl start odradek
      for port in 9092 9094 9095; do : </dev/tcp/127.0.0.1/$port; done`);
    await status(machine).toBe(SERVING);
    expect(await journal(machine)).toMatch(/^502 \| started nodeId=502 /m);
    expect(await journal(machine, '-p warning')).toMatch(/^501 \| .*no\.such\.setting/m);
    expect(await journal(machine, '-p warning')).not.toContain('started nodeId');
  });

  test('starts a killed broker again, and keeps the others', async () => {
    const others = [await property(machine, 'MainPID'), await pidOf(DATA)];
    await machine.run(`kill -9 ${await pidOf(`${DATA}-501`)}`);
    await status(machine).toContain('broker 501: ');
    await status(machine).toBe(SERVING);
    expect([await property(machine, 'MainPID'), await pidOf(DATA)]).toEqual(others);
    // The machines have no memory controller with which to cause such a kill.
    expect(await property(machine, 'OOMPolicy')).toBe('continue');
  });

  test('says that the brokers have lost their controller', async () => {
    const pid = await pidOf(DATA);
    await machine.run(`kill -STOP ${pid}`);
    await status(machine).toMatch(/brokers 501, 502: no quorum: cannot reach controller 500/);
    await machine.run(`kill -CONT ${pid}`);
    await status(machine).toBe(SERVING);
  });

  test('stops its brokers one after the other', async () => {
    await clearJournal(machine);
    await machine.run('systemctl stop odradek');
    expect((await journal(machine)).match(/^\d+ \| stopp\w+/gm)).toEqual(
      [502, 501, 500].flatMap(id => [`${id} | stopping`, `${id} | stopped`]),
    );
    expect(await property(machine, 'Result')).toBe('success');
  });

  test('lets its brokers stop cleanly when its main process is killed', async () => {
    await machine.run('systemctl start odradek');
    await status(machine).toBe(SERVING);
    await clearJournal(machine);
    await machine.run(`kill -9 ${await property(machine, 'MainPID')}`);
    const loads = async () => (await journal(machine)).match(/cleanShutdown=\w+/g);
    await expect.poll(loads, POLL).toHaveLength(3);
    expect(new Set(await loads())).toEqual(new Set(['cleanShutdown=true']));
  });

  test('stays failed with a misspelt key', () => expectFinalFailure(machine, ...MISSPELT));

  test('stays failed if one broker can never start', () =>
    expectFinalFailure(
      machine,
      `chown -R root: ${DATA}-502/__cluster_metadata-0`,
      /broker 502 cannot start: .*EACCES/,
      `chown -R odradek: ${DATA}-502`,
    ));
});

describe('a machine of cluster init', () => {
  let machine: Machine;
  beforeAll(async () => {
    machine = await bootWithPackage('kafka-6');
    await machine.run(`odradek cluster init kafka-6; odradek node install secure/kafka-6.bundle
      odradek topic create orders -p 6 -b kafka-6:9092 --command-config secure/admin.conf`);
  });
  afterAll(() => machine.powerOff());

  test('stays failed with an expired certificate, until it is renewed', () =>
    expectFinalFailure(
      machine,
      `pem=$(sed -n 's/^ssl.keystore.location=//p' ${FILE})
      openssl req -new -key $pem -subj /CN=node |
        openssl x509 -req -CA secure/authority.pem -CAkey secure/authority.key -days -1 >expired
      key=$(openssl pkey -in $pem); echo "$key" | cat - expired >$pem`,
      /has expired/,
      'rm /etc/odradek/node-100.pem; odradek security renew; odradek node install secure/kafka-6.bundle',
    ));

  test('becomes a host, whose commands need no further file', async () => {
    await makeHost(machine, '--brokers 3 --resize');
    await machine.run('systemctl restart odradek');
    await expect.poll(() => journal(machine), POLL).toContain('The host has its new size');
    const run = (line: string): Promise<string> => machine.output(`${line} -c ${FILE}`, { user: OPERATOR });
    expect((await run('sudo odradek host restart --rolling')).match(/\d+(?= is in sync again)/g)).toEqual([
      '102',
      '101',
      '100',
    ]);
    expect(await run('sudo odradek node restart')).toMatch(
      /Warning: .* while node.* down.*Nodes 100, 101, 102: restarted/s,
    );
    expect((await run('sudo -u odradek odradek host status')).match(/ in sync /g)).toHaveLength(3);
    await status(machine).toBe('brokers 100, 101, 102: serving');
    expect(await machine.output('find /var/lib/odradek -user root -not -name lost+found')).toBe('');
  });

  test('is resized by hand only as the user of the service', async () => {
    await machine.run('systemctl stop odradek');
    const resize = `odradek host start -c ${FILE} --brokers 2 --resize`;
    const { stderr } = await machine.run(resize, { allowedExitCodes: [1] });
    machine
      .start(`${/'(sudo .*)' in front/.exec(stderr)![1]} ${resize} >resize.log 2>&1`)
      .result.catch(() => {});
    await expect.poll(() => machine.output('cat resize.log'), POLL).toContain('The host has its new size');
    await machine.run(`cd /; odradek host stop -c ${FILE}`);
  });

  test('finds paths that are relative to the directory of the service', async () => {
    await makeHost(machine, '--brokers 2');
    await machine.run(`sed -i 's|^log.dirs=.*|log.dirs=data|' ${FILE}; systemctl start odradek`);
    await status(machine).toBe('brokers 100, 101: serving');
    await machine.run(`odradek host status -c ${FILE}`);
  });
});
