import { ClientPattern, refusedPattern } from '../runtime/client-pattern.ts';

const OPTIONS = { of: 'transactional ids', lengthMax: 256, writtenOutLengthMax: 10_000 } as const;
/** The most work of one match, which cannot pause: about 10 ms. */
const MATCH_STEPS_MAX = 300_000;

/** A regular expression of a client over whole transactional ids. */
export class TransactionalIdPattern {
  private readonly pattern: ClientPattern;

  /** Throws `INVALID_REGULAR_EXPRESSION`. */
  constructor(pattern: string) {
    this.pattern = new ClientPattern(pattern, OPTIONS);
  }

  /** Throws `INVALID_REGULAR_EXPRESSION` for an id that is too long for this pattern. */
  matches(transactionalId: string): boolean {
    if (this.pattern.steps(transactionalId) > MATCH_STEPS_MAX)
      throw refusedPattern(OPTIONS.of, 'it takes too much work');
    return this.pattern.matches(transactionalId);
  }
}
