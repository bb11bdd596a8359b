/**
 * Gives out the members with the fewest and with the most partitions, in turn, while partitions move from these to
 * those. Members stand in the order of their loads, and two ranges of equal loads grow towards each other:
 *
 *      load |                 [##]
 *           |              ###[##]
 *           | [########]######[##]
 *           +----------------------> members
 *             least ──►     ◄── most
 */
export class LoadBalancer {
  private readonly loads: readonly number[];
  private readonly members: number[];
  /** Exclusive. */
  private leastEnd = 0;
  private leastLoad: number;
  private nextLeast = 0;
  /** Inclusive. */
  private mostStart: number;
  /** Exclusive: behind it are members with nothing to give. */
  private mostEnd: number;
  private mostLoad: number;
  private nextMost: number;

  /** `members`: places in `loads`, which the caller keeps up to date. */
  constructor(members: readonly number[], loads: readonly number[]) {
    this.loads = loads;
    this.members = [...members].sort((a, b) => loads[a]! - loads[b]! || a - b);
    this.leastLoad = loads[this.members[0]!]! - 1;
    this.mostStart = this.mostEnd = this.members.length;
    this.mostLoad = loads[this.members.at(-1)!]! + 1;
    this.nextMost = this.members.length - 1;
  }

  /** Between the members with the most and the fewest partitions, before anything has moved. */
  get imbalance(): number {
    return this.mostLoad - 1 - (this.leastLoad + 1);
  }

  get isBalanced(): boolean {
    return this.mostLoad - this.leastLoad <= 1;
  }

  /** The member that gets the next partition. */
  nextLeastLoaded(): number {
    if (this.nextLeast >= this.leastEnd) {
      this.leastLoad++;
      while (this.leastEnd < this.members.length && this.loadAt(this.leastEnd) === this.leastLoad)
        this.leastEnd++;
      this.nextLeast = 0;
    }
    return this.members[this.nextLeast++]!;
  }

  /** The member that gives the next partition; `undefined` if nobody has any. */
  nextMostLoaded(): number | undefined {
    if (this.nextMost < this.mostStart) {
      // All of the range have been left out: go on with the next lower load.
      if (this.mostEnd <= this.mostStart && this.mostStart > 0)
        this.mostLoad = this.loadAt(this.mostStart - 1);
      else this.mostLoad--;
      while (this.mostStart > 0 && this.loadAt(this.mostStart - 1) === this.mostLoad) this.mostStart--;
      this.nextMost = this.mostEnd - 1;
    }
    return this.nextMost < 0 ? undefined : this.members[this.nextMost--];
  }

  /** Leaves out the member that {@link nextMostLoaded} has just given: it has no partition to give. */
  excludeMostLoaded(): void {
    const at = this.nextMost + 1;
    const last = this.mostEnd - 1;
    [this.members[at], this.members[last]] = [this.members[last]!, this.members[at]!];
    this.mostEnd--;
  }

  private loadAt(place: number): number {
    return this.loads[this.members[place]!]!;
  }
}
