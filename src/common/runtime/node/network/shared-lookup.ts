import dns from 'node:dns';
import type { LookupFunction } from 'node:net';

type Result = Parameters<Parameters<LookupFunction>[2]>;

/**
 * Returns a `lookup` for sockets, with which connections to the same name share a lookup that is under way. It caches
 * nothing. A lookup cannot be cancelled, and libuv runs only a few at a time. Without sharing, the retries for one name
 * that DNS does not answer would queue up without a limit, and delay the connections to all other names.
 */
export function sharedLookup(): LookupFunction {
  const pending = new Map<string, Promise<Result>>();
  return (host, options, callback) => {
    const key = JSON.stringify([host, options]);
    if (!pending.has(key)) {
      const lookup = new Promise<Result>(resolve =>
        dns.lookup(host, options, (...result) => resolve(result)),
      );
      pending.set(
        key,
        lookup.finally(() => pending.delete(key)),
      );
    }
    pending.get(key)!.then(
      result => callback(...result),
      error => callback(error, []),
    );
  };
}
