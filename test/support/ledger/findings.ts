import { type Entry, hasSameContent, outcomeOf, type Policy, type Write } from './entries.ts';
import { Matching, NONE } from './matching.ts';

/** The rules that a record can break, and their names in a message. */
export const KINDS = {
  lost: 'lost records',
  moved: 'moved records',
  replaced: 'offsets with two different records',
  repeated: 'repeated records',
  reordered: 'reordered records',
  rewound: 'offsets that do not rise',
  aborted: 'aborted records that are visible',
  refused: 'refused records that are visible',
  deleted: 'deleted records that are visible',
  torn: 'records that are missing from a visible transaction',
  unwritten: 'records that were never written',
} as const;

export type Kind = keyof typeof KINDS;

/** One record that breaks one rule. It has a write, a read or both. */
export interface Finding<W extends Write = Write> {
  readonly kind: Kind;
  readonly write?: W;
  readonly read?: Entry;
  /** The entry that the record contradicts, such as the first of two copies. */
  readonly other?: Entry;
}

/**
 * Compares the records that one reader got with the writes. Within a partition, `written` is in the order in which the
 * records were sent, and `read` in the order in which they came.
 */
export function findingsOf<W extends Write>(
  written: readonly W[],
  read: readonly Entry[],
  policy: Policy = {},
): Finding<W>[] {
  const comparison = { written, read, policy, matching: new Matching(written, read) };
  return [
    ...wrongOffsets(comparison),
    ...surplusReads(comparison),
    ...(policy.mayReorder ? [] : reorderedReads(comparison)),
    ...(policy.mayMiss ? [] : missingWrites(comparison)),
    ...(policy.isCompacted && policy.mayRepeat && !policy.mayMiss ? overwrittenValues(comparison) : []),
  ];
}

interface Comparison<W extends Write> {
  readonly written: readonly W[];
  readonly read: readonly Entry[];
  readonly policy: Policy;
  readonly matching: Matching;
}

function* wrongOffsets<W extends Write>(comparison: Comparison<W>): Generator<Finding<W>> {
  const { written, policy, matching } = comparison;
  for (const [index, write] of written.entries()) {
    const first = matching.writeAt(write);
    if (first !== NONE && first !== index) yield { kind: 'replaced', write, other: written[first]! };
  }
  const lastReads = new Map<Entry['partition'], Entry>();
  for (const read of comparison.read) {
    if (read.offset === undefined) continue;
    const last = lastReads.get(read.partition);
    lastReads.set(read.partition, read);
    if (last !== undefined && read.offset <= last.offset!) yield { kind: 'rewound', read, other: last };
    if (isDeleted(read, policy)) yield { kind: 'deleted', read };
    const index = matching.writeAt(read);
    if (index !== NONE && !hasSameContent(written[index]!, read))
      yield { kind: 'replaced', read, other: written[index]! };
  }
}

function* surplusReads<W extends Write>(comparison: Comparison<W>): Generator<Finding<W>> {
  const { written, policy, matching } = comparison;
  for (const [at, read] of comparison.read.entries()) {
    const index = matching.writeOf[at]!;
    if (index === NONE) {
      if (!policy.mayHaveOthers) yield { kind: 'unwritten', read };
      continue;
    }
    const write = written[index]!;
    const outcome = outcomeOf(write);
    if (outcome === 'refused' || (outcome === 'aborted' && !policy.isUncommitted)) {
      yield { kind: outcome, write, read };
      continue;
    }
    if (write.partition !== undefined && write.partition !== read.partition) {
      yield { kind: 'moved', write, read, other: write };
      continue;
    }
    const original = matching.originalOf[index]!;
    if (original === at || policy.mayRepeat) continue;
    const first = original === NONE ? matching.firstCopyOf[index]! : original;
    if (first === at) yield { kind: 'moved', write, read, other: write };
    else yield { kind: 'repeated', write, read, other: comparison.read[first]! };
  }
}

function* reorderedReads<W extends Write>(comparison: Comparison<W>): Generator<Finding<W>> {
  const { written, read, matching } = comparison;
  const lastOriginals = new Map<Entry['partition'], number>();
  for (const [at, entry] of read.entries()) {
    const index = matching.writeOf[at]!;
    if (index === NONE || matching.originalOf[index] !== at) continue;
    const last = lastOriginals.get(entry.partition);
    lastOriginals.set(entry.partition, at);
    if (last !== undefined && index < matching.writeOf[last]!)
      yield { kind: 'reordered', write: written[index]!, read: entry, other: read[last]! };
  }
}

function* missingWrites<W extends Write>(comparison: Comparison<W>): Generator<Finding<W>> {
  const { written, read, policy, matching } = comparison;
  const mayBeCleaned = policy.isCompacted ? compactionRule(comparison) : () => false;
  const visibleTransactions = new Set<Write['transaction']>();
  for (const index of policy.isUncommitted ? [] : matching.writeOf) {
    if (index !== NONE) visibleTransactions.add(written[index]!.transaction);
  }
  visibleTransactions.delete(undefined);
  for (const [index, write] of written.entries()) {
    if (matching.originalOf[index] !== NONE || isDeleted(write, policy) || mayBeCleaned(index)) continue;
    const copy = matching.firstCopyOf[index]!;
    const outcome = outcomeOf(write);
    if (copy !== NONE) {
      // Without `mayRepeat`, `surplusReads` has reported the copy.
      if (outcome === 'acknowledged' && policy.mayRepeat)
        yield { kind: 'moved', write, read: read[copy]!, other: write };
    } else if (outcome === 'acknowledged') yield { kind: 'lost', write };
    else if (outcome === 'unknown' && visibleTransactions.has(write.transaction))
      yield { kind: 'torn', write };
  }
}

/** A late copy of an old record hides the last value of its key, and the cleaner will remove that value. */
function* overwrittenValues<W extends Write>(comparison: Comparison<W>): Generator<Finding<W>> {
  const { written, read, matching } = comparison;
  const lastAcknowledged = lastAcknowledgedOf(comparison);
  for (const [key, at] of lastReadsOf(comparison)) {
    const index = lastAcknowledged.get(key);
    if (index === undefined || matching.writeOf[at] === NONE || matching.writeOf[at]! >= index) continue;
    const original = matching.originalOf[index]!;
    if (original !== NONE && read[at]!.value !== written[index]!.value)
      yield { kind: 'lost', write: written[index]!, other: read[at]! };
  }
}

/** The index of the last acknowledged write of each key. */
function lastAcknowledgedOf({ written, matching }: Comparison<Write>): Map<string, number> {
  const last = new Map<string, number>();
  for (const [index, write] of written.entries()) {
    if (outcomeOf(write) === 'acknowledged') last.set(matching.keyOf(write), index);
  }
  return last;
}

/** The index of the last read of each key. */
function lastReadsOf({ read, matching }: Comparison<Write>): Map<string, number> {
  const last = new Map<string, number>();
  for (const [at, entry] of read.entries()) last.set(matching.keyOf(entry), at);
  return last;
}

/** Returns a function that tells whether the cleaner may have removed the write with an index. */
function compactionRule(comparison: Comparison<Write>): (index: number) => boolean {
  const { written, read, matching } = comparison;
  const [lastAcknowledged, lastReads] = [lastAcknowledgedOf(comparison), lastReadsOf(comparison)];
  return index => {
    const write = written[index]!;
    if (write.key === undefined) return false;
    const key = matching.keyOf(write);
    if (index < (lastAcknowledged.get(key) ?? NONE)) return true;
    const at = lastReads.get(key);
    if (at === undefined) return write.value === null;
    const last = read[at]!;
    if (last.offset !== undefined && write.offset !== undefined) return last.offset > write.offset;
    return last.value === write.value || matching.writeOf[at]! > index;
  };
}

function isDeleted({ offset }: Entry, { startOffset }: Policy): boolean {
  return offset !== undefined && startOffset !== undefined && offset < startOffset;
}
