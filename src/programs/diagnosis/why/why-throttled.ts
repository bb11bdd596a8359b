import type { ClusterClient } from '../../../common/client/cluster/cluster-client.ts';
import type { Suggest } from '../suggest.ts';
import { zonedTimeText } from '../told-time.ts';
import { historyOf, isThrottling, type ToldCause } from './causes.ts';
import type { Explanation } from './explanation.ts';

/** Explains which quotas throttle which clients. `name` is a user or a client id; without it, all are covered. */
export async function whyThrottled(
  client: ClusterClient,
  name: string | undefined,
  suggest: Suggest,
): Promise<Explanation> {
  // The causes of a quota for a user and a client id are filed under the user.
  const { causes, journals } = await historyOf(client, 'quota');
  const isWanted = ({ subject, details }: ToldCause): boolean =>
    name === undefined || subject === name || details['clientId'] === name;
  const history = { causes: causes.filter(isWanted), journals };
  const latest = new Map<string, ToldCause>();
  for (const cause of history.causes) {
    if (isThrottling(cause))
      latest.set(`${cause.subject} ${cause.details['clientId']} ${cause.details['quota']}`, cause);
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
      `requests were held back, the last one at ${zonedTimeText(timestamp)} for ${throttleMs} ms.`
    );
  });
  const raises = [...latest.values()].flatMap(({ details: { quota, user, clientId, bound } }) => {
    if (user === undefined && clientId === undefined) return [];
    const command = suggest('odradek quota set', [`${quota}=${2 * Number(bound)}`], {
      user,
      client: clientId,
    });
    return [`To double the quota, run: ${command}`];
  });
  const advice = [
    ...raises,
    'A client that sends less at a time stays below its quota. Quotas count on each broker.',
  ];
  return { answers, advice, history };
}
