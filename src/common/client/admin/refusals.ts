import { Errors } from '../../protocol/errors.ts';
import { type Failure, RefusedError } from '../cluster/cluster-client.ts';

/** The errors of a request whose entries succeed or fail independently, by the key of each failed entry. */
export type Refusals<Key = string> = ReadonlyMap<Key, RefusedError>;

/** Collects the errors among the entries of a response. `what` completes the message "cannot ...". */
export function refusalsOf<Entry extends Failure, Key>(
  entries: readonly Entry[],
  keyOf: (entry: Entry, index: number) => Key,
  what: (key: Key, entry: Entry) => string,
): Refusals<Key> {
  const refusals = new Map<Key, RefusedError>();
  for (const [index, entry] of entries.entries()) {
    const { errorCode = Errors.NONE, errorMessage } = entry;
    if (errorCode === Errors.NONE) continue;
    const key = keyOf(entry, index);
    refusals.set(key, new RefusedError(errorCode, what(key, entry), errorMessage || undefined));
  }
  return refusals;
}

export function throwFirst(refusals: Refusals<unknown>): void {
  const [first] = refusals.values();
  if (first !== undefined) throw first;
}
