/**
 * Returns the least and the most loaded members in turn, while partitions move between them. Members are sorted by
 * load, and two ranges of equal loads grow towards each other:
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
  /** Exclusive. The members after it have no partition to give. */
  private mostEnd: number;
  private mostLoad: number;
  private nextMost: number;

  /** `members` are indexes into `loads`, which the caller keeps up to date. */
  constructor(members: readonly number[], loads: readonly number[]) {
    this.loads = loads;
    this.members = [...members].sort((a, b) => loads[a]! - loads[b]! || a - b);
    this.leastLoad = loads[this.members[0]!]! - 1;
    this.mostStart = this.mostEnd = this.members.length;
    this.mostLoad = loads[this.members.at(-1)!]! + 1;
    this.nextMost = this.members.length - 1;
  }

  /** The difference between the highest and the lowest load, before any partition has moved. */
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
      // If all members of the range were excluded, continue with the next lower load.
      if (this.mostEnd <= this.mostStart && this.mostStart > 0)
        this.mostLoad = this.loadAt(this.mostStart - 1);
      else this.mostLoad--;
      while (this.mostStart > 0 && this.loadAt(this.mostStart - 1) === this.mostLoad) this.mostStart--;
      this.nextMost = this.mostEnd - 1;
    }
    return this.nextMost < 0 ? undefined : this.members[this.nextMost--];
  }

  /** Excludes the member that {@link nextMostLoaded} has just returned, because it has no partition to give. */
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
