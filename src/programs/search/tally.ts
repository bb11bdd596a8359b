import type { ReadRecord } from '../../common/client/consumer/fetched-records.ts';
import type { Offset } from '../../common/base/int64.ts';
import type { RecordProblem, UnreadRange } from './search-events.ts';

/** The records that are no hits, but that the end of a search reports. */
export class Problems {
  readonly undecodable = new ProblemCount();
  readonly inapplicable = new ProblemCount();
  /** The ranges that another attempt could not read either. */
  readonly unread: UnreadRange[] = [];

  add(other: Problems): void {
    this.undecodable.add(other.undecodable);
    this.inapplicable.add(other.inapplicable);
    for (const range of other.unread) this.unread.push(range);
  }
}

class ProblemCount {
  count = 0;
  first: RecordProblem | undefined;

  add(other: ProblemCount): void {
    this.count += other.count;
    this.first ??= other.first;
  }
}

/** The findings in a run of offsets of one partition, which is read from its oldest record to its newest. */
export class Tally {
  readonly hits: ReadRecord[] = [];
  readonly problems = new Problems();
  /** For `latestPerKey`: the last offset of each key in the run, by `keyId`. */
  readonly keys = new Map<string, Offset>();
  /** The estimated memory of `hits` and `keys`. */
  bytes = 0;
  /** The timestamps of the first and the last record of the run. */
  firstMs: number | undefined;
  lastMs: number | undefined;
}

/** The memory of a record's objects, and of one header's. */
const RECORD_BYTES = 400;
const HEADER_BYTES = 150;

export function memoryOf({ key, value, headers }: ReadRecord): number {
  let bytes = RECORD_BYTES + (key?.length ?? 0) + (value?.length ?? 0);
  for (const header of headers) bytes += HEADER_BYTES + header.key.length + (header.value?.length ?? 0);
  return bytes;
}
