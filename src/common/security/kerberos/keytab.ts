import type { KeytabKey } from '../../runtime/kerberos.ts';
import type { Disk } from '../../runtime/runtime.ts';

const FORMAT = 0x0502;

/** The versions of a principal's keys, in ascending order, or why a keytab has none. */
export type KeyVersions =
  { readonly versions: readonly number[] } | { readonly problem: string; readonly isUnreadable: boolean };

/** Looks a principal up in its keytab. The library reports all these problems as a missing key or ticket. */
export function keyVersionsOf(
  disk: Disk,
  { keytab, principal }: KeytabKey,
  defaultRealm: string,
): KeyVersions {
  let content: Buffer;
  try {
    content = disk.readFileSync(keytab);
  } catch (error) {
    const reason = (error as { code?: string }).code ?? String(error);
    return { problem: `the keytab ${keytab} cannot be read (${reason})`, isUnreadable: true };
  }
  const all = parseKeytab(content);
  if (all === undefined) return { problem: `${keytab} is not a keytab, or is corrupt`, isUnreadable: false };
  const name = principal.includes('@') ? principal : `${principal}@${defaultRealm}`;
  const versions = all.get(name);
  if (versions !== undefined) return { versions: [...versions].sort((a, b) => a - b) };
  const others = [...all.keys()].slice(0, 5).join(', ') || 'none';
  return {
    problem: `the keytab ${keytab} has no key of ${name}: correct the JAAS option principal. Its principals are: ${others}`,
    isUnreadable: false,
  };
}

/**
 * The key versions of each principal in a keytab; `undefined` if it is none. Numbers are big-endian, and a text has a
 * length of 16 bits.
 *
 * ```text
 *  keytab  0x0502, entries
 *  entry   size:32 (negative for a hole), parts:16, realm, each part, name type:32, time:32, version:8,
 *          key type:16, key, and optionally version:32
 * ```
 */
function parseKeytab(content: Buffer): Map<string, Set<number>> | undefined {
  const principals = new Map<string, Set<number>>();
  try {
    if (content.readUInt16BE(0) !== FORMAT) return undefined;
    for (let start = 2; start < content.length;) {
      const size = content.readInt32BE(start);
      if (size === 0) break;
      if (size > 0) {
        const { name, version } = parseEntry(content.subarray(start + 4, start + 4 + size));
        principals.set(name, (principals.get(name) ?? new Set<number>()).add(version));
      }
      start += 4 + Math.abs(size);
    }
  } catch (error) {
    if (error instanceof RangeError) return undefined;
    throw error;
  }
  return principals;
}

function parseEntry(entry: Buffer): { name: string; version: number } {
  let at = 2;
  const field = (): Buffer => {
    const length = entry.readUInt16BE(at);
    at += 2 + length;
    if (at > entry.length) throw new RangeError('the entry ends too soon');
    return entry.subarray(at - length, at);
  };
  const realm = field().toString();
  const parts = Array.from({ length: entry.readUInt16BE(0) }, () =>
    field()
      .toString()
      .replace(/[/@\\]/g, '\\$&'),
  );
  const shortVersion = entry.readUInt8(at + 8);
  at += 11;
  field();
  const longVersion = at + 4 <= entry.length ? entry.readUInt32BE(at) : 0;
  return { name: `${parts.join('/')}@${realm}`, version: longVersion || shortVersion };
}
