import type { ClusterClient } from '../admin/cluster-client.ts';
import { timeText } from '../time.ts';
import { historyOf, type ToldCause } from './causes.ts';
import type { Explanation } from './explanation.ts';

const HELD_BACK = /held back/;

/** Which clients are throttled, and by which quota. `name`: a user or client id; left out for all. */
export async function whyThrottled(client: ClusterClient, name?: string): Promise<Explanation> {
  const history = await historyOf(client, 'quota', name);
  const latest = new Map<string, ToldCause>();
  for (const cause of history.causes) {
    if (HELD_BACK.test(cause.message)) latest.set(`${cause.subject} ${cause.details['quota']}`, cause);
  }
  const who = name === undefined ? 'No client' : `${name}`;
  if (latest.size === 0) {
    return {
      answers: [`${who} has ${name === undefined ? '' : 'not '}been throttled.`],
      advice: [],
      history,
    };
  }
  const answers = Array.from(latest.values(), ({ timestamp, details }) => {
    const { quota, user, clientId, bound, rate, throttleMs } = details;
    const limited = [user && `user ${user}`, clientId && `client ${clientId}`].filter(Boolean).join(' and ');
    return (
      `${limited} used ${rate} of ${quota}, and may use ${bound}: ` +
      `requests were held back, the last one at ${timeText(timestamp)} for ${throttleMs} ms.`
    );
  });
  const advice = [
    'Raise the quota with kafka-configs.sh (docs/QUOTAS.md), or let the client send less at a time. Quotas count on each broker.',
  ];
  return { answers, advice, history };
}
