import { Backoff } from '../../base/backoff.ts';
import type { KerberosLogin } from '../../config/login/kerberos-config.ts';
import { KerberosError, type ServiceTicket, type TicketSource } from '../../runtime/kerberos.ts';
import type { Runtime } from '../../runtime/runtime.ts';
import { within } from '../../runtime/waits.ts';
import { NoTicketError } from '../sasl/sasl-mechanism.ts';
import { GssapiClient, kerberosOf } from './gssapi.ts';
import { keyVersionsOf } from './keytab.ts';

/** A login waits this long for a ticket. The fetch goes on, and a later login gets its ticket. */
export const KDC_WAIT_MS = 4_000;
export const KDC_IS_SILENT = `the KDC has not answered within ${KDC_WAIT_MS / 1000} s. Check kdc in krb5.conf`;
/** The pauses between the fetches of a ticket while they fail, or while the broker refuses the tickets. */
const BACKOFF = new Backoff(250, 10_000);
/** A ticket is not used in its last moments. The library counts whole seconds. */
const LAST_MS = 1_500;

const TICKETS = new WeakMap<Runtime, Map<string, ServiceTickets>>();

/** The tickets of a login for one host. All connections of a node share them. */
export function serviceTicketsOf(runtime: Runtime, login: KerberosLogin, host: string): ServiceTickets {
  const all = TICKETS.get(runtime) ?? new Map<string, ServiceTickets>();
  TICKETS.set(runtime, all);
  const key = JSON.stringify([login, host]);
  const tickets = all.get(key) ?? new ServiceTickets(runtime, login, host);
  all.set(key, tickets);
  return tickets;
}

/**
 * Supplies the ticket for the brokers of one host. After half of a ticket's lifetime, a login fetches the next one and
 * does not wait for it. So only a login without a valid ticket needs the KDC.
 */
export class ServiceTickets {
  private readonly runtime: Runtime;
  private readonly login: KerberosLogin;
  private readonly host: string;
  /** The times are on the wall clock, in ms. */
  private held:
    | { readonly ticket: ServiceTicket; readonly renewAtMs: number; readonly endMs: number }
    | undefined;
  private fetching: Promise<true> | undefined;
  private fetchesSinceLogin = 0;
  private problem = '';
  /** Monotonic, ms. */
  private nextFetchMs = Number.NEGATIVE_INFINITY;

  constructor(runtime: Runtime, login: KerberosLogin, host: string) {
    this.runtime = runtime;
    this.login = login;
    this.host = host;
  }

  /** Begins a login. Rejects with {@link NoTicketError} if there is no ticket. */
  async createClient(): Promise<GssapiClient> {
    const { clock, timers } = this.runtime;
    const valid = (): ServiceTicket | undefined =>
      this.held !== undefined && clock.wallMs() < this.held.endMs ? this.held.ticket : undefined;
    if (valid() === undefined) {
      if (!(await within(timers, KDC_WAIT_MS, this.fetch()))) throw this.lack(KDC_IS_SILENT);
    } else if (clock.wallMs() >= this.held!.renewAtMs) void this.fetch();
    const ticket = valid();
    if (ticket === undefined) throw this.lack(this.problem);
    try {
      const { token, context } = await ticket.beginLogin();
      return new GssapiClient(token, context);
    } catch (error) {
      if (!(error instanceof KerberosError)) throw error;
      this.refused();
      throw this.lack(error.message);
    }
  }

  /** A broker has accepted the ticket. */
  accepted(): void {
    this.fetchesSinceLogin = 0;
  }

  /** A login has failed, perhaps because the broker has a new key. The ticket stays until there is a new one. */
  refused(): void {
    if (this.held !== undefined) void this.fetch();
  }

  private lack(reason: string): NoTicketError {
    return new NoTicketError(
      `there is no Kerberos ticket for ${this.login.serviceName}/${this.host}: ${reason}`,
    );
  }

  /** Never rejects. */
  private async fetch(): Promise<true> {
    const { clock } = this.runtime;
    if (clock.monotonicMs() < this.nextFetchMs) return true;
    this.fetching ??= this.fetchOne().then(() => {
      this.fetching = undefined;
      this.nextFetchMs = clock.monotonicMs() + BACKOFF.delayMs(this.fetchesSinceLogin++);
      return true;
    });
    return await this.fetching;
  }

  private async fetchOne(): Promise<void> {
    const { runtime, login } = this;
    const problems: string[] = [];
    for (const source of login.sources) {
      try {
        const ticket = await fetchTicket(runtime, login.configFile, source, login.serviceName, this.host);
        const nowMs = runtime.clock.wallMs();
        this.held?.ticket.release();
        this.held = {
          ticket,
          renewAtMs: nowMs + ticket.lifetimeMs / 2,
          endMs: nowMs + ticket.lifetimeMs - LAST_MS,
        };
        problems.push('the newest ticket has expired');
        if (ticket.lifetimeMs > LAST_MS) break;
      } catch (error) {
        problems.push((error as Error).message);
      }
    }
    this.problem = [...new Set(problems)].join('; ');
  }
}

/** As `Kerberos.fetchTicket`. The message of its {@link KerberosError} says what is wrong and what helps. */
export async function fetchTicket(
  runtime: Runtime,
  configFile: string | undefined,
  source: TicketSource,
  service: string,
  host: string,
): Promise<ServiceTicket> {
  const kerberos = await kerberosOf(runtime, configFile);
  const keys =
    'keytab' in source ? keyVersionsOf(runtime.disk, source, kerberos.defaultRealm) : { versions: [] };
  if ('problem' in keys) throw new KerberosError('other', keys.problem);
  try {
    return await kerberos.fetchTicket(source, service, host);
  } catch (error) {
    if (!(error instanceof KerberosError)) throw error;
    throw new KerberosError(error.failure, fetchProblem(error, source, `${service}/${host}`, keys.versions));
  }
}

function fetchProblem(
  { failure, message }: KerberosError,
  source: TicketSource,
  target: string,
  keyVersions: readonly number[],
): string {
  if (failure === 'no-kdc') return `${message}. Check the realm and its kdc in krb5.conf`;
  if (failure === 'clock')
    return "the clock of this machine differs from the KDC's. Correct the clocks (NTP)";
  if (failure === 'unknown-service') {
    return (
      `the KDC does not know the principal ${target}. Connect by the host in the broker's principal, and check ` +
      'sasl.kerberos.service.name'
    );
  }
  if (!('keytab' in source)) {
    const isEmpty = failure === 'no-ticket' || failure === 'expired';
    return isEmpty ? 'the ticket cache has no valid ticket. Run kinit' : message;
  }
  if (failure === 'unknown-client') return `the KDC does not know the principal ${source.principal}`;
  if (failure !== 'wrong-key') return message;
  return (
    `the KDC has another key of ${source.principal} than the keytab ${source.keytab}, whose newest key version is ` +
    `${keyVersions.at(-1)}. Put the KDC's key into the keytab`
  );
}
