import type { JSONWebKeySet, JWK } from 'jose';

/** The members of a public key that are numbers in base64url (RFC 7518, section 6). */
const NUMBERS = ['n', 'e', 'x', 'y'] as const;
/** The size of a coordinate in bytes, by curve. */
const COORDINATE_BYTES: ReadonlyMap<unknown, number> = new Map([
  ['P-256', 32],
  ['P-384', 48],
  ['P-521', 66],
]);
/** An `alg` that binds a key to one algorithm (RFC 8725, section 3.1). Any other text, such as `RSA`, is ignored. */
const ALGORITHM = /^([RPEH]S\d{3}|Ed|RSA-OAEP|RSA1_5|ECDH-)/;

type Members = Readonly<Record<string, unknown>>;

/**
 * Reads a JSON Web Key Set (RFC 7517) as leniently as Apache Kafka, and returns its keys for signatures in the strict
 * form that jose needs. A member that is null counts as absent. An entry that is no key for signatures is skipped.
 * Throws an error that says what is wrong with the text.
 */
export function parseKeySet(text: string): JSONWebKeySet {
  let keys: unknown;
  try {
    keys = (JSON.parse(text) as Members | null)?.['keys'];
  } catch {
    throw new Error('it is not JSON; a JSON Web Key Set is expected: {"keys": [...]}');
  }
  if (!Array.isArray(keys)) {
    throw new Error('it has no list of keys; a JSON Web Key Set is expected: {"keys": [...]}');
  }
  return { keys: keys.filter(mayVerify).map(strictKey) };
}

function mayVerify(entry: unknown): entry is Members {
  if (typeof entry !== 'object' || entry === null) return false;
  const { key_ops: operations } = entry as Members;
  return isAbsent(operations) || (Array.isArray(operations) && operations.includes('verify'));
}

function isAbsent(member: unknown): boolean {
  return member === undefined || member === null;
}

/** Leaves out `key_ops`: Web Crypto refuses a public key that lists any other operation than `verify`. */
function strictKey(key: Members): JWK {
  // A published private key stays private, so that jose refuses it: everybody who has read it can sign tokens.
  if (!isAbsent(key['d'])) return key;
  const strict: Record<string, unknown> = {};
  for (const name of ['kty', 'kid', 'use', 'crv']) {
    if (!isAbsent(key[name])) strict[name] = key[name];
  }
  if (ALGORITHM.test(String(key['alg']))) strict['alg'] = key['alg'];
  const size = COORDINATE_BYTES.get(key['crv']);
  for (const name of NUMBERS) {
    const value = key[name];
    if (typeof value !== 'string') continue;
    // Providers also write padded base64, and numbers with a sign byte or without their leading zeros.
    const bytes = Buffer.from(value, 'base64');
    strict[name] = (key['kty'] === 'OKP' ? bytes : resized(bytes, size)).toString('base64url');
  }
  return strict;
}

/** A big-endian number in `size` bytes if it fits, otherwise in as few as possible. */
function resized(number: Buffer, size = 0): Buffer {
  let start = 0;
  while (number[start] === 0) start++;
  return Buffer.concat([Buffer.alloc(Math.max(0, size - number.length + start)), number.subarray(start)]);
}
