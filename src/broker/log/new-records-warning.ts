import type { Timestamp } from '../../common/base/int64.ts';
import type { LogState } from './state/log-state.ts';

/** Records count as new for this long, or for half of a shorter retention. A log also warns only once in this time. */
const NEW_MS = 3_600_000;

const warnedMs = new WeakMap<object, number>();

/**
 * Call it when `retention.ms` deletes a segment that was last written at `writtenMs`. Warns if that was only just now.
 */
export function warnOfNewRecords(
  {
    config,
    directory,
    environment,
    segments,
  }: Pick<LogState, 'config' | 'directory' | 'environment' | 'segments'>,
  writtenMs: number,
  maxTimestamp: Timestamp,
): void {
  const { retentionMs } = config;
  const nowMs = environment.runtime.clock.wallMs();
  const isNew = nowMs - writtenMs < Math.min(NEW_MS, retentionMs / 2);
  if (!isNew || nowMs - (warnedMs.get(segments) ?? -Infinity) < NEW_MS) return;
  warnedMs.set(segments, nowMs);
  environment.logger.warn(
    'retention deletes records that have just arrived, because their timestamps are old: to keep such records, raise or unset ' +
      'retention.ms, or set message.timestamp.type=LogAppendTime. Timestamps must be in milliseconds',
    { log: directory, setting: `retention.ms=${retentionMs}`, maxTimestamp, writtenMs },
  );
}
