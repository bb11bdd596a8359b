import { afterAll, afterEach, beforeAll, beforeEach, expect, test } from 'vitest';
import { snippetsOf, snippetWith } from '../../support/manual/document-snippets.ts';
import { LAST_RELEASE } from '../../support/checkout/released-odradek.ts';
import { ADMIN, Administrator, blocksOf, CHECK, FIRST, GUIDE, PATIENCE, START } from './administrator.ts';
import { OPERATOR } from './base-system.ts';
import { builtPackage, releasedPackage } from './built-packages.ts';
import { SteadyProducer } from './steady-producer.ts';
import type { Machine } from './machine.ts';

/*
 * A year in the life of a cluster that the last release has made: change after change by the blocks of the manual, with
 * the mistakes that administrators make, under a producer with acks=all. The tests run in order. After each of them the
 * verdict must be clean, and every acknowledged record must be there.
 */

const CHANGES = [
  ...snippetsOf('docs/operators/RECONFIGURING.md', 'sh'),
  { text: snippetWith('^# Add a disk\n') },
];
const RESTART = 'apply after a restart';
const FILES = `find /etc/odradek /etc/systemd/system /run/odradek-install* ! -type d -printf '%p %i %T@\\n' 2>/dev/null | sort || true`;

let administrator: Administrator;
let third: Machine;
let producer: SteadyProducer;

const operate = (script: string) => administrator.output(script);
const starts = () => administrator.onNodes(START);
const verdict = () => operate(`${CHECK} || true`);
const install = (name: string, flags = '', folder = 'secure') =>
  operate(
    `scp ${folder}/${name}.bundle ${name}: && ssh ${name} sudo odradek node install ${name}.bundle ${flags}`,
  );
const on = (names: readonly string[]) => (text: string) => text.replace(FIRST.join(' '), names.join(' '));
const all = () => administrator.nodes.map(({ name }) => name);
const rollOut = (names = all()) => administrator.follow('Roll a change out', on(names));
const handOut = () =>
  administrator.follow('Roll a change out', text =>
    on(all())(text).replace(' && sudo odradek node restart', ''),
  );
const served = (address: string, field: string) =>
  operate(`{ openssl s_client -connect ${address} 2>/dev/null || true; } | openssl x509 -noout -${field}`);

/** Makes a mistake in a copy of the folder. kafka-3 must refuse its bundle, and keep its files. */
async function expectRefusal(mistake: string, reason: string | RegExp): Promise<void> {
  await operate(
    `rm -rf trial; mkdir trial; cp -a secure trial/; cd trial\n${mistake}\nodradek cluster bundle`,
  );
  const before = await third.output(FILES);
  await expect(install('kafka-3', '', 'trial/secure')).rejects.toThrow(reason);
  expect(await third.output(FILES)).toBe(before);
}

/** The company signs with an intermediate authority. */
async function obtainCertificates(names: readonly string[]): Promise<void> {
  await administrator.follow('Request the certificates', on(names));
  await operate(`
    authority() { openssl req -x509 -newkey rsa:2048 -nodes -days 999 -subj /CN=$1 -keyout $1.key -out $1.pem "\${@:2}"; }
    test -f root.pem || { authority root; authority issuer -CA root.pem -CAkey root.key; }
    for m in ${names.join(' ')}; do
      openssl x509 -req -in $m.csr -CA issuer.pem -CAkey issuer.key -days 365 -copy_extensions copy | cat - issuer.pem >$m.crt
    done`);
  await administrator.follow('Put the certificates into the folder', on(names));
}

beforeAll(async () => {
  const released = await releasedPackage(LAST_RELEASE);
  administrator = await Administrator.arrive(blocksOf([...GUIDE, ...CHANGES]));
  await Promise.all(FIRST.map(name => administrator.machines.boot(name)));
  third = administrator.machines.get('kafka-3');
  await administrator.takePackage(released);
  // The release has neither that option nor contexts.
  await administrator.follow('Make the cluster', text =>
    text.replace(/ --alertmanager .*\n.* context add .*/, ''),
  );
  await administrator.onNodes('until curl -fs localhost:9404/readyz; do sleep 1; done');
  producer = await administrator.startProducer();
}, 900_000);

beforeEach(({ onTestFailed }) => onTestFailed(() => administrator.printJournals()));
afterEach(() => administrator.expectServing(producer), 300_000);
afterAll(() => administrator?.machines.close());

test('the bundles and the folder of the release work with this version, and its machines take new bundles', async () => {
  await administrator.takePackage(await builtPackage('deb'));
  await operate('cp -a secure released; sudo apt-get install -y ./odradek.deb; odradek cluster bundle');
  await operate(`odradek context add prod ${ADMIN}`);
  await install('kafka-1');
  await administrator.follow('Change the version');
  for (const name of FIRST) {
    await install(name, '', 'released');
    expect(await install(name)).toContain('Nothing was changed');
  }
});

test('a changed setting is shown first, and needs one restart', async () => {
  await operate(`cp -a secure colleague
    sed -i '$a log.retention.hours=8760' secure/node-*.properties; odradek cluster bundle`);
  const before = await third.output(FILES);
  const shown = await install('kafka-3', '--dry-run');
  expect(shown).toContain(
    'log.retention.hours: (not set) -> 8760\n  /etc/odradek/server.properties: changed',
  );
  expect(shown).toContain(RESTART);
  expect(await third.output(FILES)).toBe(before);
  await rollOut();
  expect(await operate(`odradek config show broker 300 --all ${ADMIN}`)).toMatch(/log.retention.hours +8760/);
  expect(JSON.parse(await third.output('odradek node install --json'))).toMatchObject({
    changed: false,
    needsRestart: false,
  });
});

test('neither an old bundle nor a new one of a stale folder takes the setting back', async () => {
  for (const folder of ['released', 'colleague'])
    await expect(install('kafka-3', '', folder)).rejects.toThrow('older than the installed one');
  await operate(
    'sed -i s/min.insync.replicas=2/min.insync.replicas=1/ colleague/*.properties; odradek security renew -d colleague',
  );
  await expect(install('kafka-3', '', 'colleague')).rejects.toThrow('an older copy of the folder');
  const forced = await install('kafka-3', '--ignore history --dry-run', 'colleague');
  expect(forced).toContain('log.retention.hours: 8760 -> (not set)');
  expect(forced).toContain('the cluster has its own value of min.insync.replicas');
  await third.run('grep -x log.retention.hours=8760 /etc/odradek/server.properties');
});

test("applications move to a second listener with the company's certificates", async () => {
  await obtainCertificates(FIRST);
  await administrator.follow('Add a listener');
  await expectRefusal('sed -i s/:9192/:443/ secure/*.properties', 'may not listen on port 443');
  await expectRefusal(
    'sed -i s#secure/company-kafka-3.pem#/etc/ssl/kafka.pem# secure/*.properties',
    'cannot read /etc/ssl/kafka.pem',
  );
  await rollOut();
  await producer.drain();
  const settings = {
    ...(await administrator.clientSettings()),
    'bootstrap.servers': FIRST.map(name => `${name}:9192`).join(),
    'ssl.ca.location': `/home/${OPERATOR}/root.pem`,
  };
  producer = new SteadyProducer(administrator.workstation, settings, producer);
});

test('both kinds of certificates are renewed without a restart, each by its issuer', async () => {
  const serials = () => Promise.all([9092, 9192].map(port => served(`kafka-3:${port}`, 'serial')));
  const [[own, company], before] = [await serials(), await starts()];
  expect(await administrator.follow('Renew the certificates')).toContain(
    'company-kafka-3.pem: node 300, from CN=issuer',
  );
  await expect.poll(serials, PATIENCE).toEqual([expect.not.stringContaining(own!), company]);
  await obtainCertificates(FIRST);
  expect(await handOut()).toContain('No restart is needed');
  await expect.poll(serials, PATIENCE).not.toContain(company);
  expect(await starts()).toEqual(before);
});

test("a node restarts with the company's certificate expired, and is not stopped without its own", async () => {
  const [company, own] = ['company-kafka-3', 'node-300'].map(name => `/etc/odradek/${name}.pem`);
  await third.run(`cp ${company} /root/company; key=$(openssl pkey -in ${company})
    certificate=$(openssl req -new -key ${company} -subj /CN=kafka-3 | openssl x509 -req -key ${company} -days -1)
    printf '%s\\n' "$key" "$certificate" >${company}; chmod 600 ${own}`);
  const before = await starts();
  await expect(third.run('odradek node restart')).rejects.toThrow(
    /nothing was stopped: .*node-300.pem.*may not be read/,
  );
  expect(await starts()).toEqual(before);
  expect(await third.output(`chmod 640 ${own}; odradek node restart`)).toContain('restarted, and in sync');
  expect(await verdict()).toContain('Certificates have expired');
  await reloading(['kafka-3'], () => third.run(`cat /root/company >${company}`));
});

test('a second disk is used, and takes nothing from another program or from the first disk', async () => {
  await third.run(`mkdir /data2; mount -t tmpfs -o mode=755,size=8g tmpfs /data2
    install -D -o nobody /etc/hostname /data2/postgres-15/PG_VERSION`);
  const withDirectories = (list: string) =>
    `sed -i 's|^log.dirs=.*|log.dirs=${list}|' secure/node-300.properties`;
  await expectRefusal(
    withDirectories('/var/lib/odradek/data,/data2'),
    "files that are not the node's: postgres-15",
  );
  await expectRefusal(
    withDirectories('/data2/kafka,/var/lib/odradek/data'),
    'Keep /var/lib/odradek/data first',
  );
  await administrator.follow('Add a disk');
  await rollOut(['kafka-3']);
  await operate(`odradek topic create wide -p 6 ${ADMIN}; odradek cluster rebalance --execute ${ADMIN}`);
  await expect.poll(() => third.output('ls /data2/kafka'), PATIENCE).toContain('wide-');
  expect(await third.output('stat -c %U /data2 /data2/postgres-15/PG_VERSION')).toBe('root\nnobody');
  await expectRefusal(withDirectories('/var/lib/odradek/data'), '/data2/kafka would leave log.dirs');
});

test('the nodes get a new password, and no step of that can be skipped', async () => {
  await expectRefusal(
    `sed -i -E 's/password="[^"]*"/password="edited"/' secure/*.properties`,
    /peers: .*refuses the login/,
  );
  await administrator.follow('Create a second user for the nodes');
  const password = (await operate('cat node-2.password')).trim();
  await expectRefusal(
    `cp ../node-2.password .\n${blocksOf(CHANGES).get('Log in as the second user')}`,
    'denies this node its rights',
  );
  await rollOut();
  await administrator.follow('Log in as the second user');
  const shown = await rollOut();
  expect(shown).toContain('sasl.jaas.config: (hidden) -> (hidden)');
  expect(shown).not.toContain(password);
  await administrator.follow('Delete the first user');
  await rollOut();
  await administrator.awaitNewBackup();
}, 600_000);

/** Runs `work`, and waits until each of these machines has loaded new stores. */
async function reloading(names: readonly string[], work: () => Promise<unknown>): Promise<void> {
  const counts = () =>
    Promise.all(
      names.map(name =>
        administrator.machines.get(name).output('journalctl -u odradek | grep -c "use new keys" || true'),
      ),
    );
  const before = await counts();
  await work();
  await expect
    .poll(async () => (await counts()).filter((count, index) => count === before[index]), PATIENCE)
    .toEqual([]);
}

test('the authority changes, also if one machine has missed a step, or if all have', async () => {
  const installOn = (names: readonly string[], flags = '') =>
    reloading(names, async () => {
      for (const name of names) await install(name, flags);
    });
  await operate('odradek security renew --new-authority');
  await installOn(['kafka-1', 'kafka-2']);
  await operate('odradek security renew');
  await expect(install('kafka-1')).rejects.toThrow(/peers: .*kafka-3.*begin there/);
  await installOn(['kafka-3']);
  await installOn(['kafka-1', 'kafka-2']);
  const second = await served('kafka-3:9093', 'issuer');
  expect(second).toContain('Kafka authority');

  await operate('odradek security renew --new-authority; odradek security renew');
  await expectRefusal('', 'If a step was skipped');
  await installOn(FIRST, '--ignore peers');
  await operate('odradek security renew --drop-old-authority');
  await installOn(FIRST);
  expect(await served('kafka-3:9093', 'issuer')).not.toBe(second);
});

test('an update of a library restarts no node', async () => {
  const before = await starts();
  const report = await third.output(`apt-get install -y needrestart >/dev/null
    library=$(readlink -f /lib/*/libstdc++.so.6); cp -a $library $library.new; mv $library.new $library
    needrestart -l -r a 2>&1`);
  expect(report).toMatch(/deferred[\s\S]*odradek.service/);
  expect(await starts()).toEqual(before);
});

test('a running broker uses a store that is mounted again, also if it has started without it', async () => {
  const seesStore = () =>
    third.output('ls /proc/$(systemctl show odradek --value -p MainPID)/root/mnt/backup');
  await expectRefusal('sed -i s,backup/kafka,backup/kafak, secure/node-300.properties', 'the store changes');
  await third.run('mkdir /mnt/kept; mount --bind /mnt/backup /mnt/kept');
  for (const meanwhile of ['', 'odradek node restart']) {
    await third.run(`until umount /mnt/backup; do sleep 1; done; ${meanwhile}`);
    expect(await seesStore()).toBe('');
    const before = await starts();
    await third.run('mount --bind /mnt/kept /mnt/backup');
    await administrator.awaitNewBackup();
    expect([await seesStore(), await starts()]).toEqual(['kafka', before]);
  }
});

test('the verdict names a clock that is an hour ahead', async () => {
  const dropIn = '/etc/systemd/system/odradek.service.d/clock.conf';
  await third.run(`apt-get install -y faketime
    printf '[Service]\\nEnvironment=LD_PRELOAD=%s FAKETIME=+1h FAKETIME_DONT_FAKE_MONOTONIC=1\\n' /usr/lib/*/faketime/libfaketimeMT.so.1 >${dropIn}
    systemctl daemon-reload; odradek node restart`);
  expect(await verdict()).toContain('that of broker 300 is 60 min ahead');
  await third.run(`rm ${dropIn}; systemctl daemon-reload; odradek node restart`);
});

test('full disks take writes again soon after the advised cut in retention', async () => {
  const disks = () => operate(`odradek log-dir list ${ADMIN}`);
  await operate(
    `odradek topic create flood -p 3 ${ADMIN}; odradek perf produce flood -n 60000 -s 1000 ${ADMIN}`,
  );
  const filled = administrator.nodes.filter(node => node !== third);
  for (const node of filled)
    await node.run(
      'cd /var/lib/odradek; fallocate -l $(($(df --output=avail -B1 . | tail -1) - 95 * 2 ** 20)) filler',
    );
  await expect.poll(disks, PATIENCE).toMatch(/\bfull\b[\s\S]*\bfull\b/);
  expect(await verdict()).toContain('retention');
  await operate(`odradek config set topic flood retention.ms=1000 ${ADMIN}`);
  await expect.poll(disks, { ...PATIENCE, timeout: 45_000 }).not.toMatch(/\bfull\b/);
  await producer.advances();
  const [first] = filled;
  await first!.run(
    'cd /var/lib/odradek; fallocate -l $(($(df --output=avail -B1 . | tail -1) - 2 ** 22)) rest',
  );
  await expect(first!.run('odradek node restart')).rejects.toThrow(
    'would not start again, so nothing was stopped',
  );
  await first!.run('rm /var/lib/odradek/rest');
  for (const node of filled) await node.run('rm /var/lib/odradek/filler');
});

test('a further machine gets the second listener and the new login, and not the second disk', async () => {
  const added = await administrator.machines.boot('kafka-4');
  await expect(operate('odradek cluster add kafka-4')).rejects.toThrow(
    '--override listener.name.company.ssl.keystore.location=',
  );
  await obtainCertificates(['kafka-4']);
  await administrator.follow('Add a machine with its own certificate');
  await administrator.follow('Add a machine', text => text.replace(/^.*(cluster add|prometheus).*\n/gm, ''));
  expect(await served('kafka-4:9192', 'issuer')).toContain('CN = issuer');
  expect(await added.output('grep ^log.dirs /etc/odradek/server.properties')).toBe(
    'log.dirs=/var/lib/odradek/data',
  );
});

test('a bundle brings a second broker and a PKCS12 store with its password, also to the replacement of the machine', async () => {
  await operate(`cd secure
    sed 's/host start/& --brokers 2/' /usr/lib/odradek/config/systemd/host.conf >node-300.host.conf
    echo changeit >store.password
    openssl pkcs12 -export -in company-kafka-3.pem -out company-kafka-3.p12 -passout file:store.password
    sed -i s/company-kafka-3.pem/company-kafka-3.p12/ node-300.properties
    printf 'listener.name.company.ssl.keystore.%s\\n' type=PKCS12 'password=\${file:secure/store.password}' >>node-300.properties`);
  const expectSecondBroker = async () => {
    await expect.poll(() => operate(`odradek log-dir list ${ADMIN}`), PATIENCE).toContain('/data2/kafka-301');
    await administrator.expectServing(producer);
  };
  await rollOut(['kafka-3']);
  await expectSecondBroker();
  await operate(`odradek cluster rebalance --execute ${ADMIN}`);
  await third.wipe();
  await producer.advances();
  await third.powerOn();
  await third.run('mkdir /data2; mount -t tmpfs -o mode=755,size=8g tmpfs /data2');
  await administrator.follow('Replace a machine');
  await expectSecondBroker();
}, 600_000);

test('the second broker and the PKCS12 store go again, in the order that the refusal advises', async () => {
  await expectRefusal(
    'rm secure/node-300.host.conf',
    "broker 301. First roll out a host.conf with '--brokers 1 --resize'",
  );
  await operate(`cp secure/node-300.properties with-p12
    sed -i 's/--brokers 2/--brokers 1 --resize/' secure/node-300.host.conf
    sed -i -e s/kafka-3.p12/kafka-3.pem/ -e '/company.ssl.keystore.[tp]/d' secure/node-300.properties`);
  expect(await rollOut(['kafka-3'])).toContain('/etc/odradek/store.password is no longer in the bundle');
  await expect.poll(() => operate(`odradek cluster status ${ADMIN}`), PATIENCE).not.toMatch(/^301 /m);
  await operate(
    'rm secure/node-300.host.conf; cp with-p12 secure/node-300.properties; echo >>secure/store.password',
  );
  expect(await rollOut(['kafka-3'])).toContain('host.conf: removed');
  expect(await third.output('find /var/lib/odradek/data-301 /data2/kafka-301 -name "*-delete"')).toBe('');
  expect(await third.output('systemctl show odradek -p ExecStart')).toContain(' server start ');
});

test("the nodes change to the company's certificates among themselves", async () => {
  const trust = `cat ~/root.pem >>secure/authority.pem
    sed -i 's/^super.users=.*/&${all()
      .map(name => `;User:CN=${name}`)
      .join('')}/' secure/*.properties`;
  const replace = 'for n in 1 2 3 4; do cp secure/company-kafka-$n.pem secure/node-"$n"00.pem; done';
  await expectRefusal(`${trust}\n${replace}`, /peers: .*certificate/);
  for (const step of [trust, replace, `sed -i 's/;User:CN=node;/;/' secure/*.properties`]) {
    await operate(step);
    await rollOut();
  }
  expect(await served('kafka-1:9093', 'issuer')).toContain('CN = issuer');
  await expect(operate('odradek security renew')).rejects.toThrow('nothing was renewed');
}, 600_000);

test('the backup can be restored, no record is there twice, and every block of the page has run', async () => {
  await administrator.awaitNewBackup();
  await administrator.follow('Rehearse a restore');
  await producer.drain();
  expect(await producer.read()).toHaveLength(producer.acknowledged.length);
  console.log(`${producer.acknowledged.length} records were acknowledged`);
  producer = new SteadyProducer(administrator.workstation, await administrator.clientSettings(), producer);
  expect([...blocksOf(CHANGES).keys()].filter(title => !administrator.followed.has(title))).toEqual([]);
});
