import { WireClient } from '../wire/wire-client.ts';

export const ANONYMOUS = 'anonymous';
export const SUPER_USER = 'admin';

/** Longer than any answer takes on a machine with other work. */
const PATIENCE_MS = 90_000;

export interface Ports {
  /** Of the listener without logins. */
  readonly anonymous: number;
  readonly users: number;
}

export async function connectAs(ports: Ports, user: string, localAddress?: string): Promise<WireClient> {
  if (user === ANONYMOUS) return WireClient.open(ports.anonymous, { patienceMs: PATIENCE_MS, localAddress });
  const client = await WireClient.open(ports.users, { patienceMs: PATIENCE_MS, localAddress });
  await client.logIn(user, user);
  return client;
}
