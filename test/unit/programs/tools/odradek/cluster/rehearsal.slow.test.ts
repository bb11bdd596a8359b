import { cpSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest';
import { deleteRecords } from '../../../../../../src/common/client/admin/delete-records.ts';
import { createTopics } from '../../../../../../src/common/client/admin/topics.ts';
import type { ClusterClient } from '../../../../../../src/common/client/cluster/cluster-client.ts';
import { commitOffsets } from '../../../../../../src/common/client/cluster/group-offsets.ts';
import { RecordProducer } from '../../../../../../src/common/client/producer/record-producer.ts';
import {
  BACKUP_KEY,
  contentOf,
  filesIn,
  manifestsIn,
  RestoreSite,
} from '../../../../../support/tier/restore-site.ts';
import { until } from '../../../../../support/runner/until.ts';

/* Each rehearsal reads a fresh copy of the store, which the test corruptions and the running node does not change. */

const site = new RestoreSite();
const [store, frozen, copy] = ['store', 'frozen', 'copy'].map(name => join(site.root, name)) as [
  string,
  string,
  string,
];
const EVENTS = { topic: 'events', partition: 0 };
let address: string;
let client: ClusterClient;

const segments = (root: string, ending: string): string[] =>
  filesIn(root).filter(path => path.endsWith(ending));

async function rehearse(options = '', root = copy) {
  const line = `odradek cluster restore server.properties --rehearse -b ${address} ${options}`;
  return await site.run(`${line} --override remote.log.storage.url=${root}`);
}

async function reportOf(options = '', root = copy) {
  const { exitCode, stdout, stderr } = await rehearse(`--json ${options}`, root);
  expect(stdout, stderr).not.toBe('');
  const report = JSON.parse(stdout);
  expect(exitCode).toBe(report.isGood ? 0 : 1);
  return report;
}

beforeAll(async () => {
  mkdirSync(store);
  address = await site.configure(['server.properties'], 'data', [
    'remote.log.storage.system.enable=true',
    `remote.log.storage.url=${store}`,
    `backup.key=${BACKUP_KEY}`,
    'authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'allow.everyone.if.no.acl.found=true',
  ]);
  site.format('server.properties');
  await site.start('server.properties');
  client = site.connect(address);
  const tiered = new Map(Object.entries({ 'remote.storage.enable': 'true', 'segment.bytes': '1048576' }));
  await createTopics(client, [{ name: 'events', configs: tiered }]);
  for (let count = 0; count < 4; count++)
    await new RecordProducer(client, 'events').send([
      { key: null, value: Buffer.alloc(600_000), timestamp: Date.now() },
    ]);
  await commitOffsets(client, 'readers', [{ ...EVENTS, offset: 1 }]);
  await until('three segments in the tier', () => segments(store, '.rsm-manifest').length === 3, {
    timeout: 60_000,
  });
  const isBackedUp = async () => {
    if (manifestsIn(store).length === 0) return false;
    const { remoteSegments, isGood, live } = await reportOf('', store);
    return isGood && remoteSegments === 3 && live.offsetsBehind + live.onlyLive.length === 0;
  };
  await until('the backup is complete', isBackedUp, { timeout: 60_000 });
  // A copy of a store that is being written could have a manifest without its objects.
  await site.stop();
  cpSync(store, frozen, { recursive: true });
  await site.start('server.properties');
  client = site.connect(address);
});

beforeEach(() => {
  rmSync(copy, { recursive: true, force: true });
  cpSync(frozen, copy, { recursive: true });
});

afterAll(() => site.close());

test('a rehearsal starts the restored node and reads from it, and changes nothing', async () => {
  const before = [readdirSync(site.root), contentOf(copy)];
  const { exitCode, stdout, stderr } = await rehearse('--start --verify');
  expect(exitCode, stdout + stderr).toBe(0);
  expect(stdout).toContain('Read all 3 remote segments');
  expect(stdout).toContain(
    'Started the restored node: it has served both ends of 2 partitions, and 1 groups.',
  );
  expect([readdirSync(site.root), contentOf(copy)]).toEqual(before);
});

test('a changed byte in a remote segment fails the rehearsal and the reads from its node, and a restore names it', async () => {
  const path = segments(copy, '.log')[0]!;
  writeFileSync(path, readFileSync(path).fill(1, 1_000, 1_001));
  const lost = [{ partition: 'events-0', firstOffset: 0, lastOffset: 0, reason: 'damaged' }];
  expect(await reportOf('--skip-damaged')).toMatchObject({ isGood: false, lost });
  expect((await reportOf('--start')).trial.problems).toEqual([
    expect.stringMatching(/^events-0 .* at offset 0/),
  ]);
  const { stdout } = await site.run(
    `odradek cluster restore server.properties --verify --json --override log.dirs=new --override remote.log.storage.url=${copy}`,
  );
  expect(JSON.parse(stdout)).toMatchObject({ lost, verification: { readSegments: 3 } });
});

test('missing oldest offsets fail the rehearsal, unless the cluster has deleted them since the newest backup', async () => {
  rmSync(segments(copy, '.rsm-manifest')[0]!);
  const lost = [{ partition: 'events-0', firstOffset: 0, lastOffset: 0, reason: 'missing-start' }];
  expect(await reportOf()).toMatchObject({ isGood: false, lost });
  await deleteRecords(client, [{ ...EVENTS, offset: 1 }]);
  expect(await reportOf()).toMatchObject({ isGood: true, lost });
  const lastBackup = new Date(
    Math.max(...manifestsIn(copy).map(({ capturedMs }) => capturedMs)),
  ).toISOString();
  expect(await reportOf(`--until ${lastBackup}`)).toMatchObject({ isGood: false, lost });
});

test('a partition that the user may not read fails the rehearsal', async () => {
  const acl = `--allow-principal User:ANONYMOUS --operation Describe --topic events --bootstrap-server ${address}`;
  expect((await site.run(`odradek kafka-acls --add ${acl}`)).exitCode).toBe(0);
  const report = await reportOf();
  expect((await site.run(`odradek kafka-acls --remove --force ${acl}`)).exitCode).toBe(0);
  expect(report).toMatchObject({
    isGood: false,
    live: {
      differences: [expect.stringMatching(/^events-0 cannot be compared: TOPIC_AUTHORIZATION_FAILED/)],
    },
  });
});

test('a partition whose fetches bring no records fails the rehearsal', async () => {
  const quota = `odradek kafka-configs --alter --entity-type clients --entity-default --bootstrap-server ${address}`;
  expect((await site.run(`${quota} --add-config consumer_byte_rate=50000`)).exitCode).toBe(0);
  const report = await reportOf();
  expect((await site.run(`${quota} --delete-config consumer_byte_rate`)).exitCode).toBe(0);
  expect(report.isGood).toBe(false);
  expect(report.live.differences).toContainEqual(
    expect.stringMatching(/^events-0 cannot be compared: no records have come/),
  );
});

test('a topic that does not come into the backup fails the rehearsal', async () => {
  await createTopics(client, [{ name: 'newer' }]);
  expect(await reportOf()).toMatchObject({
    isGood: false,
    live: { differences: [expect.stringContaining('newer-0 is not in the backup')] },
  });
});

test('--start without --rehearse is refused', async () => {
  expect((await site.run('odradek cluster restore server.properties --start')).stderr).toContain(
    '--rehearse',
  );
});
