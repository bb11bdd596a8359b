/** The 4 or 16 bytes of a textual IP address, in network order. Throws `RangeError` for an invalid address. */
export function addressBytes(text: string): Buffer {
  const [address = ''] = text.split('%', 1);
  const bytes = address.includes(':') ? ipv6Bytes(address) : ipv4Bytes(address);
  if (bytes === undefined) throw new RangeError(`'${text}' is not an IP address`);
  return Buffer.from(bytes);
}

/** The text of an address of 4 or 16 bytes; `undefined` for any other number of bytes. */
export function addressText(bytes: Buffer): string | undefined {
  if (bytes.length === 4) return bytes.join('.');
  if (bytes.length !== 16) return undefined;
  const groups = [];
  for (let at = 0; at < 16; at += 2) groups.push(bytes.readUInt16BE(at).toString(16));
  return compressed(groups);
}

/**
 * The one spelling by which addresses are compared, which is the one that sockets report. It has no zone and no leading
 * zeros, and `::ffff:10.0.0.1` is `10.0.0.1`, as in Apache Kafka's `HostPatterns`. Returns `undefined` for any other
 * text, such as a name or a range.
 */
export function canonicalAddress(text: string): string | undefined {
  const address = text.includes(':') ? text.replace(/%[\w.-]+$/, '') : text;
  const parsed = address.includes(':') ? ipv6Bytes(address) : ipv4Bytes(address);
  if (parsed === undefined) return undefined;
  return addressText(Buffer.from(isMappedIpv4(parsed) ? parsed.slice(12) : parsed));
}

/** {@link canonicalAddress} for the address of a socket, in which IPv4 needs no parsing. */
export function canonicalPeer(address: string): string {
  return address.includes(':') ? (canonicalAddress(address) ?? address) : address;
}

/** Whether the bytes are an IPv4 address within an IPv6 address. */
export function isMappedIpv4(bytes: Uint8Array | readonly number[]): boolean {
  return bytes.length === 16 && bytes.slice(0, 12).every((byte, index) => byte === (index < 10 ? 0 : 0xff));
}

function ipv4Bytes(text: string): number[] | undefined {
  const parts = text.split('.');
  if (parts.length !== 4 || !parts.every(part => /^\d+$/.test(part) && Number(part) < 256)) return undefined;
  return parts.map(Number);
}

function ipv6Bytes(text: string): number[] | undefined {
  const halves = text.split('::');
  if (halves.length > 2) return undefined;
  const [head, tail] = halves.map(half => (half === '' ? [] : groupBytes(half)));
  if (head === undefined || (halves.length === 2 && tail === undefined)) return undefined;
  const missing = 16 - head.length - (tail?.length ?? 0);
  if (halves.length === 1 ? missing !== 0 : missing < 2) return undefined;
  return [...head, ...new Array<number>(missing).fill(0), ...(tail ?? [])];
}

/** Groups between colons; the last one may be an IPv4 address. */
function groupBytes(text: string): number[] | undefined {
  const bytes: number[] = [];
  const groups = text.split(':');
  for (const [index, group] of groups.entries()) {
    if (group.includes('.') && index === groups.length - 1) {
      const v4 = ipv4Bytes(group);
      if (v4 === undefined) return undefined;
      bytes.push(...v4);
    } else if (/^[0-9a-fA-F]{1,4}$/.test(group)) {
      const value = Number.parseInt(group, 16);
      bytes.push(value >> 8, value & 0xff);
    } else {
      return undefined;
    }
  }
  return bytes;
}

/** The longest run of zero groups is left out, as addresses are written. */
function compressed(groups: readonly string[]): string {
  let start = -1;
  let length = 1;
  for (let from = 0; from < groups.length; from++) {
    let to = from;
    while (groups[to] === '0') to++;
    if (to - from > length) {
      start = from;
      length = to - from;
    }
  }
  if (start === -1) return groups.join(':');
  return `${groups.slice(0, start).join(':')}::${groups.slice(start + length).join(':')}`;
}
