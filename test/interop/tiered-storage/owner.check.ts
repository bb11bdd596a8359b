import { cpSync, mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { RESTORED_FROM_KEY } from '../../../src/broker/backup/store-read-only.ts';
import { endReadOnlyState } from '../../../src/common/client/admin/configs.ts';
import { createTopics } from '../../../src/common/client/admin/topics.ts';
import { RecordProducer } from '../../../src/common/client/producer/record-producer.ts';
import type { KafkaRaftServer } from '../../../src/broker/server/wiring/kafka-raft-server.ts';
import {
  awaitBackup,
  BACKUP_KEY,
  filesIn,
  RestoreSite,
  readCommitted,
} from '../../support/tier/restore-site.ts';
import { until } from '../../support/runner/until.ts';
import { useStaticQuorum } from '../../support/config/static-quorum.ts';

/* Single nodes with the same topics meet at one store. Each test builds on the ones before. */

const site = new RestoreSite();
const store = join(site.root, 'store');
const SETTINGS = [
  'remote.log.storage.system.enable=true',
  `remote.log.storage.url=${store}`,
  `backup.key=${BACKUP_KEY}`,
  'log.retention.check.interval.ms=100',
  'log.initial.task.delay.ms=100',
];

class Node {
  readonly name: string;
  address = '';
  server!: KafkaRaftServer;

  constructor(name: string) {
    this.name = name;
  }

  get file(): string {
    return `${this.name}.properties`;
  }

  get tier() {
    return this.server.services!.tier!;
  }

  async configure(): Promise<void> {
    this.address = await site.configure([this.file], this.name, SETTINGS);
    // A static quorum, so that a copy of the disk can run on other ports.
    useStaticQuorum(join(site.root, this.file));
  }

  async start(): Promise<void> {
    this.server = (await site.start(this.file))[0]!;
  }

  async run(line: string, exitCode = 0): Promise<string> {
    const result = await site.run(`odradek ${line} -b ${this.address}`);
    expect(result.exitCode, result.stdout + result.stderr).toBe(exitCode);
    return result.stdout + result.stderr;
  }

  async write(value: string): Promise<void> {
    const record = { key: null, value: Buffer.from(value), timestamp: Date.now() };
    await new RecordProducer(site.connect(this.address), 'payments').send([record]);
  }

  async read(): Promise<string[]> {
    return (await readCommitted(site.connect(this.address), 'payments')).map(({ value }) => String(value));
  }

  get localBytes(): number {
    const logs = filesIn(join(site.root, this.name, '1/payments-0')).filter(path => path.endsWith('.log'));
    return logs.reduce((sum, path) => sum + readFileSync(path).length, 0);
  }

  /** Resolves when all records are in the store only. */
  async untilRemote(): Promise<void> {
    const { replicaManager } = this.server.services!;
    const log = replicaManager.partition('payments', 0)!.log!;
    await until('all segments have left the disk', () => log.localLogStartOffset === log.logEndOffset, {
      timeout: 60_000,
    });
  }

  /** Follows the advice of `why tier`. */
  async takeOver(exitCode = 0): Promise<string> {
    const advice = /odradek (cluster take-over) server\.properties/.exec(await this.run('why tier'));
    return this.run(`${advice![1]} ${this.file}`, exitCode);
  }
}

const NAMES = ['original', 'copy', 'clone', 'older', 'staging', 'moved'];
const nodes = NAMES.map(name => new Node(name));
const [original, copy, clone, older, staging, moved] = nodes as [Node, Node, Node, Node, Node, Node];
const segments = (): string[] =>
  filesIn(store).filter(path => path.includes('/payments-') && !path.includes('/odradek/'));
/** Several rounds of the tier and of the backup. */
const someRounds = (): Promise<void> => new Promise(resolve => setTimeout(resolve, 600));
let firstBackup: string;

beforeAll(async () => {
  mkdirSync(store);
  for (const node of nodes) await node.configure();
  site.format(original.file);
  await original.start();
  const configs = new Map([
    ['remote.storage.enable', 'true'],
    ['local.retention.ms', '1'],
    ['retention.ms', '-1'],
  ]);
  await createTopics(site.connect(original.address), [{ name: 'payments', configs }]);
  await original.write('first');
  await original.untilRemote();
});

afterAll(() => site.close());

test('no change of the configuration ends the read-only state of a restored copy', async () => {
  await awaitBackup(store, [1]);
  firstBackup = JSON.parse(
    await copy
      .run(`cluster restore ${copy.file} --json`)
      .then(text => text.slice(0, text.lastIndexOf('}') + 1)),
  ).backup;
  await copy.start();
  const removal = `kafka-configs --alter --entity-type brokers --entity-default --delete-config ${RESTORED_FROM_KEY}`;
  const { exitCode, stderr } = await site.run(`odradek ${removal} --bootstrap-server ${copy.address}`);
  expect([exitCode, stderr]).toEqual([1, expect.stringContaining("Only 'odradek cluster take-over'")]);
  await expect(endReadOnlyState(site.connect(copy.address))).rejects.toThrow('odradek cluster take-over');
  expect(await copy.takeOver(1)).toContain('still writes to');
  expect(copy.tier.isReadOnly).toBe(true);
});

test('an original that returns after a take-over says so, keeps its segments, and deletes nothing', async () => {
  await original.server.stop();
  await copy.takeOver();
  await copy.write('of the copy');
  await copy.untilRemote();
  const before = segments();
  // The new owner writes the last restore point of the backup that it replaces.
  const ofOriginal = () =>
    filesIn(store).filter(path => path.includes(`/${firstBackup}/`) && !path.includes('/points/'));
  const backedUp = new Set(ofOriginal());
  await original.start();
  await expect
    .poll(() => original.run('why tier'))
    .toMatch(/fenced.*the cluster \S+ has taken the store over/);
  await original.write('of the original');
  await someRounds();
  expect(original.localBytes).toBeGreaterThan(0);
  expect(await original.takeOver(1)).toContain('another cluster with these topics still writes');
  await original.run('topic delete payments');
  await someRounds();
  await someRounds();
  await original.server.stop();
  expect(segments()).toEqual(before);
  expect(ofOriginal().filter(path => !backedUp.has(path))).toEqual([]);
  expect(await copy.read()).toEqual(['first', 'of the copy']);
});

test("a clone of a running node's disk is fenced, and can take the store over when that node has stopped", async () => {
  cpSync(join(site.root, copy.name), join(site.root, clone.name), {
    recursive: true,
    filter: path => !/\.(next|tmp|deleted)$|lock/.test(path),
  });
  await clone.start();
  await expect.poll(() => clone.run('why tier')).toContain('one of the two disks is a copy');
  expect(copy.tier.ownership.problem).toBeUndefined();
  await copy.server.stop();
  await clone.takeOver();
  await clone.write('of the clone');
  await clone.untilRemote();
  await copy.start();
  await expect.poll(() => copy.tier.ownership.problem).toContain('one of the two disks is a copy');
  await copy.server.stop();
});

test('a restore of the first backup with --take-over fences the later owner before it ends', async () => {
  await older.run(`cluster restore ${older.file} --from=${firstBackup} --take-over --force`);
  await expect(clone.tier.store.objects.remove(['anything'])).rejects.toThrow('has taken the store over');
  await older.start();
  await older.write('of the older one');
  await older.untilRemote();
  expect(await older.read()).toEqual(['first', 'of the older one']);
});

test('a snapshot that starts before its original deletes nothing, and the original takes the store back', async () => {
  await older.server.stop();
  cpSync(join(site.root, older.name), join(site.root, staging.name), { recursive: true });
  const stored = (): string[] => filesIn(store).filter(path => !path.includes('/odradek-check/'));
  const before = stored();
  await staging.start();
  await staging.run('topic delete payments');
  await awaitBackup(store, [1]);
  for (let round = 0; round < 5; round++) await someRounds();
  expect(await staging.run('why tier')).toContain('has started in a new place');
  expect(await staging.run(`cluster purge-topic payments ${staging.file} --execute`, 1)).toContain(
    'new place',
  );
  expect(staging.tier.backup.warnings).toEqual([]);
  await staging.server.stop();
  expect(stored()).toEqual(expect.arrayContaining(before));
  await older.start();
  await expect.poll(() => older.tier.ownership.problem).toContain('one of the two disks is a copy');
  await older.takeOver();
  expect(await older.read()).toEqual(['first', 'of the older one']);
});

test('a cluster that has moved deletes as soon as it takes the store over', async () => {
  await older.server.stop();
  cpSync(join(site.root, older.name), join(site.root, moved.name), { recursive: true });
  await moved.start();
  const remove = () => moved.tier.store.objects.remove(['anything']);
  await expect(remove()).rejects.toThrow('new place');
  await moved.takeOver();
  await remove();
  expect(await moved.run('why tier')).not.toContain('new place');
});
