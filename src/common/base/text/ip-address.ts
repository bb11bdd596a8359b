import ipaddr from 'ipaddr.js';

/** The 4 or 16 bytes of a textual IP address, in network order. Throws `RangeError` for an invalid address. */
export function addressBytes(text: string): Buffer {
  const address = parse(text.split('%', 1)[0]!);
  if (address === undefined) throw new RangeError(`'${text}' is not an IP address`);
  return Buffer.from(address.toByteArray());
}

/** The text of an address of 4 or 16 bytes; `undefined` for any other number of bytes. */
export function addressText(bytes: Buffer): string | undefined {
  return bytes.length === 4 || bytes.length === 16 ? ipaddr.fromByteArray([...bytes]).toString() : undefined;
}

/**
 * The one spelling by which addresses are compared, which is the one that sockets report. It has no zone and no leading
 * zeros, and `::ffff:10.0.0.1` is `10.0.0.1`, as in Apache Kafka's `HostPatterns`. Returns `undefined` for any other
 * text, such as a name or a range.
 */
export function canonicalAddress(text: string): string | undefined {
  const address = parse(text.includes(':') ? text.replace(/%[\w.-]+$/, '') : text);
  const isMapped = address instanceof ipaddr.IPv6 && address.isIPv4MappedAddress();
  return (isMapped ? address.toIPv4Address() : address)?.toString();
}

/** {@link canonicalAddress} for the address of a socket, in which IPv4 needs no parsing. */
export function canonicalPeer(address: string): string {
  return address.includes(':') ? (canonicalAddress(address) ?? address) : address;
}

/** Follows Java where the library differs: `010` is decimal, and `::1.2.3.4` is not `::ffff:1.2.3.4`. */
function parse(text: string): ipaddr.IPv4 | ipaddr.IPv6 | undefined {
  const head = text.slice(0, text.lastIndexOf(':') + 1);
  const tail = text.slice(head.length);
  if (head !== '' && !tail.includes('.'))
    return !/[^\da-f:]|\w{5}/i.test(text) && ipaddr.IPv6.isValid(text) ? ipaddr.IPv6.parse(text) : undefined;
  const decimal = tail.replace(/\b0+(?=\d)/g, '');
  if (!ipaddr.IPv4.isValidFourPartDecimal(decimal)) return undefined;
  const address = ipaddr.IPv4.parse(decimal);
  const groups = address.toIPv4MappedAddress().parts.slice(6);
  return head === '' ? address : parse(head + groups.map(group => group.toString(16)).join(':'));
}
