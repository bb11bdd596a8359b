import type { KeyDefinition } from '../keys/key-definition.ts';

/* Warnings about valid but probably unintended values: properties files have no quotes, trailing comments or `~`. */

/** The keys whose values are directories. */
export const DIRECTORY_KEYS: readonly string[] = [
  'log.dirs',
  'log.dir',
  'metadata.log.dir',
  'cordoned.log.dirs',
];

/** For each URL key, the attack that is possible if the URL does not use TLS. */
const UNENCRYPTED: ReadonlyMap<string, string> = new Map([
  ['sasl.oauthbearer.jwks.endpoint.url', 'replace the keys, and then log in as any user'],
  ['sasl.oauthbearer.token.endpoint.url', 'read the credentials and the tokens of this node'],
]);

/** Returns a warning about a probably unintended value, as the rest of a sentence about the key. */
export function valueHabit(key: KeyDefinition, text: string): string | undefined {
  if (key.type === 'PASSWORD') return undefined;
  const [comment] = /\s+[#!]\s.*$|\s+#.*$/.exec(text) ?? [];
  if (comment !== undefined) {
    return `'${comment.trim()}' is part of the value: a comment stands on a line of its own`;
  }
  if (/^(["']).*\1$/.test(text)) return `the quotes are part of the value ${text}: leave them out`;
  const danger = UNENCRYPTED.get(key.name);
  if (danger !== undefined && /^\s*http:/i.test(text)) {
    return `is not encrypted: between this node and the server, others can ${danger}. Use https:`;
  }
  if (!DIRECTORY_KEYS.includes(key.name)) return undefined;
  if (/(^|,)\s*~/.test(text)) return "'~' is the name of a directory here, not your home directory";
  const control = text.search(/[\t\n\f\r]/);
  if (control >= 0) {
    const written = { '\t': '\\t', '\n': '\\n', '\f': '\\f', '\r': '\\r' }[text[control]!]!;
    return `${written} is a control character in the path: write \\\\ or /`;
  }
  return undefined;
}
