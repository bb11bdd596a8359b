import { requiredModule } from '../../base/optional-module.ts';
import { Errors, KafkaError } from '../../protocol/errors.ts';

/** RE2 refuses counts whose product is larger. */
const REPEAT_MAX = 1_000;

export interface ClientPatternOptions {
  /** What the pattern is of, for messages: `transactional ids`. */
  readonly of: string;
  /** UTF-16 units. */
  readonly lengthMax: number;
  /** The length with what its counts repeat written out, at most; to compile 10,000 takes some ms. */
  readonly writtenOutLengthMax: number;
}

/**
 * A regular expression of a client over whole names, in the syntax of RE2: the time of a match grows with the length
 * of the name only, however the expression is made. What is left of it is bounded here, as one event loop serves all:
 * a pattern that takes too much work is refused as one that is malformed.
 */
export class ClientPattern {
  /** The steps that a turn of the event loop may do: about 10 ms. */
  static readonly STEPS_PER_TURN = 300_000;

  private readonly expression: { testExact(text: string): boolean; programSize(): number };

  /** Throws `INVALID_REGULAR_EXPRESSION`. */
  constructor(pattern: string, { of, lengthMax, writtenOutLengthMax }: ClientPatternOptions) {
    if (pattern.length > lengthMax) throw refusedPattern(of, 'it is too long');
    if (writtenOutLength(pattern) > writtenOutLengthMax) throw refusedPattern(of, 'it repeats too much');
    try {
      // Loaded when somebody has a pattern: few have, and it costs every start time and memory.
      this.expression = requiredModule<typeof import('re2js')>('re2js').RE2JS.compile(pattern);
    } catch (error) {
      throw refusedPattern(of, error instanceof Error ? error.message : String(error));
    }
  }

  /** About how much work a match is, in the unit of {@link ClientPattern.STEPS_PER_TURN}. */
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

/** An upper bound: as if every count repeated the whole pattern, within all the others. */
function writtenOutLength(pattern: string): number {
  let repeats = 1;
  for (const [, low, high] of pattern.matchAll(/\{(\d+)(?:,(\d*))?\}/g)) {
    repeats *= Math.max(1, Number(low), Number(high ?? 0));
  }
  return pattern.length * Math.min(repeats, REPEAT_MAX);
}
