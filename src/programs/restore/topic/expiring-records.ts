import type { Timestamp } from '../../../common/base/int64.ts';
import type { ConfigEntry } from '../../../common/client/admin/configs.ts';

/** Restored records stay at least this long, or for half of a shorter `retention.ms`. */
const TIME_TO_READ_MS = 24 * 3_600_000;

export interface RestoredContent {
  /** `undefined` for a partition without records. */
  readonly firstTimestamp: Timestamp | undefined;
  readonly sizeInBytes: number;
}

/** Whether retention may soon delete records of a partition. A setting that cannot be read counts as the strictest. */
export function hasExpiringRecords(
  settings: readonly Pick<ConfigEntry, 'name' | 'value'>[],
  { firstTimestamp, sizeInBytes }: RestoredContent,
  nowMs: number,
): boolean {
  const textOf = (key: string) => settings.find(each => each.name === key)?.value;
  if (firstTimestamp === undefined || /^(compact)?$/.test(textOf('cleanup.policy') ?? 'delete')) return false;
  const retentionMs = Number(textOf('retention.ms') ?? Number.NaN);
  const retentionBytes = Number(textOf('retention.bytes') ?? Number.NaN);
  const limitMs = nowMs - retentionMs + Math.min(TIME_TO_READ_MS, retentionMs / 2);
  const isYoung = retentionMs < 0 || firstTimestamp >= limitMs;
  const isSmall = retentionBytes < 0 || sizeInBytes <= retentionBytes / 2;
  return !(isYoung && isSmall);
}
