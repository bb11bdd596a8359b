import { durationText } from '../../../common/base/text/time-text.ts';
import type { MirrorStatus } from '../../../common/client/admin/mirrors.ts';
import { partitionKey } from '../../../common/client/cluster/topic-partition.ts';
import type { Suggest } from '../suggest.ts';
import { type Problem, problem } from './problem.ts';
import type { Survey } from './survey.ts';

/** KafkaMirrorBehind has the same limit. */
const CHECKPOINT_AGE_MAX_MS = 600_000;
/** A partition also waits for a moment when a leader changes. */
const WAITING_LAG_MS = 60_000;

/** A first copy that runs is no problem, however long it takes. An old checkpoint of the other topics is one. */
export function* mirrorProblems({ mirrors }: Survey, suggest: Suggest): Iterable<Problem> {
  for (const mirror of mirrors) {
    const { name, state } = mirror;
    const details = `For details, run: ${suggest('odradek mirror status', [name])}`;
    const [first, ...more] = problemTextsOf(mirror);
    if (first !== undefined) {
      yield problem(
        'mirror-blocked',
        `The mirror ${name} is blocked: ${first}${more.length > 0 ? ` (and ${more.length} more)` : ''}`,
        'Clients are served, but this cluster lacks data of the source.',
        details,
        more,
      );
    }
    const checkpointAgeMs = checkpointAgeOf(mirror);
    if (checkpointAgeMs > CHECKPOINT_AGE_MAX_MS) {
      const isPaused = state === 'paused';
      yield problem(
        'mirror-behind',
        `The mirror ${name} is ${isPaused ? 'paused, and ' : ''}${durationText(checkpointAgeMs)} behind`,
        'A failover could lose or repeat the records of that time.',
        isPaused ? `To resume it, run: ${suggest('odradek mirror resume', [name])}` : details,
      );
    }
  }
}

/** The age of the last complete checkpoint. During a first copy, only the other topics that follow the source count. */
function checkpointAgeOf({ checkpointAgeMs, partitions, topics }: MirrorStatus): number {
  const firstCopies = partitions.filter(each => each.isFirstCopy && each.state === 'copying');
  if (firstCopies.length === 0) return Number(checkpointAgeMs);
  const stopped = partitions.filter(({ state }) => state === 'stopped');
  const exempt = new Set([...firstCopies, ...stopped].map(({ topic }) => topic));
  return topics.reduce(
    (most, each) => (exempt.has(each.name) ? most : Math.max(most, Number(each.checkpointAgeMs))),
    -1,
  );
}

function problemTextsOf({ partitions, notes }: MirrorStatus): string[] {
  const stopped = partitions.filter(({ state }) => state === 'stopped');
  const waiting = partitions.filter(({ state, lagMs }) => state === 'waiting' && lagMs > WAITING_LAG_MS);
  return [
    ...stopped.map(each => `${partitionKey(each.topic, each.partition)} has stopped: ${each.reason}`),
    ...notes
      .filter(({ level }) => level === 'problem')
      .map(({ topic, group, text }) => `${group && `group ${group}: `}${topic && `topic ${topic}: `}${text}`),
    ...waiting.map(each => `${partitionKey(each.topic, each.partition)} waits: ${each.reason}`),
  ];
}
