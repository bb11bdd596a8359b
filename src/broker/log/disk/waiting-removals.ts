/**
 * The removals of deleted files in one log directory that wait for `file.delete.delay.ms`. A directory that is short of
 * space runs them earlier.
 */
export class WaitingRemovals {
  private readonly waiting = new Set<() => void>();

  /** Returns the function for the caller's timer. It runs `remove`, unless that has run already. */
  add(remove: () => void): () => void {
    const once = (): void => {
      if (this.waiting.delete(once)) remove();
    };
    this.waiting.add(once);
    return once;
  }

  /** The functions of {@link add} that have not run yet, the oldest first. */
  get all(): (() => void)[] {
    return [...this.waiting];
  }
}
