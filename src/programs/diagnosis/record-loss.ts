import { type ConfigEntry, ConfigType, isOwn, isSet } from '../../common/client/admin/configs.ts';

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

/** The ways in which a topic will lose records sooner after a change of its configuration. */
export interface RecordLoss {
  /** The new age limit of records; `Infinity` if there is none, and `NaN` if it is unknown. */
  readonly retentionMs: number;
  readonly isShorter: boolean;
  /** Records with timestamps beyond the age limit can go at once, even if the limit is not shorter. */
  readonly endsDefault: boolean;
  /** A sentence for each way besides a known age limit. */
  readonly others: readonly string[];
}

/** `entries` are the topic's keys, with their synonyms. In `changes`, `null` resets a key to its default. */
export function recordLossOf(
  topic: string,
  entries: readonly ConfigEntry[],
  changes: ReadonlyMap<string, string | null>,
): RecordLoss {
  const entryOf = (key: string): ConfigEntry | undefined => entries.find(({ name }) => name === key);
  const before = rulesOf(key => entryOf(key)?.value ?? undefined);
  const after = rulesOf(key => {
    const entry = entryOf(key);
    if (changes.get(key) === null) return entry && inheritedValue(topic, entry);
    return changes.get(key) ?? entry?.value ?? undefined;
  });
  // The default retention spares records with old timestamps that were written lately, and a set one does not.
  const retention = entryOf('retention.ms');
  const endsDefault =
    retention !== undefined && !isSet(retention) && typeof changes.get('retention.ms') === 'string';
  const others = [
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
  return {
    retentionMs: after.ms,
    isShorter: after.ms < before.ms,
    endsDefault: endsDefault && Number.isFinite(after.ms),
    others: others.filter(sentence => sentence !== false),
  };
}
