/** One or more partitions that change their owner together. */
export interface Lot {
  /** The racks in which a member can read the lot without crossing racks. */
  readonly racks: readonly string[];
  /** A member id. */
  owner: string;
}

/**
 * Changes the owners of lots so that as many as possible are *near*: in the rack of their owner. Each member keeps its
 * number of lots, and nothing moves if no trade would bring one more lot near.
 *
 * This is a maximum matching of lots to racks, starting from the lots that are already near. Each other lot leaves a
 * free place with its owner, and searches once for the shortest chain of moves that ends in a free place.
 */
export function tradeLots(lots: readonly Lot[], memberRacks: ReadonlyMap<string, string>): void {
  const places = new Places(memberRacks);
  const far = lots.filter(lot => !places.enter(lot));
  const unplaced = far.filter(lot => !places.bringNear(lot));
  const ownerless = unplaced.filter(lot => !places.take(lot.owner));
  const members = places.remaining();
  for (const lot of ownerless) lot.owner = members.pop()!;
}

/** A planned move of a lot into a rack. `makesRoomFor` is the move that takes the place it leaves. */
interface Move {
  readonly lot: Lot;
  readonly makesRoomFor: Move | undefined;
}

class Places {
  private readonly memberRacks: ReadonlyMap<string, string>;
  /** Rack (`undefined` for none) -> member id -> number of free places, at least one. */
  private readonly free = new Map<string | undefined, Map<string, number>>();
  /** Rack -> second rack -> the lots that are near in the first one, and would be so in the second one. */
  private readonly near = new Map<string, Map<string, Set<Lot>>>();

  constructor(memberRacks: ReadonlyMap<string, string>) {
    this.memberRacks = memberRacks;
  }

  /** Returns whether the lot is near. If it is not, its owner gets a free place. */
  enter(lot: Lot): boolean {
    const rack = this.memberRacks.get(lot.owner);
    if (rack === undefined || !lot.racks.includes(rack)) {
      const members = this.free.get(rack) ?? new Map<string, number>();
      this.free.set(rack, members.set(lot.owner, (members.get(lot.owner) ?? 0) + 1));
      return false;
    }
    const byRack = this.near.get(rack) ?? new Map<string, Set<Lot>>();
    for (const other of lot.racks) byRack.set(other, (byRack.get(other) ?? new Set<Lot>()).add(lot));
    this.near.set(rack, byRack);
    return true;
  }

  /** A breadth-first search over racks. Returns whether the lot has got an owner in one of its racks. */
  bringNear(lot: Lot): boolean {
    const moves = new Map<string, Move>(lot.racks.map(rack => [rack, { lot, makesRoomFor: undefined }]));
    for (const [rack, move] of moves) {
      const [member] = this.free.get(rack)?.keys() ?? [];
      if (member !== undefined) {
        this.take(member);
        this.carryOut(move, member);
        return true;
      }
      for (const [other, [movable]] of this.near.get(rack) ?? []) {
        if (movable !== undefined && !moves.has(other))
          moves.set(other, { lot: movable, makesRoomFor: move });
      }
    }
    return false;
  }

  private carryOut({ lot, makesRoomFor }: Move, member: string): void {
    const former = lot.owner;
    if (makesRoomFor !== undefined) {
      for (const lots of this.near.get(this.memberRacks.get(former)!)!.values()) lots.delete(lot);
      this.carryOut(makesRoomFor, former);
    }
    lot.owner = member;
    this.enter(lot);
  }

  /** Takes a free place of a member. Returns whether it had one. */
  take(member: string): boolean {
    const members = this.free.get(this.memberRacks.get(member))!;
    const count = members.get(member) ?? 0;
    if (count > 1) members.set(member, count - 1);
    else members.delete(member);
    return count > 0;
  }

  /** The member id for each free place. */
  remaining(): string[] {
    return [...this.free.values()].flatMap(members =>
      [...members].flatMap(([member, count]) => Array<string>(count).fill(member)),
    );
  }
}
