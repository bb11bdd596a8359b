import type { BacklogKind, VolumeUser } from './volume-user.ts';

/** The turns that a kind gets in a row. */
const TURNS: Readonly<Record<BacklogKind, number>> = { urgent: 3, consumer: 1, copy: 1, upkeep: 1 };

/**
 * Orders waiting items. The kinds take turns, so that no number of consumers keeps a copy from its share. The users
 * of a kind take turns too, and the items of one user keep their order. An item that several users wait for gets the
 * first turn that any of them has.
 */
export class UserTurns<Item> {
  /** The first kind and its first user have the turn. No map or set in here is empty. */
  private readonly kinds = new Map<BacklogKind, Map<string, Set<Item>>>();
  private readonly usersOf = new Map<Item, VolumeUser[]>();
  /** The turns that the first kind has had in a row. */
  private turns = 0;

  /** The item that has the turn. */
  get next(): Item | undefined {
    return this.kinds.values().next().value?.values().next().value?.values().next().value;
  }

  countOf({ kind, name }: VolumeUser): number {
    return this.kinds.get(kind)?.get(name)?.size ?? 0;
  }

  has(item: Item): boolean {
    return this.usersOf.has(item);
  }

  add(user: VolumeUser, item: Item): void {
    const users = this.kinds.getOrInsertComputed(user.kind, () => new Map());
    const items = users.getOrInsertComputed(user.name, () => new Set());
    if (items.has(item)) return;
    items.add(item);
    this.usersOf.getOrInsert(item, []).push(user);
  }

  /** Removes {@link next}, which must exist, and passes the turn on. */
  shift(): void {
    const item = this.next!;
    const [kind, users] = this.kinds.entries().next().value!;
    moveToEnd(users, users.keys().next().value!);
    if (++this.turns >= TURNS[kind]) moveToEnd(this.kinds, kind);
    for (const user of this.usersOf.get(item)!) this.remove(user, item);
    this.usersOf.delete(item);
    if (this.turns >= TURNS[kind] || users.size === 0) this.turns = 0;
  }

  private remove({ kind, name }: VolumeUser, item: Item): void {
    const users = this.kinds.get(kind)!;
    const items = users.get(name)!;
    items.delete(item);
    if (items.size === 0) users.delete(name);
    if (users.size === 0) this.kinds.delete(kind);
  }
}

function moveToEnd<Key, Value>(map: Map<Key, Value>, key: Key): void {
  const value = map.get(key)!;
  map.delete(key);
  map.set(key, value);
}
