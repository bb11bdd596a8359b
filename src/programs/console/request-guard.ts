import { X509Certificate } from 'node:crypto';
import type { HttpAddress, IncomingRequest } from '../../common/runtime/runtime.ts';
import { ProblemError } from './problem.ts';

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

/** Whether a host is this machine, whatever a name server says. */
export function isLoopback(host: string): boolean {
  return /^(localhost|127(\.\d{1,3}){3}|::1)$/.test(host);
}

/** Refuses the requests that another site can make a browser send. */
export class RequestGuard {
  private readonly certificate: X509Certificate | undefined;

  constructor({ tls }: HttpAddress) {
    const chain = tls?.certificateChain;
    this.certificate = chain === undefined ? undefined : new X509Certificate(chain);
  }

  /** A site can point a name of its own at this address. The port is not checked, because a tunnel changes it. */
  checkHost(request: IncomingRequest): void {
    const [, name, ipv6] = /^(?:([a-z\d._-]+)|\[([a-f\d:]+)\])(?::\d{1,5})?$/.exec(hostOf(request)) ?? [];
    const host = name ?? ipv6;
    if (host !== undefined && (isLoopback(host) || this.isCertified(host))) return;
    throw new ProblemError(
      'forbidden',
      'This server does not answer to the host name in the address.',
      this.certificate === undefined ? 'Use localhost.' : 'Use a name that its certificate has.',
    );
  }

  /** A cookie with SameSite is still sent by the pages of other ports, and of sibling domains. */
  checkOrigin(request: IncomingRequest): void {
    const own = `${this.certificate === undefined ? 'http' : 'https'}://${hostOf(request)}`;
    const site = request.header('sec-fetch-site') ?? 'none';
    if ((request.header('origin') ?? own) === own && (site === 'none' || site === 'same-origin')) return;
    throw new ProblemError('forbidden', 'The request comes from a page of another site.');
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
