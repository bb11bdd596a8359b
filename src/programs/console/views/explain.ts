import { findShareGroup } from '../../../common/client/admin/share-groups.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import { mayLag } from '../../diagnosis/record-lag.ts';
import { historyOf, missingJournals } from '../../diagnosis/why/causes.ts';
import type { Explanation as Finding } from '../../diagnosis/why/explanation.ts';
import { whyConfig } from '../../diagnosis/why/why-config.ts';
import { whyDisk } from '../../diagnosis/why/why-disk.ts';
import { whyGroup } from '../../diagnosis/why/why-group.ts';
import { healingText, whyHealing } from '../../diagnosis/why/why-healing.ts';
import { whyLag, withoutLag } from '../../diagnosis/why/why-lag.ts';
import { whyLso } from '../../diagnosis/why/why-lso.ts';
import { whyThrottled } from '../../diagnosis/why/why-throttled.ts';
import { whyTier } from '../../diagnosis/why/why-tier.ts';
import { whyIsr, whyTopic } from '../../diagnosis/why/why-topic.ts';
import type { Explanation, Question } from '../api.ts';
import { counted } from '../problem.ts';
import type { UserSession } from '../user-session.ts';
import { groupNamed } from './groups.ts';

const WATCH_MS = 2_000;
/** The page folds the answers after the first few. */
const ANSWERS_MAX = 2_000;
const LINES_MAX = 200;

export async function explain(session: UserSession, question: Question): Promise<Explanation> {
  const { answers, advice, tables, open = [], history } = await find(session, question);
  const left = answers.length - ANSWERS_MAX;
  const more = left > 0 ? [`${counted(left, 'further line')} did not fit. 'odradek why' prints all.`] : [];
  return {
    answers: [...answers.slice(0, ANSWERS_MAX), ...more],
    advice: advice.slice(0, LINES_MAX),
    ...(tables && { tables: [...tables] }),
    blocked: open
      .filter(({ state }) => state === 'blocked')
      .slice(0, LINES_MAX)
      .map(each => ({
        message: healingText(each),
        advice: each.advice,
        broker: each.subjectType === 'broker' ? Number(each.subject) : null,
      })),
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
      return await aboutGroup(session, asked.group);
    case 'lag':
      return await aboutLag(session, asked.group);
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
    case 'disk':
      return await whyDisk(client, asked.broker, suggest);
    case 'tier':
      return await whyTier(client, asked.topic, suggest);
    case 'healing':
      return await whyHealing(client, asked.topic, Number.POSITIVE_INFINITY).catch(withoutRight);
  }
}

/** The first page asks about healing for every user, so a missing right is an answer and not a failure. */
function withoutRight(error: unknown): Finding {
  if (!(error instanceof KafkaError) || error.code !== Errors.CLUSTER_AUTHORIZATION_FAILED) throw error;
  return { answers: ['To see the healing of the cluster, you need Describe on the cluster.'], advice: [] };
}

/** `odradek why group` does not know share groups. */
async function aboutGroup(session: UserSession, id: string): Promise<Finding> {
  const { client } = session;
  const group = await findShareGroup(client, id);
  if (group === undefined) return await whyGroup(client, id);
  const state = `Group ${id} is ${group.state.toLowerCase()} and has ${counted(group.members.length, 'member')}.`;
  return { answers: [state], advice: [], history: await historyOf(client, 'group', id) };
}

/** A group without lag is not watched, so that its answer comes at once. */
async function aboutLag(session: UserSession, id: string): Promise<Finding> {
  const { client, suggest } = session;
  const { progress } = await groupNamed(session, id);
  if (progress.some(mayLag)) return await whyLag(client, id, WATCH_MS, suggest);
  return { ...withoutLag(id, progress), history: await historyOf(client, 'group', id) };
}
