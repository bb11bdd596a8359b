import { compare64, type Int64, sub64 } from '../../../common/base/int64.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import type { ClusterClient } from '../../../common/client/cluster/cluster-client.ts';
import {
  type DescribedGroup,
  describeGroup,
  type GroupPosition,
  groupPositions,
} from '../../../common/client/admin/groups.ts';
import { LATEST, listOffsets, REPORT_WAIT_MS } from '../../../common/client/cluster/list-offsets.ts';
import { partitionKey } from '../../../common/client/cluster/topic-partition.ts';
import type { Suggest } from '../suggest.ts';
import { historyOf } from './causes.ts';
import { distinct, type Explanation } from './explanation.ts';

/** The reason why a partition lags, with advice. */
interface Reason {
  readonly text: string;
  readonly advice?: string;
}

/** Looks at the offsets of a group twice, `watchMs` apart, and says for each partition with a lag why it has one. */
export async function whyLag(
  client: ClusterClient,
  id: string,
  watchMs: number,
  suggest: Suggest,
): Promise<Explanation> {
  const group = await describeGroup(client, id).catch((error: unknown) => {
    if (error instanceof KafkaError && error.code === Errors.GROUP_ID_NOT_FOUND) return undefined;
    throw error;
  });
  if (group === undefined) return { answers: [`There is no group ${id}.`], advice: [] };
  const before = new Map((await groupPositions(client, group)).map(each => [keyOf(each), each]));
  await client.pause(watchMs);
  const positions = await groupPositions(client, group);
  const behind = positions.filter(({ lag, end }) => end === undefined || lag === undefined || lag > 0);
  const history = await historyOf(client, 'group', id);
  if (behind.length === 0) {
    return { answers: [`Group ${id} has no lag in ${positions.length} partitions.`], advice: [], history };
  }
  const stable = await listOffsets(
    client,
    behind.map(({ topic, partition }) => ({ topic, partition, timestamp: LATEST })),
    { onlyCommitted: true, waitMs: REPORT_WAIT_MS },
  );
  const throttled = await throttledClients(client, group);
  const reasons = behind.map(position => {
    const found = stable.get(keyOf(position));
    const lastStable = found === undefined || found instanceof KafkaError ? undefined : found.offset;
    return reasonFor(
      group,
      position,
      {
        before: before.get(keyOf(position)),
        lastStable,
        throttled,
        watchMs,
      },
      suggest,
    );
  });
  return {
    answers: behind.map((position, index) => {
      const { topic, partition, lag } = position;
      return `${topic}-${partition} is ${lag ?? 'an unknown number of'} records behind: ${reasons[index]!.text}.`;
    }),
    advice: distinct(reasons.map(({ advice }) => advice)),
    history,
  };
}

interface Observations {
  /** The group's position at the first of the two looks. */
  readonly before: GroupPosition | undefined;
  readonly lastStable: Int64 | undefined;
  /** The client ids that are throttled by a quota. */
  readonly throttled: ReadonlySet<string>;
  readonly watchMs: number;
}

function reasonFor(
  group: DescribedGroup,
  position: GroupPosition,
  seen: Observations,
  suggest: Suggest,
): Reason {
  const { topic, partition, offset, end, member } = position;
  const { before, lastStable, throttled, watchMs } = seen;
  const state = group.state.toLowerCase();
  const see = (question: string, subject: string): string =>
    `To see why, run: ${suggest(`odradek why ${question}`, [subject])}`;
  if (end === undefined) {
    return { text: 'it has no leader', advice: see('isr', `${topic}/${partition}`) };
  }
  if (member === undefined) {
    if (group.members.length === 0)
      return { text: 'the group has no members', advice: 'Start a consumer of the group.' };
    const text = 'no member reads it';
    if (state !== 'stable') return { text: `${text}: the group is ${state}`, advice: see('group', group.id) };
    const command = suggest('kafka-consumer-groups.sh --delete-offsets', [], { group: group.id, topic });
    return {
      text,
      advice: `The members have subscribed to other topics. If the group will not read ${topic} again, run: ${command}`,
    };
  }
  const who = `client ${member.clientId} at ${member.host.replace(/^\//, '')}`;
  if (offset === undefined) return { text: `${who} has committed nothing yet` };
  if (lastStable !== undefined && compare64(offset, lastStable) >= 0) {
    return {
      text: `${who} waits for an open transaction`,
      advice: see('lso', `${topic}/${partition}`),
    };
  }
  if (throttled.has(member.clientId)) {
    return { text: `a quota holds ${who} back`, advice: see('throttled', member.clientId) };
  }
  const isStill = before?.offset === undefined || compare64(before.offset, offset) === 0;
  if (isStill && state !== 'stable') {
    return { text: `${who} waits for a rebalance: the group is ${state}`, advice: see('group', group.id) };
  }
  if (isStill) {
    return {
      text: `${who} has committed nothing for ${watchMs} ms`,
      advice:
        'A consumer that commits nothing is busy with one batch, fails on a record, or commits seldom (auto.commit.interval.ms): look at its log.',
    };
  }
  const perSecond = (from: Int64, to: Int64): number =>
    Math.round((Number(sub64(to, from)) * 1000) / watchMs);
  const [reads, grows] = [perSecond(before.offset, offset), perSecond(before.end ?? end, end)];
  return reads > grows
    ? { text: `${who} is catching up: it reads ${reads} records/s, and ${grows} are written` }
    : {
        text: `${who} is too slow: it reads ${reads} records/s, and ${grows} are written`,
        advice: 'Add consumers to the group, up to one for each partition, or make the processing faster.',
      };
}

async function throttledClients(
  client: ClusterClient,
  { members }: DescribedGroup,
): Promise<ReadonlySet<string>> {
  const ids = [...new Set(members.map(({ clientId }) => clientId))];
  try {
    const { causes } = await historyOf(client, 'quota');
    const recentMs = client.runtime.clock.wallMs() - 60_000;
    const recent = causes.filter(
      ({ timestamp, message }) => timestamp > recentMs && /held back/.test(message),
    );
    return new Set(ids.filter(id => recent.some(({ details }) => details['clientId'] === id)));
  } catch (error) {
    // The history of quotas needs a cluster right, which a reader of the group may lack.
    if (!(error instanceof KafkaError)) throw error;
    return new Set();
  }
}

function keyOf({ topic, partition }: GroupPosition): string {
  return partitionKey(topic, partition);
}
