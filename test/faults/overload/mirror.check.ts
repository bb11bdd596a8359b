import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { temporaryFolder } from '../../support/processes/broker-target.ts';
import { runTool } from '../../support/commands/tool-runner.ts';
import { TURN_MAX_MS } from '../../support/loop-probe/turn-bound.ts';
import { ApiBroker, apiNamed, errorsOf } from './every-api.ts';
import {
  largeRequest,
  NAME_COUNT,
  names,
  PARTITION_COUNT,
  TOPIC_COUNT,
} from '../../support/wire/large-requests.ts';
import { CASES, type Cluster } from './ten-times-cases.ts';

/*
 * Takes a mirror through its life, with ten times the usual topics, groups and ACLs, and holds the longest turn of the
 * broker that copies. The tests run in order. `FIGURES=1` prints what is measured.
 */

const PATIENCE = { timeout: 240_000, interval: 1_000 };
const WIDE_GROUPS = names('wide', 10);

let folder: ReturnType<typeof temporaryFolder>;
let source: ApiBroker;
let target: ApiBroker;
let cluster: Cluster;

async function askAbout(node: ApiBroker, name: string, values = {}) {
  const { request, maxVersion } = apiNamed(name);
  const answer = await node.ask(name, largeRequest(request, maxVersion, cluster.topics, values));
  expect(errorsOf(answer), name).toEqual([]);
  return answer;
}

beforeAll(async () => {
  folder = temporaryFolder('large-mirror');
  source = await ApiBroker.start('large-source');
  target = await ApiBroker.start('large-target', { 'odradek.mirror.directory': folder.path });
  writeFileSync(
    join(folder.path, 'large.properties'),
    `bootstrap.servers=${source.watch.broker.bootstrap}\n`,
  );
});

afterAll(async () => {
  await target?.dispose();
  await source?.dispose();
  folder?.remove();
});

async function mirror(command: string, ...options: string[]) {
  const words = ['mirror', command, 'large', ...options, '-b', target.watch.broker.bootstrap];
  const { exitCode, stdout, stderr } = await runTool(words);
  expect(exitCode, stdout.slice(0, 2_000) + stderr).toBe(0);
  return stdout;
}

async function described() {
  const { mirrors } = await target.askUntilServed('DescribeMirrors', { name: 'large' });
  return (mirrors as { checkpointMs: number; partitions: { endOffset: number }[] }[])[0]!;
}

async function awaitCheckpointAfter(timeMs: number): Promise<void> {
  await expect.poll(async () => (await described()).checkpointMs, PATIENCE).toBeGreaterThan(timeMs);
}

function bounded(label: string, load: () => Promise<unknown>): void {
  test(label, { timeout: 2 * PATIENCE.timeout }, async () => {
    expect((await target.measure(label, load)).longestTurnMs).toBeLessThan(TURN_MAX_MS);
  });
}

bounded('a check of the source', async () => {
  cluster = await source.prepareCluster(await source.createTopics(names('topic', TOPIC_COUNT)));
  for (const name of ['Produce', 'CreateAcls']) await askAbout(source, name, CASES[name]!.values!(cluster));
  for (const groupId of WIDE_GROUPS) await askAbout(source, 'OffsetCommit', { groupId, committedOffset: 1 });
  expect(await mirror('check', '--acls')).toContain(`${TOPIC_COUNT} topics to copy`);
});

bounded('the first copy', async () => {
  await mirror('create', '--acls');
  const copied = async () => (await described()).partitions.filter(({ endOffset }) => endOffset === 1).length;
  await expect.poll(copied, PATIENCE).toBe(TOPIC_COUNT * PARTITION_COUNT);
  await awaitCheckpointAfter(Date.now());
  expect((await target.askUntilServed('ListGroups', {}))['groups']).toHaveLength(
    NAME_COUNT + WIDE_GROUPS.length,
  );
});

bounded('the status', async () => {
  expect(await mirror('status')).not.toContain('problem');
});

bounded('a pause and its end', async () => {
  await mirror('pause');
  await mirror('resume');
  await awaitCheckpointAfter(Date.now());
});

bounded('a planned promotion', async () => {
  await mirror('promote');
  expect(await described()).toMatchObject({ state: 'promoted' });
  const { resources } = await askAbout(target, 'DescribeAcls', CASES['DescribeAcls']!.values!(cluster));
  expect((resources as { acls: unknown[] }[]).flatMap(({ acls }) => acls)).toHaveLength(NAME_COUNT);
});

bounded('the deletion of the mirror', () => mirror('delete'));
