import { addressBytes, addressText, canonicalAddress } from '../../base/text/ip-address.ts';

/** IP addresses that begin with the same bits, as an ACL names them in CIDR notation: `10.1.0.0/16`. */
export interface AddressRange {
  /** 4 or 16 bytes. */
  readonly network: Uint8Array;
  /** How many bits of `network` count. */
  readonly prefixLength: number;
}

const IPV4_RANGE = /^\d{1,3}(?:\.\d{1,3}){3}\/\d{1,2}$/;

/** Parses CIDR notation. Throws `RangeError` for an invalid range. */
export function parseAddressRange(text: string): AddressRange {
  const slash = text.indexOf('/');
  const isIpv6 = text.includes(':');
  if (slash < 0 || !(isIpv6 ? /^\d{1,3}$/.test(text.slice(slash + 1)) : IPV4_RANGE.test(text))) {
    throw new RangeError(`'${text}' is no range of addresses: write it as 10.1.0.0/16 or fd00::/8`);
  }
  const network = addressBytes(text.slice(0, slash));
  if (isIpv6 && !canonicalAddress(addressText(network)!)!.includes(':')) {
    throw new RangeError(
      `'${text}' has IPv4 addresses, which clients have without ::ffff: write it as 10.1.0.0/16`,
    );
  }
  const prefixLength = Number(text.slice(slash + 1));
  if (prefixLength > network.length * 8) {
    throw new RangeError(`'${text}' is no range of addresses: it has ${network.length * 8} bits at most`);
  }
  return { network, prefixLength };
}

/** `address`: 4 or 16 bytes. An IPv4 address is in no IPv6 range, and the reverse. */
export function isInRange({ network, prefixLength }: AddressRange, address: Uint8Array): boolean {
  if (address.length !== network.length) return false;
  const wholeBytes = prefixLength >> 3;
  for (let i = 0; i < wholeBytes; i++) if (address[i] !== network[i]) return false;
  const restBits = prefixLength & 7;
  return restBits === 0 || (address[wholeBytes]! ^ network[wholeBytes]!) >> (8 - restBits) === 0;
}
