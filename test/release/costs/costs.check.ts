import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { temporaryFolder } from '../../support/processes/broker-target.ts';
import { projectRoot, toolsDirectory } from '../../support/checkout/project.ts';
import { LAST_RELEASE, releaseWithCodecs } from '../../support/checkout/released-odradek.ts';
import { runCommand } from '../../support/processes/run-command.ts';
import { ACCEPTED_GROWTH } from './accepted-growth.ts';
import { CountedCluster } from './counted-cluster.ts';
import { type Bill, problemsOf, tableOf } from './growth.ts';
import type { Costs } from './lock-step.ts';
import { OPERATIONS } from './operations.ts';

/*
 * Counts the costs of everyday operations with the working tree and with the last release. COSTS_OF and COSTS_AGAINST
 * name commits in their place; then no growth is accepted. docs/contributors/SPEED.md explains the counts.
 */

const TEST_MS = 900_000;
const { COSTS_OF, COSTS_AGAINST } = process.env;

/** Both builds have their addon, because it changes how records are read. */
async function buildOf(revision: string): Promise<string> {
  // The builds are kept by name, and a name such as HEAD moves on.
  const { stdout } = await runCommand('git', ['rev-parse', '--short=8', revision], { cwd: projectRoot });
  return releaseWithCodecs(stdout.trim(), join(toolsDirectory, 'released-with-codecs'));
}

async function billOf(root: string): Promise<Bill> {
  const folder = temporaryFolder('costs');
  onTestFinished(folder.remove);
  const cluster = await CountedCluster.create(root, folder.path);
  onTestFinished(() => cluster.dispose());
  const run = (name: string, work: (cluster: CountedCluster) => Promise<unknown>) =>
    cluster.steps
      .run(() => work(cluster))
      .catch(cause => {
        throw new Error(`"${name}" has failed with the build in ${root}\n${cluster.logTails()}`, { cause });
      });

  await run('start the cluster', () => cluster.startAll());
  const bill = new Map<string, Costs>();
  for (const [name, operation] of Object.entries(OPERATIONS)) {
    if (operation.prepare !== undefined) await run(name, operation.prepare);
    const costs = await run(name, operation.run);
    for (const [count, least] of Object.entries(operation.atLeast)) {
      const unseen = `${name}: the check does not see all ${count} of the build in ${root}`;
      expect.soft(costs[count as keyof Costs], unseen).toBeGreaterThanOrEqual(least);
    }
    bill.set(name, costs);
  }
  return bill;
}

test('each accepted growth is one since the last release', () => {
  expect(ACCEPTED_GROWTH.filter(({ since }) => since !== LAST_RELEASE)).toEqual([]);
});

test(
  'no cost of an everyday operation has grown by more than half without a reason',
  async () => {
    const against = await buildOf(COSTS_AGAINST ?? LAST_RELEASE);
    const judged = COSTS_OF === undefined ? projectRoot : await buildOf(COSTS_OF);
    const [before, after] = await Promise.all([billOf(against), billOf(judged)]);
    console.log(tableOf(before, after));
    const accepted = (COSTS_OF ?? COSTS_AGAINST) === undefined ? ACCEPTED_GROWTH : [];
    const advice = 'Lower these costs, or give the reason in test/release/costs/accepted-growth.ts';
    expect(problemsOf(before, after, accepted), advice).toEqual([]);
  },
  TEST_MS,
);
