import { KafkaError } from '../../../common/protocol/errors.ts';
import type { ClusterClient } from '../../../common/client/cluster/cluster-client.ts';
import {
  describeTopics,
  type TopicPartitionState,
  type TopicState,
} from '../../../common/client/admin/topics.ts';
import type { NamedPartition } from '../partition-name.ts';
import type { Suggest } from '../suggest.ts';
import { IsrCause, LinkCause, linkSubject, TopicCause } from '../../../common/base/topic-causes.ts';
import { REFUSED_RECORDS_CAUSE, UNCHECKED_RECORDS_CAUSE } from '../../../common/schemas/check/causes.ts';
import { zonedTimeText } from '../told-time.ts';
import { historyOf, type ToldCause } from './causes.ts';
import { distinct, type Explanation } from './explanation.ts';
import { explainOpen, healingOf } from './why-healing.ts';
import { FINISH_RESTORE, incompleteTopics } from '../incomplete-topics.ts';

const TOPIC_CAUSES: ReadonlySet<string> = new Set(Object.values(TopicCause));
const ISR_CAUSES: ReadonlySet<string> = new Set(Object.values(IsrCause));
/** A broker notes a lasting failure of a link once a minute. An older note is of a failure that has ended. */
const LINK_CAUSE_MS = 150_000;
const LINK_ADVICE: ReadonlyMap<string, string> = new Map([
  [
    LinkCause.wrongNode,
    "Correct the leader's name in the DNS, or its advertised.listeners. The follower then connects by itself.",
  ],
  [
    LinkCause.otherCertificate,
    "Correct the leader's name in the DNS. If the name does lead to the leader, give the leader a certificate for it.",
  ],
  [
    LinkCause.unresolved,
    "Check the name servers of the follower's machine, and the leader's advertised.listeners. The follower then connects by itself.",
  ],
]);
const PRODUCERS_SHOWN = 5;
const REFUSAL_ADVICE: ReadonlyMap<string, string> = new Map([
  [REFUSED_RECORDS_CAUSE, "Fix the producer's serializer, or register its schema under the topic's subject."],
  [
    UNCHECKED_RECORDS_CAUSE,
    'If batches still cannot be checked, see that the topic _schemas exists and has a leader, and that brokers may read it.',
  ],
]);

/** Explains who has created, changed or deleted a topic, whose records it has refused, and how it was healed. */
export async function whyTopic(client: ClusterClient, name: string): Promise<Explanation> {
  const [{ causes, journals }, healing] = await Promise.all([
    historyOf(client, 'topic', name),
    healingOf(client, name),
  ]);
  const exists = await describeTopics(client, [name]).then(
    () => true,
    (error: unknown) => {
      if (!(error instanceof KafkaError)) throw error;
      return false;
    },
  );
  // The journals of healing have the healing acts too, and keep them for longer.
  const isChange = ({ message, details }: ToldCause): boolean =>
    !ISR_CAUSES.has(message) && !('healing' in details);
  const last = causes.findLast(({ message }) => TOPIC_CAUSES.has(message));
  const answers = [exists ? `Topic ${name} exists.` : `There is no topic ${name}, or you may not see it.`];
  if (last !== undefined) {
    const { request } = last.details;
    const how = request === undefined ? '' : ` by ${request}`;
    answers.push(`At ${zonedTimeText(last.timestamp)}: ${last.message}${how}. ${clientOf(last)}.`);
  }
  const advice =
    last?.message === TopicCause.createdOnDemand
      ? ['auto.create.topics.enable=false in the configuration of the brokers ends the creation on demand.']
      : [];
  if (exists && (await incompleteTopics(client, [name])).has(name)) {
    answers[0] = `Topic ${name} exists, but its restore is not complete. Clients cannot use it, and it is not backed up.`;
    advice.push(FINISH_RESTORE);
  }
  const refusals = explainRefusals(causes);
  const open = explainOpen(healing);
  const controllers = healing.history.journals.filter(({ isController }) => isController);
  return {
    answers: [...answers, ...refusals.answers, ...open.answers],
    advice: [...advice, ...refusals.advice, ...open.advice],
    open: healing.open,
    history: {
      causes: [...causes.filter(isChange), ...healing.history.causes].sort(
        (a, b) => a.timestamp - b.timestamp,
      ),
      journals: [...journals, ...controllers],
    },
  };
}

function clientOf({ details }: ToldCause): string {
  const { principal, clientAddress = 'an unknown address', clientId } = details;
  if (principal === undefined) return 'To see the client, you need DescribeConfigs on the topic';
  return `The client was ${principal} at ${clientAddress}${clientId === undefined ? '' : ` (client ${clientId})`}`;
}

/** The last batch of each of the latest producers whose records did not pass the check against the schemas. */
function explainRefusals(causes: readonly ToldCause[]): Pick<Explanation, 'answers' | 'advice'> {
  const refusals = causes.filter(({ message }) => REFUSAL_ADVICE.has(message));
  const latest = [...new Map(refusals.map(each => [`${each.message} ${clientOf(each)}`, each])).values()]
    .sort((a, b) => a.timestamp - b.timestamp)
    .slice(-PRODUCERS_SHOWN);
  return {
    answers: latest.map(each => {
      const problem = each.details['problem'] === undefined ? '' : `: ${each.details['problem']}`;
      return `At ${zonedTimeText(each.timestamp)}: ${each.message}${problem}. ${clientOf(each)}.`;
    }),
    advice: distinct(latest.map(({ message }) => REFUSAL_ADVICE.get(message))),
  };
}

/** Why replicas are not in sync. */
export async function whyIsr(
  client: ClusterClient,
  { topic, partition }: NamedPartition,
  suggest: Suggest,
): Promise<Explanation> {
  const [state] = await describeTopics(client, [topic]);
  const { causes, journals } = await historyOf(client, 'topic', topic);
  const running = await client.brokers();
  const partitions = state!.partitions.filter(
    each => partition === undefined || each.partition === partition,
  );
  const lagging = partitions.filter(({ isr, replicas }) => isr.length < replicas.length);
  const ofPartition = causes.filter(
    ({ message, details }) =>
      ISR_CAUSES.has(message) &&
      (partition === undefined || details['partition'] === `${topic}-${partition}`),
  );
  const missing = [...new Set(lagging.flatMap(missingOf))].sort((a, b) => a - b);
  const down = missing.filter(id => !running.has(id));
  const behind = new Set(lagging.filter(({ leader }) => leader >= 0).flatMap(missingOf));
  const slow = missing.filter(id => running.has(id) && behind.has(id));
  const isStuck = lagging.some(({ leader, replicas }) => leader < 0 && replicas.every(id => running.has(id)));
  const canMove = state!.partitions.every(
    ({ leader, replicas }) => leader >= 0 && replicas.length <= running.size,
  );
  const links = slow.length === 0 ? [] : await brokenLinks(client, lagging);
  const unexplained = slow.filter(id => links.every(({ broker }) => broker !== id));
  return {
    answers: [...answersOf(state!, partitions, lagging, running), ...links.map(linkText)],
    advice: distinct([
      down.length > 0 ? `Start broker ${down.join(', ')}.` : undefined,
      ...(canMove ? down : []).map(
        id =>
          `If broker ${id} is gone for good, move its replicas: ${suggest('odradek cluster decommission', [id])}`,
      ),
      isStuck
        ? 'A partition has no leader although all its brokers run. Follow "KafkaPartitionsWithoutLeader" in TROUBLESHOOTING.md.'
        : undefined,
      ...links.map(({ message }) => LINK_ADVICE.get(message)),
      unexplained.length > 0
        ? `Broker ${unexplained.join(', ')} runs and is behind: look at its disks and its network, and whether replication is throttled.`
        : undefined,
    ]),
    history: { causes: ofPartition, journals },
  };
}

/** The latest failure of each follower that has recently not found the leader of one of the `lagging` partitions. */
async function brokenLinks(
  client: ClusterClient,
  lagging: readonly TopicPartitionState[],
): Promise<ToldCause[]> {
  const history = await historyOf(client, 'broker').catch((error: unknown) => {
    // The causes of brokers need a right on the cluster.
    if (!(error instanceof KafkaError)) throw error;
  });
  const links = new Set(
    lagging.flatMap(each => missingOf(each).map(id => `${id} ${linkSubject(each.leader)}`)),
  );
  const linkOf = ({ broker, subject }: ToldCause): string => `${broker} ${subject}`;
  const sinceMs = client.runtime.clock.wallMs() - LINK_CAUSE_MS;
  const recent = (history?.causes ?? []).filter(
    each => LINK_ADVICE.has(each.message) && links.has(linkOf(each)) && each.timestamp >= sinceMs,
  );
  return [...new Map(recent.map(each => [linkOf(each), each])).values()];
}

function linkText({ timestamp, broker, details }: ToldCause): string {
  return `At ${zonedTimeText(timestamp)}, broker ${broker} did not reach its leader: ${details['reason']}.`;
}

function answersOf(
  { name }: TopicState,
  partitions: readonly TopicPartitionState[],
  lagging: readonly TopicPartitionState[],
  running: ReadonlyMap<number, unknown>,
): string[] {
  if (partitions.length === 0) return [`Topic ${name} has no such partition.`];
  if (lagging.length === 0) {
    return [
      partitions.length === 1
        ? 'All replicas are in sync.'
        : `All replicas of ${partitions.length} partitions are in sync.`,
    ];
  }
  return lagging.map(each => {
    const missing = missingOf(each).map(
      id => `broker ${id} (${running.has(id) ? 'is behind' : 'does not run'})`,
    );
    const leader = each.leader < 0 ? ', and has no leader' : '';
    return `${name}-${each.partition} lacks ${missing.join(' and ')}${leader}.`;
  });
}

function missingOf({ replicas, isr }: TopicPartitionState): number[] {
  return replicas.filter(id => !isr.includes(id));
}
