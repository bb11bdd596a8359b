import { type Break, BREAKS_MAX } from './schema-format.ts';
import { clipped, WorkLimit } from '../../../common/schemas/limits.ts';

/** Deeper pairs wait in a list, so that no schema can overflow the stack. */
const NESTING_MAX = 50;
const STEPS_PER_PAIR = 5;
const TEXT_LENGTH_MAX = 400;

/** `step` leads from a pair of types to the place that is meant, as `.sku` or `[]`. */
export type Finding<Type> =
  | { readonly step?: string; readonly problem: string; readonly remedy: string }
  | { readonly step?: string; readonly reader: Type; readonly writer: Type };

/**
 * The rules of a format. They yield the problems of one pair of types, and the inner pairs that must fit too. They
 * may ask {@link Comparison.fits} about other pairs, but a pair that fits must never cause a problem.
 */
export type Rules<Type> = (reader: Type, writer: Type) => Iterable<Finding<Type>>;

interface Pair<Type> {
  readonly reader: Type;
  readonly writer: Type;
  fits: boolean;
  /** The pairs that were judged on the assumption that this pair fits. */
  readonly dependents: Pair<Type>[];
}

/**
 * Compares two graphs of types, which may have cycles. Each pair of types is taken to fit until the rules find a
 * problem in it. Then the pairs that have relied on it are judged again.
 */
export class Comparison<Type> {
  readonly work = WorkLimit.steps('comparing the schemas');
  private readonly rules: Rules<Type>;
  private readonly pairs = new Map<Type, Map<Type, Pair<Type>>>();
  private readonly waiting = new Set<Pair<Type>>();
  /** The pairs that are being judged, the innermost last. */
  private readonly open: Pair<Type>[] = [];

  constructor(rules: Rules<Type>) {
    this.rules = rules;
  }

  /** The first reasons why `reader` cannot read `writer`, the outermost first. Their paths start with `name`. */
  breaks(reader: Type, writer: Type, name: string): Break[] {
    if (this.fits(reader, writer)) return [];
    const breaks = new Map<string, Break>();
    const paths = new Map([[this.pairOf(reader, writer), name]]);
    for (const [pair, outerPath] of paths) {
      for (const finding of this.rules(pair.reader, pair.writer)) {
        const path = clipped(outerPath + clipped(finding.step ?? ''), TEXT_LENGTH_MAX);
        if ('problem' in finding) {
          this.work.spend(STEPS_PER_PAIR);
          breaks.set(path + finding.problem, { path, problem: finding.problem, remedy: finding.remedy });
          if (breaks.size === BREAKS_MAX) return [...breaks.values()];
        } else if (!this.fits(finding.reader, finding.writer)) {
          const inner = this.pairOf(finding.reader, finding.writer);
          if (!paths.has(inner)) paths.set(inner, path);
        }
      }
    }
    if (breaks.size > 0) return [...breaks.values()];
    // The rules explain a choice by its closest branch, which can lead back to the choice.
    const problem = "no branch of the reader's recursive type reads all that the writer allows";
    return [{ path: name, problem, remedy: "keep the writer's branches in the reader" }];
  }

  /** While another pair is being judged, `true` is only an assumption. */
  fits(reader: Type, writer: Type): boolean {
    this.work.spend();
    const pair = this.pairOf(reader, writer);
    const asking = this.open.at(-1);
    if (asking === undefined) {
      for (const each of this.waiting) {
        this.waiting.delete(each);
        if (each.fits) this.judge(each);
      }
    } else if (pair.fits) pair.dependents.push(asking);
    return pair.fits;
  }

  private pairOf(reader: Type, writer: Type): Pair<Type> {
    const ofReader = this.pairs.get(reader) ?? new Map<Type, Pair<Type>>();
    const known = ofReader.get(writer);
    if (known !== undefined) return known;
    this.work.spend(STEPS_PER_PAIR);
    const pair = { reader, writer, fits: true, dependents: [] };
    this.pairs.set(reader, ofReader.set(writer, pair));
    if (this.open.length < NESTING_MAX) this.judge(pair);
    else this.waiting.add(pair);
    return pair;
  }

  private judge(pair: Pair<Type>): void {
    this.open.push(pair);
    for (const finding of this.rules(pair.reader, pair.writer)) {
      if ('reader' in finding && this.fits(finding.reader, finding.writer)) continue;
      pair.fits = false;
      for (const each of pair.dependents) this.waiting.add(each);
      break;
    }
    this.open.pop();
  }
}
