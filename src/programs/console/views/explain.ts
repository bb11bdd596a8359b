import { findShareGroup } from '../../../common/client/admin/share-groups.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import { historyOf, missingJournals } from '../../findings/why/causes.ts';
import type { Explanation as Finding } from '../../findings/why/explanation.ts';
import { whyConfig } from '../../findings/why/why-config.ts';
import { whyGroup } from '../../findings/why/why-group.ts';
import { healingText, whyHealing } from '../../findings/why/why-healing.ts';
import { whyLag } from '../../findings/why/why-lag.ts';
import { whyLso } from '../../findings/why/why-lso.ts';
import { whyThrottled } from '../../findings/why/why-throttled.ts';
import { whyTier } from '../../findings/why/why-tier.ts';
import { whyIsr, whyTopic } from '../../findings/why/why-topic.ts';
import type { Explanation, Question } from '../api.ts';
import { counted } from '../problem.ts';
import type { UserSession } from '../user-session.ts';
import { keyOf } from './group-lag.ts';
import { groupNamed } from './groups.ts';

const WATCH_MS = 2_000;
const LINES_MAX = 200;

export async function explain(session: UserSession, question: Question): Promise<Explanation> {
  const { answers, advice, open = [], history } = await find(session, question);
  const more = answers.length > LINES_MAX ? [`And ${answers.length - LINES_MAX} more.`] : [];
  return {
    answers: [...answers.slice(0, LINES_MAX), ...more],
    advice: advice.slice(0, LINES_MAX),
    blocked: open
      .filter(({ state }) => state === 'blocked')
      .slice(0, LINES_MAX)
      .map(each => ({ message: healingText(each), advice: each.advice })),
    causes: (history?.causes ?? []).slice(-LINES_MAX).map(({ timestamp, details, ...cause }) => ({
      ...cause,
      time: timestamp,
      details: Object.entries(details),
    })),
    notes: missingJournals(history?.journals ?? []),
  };
}

async function find(session: UserSession, asked: Question): Promise<Finding> {
  const { client } = session;
  const { suggest } = session;
  switch (asked.question) {
    case 'group':
    case 'lag':
      return await aboutGroup(session, asked.question, asked.group);
    case 'topic':
      return await whyTopic(client, asked.topic);
    case 'isr':
      return await whyIsr(client, asked, suggest);
    case 'lso':
      return await whyLso(client, { topic: asked.topic, partition: asked.partition }, suggest);
    case 'config':
      return await whyConfig(client, asked.key, asked.topic, suggest);
    case 'throttled':
      return await whyThrottled(client, asked.client, suggest);
    case 'tier':
      return await whyTier(client, asked.topic, suggest);
    case 'healing':
      return await whyHealing(client, asked.topic).catch(withoutRight);
  }
}

/** The first page asks about healing for every user, so a missing right is an answer and not a failure. */
function withoutRight(error: unknown): Finding {
  if (!(error instanceof KafkaError) || error.code !== Errors.CLUSTER_AUTHORIZATION_FAILED) throw error;
  return { answers: ['To see the healing of the cluster, you need Describe on the cluster.'], advice: [] };
}

/** `odradek why` knows neither share groups nor transaction markers, so those two cases are answered here. */
async function aboutGroup(session: UserSession, question: 'group' | 'lag', id: string): Promise<Finding> {
  const { client, suggest } = session;
  if (question === 'group' && (await findShareGroup(client, id)) === undefined)
    return await whyGroup(client, id);
  const { group, described, progress } = await groupNamed(session, id);
  const behind = progress.filter(({ lag }) => lag !== 0);
  if (group.kind !== 'share' && behind.length > 0) return await whyLag(client, id, WATCH_MS, suggest);
  const history = await historyOf(client, 'group', id);
  const { length: members } = described.members;
  const state = `Group ${id} is ${group.state.toLowerCase()} and has ${counted(members, 'member')}.`;
  if (question === 'group') return { answers: [state], advice: [], history };
  if (behind.length === 0) {
    return {
      answers: [`Group ${id} has no lag in ${counted(progress.length, 'partition')}.`],
      advice: [],
      history,
    };
  }
  return {
    answers: [
      state,
      ...behind.map(each => `${keyOf(each)} has ${each.lag ?? 'an unknown number of'} unfinished records.`),
    ],
    advice: [
      members === 0
        ? 'Start a consumer of the group.'
        : 'Add consumers: a share group can have more of them than partitions.',
    ],
    history,
  };
}
