import { type ObjectStore, StoreError } from './object-store.ts';

/** Returns a store that refuses every change while `isReadOnly` returns true, and else passes it to `objects`. */
export function guardedStore(objects: ObjectStore, isReadOnly: () => boolean): ObjectStore {
  const change = async (verb: string, key: string, work: () => Promise<void> | undefined): Promise<void> => {
    if (!isReadOnly()) return work();
    const reason =
      'this cluster was restored from the store, and only reads it until it takes the store over';
    throw new StoreError('denied', `Cannot ${verb} ${objects.name}/${key}: ${reason}`);
  };
  return {
    name: objects.name,
    get: (key, maxBytes) => objects.get(key, maxBytes),
    readRange: (key, position, target) => objects.readRange(key, position, target),
    list: prefix => objects.list(prefix),
    put: (key, content) => change('write', key, () => objects.put(key, content)),
    remove: keys => change('delete', keys[0] ?? '', () => objects.remove(keys)),
    removeAll: prefix => change('delete', prefix, () => objects.removeAll(prefix)),
    tryUnfinishedUpload: key => change('write', key, () => objects.tryUnfinishedUpload?.(key)),
    close: () => objects.close(),
  };
}
