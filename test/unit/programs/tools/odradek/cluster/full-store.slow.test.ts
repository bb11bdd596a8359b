import { randomBytes } from 'node:crypto';
import { cpSync, globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { endTopicRestore, restoreMarks } from '../../../../../../src/common/client/admin/configs.ts';
import { awaitPropagation } from '../../../../../../src/common/client/admin/metadata-propagation.ts';
import {
  commitOffsets,
  committedOffsets,
} from '../../../../../../src/common/client/cluster/group-offsets.ts';
import { RecordProducer } from '../../../../../../src/common/client/producer/record-producer.ts';
import { atBroker, snippetWith } from '../../../../../support/manual/document-snippets.ts';
import { MockS3, s3Error } from '../../../../../support/tier/mock-s3.ts';
import { BACKUP_KEY, RestoreSite, readCommitted } from '../../../../../support/tier/restore-site.ts';
import { useStaticQuorum } from '../../../../../support/config/static-quorum.ts';
import { decodeManifest, encodeManifest } from '../../../../../../src/broker/backup/format/backup-format.ts';
import { noPause } from '../../../../broker/backup/backup-samples.ts';

const SLOWLY = { interval: 300 };
const FULL = s3Error(403, 'QuotaExceeded');
let site: RestoreSite;
let s3: MockS3;
let address: string;

beforeEach(async () => {
  site = new RestoreSite();
  s3 = await MockS3.start();
});

afterEach(async () => {
  await site.close();
  s3.close();
});

const run = (line: string) => site.run(atBroker(line, address));
const ask = (line: string) => run(`odradek ${line} -b localhost:9092`);
const whyTier = async () => (await ask('why tier')).stdout.replace(/\s+/g, ' ');
const usedBytes = () => [...s3.objects.values()].reduce((sum, { bytes }) => sum + bytes.length, 0);

async function start(path: string, files: string[], ...more: string[]): Promise<void> {
  const store = Object.entries(s3.properties).map(entry => entry.join('='));
  address = await site.configure(files, 'data', [...store, `backup.key=${BACKUP_KEY}`, ...more]);
  for (const file of files) useStaticQuorum(join(site.root, file));
  site.format(path);
  await site.start(path);
}

async function untilBackedUp(broker = 1): Promise<void> {
  const nowMs = Date.now();
  const isNew = (key: string) =>
    key.includes(`/manifests/${broker}-`) && Number(key.split('-').at(-1)) > nowMs;
  await expect.poll(() => [...s3.objects.keys()].some(isNew)).toBe(true);
}

test.each([false, true])(
  'the manual frees a full store from a deleted topic (tiered: %s)',
  async isTiered => {
    await start('server.properties', ['server.properties']);
    await ask(`topic create clicks -p 1 -c remote.storage.enable=${isTiered} -c segment.bytes=1048576`);
    await ask('topic create orders -p 1');
    await ask('produce orders a');
    const producer = new RecordProducer(site.connect(address), 'clicks');
    for (let count = 0; count < 8; count++) {
      await producer.send([{ key: null, value: randomBytes(600_000), timestamp: Date.now() }]);
      await untilBackedUp();
    }
    const segments = () => [...s3.objects.keys()].filter(key => key.endsWith('.rsm-manifest'));
    await expect.poll(segments).toHaveLength(isTiered ? 7 : 0);
    await run('odradek cluster points server.properties --pin audit');
    const quota = usedBytes() - 100_000;
    s3.fault = ({ operation }) => (operation === 'PutObject' && usedBytes() > quota ? FULL : undefined);
    await ask('produce orders b');
    await expect.poll(whyTier, SLOWLY).toMatch(/the store is full.*cluster purge-topic/);

    const [deletion, purge] = snippetWith('cluster purge-topic clicks').split('\n') as [string, string];
    expect((await run(purge)).stderr).toContain('the topic clicks exists');
    expect(await run(deletion)).toMatchObject({ exitCode: 0 });
    await ask('topic create clicks -p 1');
    await ask('produce clicks new');
    const [release] = /--from=.* --release audit/.exec((await run(purge)).stderr)!;
    await run(`odradek cluster points server.properties ${release}`);
    expect((await run(purge.replace('--execute', ''))).stdout).toContain('would remove');
    expect(usedBytes()).toBeGreaterThan(quota);
    const before = new Date().toISOString();
    expect(await run(purge)).toMatchObject({ exitCode: 0 });
    expect(segments()).toEqual([]);
    await untilBackedUp();

    await site.stop();
    const restore = 'odradek cluster restore server.properties';
    expect(
      await run(`${restore} --override log.dirs=earlier --until ${before} --skip-damaged`),
    ).toMatchObject({ exitCode: 2 });
    const store = Object.entries(s3.properties).map(entry => entry.join('='));
    address = await site.configure(['server.properties'], 'restored', [...store, `backup.key=${BACKUP_KEY}`]);
    expect(await run(restore)).toMatchObject({ exitCode: 0 });
    await site.start('server.properties');
    const values = async (topic: string) =>
      (await readCommitted(site.connect(address), topic)).map(({ value }) => `${value}`);
    expect([await values('orders'), await values('clicks')]).toEqual([['a', 'b'], ['new']]);
    expect((await run(purge)).stderr).toContain('does not confirm that this cluster owns the store');
  },
);

const PURGE = 'cluster purge-topic clicks server.properties --execute';
const keysWith = (part: string) => [...s3.objects.keys()].filter(key => key.includes(part));

/** One round backs up `orders` and the ten partitions of `clicks`. Then the store is full, and `clicks` is deleted. */
async function fillStore(bytesPerPartition: number, ...properties: string[]): Promise<void> {
  await start('server.properties', ['server.properties'], ...properties);
  await ask('topic create clicks -p 10');
  await ask('topic create orders -p 1');
  await untilBackedUp();
  const endRound = await new Promise<(value?: unknown) => void>(onHeld => {
    s3.fault = ({ operation, key }) =>
      operation === 'PutObject' && key.includes('/manifests/') ? new Promise(onHeld) : undefined;
  });
  await ask('produce orders a');
  const producer = new RecordProducer(site.connect(address), 'clicks');
  for (let partition = 0; partition < 10; partition++)
    await producer.send([
      { partition, key: null, value: randomBytes(bytesPerPartition), timestamp: Date.now() },
    ]);
  s3.fault = () => undefined;
  endRound();
  await untilBackedUp();
  await run('odradek cluster points server.properties --pin audit');
  const quota = usedBytes() - 5 * bytesPerPartition;
  s3.fault = ({ operation }) => (operation === 'PutObject' && usedBytes() > quota ? FULL : undefined);
  await ask('topic delete clicks');
}

const releasePin = () => run('odradek cluster points server.properties --release audit');

async function restoredOrders(options = ''): Promise<string[]> {
  expect(await ask(`topic restore orders server.properties --as copy ${options}`)).toMatchObject({
    exitCode: 0,
  });
  return (await readCommitted(site.connect(address), 'copy')).map(({ value }) => `${value}`);
}

test('a purge frees a topic of small partitions, and keeps the objects that another topic needs', async () => {
  await fillStore(100_000);
  await releasePin();
  const before = new Date().toISOString();
  expect((await ask(PURGE)).stderr).toMatch(/Records of clicks stay in [1-9]\d* objects/);
  await untilBackedUp();
  expect(await restoredOrders(`--until ${before}`)).toEqual(['a']);
});

test('a copy of the machine that has just started beside its original purges nothing', async () => {
  await start('server.properties', ['server.properties']);
  await ask('topic create clicks -p 1');
  const producer = new RecordProducer(site.connect(address), 'clicks');
  await producer.send([{ key: null, value: randomBytes(600_000), timestamp: Date.now() }]);
  await untilBackedUp();
  // The original's next token is held, so that the copy finds no token that its disk lacks.
  const release = await new Promise<(value?: unknown) => void>(onHeld => {
    s3.fault = ({ operation, key }) =>
      operation === 'PutObject' && key.includes('/tokens/') ? new Promise(onHeld) : undefined;
  });
  s3.fault = () => undefined;
  const filter = (path: string) => !/\.(lock|tmp)/.test(path);
  cpSync(join(site.root, 'data'), join(site.root, 'copy'), { recursive: true, filter });
  const store = Object.entries(s3.properties).map(entry => entry.join('='));
  const properties = [...store, `backup.key=${BACKUP_KEY}`, 'remote.log.manager.task.interval.ms=10000'];
  address = await site.configure(['copy.properties'], 'copy', properties);
  useStaticQuorum(join(site.root, 'copy.properties'));
  await site.start('copy.properties');
  expect(await ask('topic delete clicks')).toMatchObject({ exitCode: 0 });

  const purge = ask('cluster purge-topic clicks copy.properties --execute');
  await Promise.race([purge, sleep(2_000)]);
  release();
  expect(await purge).toMatchObject({ exitCode: 1, stderr: expect.stringContaining('is a copy') });
  expect(usedBytes()).toBeGreaterThan(600_000);
}, 60_000);

test('where a purge frees nothing, the backup starts anew after the removal of its folder', async () => {
  await fillStore(20_000, 'backup.history.ms=12000');
  await releasePin();
  expect((await ask(PURGE)).stdout).toContain('Removed 0 objects');
  await ask('produce orders b');
  for (const key of keysWith('odradek/backup/')) s3.objects.delete(key);
  await expect
    .poll(() => ask('cluster restore server.properties --rehearse'), SLOWLY)
    .toMatchObject({ exitCode: 0 });
  expect(await restoredOrders()).toEqual(['a', 'b']);
});

test('a purge removes nothing for a late pin, an unfinished restore, or a broker with old metadata', async () => {
  await fillStore(100_000);
  const objects = keysWith('/objects/');
  const [pinKey] = keysWith('/pins/');
  const pin = s3.objects.get(pinKey!)!;
  await releasePin();
  const whileFull = s3.fault;
  let listings = 0;
  s3.fault = request => {
    if (request.query.get('prefix')?.endsWith('/pins/') && ++listings === 2) s3.objects.set(pinKey!, pin);
    return whileFull(request);
  };
  expect((await ask(PURGE)).stderr).toContain('the pin audit keeps this topic');
  await releasePin();

  await ask('topic create half -c backup.restore.in.progress={"topic":"clicks","backup":"b"}');
  expect((await ask(PURGE)).stderr).toContain('the restore of half needs these records');
  await ask('topic delete half');

  for (const key of keysWith('/manifests/')) {
    const stored = s3.objects.get(key)!;
    const ahead = { ...(await decodeManifest(stored.bytes, noPause)), metadataOffset: 1e9 };
    s3.objects.set(key, { ...stored, bytes: await encodeManifest(ahead, noPause) });
  }
  expect((await ask(PURGE)).stderr).toContain('broker 1 has older metadata than the backup');
  expect(keysWith('/objects/')).toEqual(objects);
});

test('a purge removes nothing for a restore that begins late, or that ACLs hide', async () => {
  await fillStore(
    100_000,
    'authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'allow.everyone.if.no.acl.found=true',
  );
  await releasePin();
  const objects = keysWith('/objects/');
  const whileFull = s3.fault;
  let listings = 0;
  s3.fault = request =>
    request.query.get('prefix')?.endsWith('/pins/') && ++listings === 2
      ? ask('topic create half -c backup.restore.in.progress={"topic":"clicks","backup":"b"}').then(
          () => undefined,
        )
      : whileFull(request);
  expect.soft((await ask(PURGE)).stderr).toContain('the restore of half needs these records');
  for (const [rule, name] of [
    ['allow', 'half'],
    ['deny', 'a topic that you may not describe'],
  ]) {
    const acl = `--${rule}-principal User:* --operation Describe --topic half`;
    await site.run(`odradek kafka-acls --add ${acl} --bootstrap-server ${address}`);
    expect
      .soft((await ask(PURGE)).stderr)
      .toMatch(new RegExp(`restore of ${name} may need .* Describe and DescribeConfigs`));
  }
  expect(keysWith('/objects/')).toEqual(objects);
});

test('a restore whose objects vanish fails, and leaves its topic closed', async () => {
  await fillStore(100_000);
  const client = site.connect(address);
  const isClosed = async () => (await restoreMarks(client, ['clicks'])).has('clicks');
  const whileFull = s3.fault;
  s3.fault = request =>
    request.operation === 'GetObject' && request.key.includes('/objects/')
      ? isClosed().then(hasBegun => void (hasBegun && s3.objects.delete(request.key)))
      : whileFull(request);
  for (let attempt = 0; attempt < 2; attempt++) {
    expect(await ask('topic restore clicks server.properties')).toMatchObject({
      exitCode: 1,
      stderr: expect.stringContaining('cannot be read'),
    });
    expect(await isClosed()).toBe(true);
  }
});

test('no report claims a backup while one broker has not finished its first', async () => {
  s3.fault = ({ operation, key }) =>
    operation === 'PutObject' && key.includes('/manifests/2-') ? FULL : undefined;
  await start('nodes', ['nodes/1.properties', 'nodes/2.properties'], 'backup.exclude.topics=cache');
  await ask('topic create orders -p 2 -r 1');
  await ask('topic create cache -p 2 -r 1');
  await untilBackedUp();
  await run('odradek cluster points nodes --pin early');
  const points = async (more = '') => (await run(`odradek cluster points nodes ${more}`)).stdout;
  expect(await points()).toMatch(/newest .* 2 not covered/);
  await expect.poll(whyTier, SLOWLY).toContain('No complete backup is known');
  s3.fault = () => undefined;
  await expect.poll(() => points(), SLOWLY).toMatch(/newest .* {2}1 excluded\n/);
  expect(await points()).toMatch(/pinned as early .* 2 not covered/);
  expect(await points(`--override backup.key=${'x'.repeat(32)}`)).toMatch(/newest .* unknown\n/);
});

test("a deleted topic in one broker's old backup is no part of later points and pins", async () => {
  await start('nodes', ['nodes/1.properties', 'nodes/2.properties']);
  await ask('topic create clicks -p 2 -r 1');
  const producer = new RecordProducer(site.connect(address), 'clicks');
  for (const partition of [0, 1])
    await producer.send([{ partition, key: null, value: randomBytes(600_000), timestamp: Date.now() }]);
  const large = () => keysWith('/objects/').filter(key => s3.objects.get(key)!.bytes.length > 600_000);
  await expect.poll(large).toHaveLength(2);
  await untilBackedUp(2);
  s3.fault = ({ operation, key }) =>
    operation === 'PutObject' && /\/(manifests\/2-|points\/)/.test(key) ? FULL : undefined;
  await ask('topic delete clicks');
  await untilBackedUp(1);
  const purge = () => ask('cluster purge-topic clicks nodes --execute');
  await purge();
  expect(large()).toEqual([]);
  await run('odradek cluster points nodes --pin later');
  const { stdout } = await run('odradek cluster points nodes');
  for (const kind of ['newest', 'pinned as later']) expect.soft(stdout).toContain(kind);
  expect(await purge()).toMatchObject({ exitCode: 0 });
});

test('a restore that another run has overtaken moves no group, and does not advise a deletion', async () => {
  await start('server.properties', ['server.properties']);
  const client = site.connect(address);
  const commit = (offset: number) =>
    commitOffsets(client, 'billing', [{ topic: 'orders', partition: 0, offset }]);
  await ask('topic create orders -p 1');
  for (const value of 'ab') await ask(`produce orders ${value}`);
  await commit(1);
  await untilBackedUp();
  await ask('topic delete orders');
  await untilBackedUp();
  const restoreWith = (beforeDownload: () => Promise<void>) => {
    s3.fault = ({ operation, key }) =>
      operation === 'GetObject' && key.includes('/objects/') ? beforeDownload() : undefined;
    return ask('topic restore orders server.properties');
  };
  // A topic with the mark of a real run stands for that run's unfinished restore.
  await ask('topic restore orders server.properties');
  const metadataLog = globSync(join(site.root, '**/__cluster_metadata-0/*.log'));
  const [mark] = /\{"topic":"orders"[^}]*\}/.exec(
    metadataLog.map(path => readFileSync(path, 'latin1')).join(''),
  )!;
  await ask('topic delete orders');
  await ask(`topic create orders -p 1 -c backup.restore.in.progress=${mark}`);
  const overtake = async () => {
    await endTopicRestore(client, 'orders', mark, false);
    await awaitPropagation(client);
    await commit(2);
  };
  let overtaking: Promise<void> | undefined;
  const { stderr } = await restoreWith(() => (overtaking ??= overtake()));
  expect.soft((await committedOffsets(client, 'billing')).get('orders-0')?.offset).toBe(2);
  expect(stderr).not.toMatch(/not complete|delete the topic|topic delete/);
  expect(stderr).toContain('The restore of orders has ended meanwhile');
});
