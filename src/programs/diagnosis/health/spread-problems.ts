import { machineOf } from '../../../common/client/admin/broker-machines.ts';
import { placesThatAreNeeded } from '../../../common/client/admin/host-risks.ts';
import type { BrokerDescription } from '../../../common/client/cluster/cluster-nodes.ts';
import { partitionKey } from '../../../common/client/cluster/topic-partition.ts';
import { Errors } from '../../../common/protocol/errors.ts';
import { counted } from '../counted.ts';
import { restOf, someOf } from '../some-of.ts';
import type { Suggest } from '../suggest.ts';
import { drainedNodesOf } from './drain-problems.ts';
import { minimumOf } from './partition-problems.ts';
import { type Problem, problem } from './problem.ts';
import { given, type Survey } from './survey.ts';
import { evenSpread, sitesOf } from '../../../common/client/reassignment/placement-rule.ts';

/** The things that fail as a whole, the larger one first. Brokers without a rack form one zone, as for new topics. */
const DOMAINS = [
  { noun: 'zone', placeOf: ({ rack }: BrokerDescription): string => rack ?? '(no rack)' },
  { noun: 'host', placeOf: machineOf },
] as const;

/**
 * Topics that cannot lose a zone or a host, although the most even spread of their replicas could. A loss is too much
 * if it leaves fewer replicas than `min.insync.replicas`. Where no spread avoids that, it is too much if none is left.
 */
export function* spreadProblems(survey: Survey, suggest: Suggest): Iterable<Problem> {
  const risks = [...risksOf(survey)].sort((a, b) => isInternal(a.topic) - isInternal(b.topic));
  for (const [noun, all] of Map.groupBy(risks, ({ noun }) => noun)) {
    const topics = [...new Set(all.map(({ topic }) => topic))];
    const places = [...new Set(all.flatMap(({ places }) => places))].sort();
    const where = places.length === 1 ? `${noun} ${places[0]}` : `one of the ${noun}s ${someOf(places)}`;
    const message =
      `${counted(all.length, 'partition')} of ${counted(topics.length, 'topic')} cannot lose ${where}, ` +
      `although the cluster allows a better spread: ${someOf(topics)}`;
    const effect = `Clients are served, but writes with acks=all fail whenever that ${noun} stops.`;
    const next = `Spread the replicas. To see the plan, which --execute carries out, run: ${suggest('odradek cluster rebalance', [])}`;
    yield { ...problem('no-redundancy', message, effect, next, restOf(topics)), topic: topics[0]! };
  }
}

function isInternal(topic: string): number {
  return Number(topic.startsWith('__'));
}

/** A moving partition is judged by its target. One that cannot lose a zone is not named for a host too. */
function* risksOf(survey: Survey): Iterable<{ topic: string; noun: string; places: string[] }> {
  const brokers = new Map(survey.brokers.map(each => [each.id, each]));
  const removing = new Map(
    survey.reassigning?.map(each => [partitionKey(each.topic, each.partition), each.removing]),
  );
  const receivers = new Set(receiversOf(survey));
  const cordoned = cordonedOf(survey);
  const spreads = new Map<string, BrokerDescription[]>();
  /** A broker that is down or full can still keep the one that it has. */
  const bestFor = (holders: readonly BrokerDescription[]): BrokerDescription[] => {
    const keepers = holders.filter(each => !receivers.has(each));
    const key = `${holders.length} ${keepers.map(({ id }) => id)}`;
    if (!spreads.has(key)) {
      const sites = sitesOf([...receivers, ...keepers].map(each => ({ ...each, host: machineOf(each) })));
      spreads.set(
        key,
        evenSpread(sites, holders.length).map(({ broker }) => broker),
      );
    }
    return spreads.get(key)!;
  };
  for (const each of given(survey.partitions) ?? []) {
    const { topic, partition } = each;
    const leaving = removing.get(partitionKey(topic, partition)) ?? [];
    const replicas = each.replicas.filter(id => !leaving.includes(id));
    const holders = replicas.flatMap(id => brokers.get(id) ?? []);
    // A controller refuses every reassignment that names a broker that is cordoned or not registered.
    if (holders.length < replicas.length || replicas.some(id => cordoned.has(id))) continue;
    const minimums = [minimumOf(survey, { ...each, replicas }), 1];
    const [risk] = DOMAINS.flatMap(({ noun, placeOf }) =>
      minimums.flatMap(minimum => {
        const needs = (some: readonly BrokerDescription[]) => placesThatAreNeeded(some.map(placeOf), minimum);
        const places = needs(holders);
        const isAvoidable =
          places.length > 0 && minimum < holders.length && needs(bestFor(holders)).length === 0;
        return isAvoidable ? [{ topic, noun, places }] : [];
      }),
    );
    if (risk !== undefined) yield risk;
  }
}

/** The running brokers that are not drained, with a log directory that takes new replicas or with unknown ones. */
function receiversOf(survey: Survey): BrokerDescription[] {
  const { brokers, reports } = survey;
  const drained = drainedNodesOf(survey);
  const open = reports.filter(({ directories, fullDirectories }) => {
    const known = given(directories) ?? [];
    const usable = known.filter(({ errorCode, isCordoned }) => errorCode === Errors.NONE && !isCordoned);
    return known.length === 0 || usable.some(({ path }) => !fullDirectories.includes(path));
  });
  const ids = new Set(open.map(({ broker }) => broker.id));
  return brokers.filter(({ id }) => ids.has(id) && !drained.includes(id));
}

function cordonedOf({ reports }: Survey): Set<number> {
  const cordoned = reports.filter(({ directories }) => {
    const online = given(directories)?.filter(({ errorCode }) => errorCode === Errors.NONE) ?? [];
    return online.length > 0 && online.every(({ isCordoned }) => isCordoned);
  });
  return new Set(cordoned.map(({ broker }) => broker.id));
}
