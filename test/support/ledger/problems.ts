import { type Entry, outcomeOf, type Policy, type Write } from './entries.ts';
import { type Finding, findingsOf, KINDS, type Kind } from './findings.ts';

const EXAMPLES_MAX = 5;
const SHOWN_CHARACTERS_MAX = 80;

/** The words between a record and the entry that it contradicts. */
const RELATIONS: Partial<Record<Kind, string>> = {
  lost: 'is overwritten by',
  moved: 'was written as',
  replaced: 'instead of',
  repeated: 'repeats',
  reordered: 'after',
  rewound: 'after',
};

/** Compares reads with writes as {@link findingsOf} does. Returns one line for each rule that is broken. */
export function problemsOf(written: readonly Write[], read: readonly Entry[], policy: Policy = {}): string[] {
  return [...describeFindings(findingsOf(written, read, policy)), ...emptinessOf(written, policy)];
}

/** Returns a problem if no write was acknowledged, because a comparison with such writes can find no loss. */
export function emptinessOf(written: readonly Write[], { mayBeEmpty = false }: Policy = {}): string[] {
  if (mayBeEmpty || written.some(write => outcomeOf(write) === 'acknowledged')) return [];
  return [`none of ${written.length} writes was acknowledged, so no loss could be found`];
}

/**
 * Returns one line for each kind of finding, such as `lost records: 2 (b at 0/1; c at 0/2)`, where `0/1` is a partition
 * and an offset. `evidenceOf` adds a text to each example.
 */
export function describeFindings(
  findings: readonly Finding[],
  evidenceOf?: (entry: Entry) => string,
): string[] {
  const show = (entry: Entry): string => {
    const evidence = evidenceOf?.(entry);
    return evidence ? `${describeEntry(entry)} [${evidence}]` : describeEntry(entry);
  };
  return Object.entries(KINDS).flatMap(([kind, name]) => {
    const found = findings.filter(each => each.kind === kind);
    if (found.length === 0) return [];
    const examples = found.slice(0, EXAMPLES_MAX).map(each => {
      const subject = show(each.read ?? each.write!);
      return each.other === undefined ? subject : `${subject} ${RELATIONS[each.kind]} ${show(each.other)}`;
    });
    return [`${name}: ${found.length} (${examples.join('; ')})`];
  });
}

function describeEntry({ partition, offset, key, value }: Entry): string {
  const content = (key === undefined ? `${value}` : `${key}=${value}`).slice(0, SHOWN_CHARACTERS_MAX);
  if (offset === undefined) return partition === undefined ? content : `${content} in ${partition}`;
  return `${content} at ${partition === undefined ? '' : `${partition}/`}${offset}`;
}
