import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { buildProgram } from '../../support/checkout/built-program.ts';
import { Sandbox } from '../../support/faults/sandbox.ts';
import { SEED } from '../../support/runner/seed.ts';
import { installMachineTools } from '../../support/volume/powered-machine.ts';
import type { Case, Outcome } from './run-cuts.ts';

/*
 * Cuts the power of nodes on real file systems under load, with no key about durability. After each cut and start:
 * - every acknowledged write, end of a transaction, offset commit and share acknowledgement holds;
 * - every record that a consumer has seen is still there, and all replicas have the same batches;
 * - no election has counted as unclean, nothing is set aside, and `odradek cluster status --check` exits with 0.
 *
 * SEED draws the load and the moments of the cuts, but the scheduler decides what a cut interrupts. `KEEP=1` keeps the
 * logs of the nodes and the images of their disks in the temporary directory.
 */

const WORK = [
  'small writes',
  'large writes',
  'committed transactions',
  'aborted transactions',
  'offset commits',
  'share acknowledgements',
  'reads',
  'compacted records',
  'moves between disks',
];
const LIMIT = { timeout: 420_000 };

let sandbox: Sandbox<Outcome>;

beforeAll(async () => {
  buildProgram();
  await installMachineTools();
  sandbox = await Sandbox.of('test/faults/power-cuts/run-cuts.ts');
});

afterAll(() => sandbox?.remove());

async function run(plan: Case): Promise<Outcome> {
  const outcome = await sandbox.run(JSON.stringify(plan));
  console.log(`seed ${SEED}: ${JSON.stringify(outcome.counts)}`);
  return outcome;
}

function expectNoHarm({ problems, counts }: Outcome, work: readonly string[]): void {
  expect(problems).toEqual([]);
  for (const kind of work) expect(counts[kind] ?? 0, kind).toBeGreaterThan(0);
}

describe.for(['ext4', 'xfs'] as const)('on %s', LIMIT, fileSystem => {
  test('a single node loses nothing in power cuts, and needs no operator', async () => {
    expectNoHarm(await run({ fileSystem, nodeCount: 1, cuts: ['all', 'all twice', 'all'] }), WORK);
  });

  test('three nodes lose nothing in power cuts of one and of all, and need no operator', async () => {
    const outcome = await run({ fileSystem, nodeCount: 3, cuts: ['all', 'one', 'all twice'] });
    expectNoHarm(outcome, [...WORK, 'reassignments']);
  });
});

test('with log.durability=page-cache, the same check finds lost records', LIMIT, async () => {
  const { problems } = await run({
    fileSystem: SEED % 2 === 0 ? 'ext4' : 'xfs',
    nodeCount: 3,
    cuts: ['all', 'all', 'all'],
    properties: { 'log.durability': 'page-cache' },
  });
  console.log(problems.map(problem => problem.slice(0, 160)).join('\n'));
  expect(problems).toContainEqual(expect.stringMatching(/written to \w+: lost records/));
  expect(problems).toContainEqual(expect.stringMatching(/seen in \w+: lost records/));
});
