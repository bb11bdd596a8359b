import { cpSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import type { ErasureReport } from '../../../../../../src/programs/erasure/erasure-report.ts';
import { atBroker, snippetWith } from '../../../../../support/manual/document-snippets.ts';
import {
  awaitBackup,
  BACKUP_KEY,
  filesIn,
  RestoreSite,
  readCommitted,
} from '../../../../../support/tier/restore-site.ts';

const SECRET = 'mail-of-7@example.test';
const SOON = { timeout: 90_000, interval: 500 };
const QUICK = [
  'log.segment.delete.delay.ms=500',
  'log.retention.check.interval.ms=300',
  'log.initial.task.delay.ms=0',
];

/** A running cluster of `count` nodes. With `store` it has a tier and a backup. */
async function open(count: number, store?: readonly string[]) {
  const site = new RestoreSite();
  onTestFinished(() => site.close());
  const files = Array.from({ length: count }, (_, index) => `cluster/${index + 1}.properties`);
  const directory = join(site.root, 'store');
  mkdirSync(directory);
  const ofStore = [
    'remote.log.storage.system.enable=true',
    `remote.log.storage.url=${directory}`,
    ...(store ?? []),
  ];
  const address = await site.configure(files, 'data', [...QUICK, ...(store === undefined ? [] : ofStore)]);
  for (const path of files.map(file => join(site.root, file))) {
    const withVoters = readFileSync(path, 'utf8').replace(
      /bootstrap.servers=(.*)/,
      (_, addresses: string) => `voters=${addresses.split(',').map((each, index) => `${index + 1}@${each}`)}`,
    );
    writeFileSync(path, withVoters);
  }
  site.format('cluster');
  const servers = await site.start('cluster');
  const run = (line: string) => site.run(`odradek ${line} -b ${address}`);
  const must = async (line: string) => {
    const { exitCode, stderr } = await run(line);
    expect(exitCode, stderr).toBe(0);
  };
  const erase = async (line: string) => {
    const { stdout, stderr, exitCode } = await run(`topic erase ${line} --json`);
    expect(stdout, stderr).not.toBe('');
    const report: ErasureReport & { remains: { until: string | null }[] } = JSON.parse(stdout);
    expect(exitCode).toBe(report.isGone ? 0 : 2);
    return { ...report, places: report.remains.map(({ place }) => place) };
  };
  const having = (text = SECRET): string[] =>
    filesIn(site.root).filter(path => {
      try {
        return readFileSync(path).includes(text);
      } catch {
        return false;
      }
    });
  return { site, servers, address, directory, run, must, erase, having };
}

test('a key is erased on three nodes with a backup, of which one is down, and no file or restore has it', {
  timeout: 300_000,
}, async () => {
  const { site, servers, address, directory, run, must, erase, having } = await open(3, [
    `backup.key=${BACKUP_KEY}`,
    'backup.interval.ms=500',
    'backup.history.ms=2000',
    'broker.session.timeout.ms=3000',
    'log.cleaner.backoff.ms=500',
  ]);
  await must('topic create customers -p 2 -r 3 -c cleanup.policy=compact');
  await must(`produce customers -K : -p 0 c7:${SECRET} c8:other`);
  // The key has moved, as after partitions were added.
  await must(`produce customers -K : -p 1 c9:another c7:${SECRET}`);
  await expect.poll(() => having().some(path => path.startsWith(directory)), SOON).toBe(true);
  await awaitBackup(directory, [1, 2, 3]);
  expect(await site.run('odradek cluster points cluster/1.properties --pin audit')).toMatchObject({
    exitCode: 0,
  });

  const plan = await erase('customers cluster/1.properties --key c7');
  expect(plan.found).toMatchObject([
    { partition: 0, records: 1, lastOffset: 0 },
    { partition: 1, lastOffset: 1 },
  ]);
  expect(plan.places).toEqual(
    expect.arrayContaining(['broker 1', 'broker 2', 'broker 3', 'the newest backup']),
  );
  expect([plan.written, plan.gone]).toEqual([[], []]);

  await servers[2]!.stop();
  await expect
    .poll(async () => (await run('topic describe customers')).stdout.match(/not in sync: 3/g)?.length, SOON)
    .toBe(2);
  const first = await erase('customers cluster/1.properties --key c7 --execute');
  expect(first.written.map(({ partition }) => partition).sort()).toEqual([0, 1]);
  expect(first.gone).toEqual(['what consumers can read', 'broker 1', 'broker 2']);
  expect(first.unchecked).toContainEqual({
    place: 'broker 3',
    reason: expect.stringContaining('not running'),
  });
  expect(first.places).toContain('the pin audit');
  expect(having().filter(path => /data\/[12]\//.test(path))).toEqual([]);
  expect(having().some(path => path.includes('data/3/'))).toBe(true);

  // The broker follows its leaders without a further command.
  await site.start('cluster/3.properties');
  await expect.poll(() => having().filter(path => path.includes('data/3/')), SOON).toEqual([]);
  const check = () => erase('customers cluster/1.properties --key c7');
  await expect.poll(async () => (await check()).places, SOON).toEqual(['the pin audit']);
  expect(await site.run('odradek cluster points cluster/1.properties --release audit')).toMatchObject({
    exitCode: 0,
  });
  await expect.poll(async () => (await check()).isGone, SOON).toBe(true);
  expect(having()).toEqual([]);
  await expect.poll(check, SOON).toMatchObject({
    gone: ['what consumers can read', 'broker 1', 'broker 2', 'broker 3', 'the store'],
    tombstones: ['broker 1', 'broker 2', 'broker 3', 'the store'],
  });
  expect((await erase('customers --key c7')).unchecked).toMatchObject([{ place: 'the store' }]);

  // With so short a history, the newest point could expire before the restore has found it.
  const pinned = await site.run('odradek cluster points cluster/1.properties --pin newest --json');
  await must(
    `topic restore customers cluster/1.properties --as restored --until ${JSON.parse(pinned.stdout).until}`,
  );
  const values = (await readCommitted(site.connect(address), 'restored')).map(
    ({ value }) => value?.toString() ?? null,
  );
  expect(values.filter(value => value !== null).sort()).toEqual(['another', 'other']);
});

test("the manual's commands show a key, and then erase it", { timeout: 120_000 }, async () => {
  const { must, having, site, address } = await open(1, []);
  await must('topic create customers -c cleanup.policy=compact');
  await must(`produce customers -K : c7:${SECRET}`);
  const text = atBroker(snippetWith('odradek topic erase customers server'), address);
  const [show, execute] = text.replaceAll('server.properties', 'cluster/1.properties').split('\n');
  expect(await site.run(show!)).toMatchObject({ exitCode: 2 });
  expect(having()).not.toEqual([]);
  expect(await site.run(execute!)).toMatchObject({ exitCode: 0 });
  expect(having()).toEqual([]);
});

test('on a topic that is not compacted it deletes nothing, and its advice removes the bytes', {
  timeout: 120_000,
}, async () => {
  const { run, must, erase, having, site, address } = await open(1);
  await must('topic create clicks -c retention.ms=3600000');
  await must(`produce clicks -z gzip -K : a:1 c7:compressed b:2`);
  await must(`produce clicks -K : c7:${SECRET} c:3 d:4`);
  const report = await erase('clicks --key c7 --execute --wait 0');
  expect(report.deletions).toMatchObject([
    { before: 4, otherOffsets: 2, ends: 'served' },
    { before: 6, otherOffsets: 4, ends: 'stored' },
  ]);
  const inMs = Date.parse(report.remains[0]!.until!) - Date.now();
  expect(inMs).toBeGreaterThan(3_000_000);
  expect(inMs).toBeLessThan(3_602_000);
  expect((await run('topic erase clicks --key c7')).stdout).toContain(report.deletions[1]!.command);
  await must('produce clicks later');
  expect(await site.run(report.deletions[0]!.command)).toMatchObject({ exitCode: 0 });
  const unserved = await erase('clicks --key c7');
  expect(unserved).toMatchObject({ isGone: false, found: [], deletions: [{ before: 6, otherOffsets: 2 }] });
  expect(unserved.remains[0]).toMatchObject({
    place: 'broker 1',
    detail: expect.stringMatching(/^2 records/),
  });
  expect(await site.run(unserved.deletions[0]!.command)).toMatchObject({ exitCode: 0 });
  await expect.poll(async () => (await erase('clicks --key c7')).isGone, SOON).toBe(true);
  expect(having()).toEqual([]);
  expect((await readCommitted(site.connect(address), 'clicks')).map(({ value }) => `${value}`)).toEqual([
    'later',
  ]);
});

test('it finds a remote segment below the log start, and follows its deletion', {
  timeout: 120_000,
}, async () => {
  const { must, erase, having, site } = await open(1, []);
  await must('topic create events -c remote.storage.enable=true -c local.retention.ms=1');
  await must(`produce events -K : c7:${SECRET} a:1`);
  await erase('events --key c7 --execute --wait 0');
  await expect.poll(() => having().map(path => path.includes('/store/')), SOON).toEqual([true]);
  expect(await erase('events cluster/1.properties --key c7')).toMatchObject({
    places: ['what consumers can read', 'the tier'],
    deletions: [
      { before: 1, ends: 'served' },
      { before: 2, ends: 'stored' },
    ],
  });
  const [object] = having();
  const bytes = readFileSync(object!);
  await must('topic empty events --before 0:1 --execute');
  const report = await erase('events cluster/1.properties --key c7');
  expect(report).toMatchObject({
    found: [],
    places: ['the tier'],
    deletions: [{ before: 2, ends: 'stored' }],
  });
  expect(await site.run(report.deletions[0]!.command)).toMatchObject({ exitCode: 0 });
  await expect
    .poll(async () => (await erase('events cluster/1.properties --key c7')).isGone, SOON)
    .toBe(true);
  expect(having()).toEqual([]);

  // A removal that was interrupted leaves the records without their manifest.
  mkdirSync(dirname(object!), { recursive: true });
  writeFileSync(object!, bytes);
  expect(await erase('events cluster/1.properties --key c7')).toMatchObject({
    isGone: false,
    unchecked: [{ place: 'the tier', reason: expect.stringContaining(basename(object!)) }],
  });
});

test('it names stray replicas, bytes that it cannot read, and dead letters', {
  timeout: 120_000,
}, async () => {
  const { must, erase, site } = await open(1);
  await must('topic create jobs -c cleanup.policy=compact');
  await must('topic create dlq.jobs -c errors.deadletterqueue.group.enable=true');
  await must(`produce jobs -K : c7:${SECRET}`);
  await must(`produce dlq.jobs -H __dlq.errors.topic=jobs -K : c7:${SECRET}`);
  await must('produce dlq.jobs -H __dlq.errors.topic=other -K : c7:unrelated');
  const folder = filesIn(site.root)
    .find(path => path.endsWith('jobs-0/partition.metadata') && !path.includes('dlq.'))!
    .replace(/\/[^/]+$/, '');
  cpSync(folder, `${folder}.${'0'.repeat(32)}-stray`, { recursive: true });
  writeFileSync(join(folder, 'aside-0-1.bytes'), 'no batch, but longer than the header of one');
  const { remains, unchecked, gone } = await erase('jobs --key c7 --execute');
  expect(gone).toEqual(['what consumers can read']);
  // The journal may have the letter too.
  expect(remains.filter(({ detail }) => !detail.includes('go by themselves'))).toMatchObject([
    { place: 'broker 1', until: null, detail: expect.stringContaining('-stray') },
    {
      place: 'the dead letters in dlq.jobs',
      detail: expect.stringMatching(/^1 letter .* odradek topic erase dlq.jobs/),
    },
    { place: 'the dead letters in dlq.jobs (broker 1)', detail: expect.stringMatching(/^1 record/) },
  ]);
  expect(unchecked).toEqual([{ place: 'broker 1', reason: expect.stringContaining('aside-0-1.bytes') }]);
});

test('it finds dead letters that are no longer served in the files and in the backup', {
  timeout: 120_000,
}, async () => {
  const settings = [`backup.key=${BACKUP_KEY}`, 'backup.interval.ms=500', 'backup.history.ms=2000'];
  const { must, erase, having, site, directory } = await open(1, settings);
  await must('topic create jobs');
  await must('topic create dlq.jobs -c errors.deadletterqueue.group.enable=true');
  await must(`produce dlq.jobs -H __dlq.errors.topic=jobs -K : c7:${SECRET} c8:other`);
  await expect.poll(() => having().some(path => path.startsWith(directory)), SOON).toBe(true);
  await awaitBackup(directory, [1]);
  const points = (options: string) => site.run(`odradek cluster points cluster/1.properties ${options}`);
  expect(await points('--pin audit')).toMatchObject({ exitCode: 0 });
  await must('topic empty dlq.jobs --before 0:1 --execute');
  const check = () => erase('jobs cluster/1.properties --key c7');
  const [onDisk, pinned] = ['broker 1', 'the pin audit'].map(
    each => `the dead letters in dlq.jobs (${each})`,
  );
  const report = await check();
  expect(report.places).toEqual(expect.arrayContaining([onDisk, pinned]));
  expect(report.remains[0]!.detail).toContain('odradek topic erase dlq.jobs cluster/1.properties --key c7');

  await must('topic empty dlq.jobs --execute');
  await expect.poll(async () => (await check()).places, SOON).not.toContain(onDisk);
  expect((await check()).places).toContain(pinned);
  expect((await erase('jobs --key c7')).unchecked.map(({ place }) => place)).toEqual([
    'the store',
    'the dead letters in dlq.jobs (the store)',
  ]);
});

test('it never takes a text for the digits of a binary key, and produce writes tombstones', {
  timeout: 120_000,
}, async () => {
  const { run, must, erase, site, address } = await open(1);
  const client = site.connect(address);
  const contents = async () =>
    (await readCommitted(client, 'ids')).map(({ key, value }) => `${key!.toString('hex')}=${value}`);
  await must('topic create ids -c cleanup.policy=compact');
  await must('produce ids --json {"key":{"base64":"AP8="},"value":"binary"} {"key":"00ff","value":"text"}');
  expect(await run('topic erase ids --key 00ff --execute')).toMatchObject({
    exitCode: 1,
    stderr: expect.stringContaining('--key-format hex'),
  });
  expect(await erase('ids --key 00ff --key-format hex --execute')).toMatchObject({
    isGone: true,
    keys: ['00ff'],
  });
  expect(await contents()).toEqual(['30306666=text', '00ff=null']);
  await must('produce ids --tombstone -k a');
  await must('produce ids --tombstone b c');
  expect((await contents()).slice(2)).toEqual(['61=null', '62=null', '63=null']);
  expect(await run('produce ids --tombstone -k a value')).toMatchObject({ exitCode: 1 });
  expect(await run('topic erase __consumer_offsets --key a --execute')).toMatchObject({ exitCode: 1 });
});

test.each([
  ['a number', '{"base64":"AAAAAAAAEJI="}', '4242', '4242 --key-format int64'],
  ['binary', '{"base64":"/wECAw=="}', 'ff010203', 'ff010203 --key-format hex'],
  ['JSON', '"{\\"id\\":\\t41}"', '{"id":41}', '7b226964223a0934317d --key-format hex'],
])(
  'it does not call a key that is %s gone without knowing its bytes',
  { timeout: 120_000 },
  async (_, stored, shown, exact) => {
    const { must, erase } = await open(1);
    await must('topic create ids');
    await must(`produce ids --json {"key":${stored},"value":"${SECRET}"} {"key":"other","value":"v"}`);
    await must('topic empty ids --before 0:1 --execute');
    expect(await erase(`ids --key ${shown}`)).toMatchObject({
      isGone: false,
      unchecked: [
        { place: 'other stored forms of the key', reason: expect.stringContaining('--key-format') },
      ],
    });
    expect(await erase(`ids --key ${exact}`)).toMatchObject({ places: ['broker 1'], unchecked: [] });
  },
);

test('it erases every spelling of a key and the headers of a tombstone, and its advice confirms them', {
  timeout: 120_000,
}, async () => {
  const { must, erase, having, site } = await open(1);
  await must('topic create people -c cleanup.policy=compact');
  await must(`produce people --json {"key":"{\\"id\\":\\t41}","value":"${SECRET}"}`);
  await must(`produce people --tombstone -H email=${SECRET} {"id":41}`);
  const { unchecked, remains, written } = await erase('people --key {"id":41} --execute');
  expect([remains, written.length, having()]).toEqual([[], 1, []]);
  const commands = unchecked[0]!.reason.split(': ')[1]!.split(' ; ');
  expect(commands.length).toBe(2);
  for (const command of commands) expect(await site.run(command)).toMatchObject({ exitCode: 0 });
});
