import { readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, onTestFinished, test } from 'vitest';
import { ALTER_REPLICA_LOG_DIRS } from '../../../src/common/protocol/messages/34-alter-replica-log-dirs.ts';
import { createTopic } from '../../support/clients/client-records.ts';
import { GROUP_PROPERTIES, LiveGroups } from '../../support/stored-data/live-groups.ts';
import { onSameDirectory } from '../../support/stored-data/same-directory.ts';
import type { BrokerProcess } from '../../support/processes/broker-process.ts';
import { temporaryFolder } from '../../support/processes/broker-target.ts';
import { deleteRecords } from '../../support/wire/delete-records.ts';
import { readTopic, writeTopic } from '../../support/clients/kcat-records.ts';
import { RegistryProcess } from '../../support/schemas/registry-process.ts';
import { builtRelease, RELEASES } from '../../support/checkout/released-odradek.ts';
import { filesIn } from '../../support/tier/restore-site.ts';
import { askRegistry, recordSchema } from '../../support/schemas/test-registry.ts';
import { runTool } from '../../support/commands/tool-runner.ts';
import { BRIEF_PATIENCE_MS, WireClient } from '../../support/wire/wire-client.ts';

/* This version acts on a release's files of self-healing, its delays and back-offs, and its registry's topic. */

/** The first test of a release also builds it. */
const TEST_MS = 600_000;
const HOUR_MS = 3_600_000;
const PROPERTIES = {
  ...GROUP_PROPERTIES,
  'log.cleaner.backoff.ms': '100',
  'log.retention.check.interval.ms': '100',
  'log.initial.task.delay.ms': '100',
  // Only a reader or scrub-checkpoint can reveal corruption.
  'healing.scrub.enable': 'false',
};
const COMPACT_AT_ONCE = { 'segment.ms': '100', 'delete.retention.ms': '0', 'min.cleanable.dirty.ratio': '0' };

async function odradek({ bootstrap }: BrokerProcess, line: string): Promise<string> {
  const { exitCode, stdout, stderr } = await runTool([...line.split(' '), '-b', bootstrap]);
  expect(exitCode, stderr).toBe(0);
  return stdout;
}

/** Each value is its own key. */
function write({ bootstrap }: BrokerProcess, topic: string, ...values: string[]): Promise<void> {
  return writeTopic(
    bootstrap,
    topic,
    values.map(value => ({ key: value, value })),
    { partition: 0 },
  );
}

async function valuesIn({ bootstrap }: BrokerProcess, topic: string): Promise<unknown[]> {
  return (await readTopic(bootstrap, topic)).map(({ value }) => value);
}

/** Flips `bits` in the first byte of `text`, in the one of `paths` that has it. */
function flip(paths: readonly string[], text: string, bits: number): void {
  const path = paths.find(each => readFileSync(each).includes(text))!;
  const bytes = readFileSync(path);
  bytes[bytes.indexOf(text)]! ^= bits;
  writeFileSync(path, bytes);
}

describe.each(RELEASES.filter(({ format }) => format === 4))(
  'release $commit',
  { timeout: TEST_MS },
  ({ commit }) => {
    test('leaves files of self-healing on which this version acts', async () => {
      const folder = temporaryFolder('released-files');
      onTestFinished(() => folder.remove());
      const logDirs = ['one', 'two'].map(name => join(folder.path, name));
      const properties = { ...PROPERTIES, 'log.dirs': logDirs.join() };
      const { released, current } = await onSameDirectory(commit, { dataDirectory: logDirs[0]!, properties });
      const files = (pattern: RegExp) => filesIn(folder.path).filter(path => pattern.test(path));
      const textOf = (pattern: RegExp) =>
        files(pattern)
          .map(path => readFileSync(path, 'latin1'))
          .join('');
      const { bootstrap, port } = released;

      await released.start();
      const groups = await LiveGroups.create(released);
      await createTopic(bootstrap, 'state', 1, { 'cleanup.policy': 'compact', ...COMPACT_AT_ONCE });
      for (const topic of ['spoilt', 'shortened']) await createTopic(bootstrap, topic, 1);
      for (const topic of ['state', 'spoilt', 'shortened'])
        for (const value of ['first', 'second', 'third']) await write(released, topic, value);
      await writeTopic(bootstrap, 'state', [{ key: 'third', value: null }]);
      // The next record must begin a new segment, since the cleaner leaves the last one alone.
      await sleep(2 * Number(COMPACT_AT_ONCE['segment.ms']));
      await write(released, 'state', 'last');
      await expect.poll(() => valuesIn(released, 'state')).toEqual(['first', 'second', 'last']);
      await deleteRecords(port, 'shortened', 0, 2);
      await released.stop();

      // The release loses the records of the share group, turns one bit back, and finds corruption without a copy.
      truncateSync(files(/\/t-0\/0+\.log$/)[0]!, 0);
      flip(files(/\/state-0\/\d+\.log$/), 'first', 0x01);
      flip(files(/\/spoilt-0\/\d+\.log$/), 'second', 0x03);
      await released.start();
      await write(released, 't', ...'abcdefghij');
      await expect.poll(() => valuesIn(released, 'state').catch(String)).toEqual(['first', 'second', 'last']);
      await expect(valuesIn(released, 'spoilt')).rejects.toThrow('Broker: Invalid message');
      await expect.poll(() => textOf(/scrub-checkpoint$/)).toContain('suspect spoilt-0');
      await released.stop();
      const [setAside] = files(/damaged-0-\w+\.bytes$/);
      const [corruptBytes, removals] = [readFileSync(setAside!), textOf(/state-0\/removal-checkpoint$/)];
      expect(removals).toMatch(/^0\n1\n4 /);
      expect(textOf(/loss-epoch-checkpoint$/)).toMatch(/^t 0 \d+$/m);
      expect(textOf(/log-start-offset-checkpoint$/)).toMatch(/^shortened 0 2$[^#]*^#crc32c /m);

      flip(files(/cleaner-offset-checkpoint$/), 'state', 0x01);
      await current.start();
      // Nobody has read the topic in this version.
      await expect.poll(() => odradek(current, 'why healing spoilt')).toMatch(/firstOffset\W+1\b/);
      expect(await valuesIn(current, 'shortened')).toEqual(['third']);
      expect(readFileSync(current.logFile, 'utf8').match(/[\w-]+: its checksum is wrong/g)).toEqual([
        'cleaner-offset-checkpoint: its checksum is wrong',
      ]);

      // Without the epoch of the loss, the group would skip the new records at the offsets that it had finished.
      await groups.reconnect();
      expect(await groups.acquire()).toEqual(Array.from({ length: 10 }, (_, offset) => `${offset} x1`));

      await expect.poll(() => valuesIn(current, 'state').catch(String)).toEqual(['first', 'second', 'last']);
      expect(readFileSync(setAside!)).toEqual(corruptBytes);

      // A move writes the removals that this version has read.
      const path = logDirs.find(each => each !== dirname(dirname(setAside!)))!;
      const client = await WireClient.open(port, { patienceMs: BRIEF_PATIENCE_MS });
      onTestFinished(() => client.close());
      const dirs = [{ path, topics: [{ name: 'state', partitions: [0] }] }];
      await client.send(ALTER_REPLICA_LOG_DIRS, 2, { dirs });
      await expect
        .poll(() => files(/state-0\/removal-checkpoint$/))
        .toEqual([join(path, 'state-0/removal-checkpoint')]);
      expect(textOf(/state-0\/removal-checkpoint$/)).toBe(removals);
    });

    test('leaves waiting records and ids of schemas with which this version goes on', async () => {
      const { released, current } = await onSameDirectory(commit, { properties: PROPERTIES });
      const registryOf = async ({ bootstrap, logFile }: BrokerProcess, root?: string) => {
        const registry = new RegistryProcess(`${logFile}.registry`, ['-b', bootstrap], root);
        onTestFinished(() => registry.dispose());
        await registry.start();
        await expect.poll(() => askRegistry(registry.url, 'GET', '/subjects')).toMatchObject({ status: 200 });
        return registry;
      };
      const register = async ({ url }: RegistryProcess, name: string): Promise<unknown> =>
        (await askRegistry(url, 'POST', `/subjects/${name}/versions`, { schema: recordSchema(name) })).json;

      await released.start();
      const groups = await LiveGroups.create(released);
      await odradek(
        released,
        `config set group share share.release.backoff.mode=fixed share.release.backoff.ms=${HOUR_MS}`,
      );
      await createTopic(released.bootstrap, 'later', 1, { 'delivery.delay.ms': `${HOUR_MS}` });
      await write(released, 'later', 'first', 'second');
      const earlier = await registryOf(released, await builtRelease(commit));
      expect([await register(earlier, 'kept'), await register(earlier, 'gone')]).toMatchObject([
        { id: 1 },
        { id: 2 },
      ]);
      for (const query of ['', '?permanent=true'])
        await askRegistry(earlier.url, 'DELETE', `/subjects/gone${query}`);
      await earlier.stop();
      // Only the id mark tells of id 2 then.
      const settings = Object.entries(COMPACT_AT_ONCE).map(entry => entry.join('='));
      await odradek(released, `config set topic _schemas ${settings.join(' ')}`);
      await expect.poll(async () => (await valuesIn(released, '_schemas')).join()).not.toContain('"id":2');
      await released.stop();

      await current.start();
      expect(await valuesIn(current, 'later')).toEqual([]);
      await odradek(current, 'config set topic later delivery.delay.ms=1');
      await expect.poll(() => valuesIn(current, 'later')).toEqual(['first', 'second']);

      await groups.reconnect();
      await write(current, 't', 'new');
      expect(await groups.acquire()).toEqual(['10 x1']);
      await odradek(current, 'config set group share share.release.backoff.mode=off');
      expect(await groups.acquire()).toEqual(['3 x2', '4 x2', '6 x2', '7 x2', '9 x2']);

      const registry = await registryOf(current);
      expect((await askRegistry(registry.url, 'GET', '/subjects/kept/versions/1')).json).toMatchObject({
        id: 1,
      });
      expect(await register(registry, 'next')).toMatchObject({ id: 3 });
    });
  },
);

test.each(RELEASES.filter(({ format }) => format >= 5))(
  'the manifest of release $commit shows this version that a segment is lost',
  { timeout: TEST_MS },
  async ({ commit }) => {
    const folder = temporaryFolder('released-manifest');
    onTestFinished(() => folder.remove());
    const dataDirectory = join(folder.path, 'data');
    const { released, current } = await onSameDirectory(commit, { dataDirectory, properties: PROPERTIES });
    await released.start();
    await createTopic(released.bootstrap, 'rolled', 1, { 'segment.ms': '100' });
    for (const value of ['first', 'second', 'third']) {
      await write(released, 'rolled', value);
      await sleep(200);
    }
    await released.stop();
    for (const path of filesIn(dataDirectory)) if (/rolled-0\/0+1\./.test(path)) rmSync(path);
    await current.start();
    expect(await odradek(current, 'why healing rolled')).toMatch(/firstOffset\W+1\b/);
    expect(await valuesIn(current, 'rolled')).toEqual(['first', 'third']);
  },
);
