import { sub64 } from '../../../common/base/int64.ts';
import { durationText } from '../../../common/base/text/time-text.ts';
import type { ConfigEntry } from '../../../common/client/admin/configs.ts';
import { EARLIEST, LATEST, listOffsets } from '../../../common/client/cluster/list-offsets.ts';
import type { TopicPartition } from '../../../common/client/cluster/topic-partition.ts';
import { KafkaError } from '../../../common/protocol/errors.ts';
import { recordLossOf, REMOVING_KEYS } from '../../diagnosis/record-loss.ts';
import { counted, ifGiven } from '../problem.ts';
import type { UserSession } from '../user-session.ts';
import { offsetsOf } from '../views/inventory.ts';

const SOME = 'Up to';

/** Says which records a topic will lose sooner than before. `entries` are its keys, with their synonyms. */
export async function retentionWarnings(
  session: UserSession,
  partitions: readonly TopicPartition[],
  entries: readonly ConfigEntry[],
  changes: ReadonlyMap<string, string | null>,
): Promise<string[]> {
  if (!REMOVING_KEYS.some(key => changes.has(key))) return [];
  const { retentionMs, isShorter, endsDefault, others } = recordLossOf(
    partitions[0]!.topic,
    entries,
    changes,
  );
  const older = (isShorter || endsDefault) && (await olderThan(session, partitions, retentionMs));
  if (older === false || !(isShorter || older.startsWith(SOME))) return [...others];
  return [
    `Records older than ${durationText(retentionMs)} will be deleted (retention.ms). ${older}`,
    ...others,
  ];
}

/**
 * Counts the records before the first newer one of each partition, because retention deletes from a log's start. Only
 * whole segments are deleted, so the count is an upper bound.
 */
async function olderThan(
  session: UserSession,
  partitions: readonly TopicPartition[],
  ms: number,
): Promise<string> {
  const { client } = session;
  const timestamp = Math.max(0, client.runtime.clock.wallMs() - ms);
  const [starts, kept, ends] = await Promise.all([
    offsetsOf(session, partitions, EARLIEST),
    ifGiven(
      listOffsets(
        client,
        partitions.map(each => ({ ...each, timestamp })),
        { waitMs: 0 },
      ),
    ),
    offsetsOf(session, partitions, LATEST),
  ]);
  if (starts.size < partitions.length || ends.size < partitions.length) {
    return 'Their number is unknown, because a partition has no leader that answers.';
  }
  let count = 0;
  let hasNewer = false;
  for (const [key, start] of starts) {
    const newer = kept?.get(key);
    if (newer === undefined || newer instanceof KafkaError)
      return `Their number is unknown, because the look-up by time has failed in ${key}.`;
    hasNewer ||= newer.offset >= 0;
    count += Math.max(0, Number(sub64(newer.offset >= 0 ? newer.offset : ends.get(key)!, start)));
  }
  const atOnce =
    count === 0
      ? 'None can go at once.'
      : `${SOME} ${counted(count, 'record')} ${count === 1 ? 'is' : 'are'} that old now ` +
        'at the start of a partition, and may go at once.';
  return hasNewer
    ? `${atOnce} Old records behind a newer one are not counted: they stay until that one is too old.`
    : atOnce;
}
