import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { X509Certificate } from 'node:crypto';
import { expect, test } from 'vitest';
import { company, externalAt, INIT, machine, workstation } from './workstation.ts';

const ALL = [100, 200, 300];

test('an address in another network must be given, and goes into the certificate', async () => {
  const here = workstation();
  await here.odradek(INIT);
  here.set(ALL, ...externalAt('kafka-#.example'));
  await here.odradek('security renew');
  const before = here.snapshot();
  await expect(here.odradek('cluster add kafka-4')).rejects.toThrow('--override advertised.listeners=VALUE');
  expect(here.snapshot()).toEqual(before);
  await here.odradek(
    'cluster add kafka-4 kafka-5 --override advertised.listeners=EXTERNAL://{host}.example:9192,SASL_SSL://{host}:9092',
  );
  const { files, config } = machine(here, 'kafka-5');
  expect(config.advertisedListeners.map(({ host }) => host)).toEqual(['kafka-5.example', 'kafka-5']);
  expect(new X509Certificate(files.get('node-500.pem')!).checkHost('kafka-5.example')).toBeDefined();
});

test.each(['listeners=SASL_SSL://10.0.0.1:9092,CONTROLLER://:9093', 'metrics.listener=10.0.0.1:9404'])(
  '%s is neither copied nor opened to all networks',
  async line => {
    const here = workstation();
    await here.odradek('cluster init kafka-1');
    here.set([100], line);
    await expect(here.odradek('cluster add kafka-2')).rejects.toThrow(
      `--override ${line.split('=')[0]}=VALUE`,
    );
  },
);

test("a new node gets no other node's key, disk or cordon", async () => {
  const here = workstation();
  const [other, key] = [company(), 'listener.name.external.ssl.keystore.location'];
  await here.odradek(INIT);
  for (const n of [1, 2, 3, 4]) here.write(`secure/c${n}.pem`, other.keyStore(`kafka-${n}`));
  here.set(ALL, ...externalAt('kafka-#'), `${key}=secure/c#.pem`, 'cordoned.log.dirs=*');
  here.set([300], 'log.dirs=/var/lib/odradek/data,/data2/kafka');
  await expect(here.odradek('cluster add kafka-4')).rejects.toThrow(`--override ${key}=VALUE`);
  await expect(here.odradek(`cluster add kafka-4 --override ${key}=secure/c3.pem`)).rejects.toThrow(
    'is not for that host',
  );
  expect(await here.odradek(`cluster add kafka-4 --override ${key}=secure/c4.pem`)).toContain(
    'differ in log.dirs. kafka-4 follows node 200',
  );
  const { files, config } = machine(here, 'kafka-4');
  expect([...files.keys()].filter(name => name.endsWith('.pem')).sort()).toEqual([
    'authority.pem',
    'c4.pem',
    'node-400.pem',
  ]);
  expect([config.logDirs, config.cordonedLogDirs]).toEqual([['/var/lib/odradek/data'], []]);
});

test('one machine with two more controllers has the settings of a cluster of three, and no first voters', async () => {
  const here = workstation();
  await here.odradek('cluster init kafka-1 --backup /mnt/backup');
  await here.odradek(`${INIT} --backup /mnt/backup -d three`);
  await expect(here.odradek('cluster add kafka-2 --controllers')).rejects.toThrow('two controllers stop');
  await here.odradek('cluster add kafka-2 kafka-3 --controllers');
  for (const host of ['kafka-1', 'kafka-3']) {
    const [grown, made] = ['secure', 'three'].map(folder =>
      machine(here, host, folder)
        .files.get('server.properties')!
        .replace(/password="?\w+"?/g, ''),
    );
    expect(grown).toBe(made);
    expect(machine(here, host).files.has('controllers.args')).toBe(false);
  }
});

test.each(['node-200.properties', 'node-300.properties', 'kafka-3.bundle'])(
  'a run that has ended before %s is finished by the same command',
  async name => {
    const here = workstation();
    const add = 'cluster add kafka-2 kafka-3 --controllers --racks b,c';
    await here.odradek('cluster init kafka-1 --racks a');
    here.write(`secure/${name}.new/obstacle`, '');
    await expect(here.odradek(add)).rejects.toThrow(`${name}.new`);
    rmSync(join(here.root, `secure/${name}.new`), { recursive: true });
    await here.odradek(add);
    const facts = [1, 2, 3]
      .map(n => machine(here, `kafka-${n}`).config)
      .map(config =>
        [
          config.nodeId,
          config.text('broker.rack'),
          config.quorumBootstrapServers.length,
          config.int('min.insync.replicas'),
        ].join(' '),
      );
    expect(facts).toEqual(['100 a 3 2', '200 b 3 2', '300 c 3 2']);
  },
);
