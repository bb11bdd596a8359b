import { expect, onTestFinished, test } from 'vitest';
import { temporaryFolder } from '../../support/processes/broker-target.ts';
import { projectRoot } from '../../support/checkout/project.ts';
import { CountedCluster } from './counted-cluster.ts';
import { commit, coordinatorOf, createTopic, range } from './requests.ts';

/* The round trips in a row of a command do not grow with the number of topics and groups. */

const [FEW, MANY] = [10, 60];
/** More groups meet more shards, and may need further confirmations. One trip for each group would be 50 more. */
const MORE_TRIPS_MAX = 20;

const COMMANDS = [
  'odradek topic list',
  'odradek config show topic --all',
  'odradek group list',
  'odradek cluster status',
  'odradek cluster rebalance',
  'kafka-topics.sh --describe',
  'kafka-configs.sh --describe --entity-type topics',
  'kafka-configs.sh --describe --entity-type groups',
  'kafka-log-dirs.sh --describe',
  'kafka-get-offsets.sh',
  'kafka-consumer-groups.sh --describe --all-groups',
  'kafka-consumer-groups.sh --describe --all-groups --state',
  'kafka-consumer-groups.sh --reset-offsets --all-groups --all-topics --to-earliest --execute',
  'kafka-consumer-groups.sh --delete --all-groups',
];

test('a command takes hardly more round trips in a row for six times as many topics and groups', async () => {
  const folder = temporaryFolder('many-names');
  onTestFinished(folder.remove);
  const cluster = await CountedCluster.create(projectRoot, folder.path);
  onTestFinished(() => cluster.dispose());
  const { steps } = cluster;
  await steps.run(() => cluster.startAll());
  await steps.run(() => coordinatorOf(cluster, 'group', 'any'));
  const tripsWith = async (count: number, existing: number): Promise<number[]> => {
    await steps.run(async () => {
      for (const index of range(count).slice(existing)) await createTopic(cluster, `topic-${index}`, 1);
    });
    await steps.run(async () => {
      for (const index of range(count)) await commit(cluster, `group-${index}`, `topic-${index}`, 1);
    });
    const trips: number[] = [];
    for (const line of COMMANDS) trips.push((await steps.run(() => cluster.command(line))).roundTripsInARow);
    return trips;
  };
  const [few, many] = [await tripsWith(FEW, 0), await tripsWith(MANY, FEW)];
  const rows = COMMANDS.map((line, index) => ({ line, few: few[index]!, many: many[index]! }));
  console.table(rows);
  expect(rows.filter(row => !(row.few > 0 && row.many <= row.few + MORE_TRIPS_MAX))).toEqual([]);
}, 900_000);
