import { requiredModule } from '../../../common/base/optional-module.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';

/** RE2 refuses nested repetitions whose counts multiply to more than this. */
const REPEAT_MAX = 1_000;

export interface ClientPatternOptions {
  /** The kind of names that the pattern matches, for error messages: `transactional ids`. */
  readonly of: string;
  /** The maximum length of the pattern, in UTF-16 units. */
  readonly lengthMax: number;
  /** The maximum length with all counted repetitions expanded. Compiling 10,000 characters takes a few ms. */
  readonly writtenOutLengthMax: number;
}

/**
 * A client's regular expression in RE2 syntax, matched against whole names. With RE2, the time of a match is linear in
 * the length of the name. The size of the pattern is limited too, because one event loop serves all clients. A pattern
 * over the limits is refused like a malformed one.
 */
export class ClientPattern {
  private readonly expression: { testExact(text: string): boolean; programSize(): number };

  /** Throws `INVALID_REGULAR_EXPRESSION`. */
  constructor(pattern: string, { of, lengthMax, writtenOutLengthMax }: ClientPatternOptions) {
    if (pattern.length > lengthMax) throw refusedPattern(of, 'it is too long');
    if (writtenOutLength(pattern) > writtenOutLengthMax) throw refusedPattern(of, 'it repeats too much');
    try {
      // Loaded on first use: few clients have patterns, and loading it would cost every start time and memory.
      this.expression = requiredModule<typeof import('re2js')>('re2js').RE2JS.compile(pattern);
    } catch (error) {
      throw refusedPattern(of, error instanceof Error ? error.message : String(error));
    }
  }

  /** Estimates the work of matching `name`, in steps of about 30 ns. */
  steps(name: string): number {
    return this.expression.programSize() * (name.length + 1);
  }

  matches(name: string): boolean {
    return this.expression.testExact(name);
  }
}

export function refusedPattern(of: string, why: string): KafkaError {
  return new KafkaError(Errors.INVALID_REGULAR_EXPRESSION, `the pattern of ${of} is refused: ${why}`);
}

/** An upper bound of the expanded length. It assumes that all counts are nested and repeat the whole pattern. */
function writtenOutLength(pattern: string): number {
  let repeats = 1;
  for (const [, low, high] of pattern.matchAll(/\{(\d+)(?:,(\d*))?\}/g)) {
    repeats *= Math.max(1, Number(low), Number(high ?? 0));
  }
  return pattern.length * Math.min(repeats, REPEAT_MAX);
}
