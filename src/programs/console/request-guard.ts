import { X509Certificate } from 'node:crypto';
import { ToolError } from '../../common/base/tool-error.ts';
import type { HttpAddress, IncomingRequest } from '../../common/runtime/runtime.ts';
import type { ConsoleSettings } from './console-settings.ts';
import { ProblemError } from './problem.ts';
import { isLoopback } from '../../common/config/listeners.ts';
import { type PublicUrl, TrustedProxies } from './reverse-proxy.ts';

/** The headers of every response. */
export const SECURITY_HEADERS: Readonly<Record<string, string>> = {
  'content-security-policy': [
    "default-src 'none'",
    "script-src 'self'",
    "style-src 'self'",
    "img-src 'self' data:",
    "font-src 'self'",
    "connect-src 'self'",
    "form-action 'none'",
    "base-uri 'none'",
    "frame-ancestors 'none'",
  ].join('; '),
  'x-content-type-options': 'nosniff',
  'referrer-policy': 'same-origin',
  'cross-origin-opener-policy': 'same-origin',
  'cross-origin-resource-policy': 'same-origin',
  'cache-control': 'no-store',
};

/** Refuses the requests that another site can make a browser send, and those that go around the proxy. */
export class RequestGuard {
  readonly proxies: TrustedProxies;
  private readonly certificate: X509Certificate | undefined;
  private readonly publicUrl: PublicUrl | undefined;
  /** TLS ends at the proxy, and other machines can reach the plain port. */
  private readonly isOnlyForProxies: boolean;

  /** Throws `ToolError` if other machines would get in without a login, or send their passwords without TLS. */
  constructor(
    listen: HttpAddress,
    { mechanisms = [], publicUrl, proxies = new TrustedProxies() }: Partial<ConsoleSettings> = {},
  ) {
    const chain = listen.tls?.certificateChain;
    this.certificate = chain === undefined ? undefined : new X509Certificate(chain);
    this.publicUrl = publicUrl;
    this.proxies = proxies;
    const hasLogin = mechanisms.length > 0;
    if (publicUrl !== undefined && !isLoopback(publicUrl.host) && !(hasLogin && publicUrl.isSecure)) {
      throw new ToolError(
        `--public-url ${publicUrl.origin}: other machines can reach this address, so it needs --login and https://`,
      );
    }
    this.isOnlyForProxies = !isLoopback(listen.host) && listen.tls === undefined;
    const hasTls = listen.tls !== undefined || (publicUrl?.isSecure === true && !proxies.isEmpty);
    if (!isLoopback(listen.host) && !(hasLogin && hasTls)) {
      throw new ToolError(
        `--host ${listen.host}: other machines can reach this address, so it needs --login, --tls-certificate and ` +
          '--tls-key. If TLS ends at a proxy, give --login, --public-url https://... and --trusted-proxy. For a ' +
          'cluster without logins, leave --host out and use a tunnel (ssh -L)',
      );
    }
  }

  checkPeer({ remoteAddress }: Pick<IncomingRequest, 'remoteAddress'>): void {
    const peer = remoteAddress.replace(/^::ffff:/, '');
    if (!this.isOnlyForProxies || this.proxies.has(peer) || isLoopback(peer)) return;
    throw new ProblemError(
      'forbidden',
      `This server answers only its proxy, and ${peer} is not named by --trusted-proxy.`,
      `Use ${this.publicUrl!.origin}${this.publicUrl!.path}/.`,
    );
  }

  /**
   * A site can point a name of its own at this address. The port is not checked, because a tunnel changes it. A proxy
   * may send any name that it has for the console; {@link checkOrigin} does not trust that name.
   */
  checkHost(request: IncomingRequest): void {
    const { publicUrl } = this;
    const isProxied =
      publicUrl !== undefined &&
      (hostNameOf(request) === publicUrl.host || this.proxies.has(request.remoteAddress));
    if (isProxied || this.hasOwnHost(request)) return;
    const direct = this.certificate === undefined ? 'Use localhost.' : 'Use a name that its certificate has.';
    throw new ProblemError(
      'forbidden',
      'This server does not answer to the host name in the address.',
      `${direct} Behind a proxy, the server needs --public-url and --trusted-proxy.`,
    );
  }

  /** A cookie with SameSite is still sent by the pages of other ports, and of sibling domains. */
  checkOrigin(request: IncomingRequest): void {
    const own = this.directOrigin(request);
    const origin = request.header('origin');
    const isOwn =
      origin === undefined ||
      origin === this.publicUrl?.origin ||
      (origin === own && this.hasOwnHost(request));
    const site = request.header('sec-fetch-site') ?? 'none';
    if (isOwn && (site === 'none' || site === 'same-origin')) return;
    const advice =
      site === 'same-origin' ? 'Behind a proxy, --public-url must be the address in the browser.' : null;
    throw new ProblemError('forbidden', 'The request comes from a page of another site.', advice);
  }

  /** The origin of a browser that has sent the request to the console itself. */
  directOrigin(request: IncomingRequest): string {
    return `${this.certificate === undefined ? 'http' : 'https'}://${hostOf(request)}`;
  }

  private hasOwnHost(request: IncomingRequest): boolean {
    const host = hostNameOf(request);
    return host !== undefined && (isLoopback(host) || this.isCertified(host));
  }

  private isCertified(host: string): boolean {
    const { certificate } = this;
    if (certificate === undefined) return false;
    try {
      const isAddress = /^[\d.]+$|:/.test(host);
      return (isAddress ? certificate.checkIP(host) : certificate.checkHost(host)) !== undefined;
    } catch {
      // The text is no valid address.
      return false;
    }
  }
}

function hostOf(request: IncomingRequest): string {
  return request.header('host')?.toLowerCase() ?? '';
}

function hostNameOf(request: IncomingRequest): string | undefined {
  const [, name, ipv6] = /^(?:([a-z\d._-]+)|\[([a-f\d:]+)\])(?::\d{1,5})?$/.exec(hostOf(request)) ?? [];
  return name ?? ipv6;
}
