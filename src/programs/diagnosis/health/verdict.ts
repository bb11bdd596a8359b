import { UNKNOWN_MACHINES, unknownMachinesText } from '../../../common/client/admin/broker-machines.ts';
import {
  ConnectionError,
  type ConnectionFailure,
  failureOf,
} from '../../../common/client/connection/connection-error.ts';
import { Errors, errorName, KafkaError } from '../../../common/protocol/errors.ts';
import { counted } from '../counted.ts';
import { restOf, someOf } from '../some-of.ts';
import type { Suggest } from '../suggest.ts';
import { drainProblems } from './drain-problems.ts';
import { clockProblems } from './clock-problems.ts';
import { mirrorProblems } from './mirror-problems.ts';
import {
  brokerProblems,
  certificateProblems,
  electionProblems,
  expiredCertificates,
  isAbsent,
  quorumProblems,
  votersOf,
} from './node-problems.ts';
import { partitionProblems } from './partition-problems.ts';
import { notChecked, type Problem, problem, type Severity, worstFirst } from './problem.ts';
import { spreadProblems } from './spread-problems.ts';
import { diskProblems, healingProblems, tierProblems } from './storage-problems.ts';
import { given, isPassing, type Survey } from './survey.ts';
import { transactionProblems } from './transaction-problems.ts';
import { memoryProblems } from './memory-problems.ts';

/** The failures of an address at which nothing runs, as opposed to those of a client with wrong settings. */
const NOBODY_THERE: ReadonlySet<ConnectionFailure> = new Set(['refused', 'unreachable', 'silent']);

/** The one verdict on a cluster's health, which `cluster status`, `doctor` and the console show. Worst first. */
export function problemsOf(survey: Survey, suggest: Suggest): Problem[] {
  // An address that fails the first request may lead to another broker, whose answers would mislead.
  const answered = { ...survey, reports: survey.reports.filter(({ silence }) => silence === undefined) };
  return worstFirst([
    ...brokerProblems(survey, suggest),
    ...quorumProblems(answered, suggest),
    ...drainProblems(answered, suggest),
    ...certificateProblems(answered),
    ...clockProblems(answered),
    ...electionProblems(answered),
    ...partitionProblems(answered, suggest),
    ...spreadProblems(answered, suggest),
    ...diskProblems(answered, suggest),
    ...memoryProblems(answered, suggest),
    ...healingProblems(answered, suggest),
    ...tierProblems(answered, suggest),
    ...mirrorProblems(answered, suggest),
    ...transactionProblems(answered, suggest),
    ...gaps(answered, suggest),
  ]);
}

/** The verdict if no address can be used. `failures` has the error of each. `odradek doctor` passes no `doctorCommand`. */
export function problemsOfUnreached(failures: readonly KafkaError[], doctorCommand?: string): Problem[] {
  const reasons = (some: readonly KafkaError[]): string =>
    some
      .map(each => (each instanceof ConnectionError ? `${each.address} ${each.reason}` : each.message))
      .join('; ');
  const expired = failures.filter(each => failureOf(each) === 'certificate-expired');
  if (expired.length > 0) return [expiredCertificates(`Certificates have expired: ${reasons(expired)}`)];
  const next =
    doctorCommand === undefined
      ? 'Follow the advice for the check that has failed.'
      : `To find the step that fails, run: ${doctorCommand}`;
  if (!failures.every(each => NOBODY_THERE.has(failureOf(each))))
    return [notChecked(`The cluster was not checked: ${reasons(failures)}`, next)];
  return [
    problem(
      'unreachable',
      `No broker answers: ${reasons(failures)}`,
      'Clients with these addresses cannot connect. The state of other brokers is unknown.',
      `Start the nodes. A broker that has started serves nobody until most controllers run. ${next}`,
    ),
  ];
}

/** The worst severity. Unknown is worse than a warning here, because it may hide a critical problem. */
export function statusOf(problems: readonly Problem[]): Severity | 'ok' {
  const order = ['critical', 'unknown', 'warning'] as const;
  return order.find(severity => problems.some(each => each.severity === severity)) ?? 'ok';
}

/** The parts of the cluster that could not be asked. */
function* gaps(survey: Survey, suggest: Suggest): Iterable<Problem> {
  const { quorum, partitions, minimums, reports, transactions } = survey;
  const again = `Ask again: ${suggest('odradek cluster status', [])}`;
  const allow = (operation: string, options: Parameters<Suggest>[2]): string =>
    `Use an administrator's file, or have one run: ${suggest('odradek acl allow', ['User:NAME', operation], options)}`;
  const byReason = new Map<string, { parts: Set<string>; nodes: Set<number>; next: string }>();
  const note = (part: string, node: number | undefined, code: number): void => {
    const [reason, next] =
      code === Errors.CLUSTER_AUTHORIZATION_FAILED
        ? ['this login lacks a right on the cluster', allow('describe', { cluster: true })]
        : code === Errors.UNSUPPORTED_VERSION
          ? [
              'Apache Kafka does not report this',
              `Watch the metrics of these nodes. To see what each runs: ${suggest('odradek migrate status', [])}`,
            ]
          : [`the request has failed with ${errorName(code)}`, again];
    if (!byReason.has(reason)) byReason.set(reason, { parts: new Set(), nodes: new Set(), next });
    byReason.get(reason)!.parts.add(part);
    if (node !== undefined) byReason.get(reason)!.nodes.add(node);
  };
  if (quorum instanceof KafkaError && !isPassing(quorum)) note('the quorum', undefined, quorum.code);
  if (partitions instanceof KafkaError) note('the partitions', undefined, partitions.code);
  if (transactions instanceof KafkaError) note('hanging transactions', undefined, transactions.code);
  for (const { broker, directories, health, healing, tier, mirrors } of reports) {
    const parts = { disks: directories, certificates: health, corruption: healing, 'the backup': tier };
    for (const [part, answer] of Object.entries(parts))
      if (answer instanceof KafkaError) note(part, broker.id, answer.code);
    // A cluster has no mirror while one of its brokers does not know them.
    if (mirrors instanceof KafkaError && mirrors.code !== Errors.UNSUPPORTED_VERSION)
      note('mirrors', broker.id, mirrors.code);
  }
  for (const voter of votersOf(survey))
    if (voter.errorCode !== Errors.NONE && !isAbsent(voter))
      note('certificates', voter.nodeId, voter.errorCode);
  for (const [reason, { parts, nodes, next }] of byReason) {
    const where =
      nodes.size === 0 ? '' : ` (${nodes.size === 1 ? 'node' : 'nodes'} ${[...nodes].join(', ')})`;
    yield notChecked(`Not checked, because ${reason}: ${[...parts].join(', ')}${where}`, next);
  }

  const machines = unknownMachinesText(survey.brokers);
  if (machines !== undefined)
    yield notChecked(`Not checked: the spread over hosts. ${machines}`, UNKNOWN_MACHINES.next);
  const hidden = Math.max(0, ...reports.map(({ health }) => given(health)?.hiddenTopics ?? 0));
  if (hidden > 0) {
    const message = `Not checked, because this login may not describe them: ${counted(hidden, 'topic')}`;
    yield notChecked(message, allow('describe', { topic: '*' }));
  }
  const unread = [...new Set(given(partitions)?.map(({ topic }) => topic))].filter(
    each => !minimums.has(each),
  );
  if (unread.length > 0) {
    const message = `Not checked, because it could not be read: min.insync.replicas of ${someOf(unread)}`;
    yield notChecked(message, allow('describe-configs', { topic: '*' }), restOf(unread));
  }
}
