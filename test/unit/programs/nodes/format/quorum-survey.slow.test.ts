import { expect, onTestFinished, test } from 'vitest';
import { silentLogger } from '../../../../../src/common/base/logger.ts';
import { NodeRuntime } from '../../../../../src/common/runtime/node/node-runtime.ts';
import { announceEmptyVoter } from '../../../../../src/programs/nodes/format/empty-voter.ts';
import { surveyQuorum, type Verdict } from '../../../../../src/programs/nodes/format/quorum-survey.ts';
import { TestCluster, type TestNode } from '../../../../support/in-process/test-cluster.ts';
import { until } from '../../../../support/runner/until.ts';

async function threeControllers(): Promise<TestCluster> {
  const cluster = await TestCluster.create({ roles: ['controller', 'controller', 'controller'] });
  onTestFinished(() => cluster.close());
  return cluster;
}

/** The survey that a node would make if its volume were empty. */
function survey({ config }: TestNode, isOnce = false): Promise<Verdict> {
  const others = config.quorumVoters.filter(({ nodeId }) => nodeId !== config.nodeId);
  return surveyQuorum(new NodeRuntime(), silentLogger, config, others, isOnce ? { limitMs: 0 } : {});
}

test('empty voters begin a quorum only when all of them answer', async () => {
  const { nodes } = await threeControllers();
  const run = async (node: TestNode): Promise<string> => {
    const verdict = await survey(node);
    await node.server.start();
    return verdict.kind;
  };
  const first = run(nodes[0]!);
  expect((await survey(nodes[1]!, true)).kind).toBe('undecided');
  const kinds = await Promise.all([first, run(nodes[1]!), run(nodes[2]!)]);
  expect(kinds.sort().join()).toMatch(/^new-quorum,new-quorum,(new-quorum|newcomer)$/);
});

test('a quorum knows a voter from its first start on, also after a restart of the others', async () => {
  const cluster = await threeControllers();
  const [a, b, c] = [cluster.node(1), cluster.node(2), cluster.node(3)];
  await Promise.all([a.server.start(), b.server.start()]);
  expect((await survey(c)).kind).toBe('newcomer');
  await c.server.start();
  await until('the registration', () =>
    [a, b].every(each => each.server.metadata()!.cluster.controllers.has(3)),
  );
  await Promise.all([a, b, c].map(each => each.server.stop()));
  const asking = survey(c);
  await Promise.all([a.restart(), b.restart()]);
  expect((await asking).kind).toBe('known');
});

test('a voter with a history and without a leader keeps two empty ones from beginning anew', async () => {
  const cluster = await threeControllers();
  const [a, b, c] = [cluster.node(1), cluster.node(2), cluster.node(3)];
  await Promise.all([a.server.start(), b.server.start()]);
  await b.server.stop();
  await until('the loss of the leader', () => cluster.activeController === undefined);
  const empty = await announceEmptyVoter(new NodeRuntime(), b.config.controllerListeners[0]!);
  onTestFinished(() => empty.close());
  expect((await survey(c, true)).kind).toBe('undecided');
});

test('a voter is not alone if it finds itself at the first address of a name for all controllers', async () => {
  const { config } = (await threeControllers()).node(1);
  const runtime = new NodeRuntime();
  runtime.network.lookUp = async () => ['127.0.0.1', '127.0.0.2'];
  const name = { host: 'localhost', port: config.controllerListeners[0]!.port };
  const { kind, peers } = await surveyQuorum(runtime, silentLogger, config, [name], { limitMs: 0 });
  expect([kind, ...peers.map(each => each.kind)]).toEqual(['undecided', 'self', 'silent']);
});
