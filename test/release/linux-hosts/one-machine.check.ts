import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest';
import { snippetWith } from '../../support/manual/document-snippets.ts';
import { ADMIN, Administrator, blocksOf, GUIDE, PATIENCE } from './administrator.ts';
import { OPERATOR } from './base-system.ts';
import { SteadyProducer } from './steady-producer.ts';
import type { Machine } from './machine.ts';

/* The life of a cluster that begins on one machine, under a producer with acks=all. The tests run in order. */

let administrator: Administrator;
let first: Machine;
let producer: SteadyProducer;

beforeAll(async () => {
  administrator = await Administrator.arrive(blocksOf(GUIDE));
  first = await administrator.machines.boot('kafka-1');
  await administrator.follow('Make a cluster of one machine');
  await administrator.follow('Use it');
  await administrator.run(`odradek consume orders -g billing -n 1 ${ADMIN}`);
  producer = await administrator.startProducer();
}, 900_000);

beforeEach(({ onTestFailed }) => onTestFailed(() => administrator.printJournals()));

afterAll(() => administrator?.machines.close());

test('a restart pauses the clients, and loses nothing', async () => {
  await administrator.expectServing(producer);
  expect(await first.output('odradek node restart')).toContain('restarted, and in sync');
  await administrator.expectServing(producer);
});

test('power cuts lose what was not synced, and no acknowledged record', async () => {
  for (let cut = 0; cut < 3; cut++) {
    await first.run(`echo cached >/var/lib/odradek/control-${cut}`);
    await first.cutPower();
    await first.powerOn();
    expect(await first.output(`cat /var/lib/odradek/control-${cut} || true`)).not.toBe('cached');
    await administrator.expectServing(producer);
  }
});

test('a directory that was put first by hand does not begin an empty cluster', async () => {
  const edit = (command: string) => first.run(`sed -i '${command}' /etc/odradek/server.properties`);
  await first.run('systemctl stop odradek');
  await edit('s|^log.dirs=|&/srv/kafka,|');
  await expect(first.run('odradek node install')).rejects.toThrow('or name it in metadata.log.dir');
  await edit('$a metadata.log.dir=/var/lib/odradek/data');
  expect(await first.output('odradek node install --dry-run')).toContain(
    'would format /srv/kafka, and start it',
  );
  await edit('s|/srv/kafka,||; /^metadata.log.dir/d');
  await first.run('test ! -e /srv/kafka; odradek node install');
  await administrator.expectServing(producer);
});

test('the backup brings the cluster back on a new disk', async () => {
  await producer.drain();
  await administrator.awaitNewBackup();
  await administrator.awaitNewBackup();
  await administrator.follow('Rehearse a restore');
  await first.replaceDisk();
  await first.powerOn();
  await expect(first.run('odradek node install')).rejects.toThrow('the store has a backup of this cluster');
  await administrator.run('scp -r secure kafka-1:');
  await first.run(`${snippetWith('# Restore a machine\n')}sudo odradek node install; rm -r secure`, {
    user: OPERATOR,
  });
  expect(await producer.problems()).toEqual([]);
  await administrator.output(`sudo odradek cluster take-over secure/node-100.properties ${ADMIN}
    odradek cluster resume-retention ${ADMIN}`);
  producer = new SteadyProducer(administrator.workstation, await administrator.clientSettings(), producer);
  await administrator.expectServing(producer);
});

test('the cluster grows to three machines, and then survives the loss of the first', async () => {
  await expect(first.run('odradek cluster grow')).rejects.toThrow('there is nothing to grow to');
  await Promise.all(['kafka-2', 'kafka-3'].map(name => administrator.machines.boot(name)));
  await administrator.follow('Grow to three machines');
  await administrator.expectServing(producer);
  await administrator.run(`odradek topic create later ${ADMIN}`);
  const topics = (await administrator.output(`kafka-topics.sh --describe ${ADMIN}`)).match(/^Topic: .*/gm)!;
  expect(topics.join()).toContain('__consumer_offsets');
  expect(topics.filter(line => !/ReplicationFactor: 3.*min.insync.replicas=2/.test(line))).toEqual([]);

  await first.replaceDisk();
  await producer.advances();
  await expect
    .poll(() => administrator.output(`odradek group describe billing ${ADMIN}`), PATIENCE)
    .toContain('orders');
  await first.powerOn();
  await first.run('odradek node install');
  await administrator.expectServing(producer);
  await administrator.awaitNewBackup();
  await administrator.follow('Rehearse a restore');
}, 600_000);

test('the topic has exactly the acknowledged records', async () => {
  await producer.drain();
  expect(await producer.problems()).toEqual([]);
  expect(await producer.read()).toHaveLength(producer.acknowledged.length);
});
