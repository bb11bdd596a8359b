import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { difference, readReplica } from '../../support/logs/replicas.ts';
import { temporaryFolder } from '../../support/processes/broker-target.ts';
import type { ClusterNode } from '../../support/processes/cluster-process.ts';
import { Clients } from './clients.ts';
import { Migration, SOON } from './migration.ts';
import { unusualErrors } from './restart-errors.ts';
import { ALL_SCENARIOS, groupKindsOf, QUICK_SCENARIOS } from './scenarios.ts';
import { Deployment } from './deployment.ts';

/*
 * The whole move and the way back, with the commands of docs/operators/MIGRATION.md, under load. QUICK=1 runs two scenarios.
 * ONLY_APACHE=1 takes the same steps but starts Apache Kafka again each time, and so proves the check itself.
 */

const SCENARIOS = process.env['QUICK'] === '1' ? QUICK_SCENARIOS : ALL_SCENARIOS;

describe.each(SCENARIOS)('$version $voters $controllers $signal $security', scenario => {
  let folder: ReturnType<typeof temporaryFolder>;
  let deployment: Deployment | undefined;
  let clients: Clients | undefined;
  let migration: Migration;

  beforeAll(async () => {
    folder = temporaryFolder('migration');
    deployment = await Deployment.create(folder.path, scenario);
    await deployment.cluster.start();
    clients = await Clients.start(deployment, groupKindsOf(scenario));
    migration = new Migration(scenario, deployment, clients);
  });

  afterAll(async () => {
    await clients?.dispose();
    await deployment?.cluster.dispose();
    folder.remove();
  });

  test('moves to Odradek and back, and keeps all state and all records', { timeout: 800_000 }, async () => {
    const { cluster } = migration.deployment;
    const { history } = migration.clients;
    await migration.begin();
    await Promise.all([
      migration.deployment.run('checkCluster'),
      ...cluster.nodes.map(node => migration.deployment.run('checkNode', [], node)),
    ]);
    await migration.expectStateUnchanged();

    await migration.moveAllTo('odradek');
    await migration.moveAllTo('apache-kafka');

    await migration.clients.tell('drain');
    await migration.auditUntil(() => history.unfinished(migration.groups));
    await expect.poll(() => differencesOfReplicas(cluster.brokers), SOON).toEqual([]);
    expect(unusualErrors(history)).toEqual([]);
  });
});

/** Compares the bytes of the load's partitions on all brokers. */
function differencesOfReplicas(brokers: readonly ClusterNode[]): string[] {
  const names = ['events', 'ledger', 'counts'].flatMap(topic => [0, 1, 2].map(index => `${topic}-${index}`));
  return names.flatMap(name => {
    const [first, ...others] = brokers.map(node => readReplica(node, name)!);
    return others.flatMap(other => difference(first!, other) ?? []).map(text => `${name}: ${text}`);
  });
}
