export type SecurityProtocol = 'PLAINTEXT' | 'SSL' | 'SASL_PLAINTEXT' | 'SASL_SSL';

const SECURITY_PROTOCOLS: ReadonlySet<string> = new Set(['PLAINTEXT', 'SSL', 'SASL_PLAINTEXT', 'SASL_SSL']);

/** An address that a node listens at or is reached at. */
export interface EndPoint {
  /** In capitals. */
  readonly listenerName: string;
  readonly securityProtocol: SecurityProtocol;
  /** Empty for all interfaces. IPv6 without brackets. */
  readonly host: string;
  readonly port: number;
}

export interface HostAndPort {
  readonly host: string;
  readonly port: number;
  /** The host name that the certificate there must be valid for, if it is not {@link host}. */
  readonly serverName?: string | undefined;
  /** The broker that is meant. A broker's own connections refuse any other node there. */
  readonly brokerId?: number | undefined;
}

/** A member of a quorum with fixed members. */
export interface QuorumVoter extends HostAndPort {
  readonly nodeId: number;
}

export type Parsed<T> =
  { readonly ok: true; readonly value: T } | { readonly ok: false; readonly problem: string };

/** Whether a host is this machine, whatever a name server says. */
export function isLoopback(host: string): boolean {
  return /^(localhost|127(\.\d{1,3}){3}|::1)$/.test(host);
}

/** Whether `host` is the address that stands for all interfaces. */
export function isWildcardHost(host: string): boolean {
  return host === '0.0.0.0' || host === '::';
}

/** Parses `NAME://host:port`. The protocol is looked up in `protocols`, whose keys are in capitals. */
export function parseEndPoint(
  text: string,
  protocols: ReadonlyMap<string, SecurityProtocol>,
): Parsed<EndPoint> {
  const [, name, rest] = /^([^:/]+):\/\/(.*)$/.exec(text) ?? [];
  if (name === undefined) return { ok: false, problem: `'${text}' is not of the form NAME://host:port` };
  const address = parseHostAndPort(rest!);
  if (!address.ok) return address;
  const listenerName = name.toUpperCase();
  const securityProtocol = protocols.get(listenerName);
  if (securityProtocol === undefined) {
    return {
      ok: false,
      problem: `the listener ${listenerName} has no protocol in listener.security.protocol.map`,
    };
  }
  return { ok: true, value: { listenerName, securityProtocol, ...address.value } };
}

/** Parses `host:port` or `[IPv6]:port`; the host may be empty. */
export function parseHostAndPort(text: string): Parsed<HostAndPort> {
  const [, bracketed, plain, digits] =
    /^(?:\[([0-9a-zA-Z:.%_-]*)\]|([0-9a-zA-Z.%_-]*)):(-?\d{1,9})$/.exec(text) ?? [];
  if (digits === undefined) return { ok: false, problem: `'${text}' is not of the form host:port` };
  const port = Number(digits);
  if (port < 0 || port > 65535) return { ok: false, problem: `'${text}': a port is between 0 and 65535` };
  return { ok: true, value: { host: bracketed ?? plain!, port } };
}

/** Parses `host:port`, or a port, which is then on the loopback interface. */
export function parseMetricsListener(text: string): Parsed<HostAndPort> {
  const parsed = parseHostAndPort(/^\d+$/.test(text) ? `127.0.0.1:${text}` : text);
  // Unlike in `listeners`, an empty host is an error: an omission must not expose metrics on all interfaces.
  if (parsed.ok && parsed.value.host === '') return { ok: false, problem: `'${text}' names no host` };
  return parsed;
}

/** Parses `id@host:port`. */
export function parseQuorumVoter(text: string): Parsed<QuorumVoter> {
  const [, id, rest] = /^(\d{1,9})@(.*)$/.exec(text) ?? [];
  if (id === undefined) return { ok: false, problem: `'${text}' is not of the form id@host:port` };
  const address = parseHostAndPort(rest!);
  if (!address.ok) return address;
  return { ok: true, value: { nodeId: Number(id), ...address.value } };
}

/** Parses `NAME:PROTOCOL,...`. Names come in capitals. */
export function parseProtocolMap(text: string): Parsed<Map<string, SecurityProtocol>> {
  const protocols = new Map<string, SecurityProtocol>();
  for (const each of text.split(',').map(part => part.trim())) {
    if (each === '') continue;
    const colon = each.lastIndexOf(':');
    const name = each.slice(0, Math.max(0, colon)).trim().toUpperCase();
    const protocol = each
      .slice(colon + 1)
      .trim()
      .toUpperCase();
    if (name === '') return { ok: false, problem: `'${each}' is not of the form NAME:PROTOCOL` };
    if (!SECURITY_PROTOCOLS.has(protocol)) {
      return { ok: false, problem: `'${each}': a protocol is one of ${[...SECURITY_PROTOCOLS].join(', ')}` };
    }
    if (protocols.has(name)) return { ok: false, problem: `the listener ${name} is there twice` };
    protocols.set(name, protocol as SecurityProtocol);
  }
  return { ok: true, value: protocols };
}

/** `NAME://host:port`, with brackets around IPv6. */
export function formatEndPoint(endPoint: EndPoint): string {
  return `${endPoint.listenerName}://${formatHostAndPort(endPoint)}`;
}

/** `host:port`, with brackets around IPv6. */
export function formatHostAndPort({ host, port }: HostAndPort): string {
  return `${host.includes(':') ? `[${host}]` : host}:${port}`;
}
