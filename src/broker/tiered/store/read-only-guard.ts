import { type ObjectStore, StoreError } from './object-store.ts';

/** The number of objects that one permit covers. A deletion of more could outlast the lease behind the permit. */
const DELETIONS_PER_PERMIT = 100;

export type StoreChange = 'write' | 'delete';

/** Resolves when a change of the object `key` may begin, or rejects with `StoreError`. */
export type Permit = (change: StoreChange, key: string) => Promise<void>;

/** Returns a store that refuses every change while `isReadOnly` returns true, and asks `permit` before any other. */
export function guardedStore(objects: ObjectStore, isReadOnly: () => boolean, permit?: Permit): ObjectStore {
  const change = async <Result>(
    verb: StoreChange,
    key: string,
    work: () => Result,
  ): Promise<Awaited<Result>> => {
    if (permit !== undefined && !isReadOnly()) await permit(verb, key);
    if (!isReadOnly()) return await work();
    const reason =
      'this cluster was restored from the store, and only reads it until it takes the store over';
    throw new StoreError('denied', `Cannot ${verb} ${objects.name}/${key}: ${reason}`);
  };
  const remove = async (keys: readonly string[]): Promise<void> => {
    for (let start = 0; start < keys.length; start += DELETIONS_PER_PERMIT) {
      const some = keys.slice(start, start + DELETIONS_PER_PERMIT);
      await change('delete', some[0]!, () => objects.remove(some));
    }
  };
  return {
    name: objects.name,
    get: (key, maxBytes) => objects.get(key, maxBytes),
    readRange: (key, position, target) => objects.readRange(key, position, target),
    list: prefix => objects.list(prefix),
    put: (key, content) => change('write', key, () => objects.put(key, content)),
    remove,
    removeAll: async prefix => {
      if (permit !== undefined && prefix.endsWith('/')) {
        const found = await change('delete', prefix, () => objects.list(prefix));
        await remove(found.slice(DELETIONS_PER_PERMIT).map(({ key }) => key));
      }
      await change('delete', prefix, () => objects.removeAll(prefix));
    },
    tryUnfinishedUpload: key => change('write', key, () => objects.tryUnfinishedUpload?.(key)),
    close: () => objects.close(),
  };
}
