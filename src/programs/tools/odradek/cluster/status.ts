import { silentLogger } from '../../../../common/base/logger.ts';
import { bytesText } from '../../../../common/base/text/bytes-text.ts';
import { loadOf, sizedPartitions } from '../../../../common/client/admin/cluster-view.ts';
import { isSilent } from '../../../../common/client/admin/quorum-health.ts';
import type { PartitionDescription } from '../../../../common/client/admin/topics.ts';
import { ClusterClient } from '../../../../common/client/cluster/cluster-client.ts';
import { partitionKey } from '../../../../common/client/cluster/topic-partition.ts';
import { KafkaError } from '../../../../common/protocol/errors.ts';
import { isAbsent, missingVoters, votersOf } from '../../../diagnosis/health/node-problems.ts';
import { hasNewDisk } from '../../../diagnosis/health/observing-voters.ts';
import { hostRisksOf, minimumOf } from '../../../diagnosis/health/partition-problems.ts';
import { notChecked, type Problem } from '../../../diagnosis/health/problem.ts';
import { given, HELD_APIS, type Survey, surveyCluster } from '../../../diagnosis/health/survey.ts';
import { problemsOf, problemsOfUnreached, statusOf } from '../../../diagnosis/health/verdict.ts';
import { doctorCommandFor, suggestFor } from '../../../diagnosis/suggest.ts';
import { printJson, printLines, printTable } from '../../frame/output.ts';
import { printProblems } from '../../frame/print-problems.ts';
import { type ToolContext, ToolError } from '../../frame/tool-context.ts';
import { type AdminArguments, clusterAddress, toolErrorOf } from '../../frame/with-cluster.ts';
import { drainedNodesOf, drainTimesOf } from '../../../diagnosis/health/drain-problems.ts';

/** The most partitions that are listed one by one. */
const LISTED_MAX = 20;
/** The exit codes of `--check`, as in Nagios. */
const CHECK_CODES = { ok: 0, warning: 1, critical: 2, unknown: 3 } as const;

interface StatusArguments extends AdminArguments {
  readonly json: boolean;
  readonly check: boolean;
}

/**
 * `odradek cluster status`. Resolves to the exit code. Without `--check` that is 0 if a broker and the active controller
 * have answered, and scripts wait for a cluster by it.
 */
export async function printStatus(context: ToolContext, args: StatusArguments): Promise<number> {
  const { survey, problems, failure } = await examine(context, args);
  const status = statusOf(problems);
  if (args.json) printJson(context, { status, problems, ...(survey && factsOf(survey)) });
  else {
    printProblems(context, problems);
    if (survey !== undefined && !args.check) printFacts(context, survey);
  }
  if (args.check) return CHECK_CODES[status];
  if (failure !== undefined) throw toolErrorOf(failure);
  return 0;
}

async function examine(
  context: ToolContext,
  args: StatusArguments,
): Promise<{ survey?: Survey; problems: Problem[]; failure?: KafkaError | undefined }> {
  let client: ClusterClient | undefined;
  try {
    const { bootstrap, security } = await clusterAddress(context, args);
    client = new ClusterClient(context.runtime, silentLogger, bootstrap, security, {
      separateApis: HELD_APIS,
    });
    const survey = await surveyCluster(client);
    if ('failures' in survey) {
      const { failures } = survey;
      return { problems: problemsOfUnreached(failures, doctorCommandFor(args)), failure: failures[0] };
    }
    const failure = [survey.quorum, survey.partitions].find(each => each instanceof KafkaError);
    return { survey, problems: problemsOf(survey, suggestFor(args)), failure };
  } catch (error) {
    // The usual exit code of a failed command would read as a warning.
    if (!args.check || !(error instanceof ToolError)) throw error;
    const next = 'Correct the command or its file. For its options, run: odradek cluster status --help';
    return { problems: [notChecked(`The cluster was not checked: ${error.message}`, next)] };
  } finally {
    client?.close();
  }
}

function factsOf(survey: Survey) {
  const { clusterId, reports } = survey;
  const partitions = given(survey.partitions) ?? [];
  const sizes = new Map(
    reports.map(({ broker, directories }) => {
      const replicas = (given(directories) ?? []).flatMap(each => each.replicas.filter(one => !one.isFuture));
      return [
        broker.id,
        new Map(replicas.map(each => [partitionKey(each.topic, each.partition), Number(each.size)])),
      ];
    }),
  );
  const sized = sizedPartitions({ clusterId, brokers: survey.brokers, partitions, sizes });
  const brokers = survey.brokers.map(({ id, host, port, rack, fenced, machine = null }) => {
    const report = reports.find(({ broker }) => broker.id === id);
    return {
      id,
      address: `${host}:${port}`,
      host: machine,
      rack,
      state: fenced ? 'not running' : report?.silence === undefined ? 'running' : 'not answering',
      leaders: partitions.filter(({ leader }) => leader === id).length,
      ...loadOf(id, sized),
      version: report?.version ?? null,
    };
  });
  return {
    clusterId,
    brokers,
    controllers: controllersOf(survey),
    partitions: {
      total: partitions.length,
      offline: partitions.filter(({ leader }) => leader < 0),
      underReplicated: partitions.filter(({ isr, replicas }) => isr.length < replicas.length),
      reassigning: survey.reassigning ?? [],
    },
    hostRisks: hostRisksOf(survey),
    drainedNodes: drainedNodesOf(survey),
    drainTimes: drainTimesOf(survey),
  };
}

function controllersOf(survey: Survey): { id: number; role: string; state: string; lag: number | null }[] {
  const { quorum } = survey;
  const probed = votersOf(survey);
  const stateOf = (isMissing: boolean): string => (isMissing ? 'not answering' : 'running');
  if (quorum instanceof KafkaError)
    return probed.map(each => ({
      id: each.nodeId,
      role: 'unknown',
      state: stateOf(isAbsent(each)),
      lag: null,
    }));
  const missing = missingVoters(quorum, probed);
  return quorum.voters.map(voter => {
    const { id, lag, silentMs } = voter;
    if (hasNewDisk(quorum, voter)) return { id, role: 'observer', state: 'running on a new disk', lag: null };
    const state = isSilent(voter)
      ? `silent for ${Math.round(silentMs / 1000)} s`
      : stateOf(missing.includes(voter));
    return { id, role: id === quorum.leaderId ? 'leader' : 'follower', state, lag };
  });
}

function printFacts(context: ToolContext, survey: Survey): void {
  const { clusterId, brokers, controllers, partitions } = factsOf(survey);
  printLines(context, ['', `Cluster ${clusterId}`, '']);
  printTable(
    context,
    ['broker', 'address', 'rack', 'state', 'leaders', 'preferred', 'replicas', 'size', 'version'],
    brokers.map(({ id, address, rack, state, leaders, preferred, replicas, bytes, version }) => [
      ...[String(id), address, rack ?? '', state],
      ...[leaders, preferred, replicas, bytesText(bytes), version ?? ''],
    ]),
  );
  context.print('');
  printTable(
    context,
    ['controller', 'role', 'state', 'records behind'],
    controllers.map(({ id, role, state, lag }) => [String(id), role, state, lag ?? '']),
  );
  if (survey.partitions instanceof KafkaError) return;
  const { total, offline, underReplicated, reassigning } = partitions;
  const stale = survey.quorum instanceof KafkaError ? ' (as last known)' : '';
  printLines(context, [
    '',
    `${total} partitions: ${offline.length} without a leader, ${underReplicated.length} with ` +
      `replicas that are not in sync, ${reassigning.length} being moved${stale}`,
    ...partitionLines(survey, [...new Set([...offline, ...underReplicated])]).map(line => `  ${line}`),
  ]);
}

/** Lists offline partitions first, then those that refuse `acks=all`. Low numbers come first, to show many topics. */
function partitionLines(survey: Survey, partitions: readonly PartitionDescription[]): string[] {
  const isBelow = (each: PartitionDescription): boolean =>
    each.leader >= 0 && each.isr.length < minimumOf(survey, each);
  const rank = (each: PartitionDescription): number => (each.leader < 0 ? 2 : Number(isBelow(each)));
  const lines = partitions
    .toSorted((a, b) => rank(b) - rank(a) || a.partition - b.partition)
    .slice(0, LISTED_MAX)
    .map(each => lineOf(each) + (isBelow(each) ? ' (below min.insync.replicas)' : ''));
  const more = partitions.length - lines.length;
  return more > 0 ? [...lines, `and ${more} more: --json lists all`] : lines;
}

function lineOf({ topic, partition, leader, replicas, isr }: PartitionDescription): string {
  const leads = leader < 0 ? 'no leader' : `leader ${leader}`;
  const missing = replicas.filter(id => !isr.includes(id));
  return `${partitionKey(topic, partition)}: ${leads}${missing.length > 0 ? `, not in sync: ${missing.join(', ')}` : ''}`;
}
