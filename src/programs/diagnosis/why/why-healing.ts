import { describeTopics, listPartitions } from '../../../common/client/admin/topics.ts';
import { type ClusterClient, topLevel } from '../../../common/client/cluster/cluster-client.ts';
import type { BrokerDescription } from '../../../common/client/cluster/cluster-nodes.ts';
import { partitionKey } from '../../../common/client/cluster/topic-partition.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import {
  DESCRIBE_HEALING,
  type NodeHealing,
} from '../../../common/protocol/messages/30002-describe-healing.ts';
import { someOf } from '../some-of.ts';
import { zonedTimeText } from '../told-time.ts';
import { type History, type Journal, journalProblem, type ToldCause } from './causes.ts';
import { distinct, type Explanation, type ToldHealing } from './explanation.ts';

const DENIALS: readonly number[] = [Errors.TOPIC_AUTHORIZATION_FAILED, Errors.CLUSTER_AUTHORIZATION_FAILED];
/** The open entries that get a line each. `--json` has all of them. */
const LINES_MAX = 30;

/** The healing of all nodes. */
export interface ClusterHealing {
  /** Blocked healing first. */
  readonly open: readonly ToldHealing[];
  /** The number of open entries that the nodes have left out. */
  readonly omitted: number;
  /** The past acts. The detail `healing` has the kind of each. */
  readonly history: History;
}

/** Explains what the cluster is healing, what it cannot heal, and what it has healed; in one topic, or everywhere. */
export async function whyHealing(
  client: ClusterClient,
  topic?: string,
  linesMax = LINES_MAX,
): Promise<Explanation> {
  const healing = await healingOf(client, topic);
  const { open, history } = healing;
  const parts = [await explainOffline(client, topic), explainOpen(healing, linesMax)];
  const [answers, advice] = [parts.flatMap(each => each.answers), parts.flatMap(each => each.advice)];
  const answered = history.journals.filter(({ problem }) => problem === undefined).length;
  const reach = answered < history.journals.length ? ' on the nodes that have answered' : '';
  const calm = answered === 0 ? 'No node reports its self-healing.' : `Nothing is being healed${reach}.`;
  const last = history.causes.at(-1);
  const past =
    last === undefined ? [] : [`The last act was at ${zonedTimeText(last.timestamp)}: ${last.message}.`];
  return { answers: [...(answers.length === 0 ? [calm] : answers), ...past], advice, open, history };
}

/**
 * Names the stopped brokers that partitions without a leader wait for. The controller reports an election only once its
 * candidate runs, so these come from the metadata.
 */
async function explainOffline(
  client: ClusterClient,
  topic: string | undefined,
): Promise<Pick<Explanation, 'answers' | 'advice'>> {
  const names = (await listPartitions(client)).flatMap(each =>
    each.leader < 0 && each.topic === (topic ?? each.topic) ? [each.topic] : [],
  );
  const running = await client.brokers();
  const waits = (await describeTopics(client, distinct(names))).flatMap(({ name, partitions }) =>
    partitions.flatMap(({ partition, leader, isr, elr = [], lastKnownElr = [] }) => {
      const eligible = [...isr, ...elr];
      const down = (eligible.length > 0 ? eligible : lastKnownElr).filter(id => !running.has(id));
      const brokers = `broker ${down.sort((a, b) => a - b).join(' or ')}`;
      return leader < 0 && down.length > 0 ? [{ name: partitionKey(name, partition), brokers }] : [];
    }),
  );
  const groups = [...Map.groupBy(waits, ({ brokers }) => brokers)];
  return {
    answers: groups.map(
      ([brokers, all]) =>
        `Blocked: ${someOf(all.map(({ name }) => name))} cannot get a leader until ${brokers} is back.`,
    ),
    advice: groups.map(
      ([brokers]) =>
        `Start ${brokers}, or restore its network if it is running. If that is not possible, follow "KafkaPartitionsWithoutLeader" in TROUBLESHOOTING.md.`,
    ),
  };
}

/** A line for each open entry, and the advice of all. */
export function explainOpen(
  { open, omitted }: ClusterHealing,
  linesMax = LINES_MAX,
): Pick<Explanation, 'answers' | 'advice'> {
  const answers = open.slice(0, linesMax).map(healingText);
  const more = open.length - answers.length + omitted;
  if (more > 0) answers.push(`And ${more} more.`);
  return { answers, advice: distinct(open.map(({ advice }) => advice ?? undefined)) };
}

export function healingText({ state, node, subjectType, subject, message, details }: ToldHealing): string {
  const facts = Object.entries(details).map(([name, value]) => `${name}: ${value}`);
  const where = subject === '' ? 'the cluster' : `${subjectType} ${subject}`;
  const start = state === 'blocked' ? 'Blocked' : 'Under way';
  return `${start}, ${where}: ${message} (${[...facts, `told by node ${node}`].join('; ')}).`;
}

export function toldHealing(node: number, entry: NodeHealing['entries'][number]): ToldHealing {
  const { act, state, subjectType, subjectName: subject, message, advice } = entry;
  const details = Object.fromEntries(entry.details.map(({ name, value }) => [name, value]));
  return { act, state, node, subjectType, subject, message, details, advice };
}

/** The open healing of one broker. Rejects with `KafkaError`. */
export async function healingAt(client: ClusterClient, broker: BrokerDescription): Promise<ToldHealing[]> {
  const { nodes } = await client.askAt(
    broker,
    'describe the healing',
    DESCRIBE_HEALING,
    { topic: null },
    topLevel,
  );
  const told = nodes.flatMap(({ nodeId, entries }) => entries.map(entry => toldHealing(nodeId, entry)));
  return told.filter(({ state }) => state !== 'done');
}

/** Asks every broker, and through one of them the controllers. Rejects if the client is not authorized. */
export async function healingOf(client: ClusterClient, topic?: string): Promise<ClusterHealing> {
  const brokers = await client.brokers();
  const ask = async (nodeId: number, withControllers: boolean): Promise<readonly NodeHealing[]> => {
    const body = { topic: topic ?? null, withControllers };
    try {
      return (
        await client.askAt(brokers.get(nodeId)!, 'describe the healing', DESCRIBE_HEALING, body, topLevel)
      ).nodes;
    } catch (error) {
      if (!(error instanceof KafkaError) || DENIALS.includes(error.code)) throw error;
      return [{ nodeId, errorCode: error.code, sinceTimestamp: -1, entries: [], omitted: 0 }];
    }
  };
  const ofBrokers = (await Promise.all(Array.from(brokers.keys(), id => ask(id, false)))).flat();
  const relay = ofBrokers.find(({ errorCode }) => errorCode === Errors.NONE);
  const relayed = relay === undefined ? [] : await ask(relay.nodeId, true);
  // If the second request fails, its error replaces the broker's first answer, so that the gap shows.
  const nodes = [
    ...ofBrokers.map(node => (node === relay ? (relayed[0] ?? node) : node)),
    ...relayed.filter(({ nodeId }) => !brokers.has(nodeId)),
  ].sort((a, b) => a.nodeId - b.nodeId);

  const open: ToldHealing[] = [];
  const causes: ToldCause[] = [];
  for (const { nodeId: node, entries } of nodes) {
    for (const entry of entries) {
      const told = toldHealing(node, entry);
      const { act, subjectType, subject, message, details } = told;
      if (told.state !== 'done') open.push(told);
      else {
        const about = subject === '' || subject === topic ? {} : { [subjectType]: subject };
        const all = { healing: act, ...about, ...details };
        causes.push({ timestamp: Number(entry.timestamp), broker: node, subject, message, details: all });
      }
    }
  }
  const journals = nodes.map(({ nodeId, errorCode, sinceTimestamp }): Journal => {
    const node = { broker: nodeId, ...(brokers.has(nodeId) ? {} : { isController: true }) };
    if (errorCode === Errors.NONE) return { ...node, since: Number(sinceTimestamp) };
    return { ...node, since: undefined, problem: journalProblem(errorCode) };
  });
  return {
    open: open.sort((a, b) => Number(b.state === 'blocked') - Number(a.state === 'blocked')),
    omitted: nodes.reduce((sum, { omitted }) => sum + omitted, 0),
    history: { causes: causes.sort((a, b) => a.timestamp - b.timestamp), journals },
  };
}
