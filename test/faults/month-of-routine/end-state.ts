import { listReassignments, reassign } from '../../../src/common/client/admin/reassignments.ts';
import { ElectionType, electLeaders } from '../../../src/common/client/admin/elections.ts';
import { listPartitions } from '../../../src/common/client/admin/topics.ts';
import { manifestsIn } from '../../support/tier/restore-site.ts';
import { lastSeen } from '../../support/runner/until.ts';
import type { Prometheus } from '../../support/metrics/prometheus.ts';
import { type Applications, COMPACT } from './applications.ts';
import { configureTopic, nameOf } from './chores.ts';
import { deletedBytes, unusedPaths } from '../../support/logs/leftovers.ts';
import type { Fleet } from './fleet.ts';

/** Several times the longest of the shortened periods. */
const SETTLE_MS = 60_000;
/** The expression of this alert stays true for two minutes after the last day has paused a process. */
const STALL_ALERT = 'KafkaEventLoopBlocked';
const STALL_WINDOW_MS = 120_000;

/** Lets the cluster come to rest without an operator. Yields everything that is wrong then. */
export async function* judgeEndState(
  fleet: Fleet,
  applications: Applications,
  prometheus: Prometheus,
): AsyncGenerator<string[]> {
  const calmMs = performance.now() + STALL_WINDOW_MS;
  await configureTopic(fleet, applications.changing.name, COMPACT);
  await fleet.admin('the end of all reassignments', async client => {
    const moves = await listReassignments(client);
    if (moves.length > 0) throw new Error(JSON.stringify(moves));
  });
  await fleet.untilAll('all replicas in sync', ({ replicas, isr }) => isr.length === replicas.length);
  if (applications.source !== undefined) {
    yield await lasting(async () =>
      (await holdingAlerts(fleet, prometheus)).filter(each => each.includes('Mirror')),
    );
    yield await applications.source.promote();
  }
  yield await applications.finishStreams();

  // Only further records roll the segments with the last tombstones.
  yield await lasting(() => deletedBytes(fleet.listDisks(), applications.deleted));
  await applications.stopKeyedWrites();
  const stoppedMs = Date.now();
  yield await problemsOfEachReplica(fleet, applications);
  yield await lasting(async () => {
    const placement = new Map((await fleet.partitions()).map(each => [nameOf(each), each.replicas]));
    return [
      ...unusedPaths(fleet.listDisks(), placement),
      ...lateBackups(fleet, stoppedMs),
      ...(await holdingAlerts(fleet, prometheus)).filter(each => !each.includes(STALL_ALERT)),
    ];
  });
  yield await lasting(
    async () => (await holdingAlerts(fleet, prometheus)).filter(each => each.includes(STALL_ALERT)),
    calmMs,
  );
  const fired = await prometheus.series('max_over_time(ALERTS{alertstate="firing"}[1h])', Date.now());
  yield fired.map(labels => `an alert has fired: ${JSON.stringify(labels)}`);
}

/** Returns no problems as soon as `look` finds none, and otherwise its last ones. */
async function lasting(
  look: () => string[] | Promise<string[]>,
  fromMs = performance.now(),
): Promise<string[]> {
  const timeout = fromMs + SETTLE_MS - performance.now();
  return lastSeen(look, { timeout, interval: 1_500, holds: problems => problems.length === 0 });
}

/** Lets each replica of each partition lead once, while the clients read everything. */
async function problemsOfEachReplica(fleet: Fleet, applications: Applications): Promise<string[]> {
  const partitions = await fleet.partitions();
  const problems: string[] = [];
  for (let turn = 0; turn < Math.max(...partitions.map(({ replicas }) => replicas.length)); turn++) {
    const targets = partitions.map(({ topic, partition, replicas }) => ({
      topic,
      partition,
      replicas: replicas.map((_, index) => replicas[(index + turn) % replicas.length]!),
    }));
    const leaders = new Map(targets.map(each => [nameOf(each), each.replicas[0]]));
    await fleet.admin('the next leaders', async client => {
      await reassign(client, targets);
      await electLeaders(client, ElectionType.PREFERRED, undefined);
      const wrong = (await listPartitions(client)).filter(each => each.leader !== leaders.get(nameOf(each)));
      if (wrong.length > 0) throw new Error(JSON.stringify(wrong));
    });
    await fleet.untilAll('the next leaders', each => each.leader === leaders.get(nameOf(each)));
    for (const problem of await applications.problems())
      problems.push(`with replica ${turn} as the leader, ${problem}`);
  }
  return problems;
}

function lateBackups(fleet: Fleet, sinceMs: number): string[] {
  const manifests = manifestsIn(fleet.store).filter(({ capturedMs }) => capturedMs > sinceMs);
  const late = [...fleet.members].filter(id => !manifests.some(({ brokerId }) => brokerId === id));
  return late.map(id => `broker ${id} has made no backup since the last write`);
}

/** The shipped alerts whose expression is true now, however long their `for` is. */
async function holdingAlerts(fleet: Fleet, prometheus: Prometheus): Promise<string[]> {
  const nowMs = Date.now();
  const problems: string[] = [];
  // Without metrics most expressions are false.
  const scraped = await prometheus.series('up == 1', nowMs);
  if (scraped.length !== fleet.members.size) problems.push(`Prometheus scrapes ${JSON.stringify(scraped)}`);
  for (const [name, expression] of prometheus.alerts) {
    for (const labels of await prometheus.series(expression, nowMs))
      problems.push(`the alert ${name} holds: ${JSON.stringify(labels)}`);
  }
  return problems;
}
