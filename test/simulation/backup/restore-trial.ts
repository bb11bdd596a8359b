import type { ClusterNode } from '../sim-node.ts';
import type { World } from '../world.ts';
import { PASSING_TOPIC } from './backup-options.ts';
import { type ClusterLife, GROUPS } from './cluster-life.ts';
import { checkEpochs } from './epoch-checker.ts';
import type { Reading } from './ledger.ts';
import { type CommandResult, runClusterCommand } from './operator-command.ts';
import { ClusterReader } from './read-cluster.ts';
import { checkRestore, type Report } from './restore-checker.ts';
import { SeedFailure } from '../stage.ts';
import type { BackupStage } from './backup-stage.ts';

export interface RestoreOrder {
  /** The cluster whose backup is restored. */
  readonly of: ClusterLife;
  readonly untilMs?: number | undefined;
  /** For a point that `odradek cluster points` lists: the time of its oldest partition. */
  readonly listedTime?: string;
  readonly nodesMax: number;
  readonly takesOver?: boolean;
  /** Whether an object of the store was corrupted or removed. */
  readonly isHarmed: boolean;
  /** Whether the backup was replaced so long ago that its successor may have removed it. */
  readonly mayHaveAged?: boolean;
}

/** A restored cluster that runs, and has passed the checker. */
export interface RestoredCluster {
  readonly name: string;
  readonly world: World;
  readonly report: Report;
  readonly reading: Reading;
}

/** The refusals of a restore from a store that has no backup of the wanted cluster and time. */
const NO_BACKUP = /has no backup|goes back only to/;

/**
 * Restores a backup onto new machines as the manual says, starts the nodes, reads everything and compares it with the
 * ledger. Resolves with `undefined` if the command refuses for a good reason.
 */
export async function tryRestore(
  stage: BackupStage,
  order: RestoreOrder,
): Promise<RestoredCluster | undefined> {
  const { of, untilMs, isHarmed } = order;
  const name = String.fromCharCode('A'.charCodeAt(0) + stage.worlds.length);
  const world = stage.addCluster(name, order.nodesMax);
  world.phase = 'liveness';
  const report = await restoreNodes(stage, world, order);
  if (report === undefined) return undefined;
  const wrongEpochs = world.nodes.flatMap(node => [...checkEpochs(node)]);
  if (wrongEpochs.length > 0) throw new SeedFailure(wrongEpochs);
  world.identity.clusterId = report.clusterId;
  for (const node of world.nodes) world.start(node);
  await stage.untilWhole(world);
  const client = stage.client(world, `${name}/reader`);
  const reader = new ClusterReader(client, report.lost, report.doubtfulTransactions);
  const waits = (): string =>
    `a client cannot read ${[...reader.waits].map(wait => wait.join(' ')).join(', ')}`;
  const reading = await stage.finish(reader.read(GROUPS), waits, 30_000);
  client.close();
  const violations = checkRestore(of.ledger, report, reading, {
    skewMs: stage.options.skewMs,
    untilMs: Math.min(untilMs ?? Infinity, of.endedMs),
    isHarmed,
    listedTime: order.listedTime,
    completeMs: untilMs === undefined ? of.completeMs : undefined,
    roundsEndMs: stage.store.endOfRounds(report.backup, Date.parse(report.newest)),
  });
  if (violations.length > 0) throw new SeedFailure(violations);
  for (const state of statesOf(stage, order, world, report, reading)) stage.sometimes(state);
  return { name, world, report, reading };
}

async function restoreNodes(
  stage: BackupStage,
  world: World,
  order: RestoreOrder,
): Promise<Report | undefined> {
  const { of, untilMs, isHarmed } = order;
  const args = ['--json', `--from=${of.world.identity.clusterId}`];
  if (untilMs !== undefined) args.push(`--until=${new Date(untilMs).toISOString()}`);
  if (order.takesOver) args.push('--take-over');
  // Only this option makes a restore read the remote segments.
  if (isHarmed || stage.random.chance(0.2)) args.push('--verify');
  const reports: Report[] = [];
  for (const node of world.nodes) {
    if (stage.random.chance(0.1)) await interrupt(stage, world, node, args);
    let result = await restoreNode(stage, world, node, args);
    if (isHarmed && result.refusal?.includes('--skip-damaged')) {
      stage.sometimes('a restore stopped at a corrupt object');
      args.push('--skip-damaged');
      result = await restoreNode(stage, world, node, args);
    }
    const { output, refusal } = result;
    if (refusal === undefined) reports.push(JSON.parse(output) as Report);
    else if (
      isHarmed ||
      (NO_BACKUP.test(refusal) &&
        (untilMs !== undefined || of.completeMs === undefined || order.mayHaveAged === true))
    ) {
      stage.note(`the restore has refused: ${refusal}`);
      stage.sometimes('a restore refused');
      return undefined;
    } else throw new SeedFailure([{ invariant: 'restore-refused', message: refusal }]);
  }
  for (const [field, value] of Object.entries(reports[0]!))
    if (typeof value === 'string' || (field !== 'logs' && Array.isArray(value) && value.length > 0))
      stage.note(`report: ${field} ${JSON.stringify(value)}`);
  if (reports.some(({ clusterId }) => clusterId !== reports[0]!.clusterId))
    throw new SeedFailure([
      { invariant: 'restore-refused', message: 'the machines have got different cluster ids' },
    ]);
  // Each machine names only the corruption that it has met.
  return {
    ...reports[0]!,
    damaged: reports.flatMap(({ damaged }) => damaged),
    lost: reports.flatMap(({ lost }) => lost),
    doubtfulTransactions: reports.flatMap(({ doubtfulTransactions }) => doubtfulTransactions),
  };
}

function begin(
  stage: BackupStage,
  world: World,
  { id, process }: ClusterNode,
  args: readonly string[],
): Promise<CommandResult> {
  const own = [...args, `--node=${id}`];
  stage.note(`${process.name}: restore ${own.join(' ')}`);
  return runClusterCommand(stage.store.attach(process, process.start()), world, 'restore', own);
}

async function restoreNode(
  stage: BackupStage,
  world: World,
  node: ClusterNode,
  args: readonly string[],
): Promise<CommandResult> {
  const result = await stage.finish(
    begin(stage, world, node, args),
    () => 'the restore has not ended',
    600_000,
  );
  // The command promises that its files are durable.
  node.losePower();
  return result;
}

async function interrupt(
  stage: BackupStage,
  world: World,
  node: ClusterNode,
  args: readonly string[],
): Promise<void> {
  let hasEnded = false;
  const ended = (): void => {
    hasEnded = true;
  };
  begin(stage, world, node, args).then(ended, ended);
  await stage.pass(stage.random.scaled(1, 300), () => hasEnded);
  node.losePower();
  // A restore that was all but done refuses to run again: its directories have data.
  if (hasEnded || node.disk.paths().every(path => !path.includes('restore'))) node.disk.wipe();
  else stage.sometimes('a restore was interrupted');
}

function* statesOf(
  stage: BackupStage,
  order: RestoreOrder,
  world: World,
  report: Report,
  { partitions, commits }: Reading,
): Iterable<string> {
  const { of, untilMs } = order;
  const hasRecords = (topic: string): boolean =>
    partitions.some(each => each.topic === topic && each.records.length > 0);
  if (!partitions.some(({ records }) => records.length > 0)) return;
  yield `records were restored from a ${stage.options.store}`;
  if (untilMs !== undefined) yield 'an earlier state was restored';
  if (order.listedTime !== undefined) yield 'a listed point was restored';
  if (of.endedMs === Infinity) yield 'a copy was restored beside its original';
  if (of.name !== 'A') yield 'a restored cluster was restored';
  if (world.nodes.length > 1) yield 'several nodes were restored';
  if (report.remoteSegments > 0) yield 'a restored cluster read remote segments';
  if (commits.length > 0) yield 'an offset of a group was restored';
  if (report.undoesCommits)
    yield `a restore undid commits of version ${Math.min(...stage.options.transactions)}`;
  if (report.undoesCommits && hasRecords('table')) yield 'a restore undid commits beside a compacted topic';
  if (report.notCovered.length > 0) yield 'a report named a partition as not covered';
  if (report.stale.length > 0) yield 'a report named a stale partition';
  if (report.lost.some(({ lastOffset }) => lastOffset !== null)) yield 'a report named lost offsets';
  const passing = partitions.find(({ topic }) => topic === PASSING_TOPIC);
  if (hasRecords(PASSING_TOPIC) && (of.ledger.topics.get(passing!.topicId)?.deletedMs ?? Infinity) < Infinity)
    yield 'a deleted topic was restored';
  for (const { topic, topicId, records, endOffset } of partitions)
    if (topic === 'keyed' && of.ledger.topics.has(topicId) && records.length < endOffset)
      yield 'a compacted log was restored';
}
