import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import { type Cluster, createCluster } from '../../../../../src/cluster/create-cluster.ts';
import type { CommandResult } from '../../../../support/processes/run-command.ts';
import { runTool } from '../../../../support/commands/tool-runner.ts';

/* Commands that change metadata, on a cluster whose second broker hears of it late. */

let cluster: Cluster;

beforeAll(async () => {
  const properties = { 'broker.session.timeout.ms': '120000' };
  cluster = await createCluster({ brokers: 2, controllers: 1, topics: { old: 1, kept: 1 }, properties });
});

afterEach(() => cluster.heal());
afterAll(() => cluster?.close());

const at = (index: number, words: string): Promise<CommandResult> =>
  runTool([...words.split(' '), '-b', cluster.brokers[index]!.address]);

describe('a command that changes metadata', () => {
  test.each([
    ['topic create fresh', 'topic list', /fresh/],
    ['topic alter kept -p 3', 'topic list', /kept +3/],
    ['topic alter kept -c retention.ms=4711', 'topic describe kept', /retention\.ms=4711/],
    ['topic delete old', 'topic list', /^(?!.*old)/s],
    ['quota set --client shop producer_byte_rate=4711', 'quota list', /shop/],
  ])('%s: ends when a broker that lags shows the change', async (change, look, shown) => {
    expect((await at(1, look)).stdout).not.toMatch(shown);
    cluster.partition(cluster.brokers[1]!, cluster.controllers);
    const changed = at(0, change);
    // Without the wait the command would end here, while the broker is still cut off.
    const early = await Promise.race([changed, sleep(300)]);
    expect(early).toBeUndefined();
    cluster.heal();
    expect(await changed).toMatchObject({ exitCode: 0, stderr: '' });
    expect((await at(1, look)).stdout).toMatch(shown);
  });

  test('succeeds although a broker stays cut off from the controller', async () => {
    cluster.partition(cluster.brokers[1]!, cluster.controllers);
    expect(await at(0, 'topic create lonely')).toMatchObject({ exitCode: 0, stdout: 'Created lonely\n' });
    expect((await at(1, 'topic list')).stdout).not.toContain('lonely');
  });

  test('succeeds although a broker is dead and not fenced yet', async () => {
    await cluster.brokers[1]!.kill();
    expect(await at(0, 'topic create alone -r 1')).toMatchObject({ exitCode: 0, stdout: 'Created alone\n' });
  });
});
