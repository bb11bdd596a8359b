import type { PersistentKey, PersistentMap } from '../../../common/base/collections/persistent-map.ts';

/** Changes of one table of an image, row by row. */
export class TableDelta<K extends PersistentKey, V> {
  readonly image: PersistentMap<K, V>;
  /** New or changed; `undefined` for a row that is gone. */
  readonly changes = new Map<K, V | undefined>();

  constructor(image: PersistentMap<K, V>) {
    this.image = image;
  }

  /** The row with the changes so far. */
  get(key: K): V | undefined {
    return this.changes.has(key) ? this.changes.get(key) : this.image.get(key);
  }

  set(key: K, value: V): void {
    this.changes.set(key, value);
  }

  delete(key: K): void {
    this.changes.set(key, undefined);
  }

  /** Call after replaying a snapshot: removes the rows that it did not contain. */
  finishSnapshot(): void {
    for (const key of this.image.keys()) {
      if (!this.changes.has(key)) this.changes.set(key, undefined);
    }
  }

  apply(): PersistentMap<K, V> {
    return this.image.mutate(draft => {
      for (const [key, value] of this.changes) {
        if (value === undefined) draft.delete(key);
        else draft.set(key, value);
      }
    });
  }
}
