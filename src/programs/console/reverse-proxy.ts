import { addressBytes, addressText, canonicalAddress } from '../../common/base/text/ip-address.ts';
import { ToolError } from '../../common/base/tool-error.ts';
import type { IncomingRequest } from '../../common/runtime/runtime.ts';
import { type AddressRange, isInRange, parseAddressRange } from '../../common/security/acl/address-range.ts';

/** The address at which browsers reach the console through a proxy. */
export interface PublicUrl {
  /** `https://tools.example` */
  readonly origin: string;
  /** Without the brackets of an IPv6 address. */
  readonly host: string;
  readonly port: number;
  readonly isSecure: boolean;
  /** `/kafka`, or '' for the root. It has no character that is special in HTML or in a cookie. */
  readonly path: string;
}

/** Throws `ToolError`. */
export function parsePublicUrl(text: string): PublicUrl {
  const url = URL.canParse(text) ? new URL(text) : undefined;
  if (url === undefined || !/^https?:$/.test(url.protocol) || url.href !== url.origin + url.pathname) {
    throw new ToolError('--public-url: write it as https://tools.example/kafka/, without a user or a query');
  }
  const path = url.pathname.replace(/\/$/, '');
  if (!/^(\/[\w.~-]+)*$/.test(path) || /^\/api(\/|$)/.test(path)) {
    throw new ToolError(
      '--public-url: its path may have only letters, digits and . _ ~ -, and may not begin with /api/, which the console uses itself',
    );
  }
  const isSecure = url.protocol === 'https:';
  const port = Number(url.port || (isSecure ? 443 : 80));
  return { origin: url.origin, host: url.hostname.replace(/^\[|\]$/g, ''), port, isSecure, path };
}

/** The proxies that the operator has named. Only they can speak for a browser. */
export class TrustedProxies {
  private readonly ranges: readonly AddressRange[];

  /** Each of `names` is an IP address or a range of them. Throws `ToolError`. */
  constructor(names: readonly string[] = []) {
    this.ranges = names.map(given => {
      const name = canonicalAddress(given) ?? given;
      let range: AddressRange;
      try {
        range = parseAddressRange(name.includes('/') ? name : `${name}/${name.includes(':') ? 128 : 32}`);
      } catch (error) {
        if (!(error instanceof RangeError)) throw error;
        throw new ToolError(
          `--trusted-proxy ${name}: write an IP address as 10.0.0.7, or a range as 10.1.0.0/16`,
        );
      }
      if (range.prefixLength > 0) return range;
      throw new ToolError(`--trusted-proxy ${name}: that is every machine. Name the address of the proxy`);
    });
  }

  get isEmpty(): boolean {
    return this.ranges.length === 0;
  }

  has(address: string): boolean {
    const bytes = bytesOf(address);
    return bytes !== undefined && this.ranges.some(range => isInRange(range, bytes));
  }

  /**
   * The address of the browser. Each proxy appends its peer to X-Forwarded-For, so the header is read from its end, as
   * far as named proxies have written it. An IPv6 address is cut to its network, where a client can choose another.
   */
  clientOf(request: Pick<IncomingRequest, 'remoteAddress' | 'header'>): string {
    const hops = request.header('x-forwarded-for')?.split(',') ?? [];
    let address = request.remoteAddress;
    while (this.has(address) && hops.length > 0) {
      // Some proxies add the port.
      const hop = hops
        .pop()!
        .trim()
        .replace(/^\[(.*)\](?::\d+)?$|^([\d.]+):\d+$/, '$1$2');
      if (bytesOf(hop) === undefined) break;
      address = hop;
    }
    const bytes = bytesOf(address);
    if (bytes === undefined) return address;
    return bytes.length === 4 ? addressText(bytes)! : `${addressText(bytes.fill(0, 8))}/64`;
  }
}

/** A socket for both versions of IP writes an IPv4 address as `::ffff:10.0.0.7`. */
function bytesOf(address: string): Buffer | undefined {
  const canonical = canonicalAddress(address);
  return canonical === undefined ? undefined : addressBytes(canonical);
}
