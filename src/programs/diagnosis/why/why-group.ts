import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import type { ClusterClient } from '../../../common/client/cluster/cluster-client.ts';
import { describeGroup } from '../../../common/client/admin/groups.ts';
import { historyOf, type ToldCause } from './causes.ts';
import { distinct, type Explanation } from './explanation.ts';

/** Advice by a pattern in the message of a cause, or in the reason that a client gave. */
const ADVICE: readonly (readonly [RegExp, string])[] = [
  [
    /has not sent heartbeats|session has expired/,
    'A consumer sent no heartbeat for as long as its session may last: it was killed, stood still (a long garbage collection, ' +
      'a paused machine) or lost its network. If this is normal for it, raise session.timeout.ms. ' +
      'With group.protocol=consumer the group has that setting: consumer.session.timeout.ms.',
  ],
  [
    /has not joined a rebalance in time|poll timeout has expired|has not given up its partitions/,
    'A consumer took longer for the records of one poll than max.poll.interval.ms: process faster, lower max.poll.records, or ' +
      'raise max.poll.interval.ms.',
  ],
  [
    /has not synced/,
    'A consumer joined, and was gone when the partitions were given out: look at its log for that time.',
  ],
  [
    /a member joins its group/,
    'Consumers that join and leave again and again are often restarted by something: compare the times with those of deployments. ' +
      'With group.instance.id a short restart leads to no rebalance.',
  ],
];

/** Explains the state of a group: which members have joined and left, and why. */
export async function whyGroup(client: ClusterClient, id: string): Promise<Explanation> {
  const history = await historyOf(client, 'group', id);
  const answers = [await stateOf(client, id)];
  const last = history.causes.findLast(({ message }) => /removed|leaves/.test(message));
  if (last !== undefined) answers.push(`Last to go: ${departure(last)}.`);
  const texts = history.causes.map(({ message, details }) => `${message} ${details['reason'] ?? ''}`);
  const advice = ADVICE.filter(([pattern], index) => {
    // Joins are normal, so the last advice needs more than five of them.
    const isUsual = index === ADVICE.length - 1;
    return texts.filter(text => pattern.test(text)).length > (isUsual ? 5 : 0);
  }).map(([, text]) => text);
  return { answers, advice: distinct(advice), history };
}

async function stateOf(client: ClusterClient, id: string): Promise<string> {
  try {
    const { state, members } = await describeGroup(client, id);
    const count = members.length === 1 ? '1 member' : `${members.length} members`;
    return `Group ${id} is ${state.toLowerCase()} and has ${count}.`;
  } catch (error) {
    const isMissing = error instanceof KafkaError && error.code === Errors.GROUP_ID_NOT_FOUND;
    if (!isMissing) throw error;
    return `There is no group ${id}.`;
  }
}

function departure({ message, details }: ToldCause): string {
  const { clientId, clientHost, memberId, reason } = details;
  const host = clientHost === undefined ? '' : ` at ${clientHost.replace(/^\//, '')}`;
  const who = `${clientId ?? memberId ?? 'a member'}${host}`;
  return `${who}; ${message}${reason === undefined ? '' : ` (${reason})`}`;
}
