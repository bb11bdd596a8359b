import { ClientPattern, refusedPattern } from '../runtime/client-pattern.ts';

const OPTIONS = { of: 'transactional ids', lengthMax: 256, writtenOutLengthMax: 10_000 } as const;

/** A regular expression of a client over whole transactional ids. */
export class TransactionalIdPattern {
  private readonly pattern: ClientPattern;

  /** Throws `INVALID_REGULAR_EXPRESSION`. */
  constructor(pattern: string) {
    this.pattern = new ClientPattern(pattern, OPTIONS);
  }

  /** Estimates the work of a match, in the unit of {@link TransactionalIdPattern.STEPS_PER_TURN}. */
  steps(transactionalId: string): number {
    return this.pattern.steps(transactionalId);
  }

  /** Throws `INVALID_REGULAR_EXPRESSION` for an id that is too long for this pattern. */
  matches(transactionalId: string): boolean {
    if (this.steps(transactionalId) > ClientPattern.STEPS_PER_TURN)
      throw refusedPattern(OPTIONS.of, 'it takes too much work');
    return this.pattern.matches(transactionalId);
  }

  static readonly STEPS_PER_TURN = ClientPattern.STEPS_PER_TURN;
}
