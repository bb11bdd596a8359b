import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import {
  type ClusterOptions,
  createCluster,
  type Rights,
} from '../../../../../../src/cluster/create-cluster.ts';
import type { ErasureReport } from '../../../../../../src/programs/erasure/erasure-report.ts';
import { runTool } from '../../../../../support/commands/tool-runner.ts';
import { temporaryFolder } from '../../../../../support/processes/broker-target.ts';

const MARKED = { configs: { 'errors.deadletterqueue.group.enable': true } };

async function open(options: ClusterOptions) {
  const folder = temporaryFolder('erase-letters');
  onTestFinished(folder.remove);
  const cluster = await createCluster({ brokers: 1, ...options });
  onTestFinished(() => cluster.close());
  const run = (line: string, user?: string) => {
    const file = join(folder.path, 'client.properties');
    const settings = Object.entries(cluster.clientSettings(user).java);
    writeFileSync(file, settings.map(entry => entry.join('=')).join('\n'));
    return runTool([...line.split(' '), '-b', cluster.bootstrapServers, '--command-config', file]);
  };
  const must = async (line: string) => expect(await run(line)).toMatchObject({ exitCode: 0 });
  const erase = async (user?: string, key = 'c7') => {
    const { exitCode, stdout, stderr } = await run(`topic erase jobs --key ${key} --json`, user);
    expect(stdout, stderr).not.toBe('');
    return { exitCode, ...(JSON.parse(stdout) as ErasureReport) };
  };
  return { must, erase };
}

test('it names the topics that a login cannot search for dead letters, and confirms nothing', async () => {
  const own: Rights = { topic: 'jobs', operation: ['Read', 'Delete', 'DescribeConfigs'] };
  const cluster: Rights = { cluster: true, operation: 'Describe' };
  const seeing: Rights = { topic: '*', operation: ['Describe', 'DescribeConfigs'] };
  const users = {
    blind: { allow: [own, cluster] },
    outside: { allow: [own] },
    listing: { allow: [own, cluster, { topic: '*', operation: 'Describe' }] },
    seeing: { allow: [own, cluster, seeing] },
    reading: { allow: [own, cluster, seeing, { topic: 'failed', operation: 'Read' }] },
    enough: { allow: [own, cluster, seeing, { topic: 'failed', operation: ['Read', 'Delete'] }] },
  } as const;
  const { erase } = await open({ topics: { jobs: 1, failed: MARKED, plain: 1 }, security: { users } });
  for (const [user, place, reason] of [
    ['blind', 'dead letters in other topics', 'this login may not describe 2 topics'],
    ['outside', 'dead letters in other topics', 'does not say whether it hides topics'],
    ['listing', 'dead letters in other topics', 'the settings of failed, plain cannot be read'],
    ['seeing', 'the dead letters in failed', /authoriz/i],
    ['reading', 'the dead letters in failed (broker 1)', 'need Delete on the topic'],
  ] as const) {
    const { exitCode, gone, unchecked } = await erase(user);
    expect(unchecked, user).toContainEqual({ place, reason: expect.stringMatching(reason) });
    expect([exitCode, gone], user).toEqual([2, ['what consumers can read', 'broker 1']]);
  }
  expect(await erase('enough')).toMatchObject({
    exitCode: 0,
    gone: ['what consumers can read', 'broker 1', 'the dead letters in failed'],
  });
});

test('it finds letters in topics without the setting, and letters of letters, but not those of other topics', async () => {
  const topics = { jobs: 1, 'dlq.former': 1, 'dead.share-groups': 1, again: MARKED, foreign: MARKED };
  const { must, erase } = await open({ topics });
  const origins = {
    'dlq.former': 'jobs',
    'dead.share-groups': 'jobs',
    again: 'dlq.former',
    foreign: 'other',
  };
  for (const [topic, origin] of Object.entries(origins))
    await must(`produce ${topic} -H __dlq.errors.topic=${origin} -K : c7:secret`);
  const { exitCode, remains, gone } = await erase();
  expect(exitCode).toBe(2);
  expect(new Set(remains.map(({ place }) => place))).toEqual(
    new Set(
      ['again', 'dead.share-groups', 'dlq.former'].flatMap(topic =>
        ['', ' (broker 1)'].map(where => `the dead letters in ${topic}${where}`),
      ),
    ),
  );
  expect(gone).toContain('the dead letters in foreign');
});

test('it tells the waiting letters of a retry topic apart by their keys', async () => {
  const retry = { configs: { ...MARKED.configs, 'delivery.delay.ms': 3_600_000 } };
  const { must, erase } = await open({ topics: { jobs: 1, retry } });
  await must('produce retry -H __dlq.errors.topic=jobs -K : c7:secret');
  expect(await erase(undefined, 'c8')).toMatchObject({ exitCode: 0 });
  expect(await erase()).toMatchObject({
    exitCode: 2,
    remains: [{ place: 'the dead letters in retry (broker 1)' }],
  });
});

test('it does not call a number gone if only dead letters show that the keys are binary', async () => {
  const { must, erase } = await open({ topics: { jobs: 1, failed: MARKED } });
  const letter = (origin: string) =>
    `-H __dlq.errors.topic=${origin} {"key":{"base64":"AAAAAAAAEJI="},"value":"secret"}`;
  await must(`produce failed --json ${letter('other')}`);
  expect(await erase(undefined, '4242')).toMatchObject({ exitCode: 0 });
  await must(`produce failed --json ${letter('jobs')}`);
  expect(await erase(undefined, '4242')).toMatchObject({
    exitCode: 2,
    unchecked: [{ place: 'other stored forms of the key' }],
  });
});
