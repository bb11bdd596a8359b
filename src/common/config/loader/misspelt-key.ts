import { BROKER_KEYS } from '../keys/broker-keys.ts';
import { editDistance } from '../edit-distance.ts';

/** Unit suffixes, including ones that no real key uses. */
const UNIT = /\.(ms|millis|s|secs?|seconds|mins?|minutes|h|hrs|hours?|days?|bytes?|[kmg]i?b)$/;
/** The prefix of a listener, and of one of its SASL mechanisms. */
const LISTENER_PREFIX = /^listener\.name\.[^.]+\.(?:(?:plain|scram-sha-\d+|oauthbearer|gssapi)\.)?/;
/** In shorter names, two changed characters make another word. */
const TWO_TYPOS_MIN_LENGTH = 10;

/**
 * Returns the known key that the unknown key `name` is almost certainly meant to be: they differ only in case and
 * separators, in one or two characters, or in the unit. Other unknown keys may belong to a plug-in or to another
 * version.
 */
export function misspeltKeyOf(name: string): string | undefined {
  const prefix = LISTENER_PREFIX.exec(name)?.[0] ?? '';
  const word = name.slice(prefix.length).toLowerCase().replace(/[_-]/g, '.');
  const keys = [...BROKER_KEYS.keys()];
  const within = (limit: number) => keys.find(key => editDistance(word, key, limit) <= limit);
  const stem = word.replace(UNIT, '');
  const meant =
    within(0) ??
    within(1) ??
    (word.length >= TWO_TYPOS_MIN_LENGTH ? within(2) : undefined) ??
    (stem === word ? undefined : keys.find(key => key !== stem && key.replace(UNIT, '') === stem));
  return meant === undefined ? undefined : prefix + meant;
}
