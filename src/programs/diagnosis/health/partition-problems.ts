import { machineOf } from '../../../common/client/admin/broker-machines.ts';
import { type HostRisk, hostRisks } from '../../../common/client/admin/host-risks.ts';
import type { PartitionDescription } from '../../../common/client/admin/topics.ts';
import { keyOf } from '../../../common/client/cluster/topic-partition.ts';
import { counted } from '../counted.ts';
import { restOf, someOf } from '../some-of.ts';
import type { Suggest } from '../suggest.ts';
import { type Problem, type ProblemKind, problem } from './problem.ts';
import { given, type Survey } from './survey.ts';

/** The number of replicas in sync that writes with `acks=all` need; 1 if the topic's setting is unknown. */
export function minimumOf({ minimums }: Survey, { topic, replicas }: PartitionDescription): number {
  return Math.min(minimums.get(topic) ?? 1, replicas.length);
}

/** Empty if all brokers are on one host, where every partition has this risk. */
export function hostRisksOf({ brokers, partitions, minimums }: Survey): HostRisk[] {
  const hosts = new Set(brokers.map(machineOf));
  return hosts.size === 1 ? [] : hostRisks(brokers, given(partitions) ?? [], minimums);
}

/** Each partition counts only for the worst of its problems. */
export function* partitionProblems(survey: Survey, suggest: Suggest): Iterable<Problem> {
  const adding = new Map(survey.reassigning?.map(each => [keyOf(each), each.adding]));
  let rest = given(survey.partitions) ?? [];
  function* report(
    kind: ProblemKind,
    isAffected: (partition: PartitionDescription) => boolean,
    state: string,
    effect: string,
    next = (first: PartitionDescription): string =>
      `See which replicas are missing, and why: ${suggest('odradek why isr', [first.topic])}`,
  ): Iterable<Problem> {
    // Low numbers come first, so that the few names show many topics, and internal topics come last.
    const isInternal = ({ topic }: PartitionDescription): number => Number(topic.startsWith('__'));
    const affected = rest
      .filter(isAffected)
      .sort((a, b) => isInternal(a) - isInternal(b) || a.partition - b.partition);
    const [first] = affected;
    if (first === undefined) return;
    rest = rest.filter(each => !isAffected(each));
    const message = `${counted(affected.length, 'partition')} ${affected.length === 1 ? 'has' : 'have'} ${state}`;
    const names = affected.map(keyOf);
    yield {
      ...problem(kind, `${message}: ${someOf(names)}`, effect, next(first), restOf(names)),
      topic: first.topic,
    };
  }
  yield* report(
    'no-leader',
    ({ leader }) => leader < 0,
    'no leader',
    'Clients can neither write nor read there.',
  );
  yield* report(
    'below-min-isr',
    each => each.isr.length < minimumOf(survey, each),
    'fewer replicas in sync than min.insync.replicas',
    'Writes with acks=all are refused with NOT_ENOUGH_REPLICAS.',
  );
  yield* report(
    'under-replicated',
    each =>
      each.replicas.some(id => !each.isr.includes(id) && adding.get(keyOf(each))?.includes(id) !== true),
    'replicas that are not in sync',
    'Clients are served, but may not be if another broker stops.',
  );
  if (survey.brokers.length < 2) return;
  yield* report(
    'no-redundancy',
    each => each.isr.length <= minimumOf(survey, each),
    'no more in-sync replicas than min.insync.replicas',
    'Clients are served, but writes with acks=all fail whenever the broker of a replica stops.',
    ({ topic }) =>
      `Give the topics more replicas than their min.insync.replicas. To see both, run: ${suggest('odradek topic describe', [topic])}`,
  );
}
