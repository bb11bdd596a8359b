import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { createTopics } from '../../../src/common/client/admin/topics.ts';
import type { ClusterClient } from '../../../src/common/client/cluster/cluster-client.ts';
import { commitOffsets, committedOffsets } from '../../../src/common/client/cluster/group-offsets.ts';
import { RecordProducer } from '../../../src/common/client/producer/record-producer.ts';
import { freePorts } from '../../support/processes/free-ports.ts';
import { projectRoot } from '../../support/checkout/project.ts';
import {
  awaitBackup,
  BACKUP_KEY,
  contentOf,
  filesIn,
  manifestsIn,
  QUICK_PROPERTIES,
  RestoreSite,
  readCommitted,
} from '../../support/tier/restore-site.ts';
import { runCommand, startCommand } from '../../support/processes/run-command.ts';
import { until } from '../../support/runner/until.ts';

/* Restores of one backup that are killed, that meet a damaged store or a used disk, or that build another layout. */

const site = new RestoreSite();
const store = join(site.root, 'store');
const ENABLE = 'remote.log.storage.system.enable=true';
const SETTINGS = [ENABLE, `remote.log.storage.url=${store}`, 'backup.key.file=backup.key'];
const RESTORE = 'odradek cluster restore server.properties';
const UNFINISHED = "'odradek cluster restore' has not finished";
const LARGE = Buffer.alloc(600_000);
const KEYS = ['first', 'second', 'third'];
let address: string;

const at = (path: string): string => join(site.root, path);
const objectsWith = (text: string): string[] =>
  filesIn(store).filter(path => path.includes('/objects/') && readFileSync(path).includes(text));

async function run(line: string, expectedCode: number): Promise<string> {
  const { exitCode, stdout, stderr } = await site.run(line);
  expect(exitCode, stdout + stderr).toBe(expectedCode);
  return stdout + stderr;
}

/** Runs `work` while the files are not in the store. `work` may put other files in their places. */
async function without(paths: readonly string[], work: () => Promise<void>): Promise<void> {
  expect(paths).not.toEqual([]);
  for (const [index, path] of paths.entries()) renameSync(path, at(`away-${index}`));
  try {
    await work();
  } finally {
    for (const [index, path] of paths.entries()) renameSync(at(`away-${index}`), path);
  }
}

async function expectWhole(client: ClusterClient): Promise<void> {
  for (const topic of ['tiered', 'plain']) {
    const keys = (await readCommitted(client, topic)).map(({ key }) => String(key));
    expect(keys).toEqual(KEYS.map(key => `${topic} ${key}`));
  }
  expect((await committedOffsets(client, 'readers')).get('plain-0')!.offset).toBe(2);
}

/** Does what `odradek start` does: it formats new directories, and starts the node. */
async function expectNoStart(): Promise<void> {
  site.format('server.properties');
  await expect(site.start('server.properties')).rejects.toThrow(UNFINISHED);
  await site.stop();
}

async function expectRestore(): Promise<void> {
  await run(RESTORE, 0);
  await site.start('server.properties');
  await expectWhole(site.connect(address));
}

beforeAll(async () => {
  mkdirSync(store);
  writeFileSync(at('backup.key'), BACKUP_KEY);
  address = await site.configure(['server.properties'], 'data', [...SETTINGS, 'log.dirs=data/a,data/b']);
  site.format('server.properties');
  await site.start('server.properties');
  const client = site.connect(address);
  const configs = new Map([
    ['remote.storage.enable', 'true'],
    ['segment.bytes', '1048576'],
  ]);
  await createTopics(client, [{ name: 'tiered', configs }, { name: 'plain' }]);
  for (const topic of ['tiered', 'plain']) {
    for (const key of KEYS) {
      const record = { key: Buffer.from(`${topic} ${key}`), value: LARGE, timestamp: Date.now() };
      await new RecordProducer(client, topic).send([record]);
    }
  }
  await commitOffsets(client, 'readers', [{ topic: 'plain', partition: 0, offset: 2 }]);
  await until(
    'two segments in the tier',
    () => filesIn(store).filter(path => path.endsWith('.rsm-manifest')).length === 2,
    { timeout: 60_000 },
  );
  const nowMs = Date.now();
  await until(
    'two more backups',
    () => manifestsIn(store).filter(({ capturedMs }) => capturedMs > nowMs).length > 1,
    { timeout: 60_000 },
  );
  await loseDisks();
});

async function loseDisks(): Promise<void> {
  await site.stop();
  rmSync(at('data'), { recursive: true, force: true });
}

afterEach(loseDisks);
afterAll(() => site.close());

test('after each kill -9 the node refuses to start, and the same command finishes the restore', async () => {
  const hasLog = () => ['a', 'b'].some(name => existsSync(at(`data/${name}/plain-0`)));
  const isMarked = () => existsSync(at('data/b/meta.properties')) && !hasLog();
  // The command waits forever at a pipe in place of an object: first at the metadata, then at records.
  const stops = [
    { text: 'ODBK', hasArrived: isMarked },
    { text: 'plain third', hasArrived: hasLog },
  ];
  for (const { text, hasArrived } of stops) {
    const paths = objectsWith(text);
    await without(paths, async () => {
      await runCommand('mkfifo', paths);
      const words = [join(projectRoot, 'bin/odradek.mjs'), ...RESTORE.split(' ').slice(1)];
      const { child, result } = startCommand(process.execPath, words, { cwd: site.root });
      try {
        await expect.poll(hasArrived).toBe(true);
        expect(await run(RESTORE, 1)).toMatch(/in use|locked/);
      } finally {
        child.kill('SIGKILL');
      }
      await expect(result).rejects.toThrow('ended with SIGKILL');
    });
    await expectNoStart();
  }
  await expectRestore();
});

test('after a wrong key the node refuses to start, and the right key restores it', async () => {
  writeFileSync(at('other.key'), 'y'.repeat(40));
  expect(await run(`${RESTORE} --override backup.key.file=other.key`, 1)).toContain('the key is wrong');
  await expectNoStart();
  await expectRestore();
});

test('a missing object of records or of metadata is named, and stops the restore until it is back', async () => {
  await without(objectsWith('plain third'), async () => {
    // The commit of the group can share the object, and the coordinators' logs can be read first.
    expect(await run(RESTORE, 1)).toMatch(
      /objects\/1-\d+-\d+ cannot be read.* of (plain-0|__consumer_offsets-\d).*--skip-damaged/s,
    );
  });
  await expectNoStart();
  await without(objectsWith('ODBK'), async () => {
    expect(await run(RESTORE, 1)).toMatch(
      /objects\/1-\d+-\d+ cannot be read.*no other copy of this metadata/s,
    );
  });
  await expectNoStart();
  await expectRestore();
});

test('a torn manifest is named, and the manifest before it is used', async () => {
  const { path } = manifestsIn(store).reduce((a, b) => (a.capturedMs > b.capturedMs ? a : b));
  const torn = readFileSync(path).subarray(0, 40);
  await without([path], async () => {
    writeFileSync(path, torn);
    expect(await run(RESTORE, 2)).toMatch(/Damaged, and not used:\n.*manifests\/1-\d+-\d+ cannot be read/);
  });
  await site.start('server.properties');
  await expectWhole(site.connect(address));
});

test('a file in any log directory stops the restore and stays, but lost+found does not', async () => {
  mkdirSync(at('data/b/lost+found'), { recursive: true });
  writeFileSync(at('data/b/notes.txt'), 'mine');
  const before = contentOf(at('data'));
  expect(await run(RESTORE, 1)).toContain('data/b is not empty: it has notes.txt');
  expect(contentOf(at('data'))).toEqual(before);
  rmSync(at('data/b/notes.txt'));
  await expectRestore();
});

/** Writes the files of controllers 11 to 13 and brokers 1 and 2. Resolves with the addresses of the brokers. */
async function configureSeparate(quorum: 'static' | 'dynamic'): Promise<string> {
  const ids = [11, 12, 13, 1, 2];
  const hosts = (await freePorts(ids.length)).map(port => `127.0.0.1:${port}`);
  const controllers = hosts.slice(0, 3);
  mkdirSync(at('nodes'), { recursive: true });
  for (const [index, id] of ids.entries()) {
    const lines = [
      `node.id=${id}`,
      `log.dirs=data/${id}`,
      'controller.listener.names=CONTROLLER',
      quorum === 'static'
        ? `controller.quorum.voters=${controllers.map((host, each) => `${ids[each]}@${host}`).join()}`
        : `controller.quorum.bootstrap.servers=${controllers.join()}`,
      ...(id > 10
        ? ['process.roles=controller', `listeners=CONTROLLER://${hosts[index]}`, ENABLE]
        : [
            'process.roles=broker',
            `listeners=PLAINTEXT://${hosts[index]}`,
            ...SETTINGS,
            `backup.key.file=${id}.key`,
          ]),
      'controlled.shutdown.enable=false',
      ...Object.entries(QUICK_PROPERTIES).map(entry => entry.join('=')),
    ];
    writeFileSync(at(`nodes/${id}.properties`), `${lines.join('\n')}\n`);
  }
  return hosts.slice(3).join();
}

test('a partition whose first copy has failed is reported as not covered, not as empty', async () => {
  const other = at('other-store');
  mkdirSync(other);
  const settings = [ENABLE, `remote.log.storage.url=${other}`];
  const client = site.connect(await site.configure(['rotten.properties'], 'data', settings));
  site.format('rotten.properties');
  await site.start('rotten.properties');
  await createTopics(client, [{ name: 'rotten', configs: new Map([['segment.bytes', '1048576']]) }]);
  for (const key of KEYS)
    await new RecordProducer(client, 'rotten').send([
      { key: Buffer.from(key), value: LARGE, timestamp: Date.now() },
    ]);
  await site.stop();
  const segment = at('data/1/rotten-0/00000000000000000000.log');
  writeFileSync(segment, readFileSync(segment).fill(1, 1_000, 1_001));
  await site.configure(['rotten.properties'], 'data', [...settings, 'backup.key.file=backup.key']);
  await site.start('rotten.properties');
  for (let round = 0; round < 3; round++) await awaitBackup(other, [1]);
  await loseDisks();
  const { exitCode, stdout } = await site.run('odradek cluster restore rotten.properties --json');
  expect(exitCode).toBe(2);
  expect(JSON.parse(stdout)).toMatchObject({ notCovered: ['rotten-0'] });
});

test('a cluster with separate controllers is restored machine by machine, and again from its own backup', async () => {
  let brokers = await configureSeparate('dynamic');
  const clusterIds = new Set<string>();
  // The machine of broker 2 has only its own key file. Controllers use the file of the first broker.
  for (const id of [2, 1, 11, 12, 13]) {
    if (id < 10) writeFileSync(at(`${id}.key`), BACKUP_KEY);
    const { stdout, stderr } = await site.run(`odradek cluster restore nodes/ --node ${id} --json`);
    expect(stdout, stderr).not.toBe('');
    clusterIds.add(JSON.parse(stdout).clusterId);
  }
  expect(clusterIds.size).toBe(1);
  await site.start('nodes');
  await expectWhole(site.connect(brokers));
  await run(`odradek cluster take-over nodes/1.properties -b ${brokers}`, 0);
  await awaitBackup(store, [1, 2]);
  await run(`odradek cluster restore nodes/1.properties --rehearse -b ${brokers}`, 0);
  await loseDisks();

  brokers = await configureSeparate('static');
  await run(`odradek cluster restore nodes/ --from=${[...clusterIds][0]}`, 0);
  await site.start('nodes');
  await expectWhole(site.connect(brokers));
});
