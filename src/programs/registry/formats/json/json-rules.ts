import { inputText } from '../../../../common/schemas/json-input.ts';
import { Comparison, type Finding } from '../comparison.ts';
import type { Break } from '../schema-format.ts';
import { clipped } from '../../../../common/schemas/limits.ts';
import type { CombinedShape, JsonShape } from './json-shape.ts';
import { JsonTypeRules } from './json-type-rules.ts';

type Findings = Iterable<Finding<JsonShape>>;

/** The longest chain of branches that give way to each other in a matching. */
const DISPLACEMENTS_MAX = 200;

/**
 * Compares two JSON Schemas by their structure, as the recorded answers of Confluent's registry do. So it refuses
 * some readers that accept every value of the writer, and it does not look into `if`, `format` or the patterns.
 */
export function jsonBreaks(reader: JsonShape, writer: JsonShape, name: string): Break[] {
  return new JsonRules().comparison.breaks(reader, writer, name);
}

class JsonRules {
  readonly comparison = new Comparison<JsonShape>((reader, writer) => this.findings(reader, writer));
  private readonly types = new JsonTypeRules(this.comparison.work);

  private findings(ownReader: JsonShape, ownWriter: JsonShape): Findings {
    const [reader, writer] = [followed(ownReader), followed(ownWriter)];
    if (reader.kind === 'anything' || writer.kind === 'nothing') return [];
    if (reader.kind === '$ref' || writer.kind === '$ref') return this.references(reader, writer);
    // All references to a definition share the verdict on it.
    if (reader !== ownReader || writer !== ownWriter) return [{ reader, writer }];
    if ('branches' in reader) {
      return 'branches' in writer ? this.combinations(reader, writer) : this.combinedReader(reader, writer);
    }
    if ('branches' in writer) return this.combinedWriter(reader, writer);
    if (reader.kind !== writer.kind && (reader.kind !== 'number' || writer.kind !== 'integer')) {
      return [mismatch(reader, writer)];
    }
    if (reader.kind === 'enum' && writer.kind === 'enum') return this.values(reader, writer);
    if (reader.kind === 'not' && writer.kind === 'not') {
      if (this.comparison.fits(writer.shape, reader.shape)) return [];
      const problem = 'the "not" of the reader excludes values that the writer allows';
      return [{ problem, remedy: 'exclude no more in the reader than in the writer' }];
    }
    return 'bounds' in reader && 'bounds' in writer ? this.types.findings(reader, writer) : [];
  }

  /** One of the shapes is a `$ref` behind a `$ref`, or has no target. */
  private *references(reader: JsonShape, writer: JsonShape): Findings {
    const lost = [reader, writer].find(each => each.kind === '$ref' && each.target === undefined);
    if (reader.kind === '$ref' && writer.kind === '$ref' && lost === undefined) yield { reader, writer };
    else if (lost === undefined) {
      yield {
        problem: `a $ref of the ${reader.kind === '$ref' ? 'reader' : 'writer'} leads to a further $ref, and that of the other schema does not`,
        remedy: 'leave the definition in its place, or point the first $ref directly at its new place',
      };
    } else if (reader.kind !== '$ref' || writer.kind !== '$ref' || reader.reference !== writer.reference) {
      yield {
        problem: `the target of ${described(lost)} is not in the registry, so it cannot be compared`,
        remedy: 'keep the same $ref in both schemas',
      };
    }
  }

  private *values(reader: JsonShape & { kind: 'enum' }, writer: JsonShape & { kind: 'enum' }): Findings {
    for (const [key, value] of writer.values) {
      this.comparison.work.spend(1 + (key.length >> 6));
      if (reader.values.has(key)) continue;
      this.comparison.work.spend(key.length >> 2);
      const text = clipped(inputText(value));
      yield {
        problem: `the writer allows ${text}, and the reader does not`,
        remedy: `add ${text} to the reader's enum`,
      };
    }
  }

  private *combinedReader(reader: CombinedShape, writer: JsonShape): Findings {
    if (reader.kind === 'allOf') for (const branch of reader.branches) yield { reader: branch, writer };
    else if (!reader.branches.some(each => this.comparison.fits(each, writer))) {
      yield this.unread(writer, reader, reader.branches);
    }
  }

  private *combinedWriter(reader: JsonShape, writer: CombinedShape): Findings {
    if (writer.kind !== 'allOf') for (const branch of writer.branches) yield { reader, writer: branch };
    else if (!writer.branches.some(each => this.comparison.fits(reader, each))) {
      yield this.unmet(reader, writer, writer.branches);
    }
  }

  /** Each branch that needs a partner gets a branch of the other schema for itself. */
  private *combinations(reader: CombinedShape, writer: CombinedShape): Findings {
    const [readers, writers] = [reader.branches, writer.branches];
    const isSingle = writers.length === 1 || (readers.length === 1 && writer.kind === 'allOf');
    const fits = (one: JsonShape, other: JsonShape) => this.comparison.fits(one, other);
    if (reader.kind !== writer.kind && reader.kind !== 'anyOf' && !isSingle) {
      yield otherForm(reader, writer);
    } else if (reader.kind === 'allOf') {
      const { left, free } = this.matching(readers, writers, fits);
      for (const each of left) yield this.unmet(each, writer, free);
    } else {
      const { left, free } = this.matching(writers, readers, (one, other) => fits(other, one));
      if (writer.kind !== 'allOf') for (const each of left) yield this.unread(each, reader, free);
      // The further parts of an `allOf` only narrow it.
      else if (readers.length === 0 || (left.length > 0 && free.length > 0)) yield otherForm(reader, writer);
    }
  }

  /** A largest matching of `seekers` with `offers`. Returns the seekers and the offers that have no partner. */
  private matching(
    seekers: readonly JsonShape[],
    offers: readonly JsonShape[],
    suits: (seeker: JsonShape, offer: JsonShape) => boolean,
  ): { left: JsonShape[]; free: JsonShape[] } {
    const holders = new Map<number, JsonShape>();
    // The search starts after the last match, because most changes keep the order.
    let start = 0;
    const place = (seeker: JsonShape, tried: Set<number>, depth: number): boolean => {
      for (const takesHeld of [false, true]) {
        for (let count = 0; count < offers.length; count++) {
          this.comparison.work.spend();
          const at = (start + count) % offers.length;
          if (holders.has(at) !== takesHeld || tried.has(at) || !suits(seeker, offers[at]!)) continue;
          if (
            takesHeld &&
            (depth === DISPLACEMENTS_MAX || !place(holders.get(at)!, tried.add(at), depth + 1))
          )
            continue;
          holders.set(at, seeker);
          start = at + 1;
          return true;
        }
      }
      return false;
    };
    this.comparison.work.spend(seekers.length + offers.length);
    const left = seekers.filter(each => !place(each, new Set(), 0));
    return { left, free: offers.filter((_, at) => !holders.has(at)) };
  }

  /** Explains why no branch of the reader's choice reads `writer`, by the closest of the `free` branches. */
  private unread(writer: JsonShape, choice: CombinedShape, free: readonly JsonShape[]): Finding<JsonShape> {
    const reader = this.closest(writer, free);
    if (reader !== undefined && !this.comparison.fits(reader, writer)) return { reader, writer };
    return {
      problem: `the writer allows ${described(writer)}, and the reader has no branch of its own for it`,
      remedy: `add ${described(writer)} to the reader's ${choice.kind === 'anyOf' ? 'anyOf or list of types' : 'oneOf'}`,
    };
  }

  /** Explains why no part of the writer meets the rule `reader`, by the closest of the `free` parts. */
  private unmet(reader: JsonShape, whole: CombinedShape, free: readonly JsonShape[]): Finding<JsonShape> {
    const writer = this.closest(reader, free);
    if (writer !== undefined && !this.comparison.fits(reader, writer)) return { reader, writer };
    return {
      problem: `the reader demands ${described(reader)}, which is no part of the writer's ${described(whole)}`,
      remedy: "keep the writer's parts in the reader, or some of them, and add none",
    };
  }

  /** The candidate of the same kind that has the most property names in common with `shape`. */
  private closest(shape: JsonShape, candidates: readonly JsonShape[]): JsonShape | undefined {
    const own = followed(shape);
    const kindOf = ({ kind }: JsonShape) => (kind === 'integer' ? 'number' : kind);
    let [best, bestScore]: [JsonShape | undefined, number] = [undefined, -1];
    for (const candidate of candidates) {
      const other = followed(candidate);
      const names = own.kind === 'object' && other.kind === 'object' ? [...own.properties.keys()] : [];
      this.comparison.work.spend(1 + names.length);
      const score = names.filter(name => other.kind === 'object' && other.properties.has(name)).length;
      const isAlike = kindOf(own) === kindOf(other) || own.kind === '$ref' || other.kind === '$ref';
      if (isAlike && score > bestScore) [best, bestScore] = [candidate, score];
    }
    return best;
  }
}

/** Follows one `$ref`. */
function followed(shape: JsonShape): JsonShape {
  return (shape.kind === '$ref' && shape.target) || shape;
}

function otherForm(reader: CombinedShape, writer: CombinedShape): Finding<JsonShape> {
  const hasEnum = writer.kind === 'allOf' && writer.branches[0]?.kind === 'enum';
  const change = hasEnum
    ? 'add new values to its enum and their types to its list of types'
    : 'change only its parts';
  return {
    problem: `the reader has ${described(reader)} where the writer has ${described(writer)}`,
    remedy: `keep the writer's form in the reader, and ${change}`,
  };
}

function mismatch(reader: JsonShape, writer: JsonShape): Finding<JsonShape> {
  if (reader.kind === 'enum' || reader.kind === 'not' || reader.kind === 'condition') {
    return {
      problem: `the reader has ${described(reader)}, and the writer does not`,
      remedy: `leave it out of the reader`,
    };
  }
  return {
    problem: `the reader allows ${described(reader)}, and the writer allows ${described(writer)}`,
    remedy: `allow ${described(writer)} in the reader, alone or in an anyOf`,
  };
}

function described(own: JsonShape, isPart = false): string {
  const shape = followed(own);
  if ('branches' in shape) {
    if (isPart) return shape.kind;
    const parts = shape.branches.slice(0, 3).map(each => described(each, true));
    return `${shape.kind} (${parts.join(', ')}${shape.branches.length > 3 ? ', ...' : ''})`;
  }
  if (shape.kind === '$ref') return `the $ref ${clipped(shape.reference)}`;
  const words: Partial<Record<string, string>> = {
    enum: 'an enum or const',
    not: 'a "not"',
    condition: 'an "if"',
    anything: 'any value',
    nothing: 'no value',
  };
  return words[shape.kind] ?? shape.kind;
}
