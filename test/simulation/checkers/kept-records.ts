import { max64, type Offset } from '../../../src/common/base/int64.ts';
import type { Findings } from './checker.ts';
import type { PartitionKey } from './history.ts';

/** The topic whose retention and cleanup policy change during a run. */
export const RETAINED_TOPIC = 'retained';

/** No log of a run reaches this age in ms or this size in bytes, so such a limit keeps all records. */
export const UNREACHED_LIMIT = 500_000_000;

/** The values that a topic has of its own. */
export type TopicValues = ReadonlyMap<string, string>;

/** A log at one moment. */
export interface LogLook {
  readonly node: number;
  readonly partition: PartitionKey;
  readonly name: string;
  readonly logStartOffset: Offset;
  /** Changes when the log is truncated. */
  readonly life: number;
  /** Oldest first. A segment is the same object in every look, until compaction replaces it. */
  readonly segments: readonly { readonly baseOffset: Offset }[];
}

/**
 * S9, S10: no record goes that the committed configuration keeps. A log start rises only by retention or to the start of
 * another replica, and segments are rewritten only with the policy `compact`. The values are read here, not by the
 * code under test. Nobody may send DeleteRecords for the topic.
 */
export class KeptRecords {
  /** The highest log start offset that any replica has had. A follower may go there without any configuration. */
  private readonly starts = new Map<PartitionKey, Offset>();

  /** Takes note of a log whose last change cannot be judged: it is new, or its process died in that change. */
  accept({ partition, logStartOffset }: LogLook): void {
    this.starts.set(partition, max64(this.starts.get(partition) ?? 0, logStartOffset));
  }

  /** Judges one change of a log. One of `configs`, the configurations that its broker may act on, must allow it. */
  check(
    before: LogLook,
    after: LogLook,
    configs: readonly TopicValues[],
    atMs: number,
    findings: Findings,
  ): void {
    this.accept(before);
    const report = (invariant: string, what: string): void => {
      const committed = configs.map(describe).join(', then ');
      findings.add(invariant, atMs, `${after.name} on node ${after.node}: ${what}, under ${committed}`);
    };
    const known = this.starts.get(after.partition)!;
    if (after.logStartOffset > known && !configs.some(expires))
      report('S9', `the records from ${known} to ${after.logStartOffset} were deleted`);
    if (wasCompacted(before, after) && !configs.some(config => policyOf(config).includes('compact')))
      report('S10', 'the log was compacted');
    this.accept(after);
  }
}

function policyOf(config: TopicValues): string[] {
  return (config.get('cleanup.policy') ?? 'delete').split(',');
}

/** The defaults of the brokers, seven days and no limit of the size, expire nothing within a run. */
function expires(config: TopicValues): boolean {
  const limits = ['retention.ms', 'retention.bytes'].map(key => Number(config.get(key) ?? -1));
  return policyOf(config).includes('delete') && limits.some(limit => limit >= 0 && limit < UNREACHED_LIMIT);
}

/** Whether a new segment has appeared below the active one of `before`. Appends add segments only above it. */
function wasCompacted(before: LogLook, after: LogLook): boolean {
  if (before.life !== after.life) return false;
  const old = new Set(before.segments);
  const activeStart = before.segments.at(-1)!.baseOffset;
  return after.segments.some(segment => segment.baseOffset < activeStart && !old.has(segment));
}

function describe(config: TopicValues): string {
  const keys = ['cleanup.policy', 'retention.ms', 'retention.bytes'];
  return keys.map(key => `${key}=${config.get(key) ?? '(default)'}`).join(' ');
}
