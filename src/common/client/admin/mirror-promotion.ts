import { Errors, KafkaError } from '../../protocol/errors.ts';
import type { MirrorNote, MirrorTopicId } from '../../protocol/mirror-structs.ts';
import type { ClusterClient } from '../cluster/cluster-client.ts';
import { RetryTimer } from '../cluster/retry-timer.ts';
import { awaitPropagation } from './metadata-propagation.ts';
import { alterMirror, checkPromotion, describeMirror, type MirrorStatus } from './mirrors.ts';

const LOOK_MS = 250;

export interface PromotionOptions {
  /** Default: the whole mirror, which then ends. */
  readonly topics?: readonly string[] | undefined;
  /** Promotes the copies as they are, without the source. */
  readonly isForced: boolean;
  /** The longest wait for the source to stand still, and again for the topics to become writable. */
  readonly timeoutMs: number;
  /** Gets what the promotion waits for, again and again. */
  readonly onWait?: (notes: readonly MirrorNote[]) => void;
}

export interface PromotionResult {
  /** `refused`: nothing has changed. `unfinished`: the promotion has begun, and goes on by itself. */
  readonly outcome: 'promoted' | 'refused' | 'unfinished';
  /** Empty if the topics are promoted. */
  readonly obstacles: readonly MirrorNote[];
  /** The mirror afterwards, with only the topics that were asked for. */
  readonly mirror: MirrorStatus;
}

/** Makes copies writable. A second call waits for the promotion of the first. Rejects with `KafkaError`. */
export async function promoteMirror(
  client: ClusterClient,
  name: string,
  { topics, isForced, timeoutMs, onWait }: PromotionOptions,
): Promise<PromotionResult> {
  const describe = async (): Promise<MirrorStatus> => {
    const all = await describeMirror(client, name);
    const isAsked = (topic: string): boolean => topics?.includes(topic) ?? true;
    const partitions = all.partitions.filter(({ topic }) => isAsked(topic));
    return { ...all, topics: all.topics.filter(each => isAsked(each.name)), partitions };
  };
  let mirror = await describe();
  if (topics !== undefined) copiesNamed(mirror, topics);
  const isLast = topics === undefined;
  const isOpen = (): boolean =>
    isLast ? !mirror.state.startsWith('promot') : mirror.topics.some(({ state }) => state === 'copying');
  for (
    const retry = new RetryTimer(client.runtime, timeoutMs, LOOK_MS);
    isOpen();
    mirror = await describe()
  ) {
    const verdict = isForced
      ? { notes: [], topics: isLast ? null : copiesNamed(mirror, topics) }
      : await checkPromotion(client, mirror, topics ?? null);
    if (verdict.notes.length === 0) {
      await alterMirror(client, mirror, 'promote', { topics: verdict.topics, isLast });
      break;
    }
    if (retry.isExpired || mirror.state === 'paused')
      return { outcome: 'refused', obstacles: verdict.notes, mirror };
    onWait?.(verdict.notes);
    await retry.pause();
  }
  for (const retry = new RetryTimer(client.runtime, timeoutMs, LOOK_MS); ; await retry.pause()) {
    mirror = await describe();
    if (!isOpen() && mirror.topics.every(({ state }) => state === 'promoted')) break;
    const obstacles = mirror.partitions
      .filter(({ reason }) => reason !== '')
      .map(({ topic, partition, reason }) => ({
        level: 'problem',
        topic,
        group: '',
        text: `partition ${partition}: ${reason}`,
      }))
      .concat(mirror.notes.filter(({ topic, group }) => topic === '' && group === ''));
    if (retry.isExpired) return { outcome: 'unfinished', obstacles, mirror };
    onWait?.(obstacles);
  }
  await awaitPropagation(client);
  return { outcome: 'promoted', obstacles: [], mirror };
}

/** The topics `names` of a mirror with their ids. Throws UNKNOWN_TOPIC_OR_PARTITION. */
export function copiesNamed(mirror: MirrorStatus, names: readonly string[]): MirrorTopicId[] {
  return names.map(name => {
    const topic = mirror.topics.find(each => each.name === name);
    if (topic !== undefined) return { name, topicId: topic.topicId };
    throw new KafkaError(
      Errors.UNKNOWN_TOPIC_OR_PARTITION,
      `the mirror '${mirror.name}' has no topic '${name}'`,
    );
  });
}
