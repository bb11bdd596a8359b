import type { SimRandom } from '../../support/runtime/sim-random.ts';
import type { Applications } from './applications.ts';
import type { Fleet } from './fleet.ts';

/** Everything that one event acts on. */
export interface Scene {
  readonly fleet: Fleet;
  readonly applications: Applications;
  /** The event's own choices. */
  readonly random: SimRandom;
  /** Adds a line to the timeline. */
  note(text: string): void;
  /** Fails the seed, but lets the month go on. */
  complain(problem: string): void;
}

export function shuffled<T>(random: SimRandom, values: Iterable<T>): T[] {
  const left = [...values];
  return Array.from({ length: left.length }, () => left.splice(random.below(left.length), 1)[0]!);
}
