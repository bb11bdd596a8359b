import { Faults } from '../faults.ts';
import type { ClusterLife } from './cluster-life.ts';
import { Ledger } from './ledger.ts';
import { type CommandResult, runTopicRestore } from './operator-command.ts';
import { ClusterReader } from './read-cluster.ts';
import { checkRestore, type Report } from './restore-checker.ts';
import type { RestoredCluster } from './restore-trial.ts';
import { SeedFailure } from '../stage.ts';
import type { BackupStage } from './backup-stage.ts';

const DISTURBED_RUNS = 5;

/**
 * Restores a topic of the cluster `of`, which has ended, twice into a running one: once in calm, and once while the
 * command and the nodes fail. The second copy must agree with the ledger, and with the first.
 */
export async function tryTopicRestore(
  stage: BackupStage,
  of: ClusterLife,
  into: RestoredCluster,
): Promise<void> {
  const { world } = into;
  const random = stage.random.fork('topic restore');
  const filled = into.reading.partitions.filter(({ records }) => records.length > 0);
  if (filled.length === 0) return;
  const { topic } = random.pick(filled);
  const brokers = world.bootstrap().map(({ host, port }) => `${host}:${port}`);
  const args = [
    '--json',
    '--skip-damaged',
    `--from=${into.report.backup}`,
    `--until=${into.report.newest}`,
    `--replicas=${brokers.length}`,
    `--bootstrap-server=${brokers}`,
  ];
  let runs = 0;
  const begin = (name: string) => {
    const { process, runtime } = world.addMachine(`${into.name}/operator-${runs++}`);
    const ended = runTopicRestore(stage.store.attach(process, runtime), world, topic, [
      ...args,
      `--as=${name}`,
    ]);
    return { process, ended };
  };
  const finish = async (name: string): Promise<CommandResult> => {
    const result = await stage.finish(
      begin(name).ended,
      () => `the restore as ${name} has not ended`,
      600_000,
    );
    // A disturbed run may have completed the topic.
    if (result.refusal === undefined || result.refusal.includes('the cluster has a topic')) return result;
    throw new SeedFailure([{ invariant: 'restore-refused', message: result.refusal }]);
  };
  const beganMs = stage.wallMs;
  const report: Report & { logs: { topicId: string }[] } = JSON.parse((await finish('calm')).output);
  const calmMs = stage.wallMs - beganMs;

  // Crashes beside the drawn faults could exceed what the cluster promises to survive.
  const faults = random.chance(0.4) ? new Faults(world) : undefined;
  world.phase = 'safety';
  faults?.start();
  for (let count = random.between(1, DISTURBED_RUNS); count > 0; count--) {
    const { process, ended } = begin('disturbed');
    ended.catch(error => process.isAlive && world.uncaught(process.name, error));
    await stage.pass(random.between(0, calmMs));
    if (faults === undefined && random.chance(0.5)) {
      const node = random.pick(world.nodes);
      world.kill(node);
      await stage.pass(random.scaled(10, 10_000));
      world.start(node);
    }
    process.kill();
    await stage.pass(random.scaled(1, 3_000));
  }
  faults?.heal();
  world.phase = 'liveness';
  await stage.untilWhole(world);
  if (/"resumedAt": ?[1-9]/.test((await finish('disturbed')).output))
    stage.sometimes('the restore of a topic was continued');

  const client = stage.client(world, `${into.name}/topic-reader`, ['calm', 'disturbed']);
  const reader = new ClusterReader(client, into.report.lost, into.report.doubtfulTransactions);
  const all = await stage.finish(reader.read([]), () => `a client cannot read ${[...reader.waits.keys()]}`);
  client.close();
  const { topicId } = report.logs[0]!;
  const copyOf = (name: string) =>
    all.partitions.filter(each => each.topic === name).map(each => ({ ...each, topic, topicId }));
  const ledger = new Ledger(of.name);
  for (const [id, each] of of.ledger.topics) if (id === topicId) ledger.topics.set(id, each);
  for (const write of of.ledger.writes) ledger.writes.push({ ...write, commit: undefined });
  const circumstances = {
    skewMs: stage.options.skewMs,
    untilMs: of.endedMs,
    isHarmed: false,
    completeMs: undefined,
  };
  const violations = checkRestore(
    ledger,
    report,
    { partitions: copyOf('disturbed'), commits: [] },
    circumstances,
  );
  // The cleaner may have got further in one copy.
  if (
    ledger.topics.get(topicId)?.isCompacted === false &&
    JSON.stringify(copyOf('calm')) !== JSON.stringify(copyOf('disturbed'))
  )
    violations.push({ invariant: 'restore-loss', message: `the two copies of ${topic} differ` });
  if (violations.length > 0) throw new SeedFailure(violations);
  stage.sometimes('a topic was restored into a running cluster');
}
