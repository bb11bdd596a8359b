import { afterAll, beforeAll, expect, test } from 'vitest';
import { type Cluster, createCluster } from '../../../../src/cluster/create-cluster.ts';
import { silentLogger } from '../../../../src/common/base/logger.ts';
import { awaitPropagation } from '../../../../src/common/client/admin/metadata-propagation.ts';
import { ClusterClient } from '../../../../src/common/client/cluster/cluster-client.ts';
import { readPasswords, validatePlan } from '../../../../src/programs/apply/execution/check-plan.ts';
import { executePlan } from '../../../../src/programs/apply/execution/execute-plan.ts';
import { exportState } from '../../../../src/programs/apply/files/export-state.ts';
import { loadDesiredState } from '../../../../src/programs/apply/files/load-desired-state.ts';
import { makePlan } from '../../../../src/programs/apply/plan/make-plan.ts';
import { clusterAddress } from '../../../../src/programs/tools/frame/with-cluster.ts';
import { StateFolder } from '../../../support/commands/state-folder.ts';
import { toolContext } from '../../../support/commands/tool-runner.ts';

/** A real client that counts its round trips in a row. */
class CountingClient extends ClusterClient {
  /** The length of the longest chain of requests in which each was sent after the answer to the one before. */
  inARow = 0;

  override send: ClusterClient['send'] = async (...args) => {
    const position = this.inARow + 1;
    const answer = await super.send(...args);
    this.inARow = Math.max(this.inARow, position);
    return answer;
  };
}

/** `count` topics with four ACLs and a quota each, and a user for every 10. */
function stateOf(count: number, partitions: number, retentionMs: number) {
  const names = Array.from({ length: count }, (_, index) => `t${index}`);
  const allow = ['Read', 'Write', 'Describe', 'DescribeConfigs'];
  return {
    owns: { topics: ['t*'], users: ['t*'], acls: [{ topic: 't*' }], quotas: [{ user: 't*' }] },
    topics: names.map(name => ({ name, partitions, config: { 'retention.ms': retentionMs } })),
    users: names
      .filter((_, index) => index % 10 === 0)
      .map(name => ({ name, password: { env: 'PASSWORD' } })),
    acls: names.map(topic => ({ principal: 'User:a', topic, allow })),
    quotas: names.map(user => ({ user, limits: { producer_byte_rate: retentionMs } })),
  };
}

const folder = new StateFolder();
const context = { ...toolContext(), workingDirectory: folder.path, environment: { PASSWORD: 'secret' } };
let cluster: Cluster;
let client: CountingClient;

beforeAll(async () => {
  cluster = await createCluster({ brokers: 1, security: true });
  const properties = new Map(Object.entries(cluster.clientSettings().java));
  const args = { bootstrapServer: cluster.bootstrapServers, commandConfig: undefined, properties };
  const { bootstrap, security } = await clusterAddress(context, args);
  client = new CountingClient(context.runtime, silentLogger, bootstrap, security);
});

afterAll(async () => {
  client?.close();
  await cluster?.close();
  folder[Symbol.dispose]();
});

/** The round trips in a row of `work`. The wait for the brokers is not counted, because it polls. */
async function counting(work: () => Promise<unknown>): Promise<number> {
  client.inARow = 0;
  await work();
  const { inARow } = client;
  await awaitPropagation(client, 60_000);
  return inARow;
}

function apply(file: object, changes: number, { dryRun = false } = {}): Promise<number> {
  return counting(async () => {
    folder.write('state.json', file);
    const desired = loadDesiredState(context, ['state.json']);
    const { plan, state } = await makePlan(client, desired, { prune: true, setPasswords: [] });
    expect(plan.changes).toHaveLength(changes);
    expect(await validatePlan(client, plan, state)).toEqual([]);
    if (!dryRun)
      expect(await executePlan(client, plan, readPasswords(context, plan).passwords, () => {})).toEqual([]);
  });
}

test('50 topics with their users, ACLs and quotas take as many round trips in a row as one', async () => {
  const lifeOf = async (count: number) => ({
    create: await apply(stateOf(count, 1, 1e9), 6 * count + Math.ceil(count / 10)),
    change: await apply(stateOf(count, 2, 2e9), 3 * count),
    repeat: await apply(stateOf(count, 2, 2e9), 0),
    export: await counting(() => exportState(client)),
    prune: await apply(stateOf(0, 0, 0), 6 * count + Math.ceil(count / 10)),
  });
  const ofOne = await lifeOf(1);
  expect(ofOne).toEqual({ create: 10, change: 7, repeat: 3, export: 2, prune: 11 });
  expect(await lifeOf(50)).toEqual(ofOne);
});

test('1,000 topics with more partitions than one request may have are checked in as many round trips as one', async () => {
  const check = (count: number) => apply({ topics: stateOf(count, 12, 1e9).topics }, count, { dryRun: true });
  expect(await check(1_000)).toBe(await check(1));
});
