import { createHash } from 'node:crypto';
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { NODE_OF_PACKAGES, releaseNode } from '../../../bin/build/release-node.mjs';
import { fetchNode } from '../../../bin/build/release-parts.mjs';
import { RELEASE, VERSION } from '../../../src/common/base/version.ts';
import { installSystemPackages } from '../../support/clients/client-tools.ts';
import { projectRoot } from '../../support/checkout/project.ts';
import { runCommand } from '../../support/processes/run-command.ts';
import { builtPackage, reportedVersion, releasedFiles } from './built-packages.ts';
import type { Machine } from './machine.ts';
import { Machines } from './machines.ts';

/* The .deb and the .rpm, on machines without a network and without Node. */

const NEXT_VERSION = '99.0.0';
const LIB = '/usr/lib/odradek';
const CONFIG = '/etc/odradek/server.properties';
const AS_SERVICE_USER = 'cd /var/lib/odradek; sudo -u odradek';

/** rpm's database is empty on Debian, so rpm cannot resolve the dependencies there. */
const MANAGERS = {
  deb: {
    install: 'apt-get install -y --allow-downgrades',
    remove: 'apt-get remove -y',
    verify: 'dpkg --verify',
  },
  rpm: {
    install: 'rpm --upgrade --oldpackage --nodeps',
    remove: 'rpm --erase',
    verify: 'rpm --verify --nodeps',
  },
};

const CONFIGURE = `
  install -D -m 644 ${LIB}/config/server.properties ${CONFIG}
  install -d -o odradek -g odradek /var/lib/odradek /var/lib/odradek/tier
  printf '%s\\n' remote.log.storage.system.enable=true remote.log.storage.url=/var/lib/odradek/tier \\
    remote.log.manager.task.interval.ms=500 metrics.listener=localhost:9404 >>${CONFIG}`;
const FORMAT = `${AS_SERVICE_USER} odradek storage format --standalone -t "$(odradek storage random-uuid)" -c ${CONFIG}`;
const AWAIT_READY = 'until curl -fs localhost:9404/readyz; do sleep 0.2; done';

/** Only a worker checks a batch that holds more than 4 MiB. */
const WRITE_LARGE_BATCHES = `
  head -c 6000000 /dev/zero >/tmp/large
  for codec in gzip snappy zstd; do
    kcat -b localhost -P -t orders -z $codec -X message.max.bytes=7000000 -X message.timeout.ms=60000 /tmp/large
  done`;

const CHECK_SCHEMA = `
  odradek registry >/tmp/registry.out 2>&1 &
  trap "kill $!" EXIT
  export SCHEMA_REGISTRY_URL=http://127.0.0.1:8081
  until curl -fs $SCHEMA_REGISTRY_URL/subjects; do sleep 0.2; done
  echo 'syntax = "proto3"; message Order { int32 id = 1; }' >order.proto
  odradek schema register checked-value order.proto
  odradek topic create checked -c value.schema.bytes.validation=true
  odradek produce checked '{"id":1}' --schema-registry $SCHEMA_REGISTRY_URL
  ! kcat -b localhost -P -t checked 2>&1 <<<'no schema'`;

const FILL_TIER = `
  odradek topic create clicks -c remote.storage.enable=true -c segment.ms=1
  for value in a b c; do odradek produce clicks $value; done
  until find /var/lib/odradek/tier -name '*.rsm-manifest' | grep clicks; do sleep 0.2; done`;

/** The code in a sentence of the manual that begins with `start`. */
function commandInManual(start: string): string {
  const page = readFileSync(join(projectRoot, 'docs/operators/INSTALLING.md'), 'utf8');
  return new RegExp(`\`(${start}[^\`]*)\``).exec(page)![1]!;
}

let machines: Machines;

beforeAll(async () => {
  machines = await Machines.open();
}, 900_000);

afterAll(() => machines?.close());

const mainPid = (machine: Machine) => machine.output('systemctl show --value --property=MainPID odradek');
const copiesOn = async (machine: Machine) => (await machine.output(`ls ${LIB}/versions`)).split('\n');
const runningVersion = (machine: Machine) =>
  machine.output(
    `curl -fs localhost:9404/metrics | sed -n 's/^odradek_build_info.*[{,]version="\\([^"]*\\)".*/\\1/p'`,
  );

describe.each(['deb', 'rpm'] as const)('the .%s', format => {
  const { install, remove, verify } = MANAGERS[format];
  let machine: Machine;
  let older: string;
  let newer: string;

  beforeAll(async () => {
    const files = [await builtPackage(format), await builtPackage(format, NEXT_VERSION)];
    machine = await machines.boot('kafka-1');
    [older, newer] = files.map(file => machine.upload(file)) as [string, string];
    await machine.run('apt-get install -y kcat rpm needrestart libatomic1');
  }, 900_000);

  afterAll(() => machine?.wipe());

  test('installs the commands, the user and a unit that is neither enabled nor started', async () => {
    await machine.run(`! command -v node && ${install} ${older}`);
    expect(await machine.output('odradek --version', { user: 'alice' })).toBe(VERSION);
    expect(await machine.output('id odradek')).toBe(
      'uid=9092(odradek) gid=9092(odradek) groups=9092(odradek)',
    );
    expect(await machine.output('systemctl show --property=ActiveState,UnitFileState odradek')).toBe(
      'ActiveState=inactive\nUnitFileState=disabled',
    );
    await machine.run(`test ! -e /etc/odradek
      ls ${LIB}/config/{prometheus-rules.yml,grafana-dashboard.json,systemd/host.conf} ${LIB}/docs/operators/PRODUCTION.md
      grep -F ${LIB}/LICENSE-node /usr/share/*/odradek/copyright`);
    expect(await machine.output("grep -L 'exec /usr/bin/odradek ' /usr/bin/kafka-*.sh || true")).toBe('');
    const complete = `. /usr/share/bash-completion/completions/odradek
      COMP_WORDS=(odradek topi) COMP_CWORD=1; _odradek; echo "\${COMPREPLY[@]}"`;
    expect(await machine.output(complete)).toBe('topic');
  });

  test('runs as a service, with Node as the main process, its flags and the native codecs', async () => {
    await machine.run(`${CONFIGURE}\n${FORMAT}\nsystemctl enable --now odradek\n${AWAIT_READY}`);
    expect(await machine.output(`tr '\\0' ' ' </proc/${await mainPid(machine)}/cmdline`)).toMatch(
      /^\S+\/node --disable-sigusr1 --initial-old-space-size=128 --max-semi-space-size=8 \S+ server start /,
    );
    await machine.run('kafka-topics.sh --bootstrap-server localhost:9092 --create --topic orders');
    expect(await machine.output('odradek doctor || true')).toMatch(/^codecs .* native$/m);
  });

  test('makes needrestart defer the service after an update of a library', async () => {
    const pid = await mainPid(machine);
    const report = await machine.output(`library=$(readlink -f /lib/*/libstdc++.so.6)
      cp -a $library $library.new
      mv $library.new $library
      needrestart -l -r a 2>&1`);
    expect(report).toMatch(/being deferred:\s+systemctl restart odradek.service/);
    expect(await mainPid(machine)).toBe(pid);
  });

  test('leaves a running node with its own version, whose late code loads after upgrades and a rollback', async () => {
    const pid = await mainPid(machine);
    for (const file of [newer, older, newer]) await machine.run(`${install} ${file}`);
    expect(await machine.output('odradek --version')).toBe(reportedVersion(NEXT_VERSION));
    expect(await machine.output(`${verify} odradek`)).toBe('');

    await machine.run(WRITE_LARGE_BATCHES);
    expect(await machine.output(CHECK_SCHEMA)).toMatch(/failed to validate record/);
    await machine.run(FILL_TIER);
    const mapped = (await machine.output(`grep -o '${LIB}/.*' /proc/${pid}/maps | sort -u`)).split('\n');
    expect(mapped).toEqual(mapped.map(() => expect.stringMatching(`^${LIB}/versions/${RELEASE}-\\S+$`)));
    expect(await machine.output(`cat "$(dirname "$(readlink /proc/${pid}/exe)")/package.json"`)).toContain(
      `"version": "${RELEASE}"`,
    );
    expect([await mainPid(machine), await runningVersion(machine)]).toEqual([pid, VERSION]);
  });

  test('starts the new version at a restart, and deletes unused copies at the next installation', async () => {
    expect(await copiesOn(machine)).toHaveLength(3);
    await machine.run(`systemctl restart odradek\n${AWAIT_READY}`);
    expect(await runningVersion(machine)).toBe(reportedVersion(NEXT_VERSION));
    await machine.run(`${install} ${older}`);
    expect(await copiesOn(machine)).toHaveLength(2);
  });

  test('stops the service when it is removed, and leaves the data, the configuration and the user', async () => {
    await machine.run(`${remove} odradek`);
    expect(await machine.output('journalctl -u odradek -n 5')).toMatch(/Deactivated successfully/);
    if (format === 'deb') await machine.run('dpkg --purge odradek');
    const left =
      'pgrep -u odradek; find /usr /etc/systemd /etc/needrestart /var/cache -name "*odradek*" -not -path "/var/cache/apt/*"';
    expect(await machine.output(`set +e; ${left}`)).toBe('');
    await machine.run(`id odradek\n${install} ${newer}\nsystemctl start odradek\n${AWAIT_READY}`);
    expect(
      await machine.output('kafka-get-offsets.sh --bootstrap-server localhost:9092 --topic orders'),
    ).toBe('orders:0:3');
  });

  test('leaves a node of kafka-server-start.sh working when it is removed', async () => {
    await machine.run(`systemctl stop odradek
      ${AS_SERVICE_USER} kafka-server-start.sh -daemon ${CONFIG}\n${AWAIT_READY}`);
    expect(await machine.output(`${remove} odradek`)).toContain('a process still runs');
    await machine.run(`test ! -e ${LIB}/dist\n${WRITE_LARGE_BATCHES}`);
    await machine.run(`${install} ${older}
      ${AS_SERVICE_USER} kafka-server-stop.sh
      while pgrep -u odradek; do sleep 0.2; done
      ${remove} odradek
      test ! -e ${LIB}`);
  });
});

describe('the .deb', () => {
  test('restarts the brokers of a host in the new version, with their share of the heap', async () => {
    const files = [await builtPackage('deb'), await builtPackage('deb', NEXT_VERSION)];
    const machine = await machines.boot('kafka-2');
    onTestFinished(() => machine.wipe());
    const [older, newer] = files.map(file => machine.upload(file));
    await machine.run(`apt-get install -y ${older}\n${CONFIGURE}
      mkdir /etc/systemd/system/odradek.service.d
      sed '/^ExecStart=./s/--no-format/--brokers 2/' ${LIB}/config/systemd/host.conf \\
        >/etc/systemd/system/odradek.service.d/host.conf
      systemctl daemon-reload
      systemctl start odradek\n${AWAIT_READY}
      until curl -fs localhost:9405/readyz; do sleep 0.2; done`);
    const pid = await mainPid(machine);
    await machine.run(
      `dpkg --install ${newer}\n${AS_SERVICE_USER} odradek host restart --rolling -c ${CONFIG}`,
    );
    const broker = new RegExp(
      `^${LIB}/versions/${NEXT_VERSION}-\\w+/node --disable-sigusr1 --initial-old-space-size=64 --max-semi`,
    );
    expect((await machine.output(`ps -ww -o args= --ppid ${pid}`)).split('\n')).toEqual(
      [broker, broker].map(each => expect.stringMatching(each)),
    );
    expect(await mainPid(machine)).toBe(pid);
  }, 900_000);

  test('installs without systemd, with a strict umask, and where another user has its ids', async () => {
    const file = await builtPackage('deb');
    const machine = await machines.boot('workstation');
    onTestFinished(() => machine.wipe());
    await machine.run('apt-get install -y libatomic1; useradd --uid 9092 other');
    const script = `mount -t tmpfs none /run; umask 077; dpkg --install ${machine.upload(file)}`;
    expect((await machine.run(`unshare --mount sh -ec '${script}'`)).stderr).toBe('');
    expect(await machine.output('id odradek')).not.toContain('9092');
    expect(await machine.output('sudo -u odradek odradek --version')).toBe(VERSION);
  }, 900_000);
});

test('a package with the Node of an archive replaces that of the same version, and keeps chosen ids', async () => {
  const cwd = mkdtempSync(join(tmpdir(), 'odradek-archive-'));
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  const name = `node-v26.8.2-linux-${process.arch}`;
  const { binary, license } = fetchNode('26.8.2', process.arch);
  const script = `install -D ${binary} ${name}/bin/node
    cp ${license} ${name}/
    tar -I 'gzip -1' -cf ${name}.tar.gz ${name}
    sha256sum ${name}.tar.gz >SHASUMS256.txt`;
  await runCommand('sh', ['-ec', script], { cwd });
  const flags = ['--host', '--only', 'deb,rpm', '--node', join(cwd, `${name}.tar.gz`)];
  const folder = await releasedFiles('archive', flags);
  const machine = await machines.boot('kafka-2');
  onTestFinished(() => machine.wipe());
  await machine.run(
    `apt-get install -y rpm libatomic1\n${commandInManual('groupadd')}\n${commandInManual('useradd')}`,
  );
  for (const [format, replace, show] of [
    ['deb', commandInManual('dpkg -i'), commandInManual('dpkg -s')],
    ['rpm', `${commandInManual('rpm -U')} --nodeps`, commandInManual('rpm -qi')],
  ] as const) {
    const rebuilt = join(folder, readdirSync(folder).find(each => each.endsWith(format))!);
    await machine.run(`${MANAGERS[format].install} ${machine.upload(await builtPackage(format))}`);
    await machine.run(`${replace} ${machine.upload(rebuilt)}`);
    expect(await machine.output(`${LIB}/current/node --version`)).toBe('v26.8.2');
    expect(await machine.output(show)).toContain(`Node 26.8.2 from the archive ${name}.tar.gz`);
    expect(await machine.output('id odradek')).toBe('uid=777(odradek) gid=777(odradek) groups=777(odradek)');
    await machine.run(`${MANAGERS[format].remove} odradek`);
  }
}, 900_000);

test('a release refuses a Node that differs from its pin', () => {
  const pin = { ...NODE_OF_PACKAGES, x64: NODE_OF_PACKAGES.arm64 };
  expect(() => releaseNode(pin, 'x64', [])).toThrow(`but ${pin.x64} is pinned`);
});

test('the unit also starts the executable and an installation of npm', async () => {
  const folder = await releasedFiles('others', ['--host', '--only', 'tarball,executable']);
  const prefix = mkdtempSync(join(tmpdir(), 'odradek-prefix-'));
  onTestFinished(() => rmSync(prefix, { recursive: true }));
  const script = `npm install --prefer-offline --global --prefix local ${folder}/odradek-${RELEASE}.tgz
    cp ${process.execPath} local/bin/node
    tar -cf local.tar local`;
  await runCommand('sh', ['-ec', script], { cwd: prefix, timeoutMs: 400_000 });
  const machine = await machines.boot('kafka-3');
  onTestFinished(() => machine.wipe());
  await machine.run(`apt-get install -y libatomic1
    tar -xf ${machine.upload(join(prefix, 'local.tar'))} -C /usr
    ln -s /usr/local/lib/node_modules/odradek ${LIB}
    cp ${LIB}/config/systemd/odradek.service /etc/systemd/system/
    useradd --system odradek\n${CONFIGURE}\n${FORMAT}
    systemctl start odradek\n${AWAIT_READY}
    systemctl stop odradek`);
  await machine.run(`rm -r /usr/local/{bin,lib}/*
    install ${machine.upload(join(folder, `odradek-${RELEASE}-linux-${process.arch}`))} /usr/local/bin/odradek
    systemctl start odradek\n${AWAIT_READY}`);
}, 900_000);

describe.each([
  { deb: 'amd64', rpm: 'x86_64', processor: 'x86-64', arch: 'x64' },
  { deb: 'arm64', rpm: 'aarch64', processor: 'AArch64', arch: 'arm64' },
])('the packages for $arch', ({ deb, rpm, processor, arch }) => {
  let folder: string;
  let unpacked: string;
  let binaries: string[];
  const debFile = () => join(folder, `odradek_${RELEASE}_${deb}.deb`);
  const output = async (file: string, ...args: string[]) => (await runCommand(file, args)).stdout.trim();

  beforeAll(async () => {
    await installSystemPackages(
      'binutils',
      'rpm',
      'qemu-user',
      'libstdc++6-arm64-cross',
      'libatomic1-arm64-cross',
    );
    folder = await releasedFiles('all', ['--only', 'deb,rpm']);
    unpacked = mkdtempSync(join(tmpdir(), 'odradek-unpacked-'));
    await output('dpkg-deb', '--extract', debFile(), unpacked);
    binaries = readdirSync(unpacked, { recursive: true, withFileTypes: true })
      .filter(entry => entry.isFile())
      .map(entry => join(entry.parentPath, entry.name))
      .filter(path => readFileSync(path).toString('latin1', 0, 4) === '\x7fELF');
  }, 900_000);

  afterAll(() => rmSync(unpacked, { recursive: true, force: true }));

  const queryRpm = (...args: string[]) =>
    output('rpm', '--query', '--package', ...args, join(folder, `odradek-${RELEASE}-1.${rpm}.rpm`));

  test('name their commit, and sort after the packages of earlier commits', async () => {
    expect(await output('dpkg-deb', '--field', debFile(), 'Version')).toBe(VERSION);
    expect(await queryRpm('--queryformat', '%{VERSION}')).toBe(VERSION);
    const next = VERSION.replace(/\+(\d+).*/, (_, count) => `+${Number(count) + 1}.g00000000`);
    const ordered = ['0.1.0', `${RELEASE}+999.gffffffff`, VERSION, next, `${RELEASE}+10000.g00000000`];
    for (const [index, later] of ordered.slice(1).entries()) {
      await output('dpkg', '--compare-versions', ordered[index]!, 'lt', later);
      expect(
        await output('rpm', '--eval', `%{lua: print(rpm.vercmp("${ordered[index]}", "${later}"))}`),
      ).toBe('-1');
    }
  });

  test('have the same Node and addons, all for that processor', async () => {
    expect(binaries.map(path => basename(path)).sort()).toEqual([
      'koffi.node',
      `linux-${arch}.node`,
      'node',
      `snappy.linux-${arch}-gnu.node`,
    ]);
    const digests = await queryRpm('--queryformat', '[%{FILENAMES} %{FILEDIGESTS}\\n]');
    for (const path of binaries) {
      expect(await output('readelf', '--file-header', path)).toMatch(
        new RegExp(`Machine:.*${processor}`, 'i'),
      );
      const digest = createHash('sha256').update(readFileSync(path)).digest('hex');
      expect(digests.split('\n')).toContain(`${path.slice(unpacked.length)} ${digest}`);
    }
    expect(await output('dpkg-deb', '--field', debFile(), 'Architecture')).toBe(deb);
    expect(await queryRpm('--queryformat', '%{ARCH}')).toBe(rpm);
  });

  test('name their Node, and list their parts, each with a notice in the copyright file', async () => {
    const origin = `Node ${NODE_OF_PACKAGES.version} from the npm package node-linux-${arch}`;
    expect(await output('dpkg-deb', '--field', debFile(), 'Description')).toContain(origin);
    expect(await queryRpm('--info')).toContain(origin);

    const text = (...path: string[]) => readFileSync(join(unpacked, ...path), 'utf8');
    const components: { name: string; purl: string; properties: [{ value: string }] }[] = JSON.parse(
      text(LIB, 'sbom.cdx.json'),
    ).components;
    const [content] = (await output('sha256sum', join(unpacked, LIB, 'node'))).split(' ');
    expect(components[0]).toMatchObject({ description: origin, hashes: [{ content }] });
    const installed = Object.keys(JSON.parse(text(LIB, 'node_modules/.package-lock.json')).packages);
    const namesOf = (type: string) =>
      new Set(components.filter(({ purl }) => purl.startsWith(`pkg:${type}/`)).map(({ name }) => name));
    expect(namesOf('npm')).toEqual(
      new Set([...installed.map(path => path.split('node_modules/').at(-1)), 'htm', 'preact']),
    );
    expect([...namesOf('cargo'), ...namesOf('generic')]).toEqual(
      expect.arrayContaining(['snap', 'mimalloc', 'rust-std', 'lz4', 'zstd']),
    );
    const copyright = text('usr/share/doc/odradek/copyright');
    expect(
      components.filter(({ properties: [notice] }) => !copyright.includes(text(LIB, notice.value))),
    ).toEqual([]);
  });

  test('declare the libraries that the binaries link, in the versions that they need', async () => {
    const elf = await output('readelf', '--dynamic', '--version-info', '--wide', ...binaries);
    const libraries = new Set([...elf.matchAll(/Shared library: \[(.*)\]/g)].map(([, name]) => name!));
    const isOfGlibc = (name: string) => /^(lib(c|m|dl|rt|pthread)\.so|ld-linux)/.test(name);
    expect([...libraries].filter(name => !isOfGlibc(name)).sort()).toEqual([
      'libatomic.so.1',
      'libgcc_s.so.1',
      'libstdc++.so.6',
    ]);
    const newest = (prefix: string) =>
      [...elf.matchAll(new RegExp(`Name: ${prefix}_([\\d.]+) +Flags`, 'g'))]
        .map(([, version]) => version!)
        .sort((a, b) => a.localeCompare(b, 'en', { numeric: true }))
        .at(-1)!;
    // GCC 7's libraries have CXXABI_1.3.11, GLIBCXX_3.4.24 and GCC_7.0.0.
    expect(newest('CXXABI')).toBe('1.3.11');
    expect(Number(newest('GLIBCXX').replace('3.4.', ''))).toBeLessThanOrEqual(24);
    expect(Number.parseInt(newest('GCC'), 10)).toBeLessThanOrEqual(7);
    expect(await output('dpkg-deb', '--field', debFile(), 'Depends')).toBe(
      `libc6 (>= ${newest('GLIBC')}), libstdc++6 (>= 7), libgcc-s1 | libgcc1, libatomic1, passwd`,
    );
    expect(
      (await queryRpm('--requires'))
        .split('\n')
        .filter(name => name.includes('.so'))
        .sort(),
    ).toEqual([
      'libatomic.so.1()(64bit)',
      `libc.so.6(GLIBC_${newest('GLIBC')})(64bit)`,
      'libgcc_s.so.1()(64bit)',
      `libstdc++.so.6(CXXABI_${newest('CXXABI')})(64bit)`,
    ]);
  });

  if (arch === process.arch) return;
  test('load their addons and run a broker under qemu', async () => {
    const lib = join(unpacked, LIB);
    const node = ['-cpu', 'neoverse-n1', '-L', '/usr/aarch64-linux-gnu', join(lib, 'node')];
    const addons = ['koffi', 'snappy', `./src/native/build/linux-${arch}.node`];
    const options = { cwd: lib, timeoutMs: 280_000 };
    await runCommand('qemu-aarch64', [...node, '--eval', `${JSON.stringify(addons)}.map(require)`], options);
    const dev = ['bin/odradek.mjs', 'dev', '--brokers', '1', '--topic', 'orders', '--', 'echo', 'served'];
    expect((await runCommand('qemu-aarch64', [...node, ...dev], options)).stdout).toContain('served');
  });
});
