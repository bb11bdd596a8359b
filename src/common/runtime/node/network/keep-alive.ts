import { readFileSync } from 'node:fs';
import { ExpiringMap } from '../../expiring-map.ts';
import { NodeClock } from '../node-clock.ts';

/** The longest silence before a probe. The NAT of a cloud commonly forgets a connection after four minutes. */
const IDLE_MAX_MS = 60_000;
const HOST_SETTING = '/proc/sys/net/ipv4/tcp_keepalive_time';
/** A change of the host's setting applies to the connections that are opened this much later. */
const REREAD_MS = 10_000;

const settings = new ExpiringMap<number>(new NodeClock(), 1);

/**
 * The silence after which TCP probes a connection: a minute, or the host's setting if that is shorter. The probes keep
 * the connection in the tables of firewalls. If one gets no answer, libuv has ten sent a second apart, and the
 * connection then fails with ETIMEDOUT.
 */
export function keepAliveMs(): number {
  let idleMs = settings.get(HOST_SETTING);
  if (idleMs === undefined) {
    idleMs = Math.min(IDLE_MAX_MS, hostIdleMs() || IDLE_MAX_MS);
    settings.set(HOST_SETTING, idleMs, REREAD_MS);
  }
  return idleMs;
}

function hostIdleMs(): number | undefined {
  try {
    return 1000 * Number(readFileSync(HOST_SETTING, 'latin1'));
  } catch {
    // Only Linux has the file, and some sandboxes hide it.
    return undefined;
  }
}
