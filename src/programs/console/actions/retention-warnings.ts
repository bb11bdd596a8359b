import { sub64 } from '../../../common/base/int64.ts';
import { durationText } from '../../../common/base/text/time-text.ts';
import { type ConfigEntry, ConfigType, isOwn, isSet } from '../../../common/client/admin/configs.ts';
import { EARLIEST, LATEST, listOffsets } from '../../../common/client/cluster/list-offsets.ts';
import type { TopicPartition } from '../../../common/client/cluster/topic-partition.ts';
import { KafkaError } from '../../../common/protocol/errors.ts';
import { counted, ifGiven } from '../problem.ts';
import type { UserSession } from '../user-session.ts';
import { offsetsOf } from '../views/inventory.ts';

/** The keys that decide when records are removed. */
export const REMOVING_KEYS: readonly string[] = [
  'cleanup.policy',
  'retention.ms',
  'retention.bytes',
  'delete.retention.ms',
  'min.compaction.lag.ms',
  'remote.storage.enable',
  'remote.log.delete.on.disable',
];

/** The defaults that brokers do not list among a key's synonyms, because no key of a broker gives them. */
const OWN_DEFAULTS: Readonly<Record<string, string>> = {
  'remote.storage.enable': 'false',
  'remote.log.delete.on.disable': 'false',
};

const SOME = 'Up to';

/** The rules by which a topic loses records. A limit that does not apply is `Infinity`, and an unknown one `NaN`. */
function rulesOf(valueAt: (key: string) => string | undefined) {
  const text = (key: string): string | undefined => valueAt(key)?.trim().toLowerCase();
  const follows = (policy: string): boolean => text('cleanup.policy')?.includes(policy) ?? true;
  const limit = (policy: string, key: string): number =>
    !follows(policy) || Number(text(key)) < 0 ? Number.POSITIVE_INFINITY : Number(text(key));
  return {
    ms: limit('delete', 'retention.ms'),
    bytes: limit('delete', 'retention.bytes'),
    compactionMs: limit('compact', 'min.compaction.lag.ms'),
    tombstoneMs: limit('compact', 'delete.retention.ms'),
    compacts: follows('compact'),
    dropsTier: text('remote.storage.enable') === 'false' && text('remote.log.delete.on.disable') === 'true',
  };
}

/** The value of a key without the topic's own value; `undefined` if the broker does not tell it. */
export function inheritedValue(topic: string, entry: ConfigEntry): string | undefined {
  if (!isOwn(ConfigType.topic, topic, entry)) return entry.value ?? undefined;
  const next = entry.synonyms.find(({ source, value }) => source !== entry.configSource && value !== null);
  if (next === undefined) return OWN_DEFAULTS[entry.name];
  if (next.name.endsWith('.hours')) return String(Number(next.value) * 3_600_000);
  return next.name.endsWith('.minutes') ? String(Number(next.value) * 60_000) : next.value!;
}

/** Says which records a topic will lose sooner than before. `entries` are its keys, with their synonyms. */
export async function retentionWarnings(
  session: UserSession,
  partitions: readonly TopicPartition[],
  entries: readonly ConfigEntry[],
  changes: ReadonlyMap<string, string | null>,
): Promise<string[]> {
  if (!REMOVING_KEYS.some(key => changes.has(key))) return [];
  const entryOf = (key: string): ConfigEntry | undefined => entries.find(({ name }) => name === key);
  const before = rulesOf(key => entryOf(key)?.value ?? undefined);
  const after = rulesOf(key => {
    const entry = entryOf(key);
    if (changes.get(key) === null) return entry && inheritedValue(partitions[0]!.topic, entry);
    return changes.get(key) ?? entry?.value ?? undefined;
  });
  // The default retention spares records with old timestamps that were written lately, and a set one does not.
  const retention = entryOf('retention.ms');
  const endsDefault =
    retention !== undefined && !isSet(retention) && typeof changes.get('retention.ms') === 'string';
  const isShorter = after.ms < before.ms;
  const older =
    (isShorter || (endsDefault && Number.isFinite(after.ms))) &&
    (await olderThan(session, partitions, after.ms));
  const warnings = [
    older !== false &&
      (isShorter || older.startsWith(SOME)) &&
      `Records older than ${durationText(after.ms)} will be deleted (retention.ms). ${older}`,
    Number.isNaN(after.ms) &&
      'The broker does not tell the default of retention.ms. A shorter one deletes records.',
    after.bytes < before.bytes &&
      `Each partition will lose its oldest records beyond ${after.bytes} bytes (retention.bytes).`,
    Number.isNaN(after.bytes) &&
      'The broker does not tell the default of retention.bytes. A smaller one deletes records.',
    after.compacts && !before.compacts && 'Compaction will delete all records but the newest of each key.',
    before.compacts &&
      after.compactionMs < before.compactionMs &&
      'Compaction will delete the older records of a key sooner (min.compaction.lag.ms).',
    before.compacts &&
      after.tombstoneMs < before.tombstoneMs &&
      'Tombstones will be deleted sooner, and a slow consumer may miss them (delete.retention.ms).',
    after.dropsTier && !before.dropsTier && 'Any records of the topic in remote storage will be deleted.',
  ];
  return warnings.filter(warning => warning !== false);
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
