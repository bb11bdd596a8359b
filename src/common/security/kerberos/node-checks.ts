import type { KafkaConfig } from '../../config/kafka-config.ts';
import type { KerberosService } from '../../config/login/kerberos-config.ts';
import { kerberosUsesOf } from '../../config/login/sasl-config.ts';
import { KerberosError } from '../../runtime/kerberos.ts';
import type { Runtime } from '../../runtime/runtime.ts';
import { within } from '../../runtime/waits.ts';
import { acceptTicket, kerberosOf, ticketProblem } from './gssapi.ts';
import { keyVersionsOf } from './keytab.ts';
import { fetchTicket, KDC_IS_SILENT, KDC_WAIT_MS } from './service-tickets.ts';

/** Something that is wrong with the Kerberos of a node. */
export interface KerberosFinding {
  /** `unreadable`: a file or the KDC is not at hand on this machine, or for this user. */
  readonly kind: 'problem' | 'warning' | 'unreadable';
  readonly message: string;
}

/** Checks the library, krb5.conf and the keytabs of a node. Asks no KDC. */
export async function checkKerberosFiles(runtime: Runtime, config: KafkaConfig): Promise<KerberosFinding[]> {
  const uses = kerberosUsesOf(config);
  if (uses.length === 0) return [];
  const { kerberosFile } = config;
  if (kerberosFile !== undefined && runtime.disk.statSync(kerberosFile) === undefined) {
    return [
      {
        kind: 'unreadable',
        message: `${kerberosFile}, which -Djava.security.krb5.conf names, does not exist`,
      },
    ];
  }
  let defaultRealm: string;
  try {
    ({ defaultRealm } = await kerberosOf(runtime, kerberosFile));
  } catch (error) {
    if (!(error instanceof KerberosError)) throw error;
    return [{ kind: 'problem', message: error.message }];
  }
  const findings: KerberosFinding[] = [];
  for (const { listenerName, service, login } of uses) {
    const add = (kind: KerberosFinding['kind'], text: string): void => {
      findings.push({ kind, message: `Kerberos of the listener ${listenerName}: ${text}` });
    };
    // A keytab that only stands in for a ticket cache need not be there.
    const source = service?.key ?? login!.sources[0]!;
    const keys = 'keytab' in source ? keyVersionsOf(runtime.disk, source, defaultRealm) : undefined;
    if (keys !== undefined && 'problem' in keys)
      add(keys.isUnreadable ? 'unreadable' : 'problem', keys.problem);
    if (service === undefined) continue;
    const { principal } = service.key;
    const advertised = [...config.advertisedListeners, ...config.advertisedControllerListeners];
    const host = advertised.find(each => each.listenerName === listenerName)?.host.toLowerCase();
    // Clients complete a short host name.
    if (host && !`${partsOf(principal)[1]}.`.toLowerCase().startsWith(`${host}.`)) {
      add(
        'warning',
        `its advertised host ${host} is not the host in its principal ${principal}, so clients may ask for the ticket ` +
          'of another principal. Correct advertised.listeners or the principal',
      );
    }
    if (defaultRealm === '' && service.rulesText.includes('DEFAULT')) {
      add('warning', 'krb5.conf has no default_realm, so the rule DEFAULT gives nobody a user name');
    }
    if (login === undefined) continue;
    const user = service.rules.userOf(
      principal.includes('@') ? principal : `${principal}@${defaultRealm}`,
      defaultRealm,
    );
    if (!user.ok)
      add('warning', `its rules give its own principal ${principal} no user name: ${user.problem}`);
    if (partsOf(principal)[0] !== login.serviceName) {
      add('warning', `sasl.kerberos.service.name is ${login.serviceName}, but its principal is ${principal}`);
    }
  }
  return findings;
}

/** Lets each listener log in at itself with a new ticket, which shows a wrong principal, key version or clock. */
export async function checkKerberosTickets(
  runtime: Runtime,
  config: KafkaConfig,
): Promise<KerberosFinding[]> {
  const findings: KerberosFinding[] = [];
  const checked = new Set<string>();
  for (const { listenerName, service } of kerberosUsesOf(config)) {
    if (service === undefined || checked.has(JSON.stringify(service.key))) continue;
    checked.add(JSON.stringify(service.key));
    const finding = await tryTicket(runtime, service);
    if (finding === undefined) continue;
    findings.push({ ...finding, message: `Kerberos of the listener ${listenerName}: ${finding.message}` });
  }
  return findings;
}

async function tryTicket(
  runtime: Runtime,
  { configFile, key, isInitiator }: KerberosService,
): Promise<KerberosFinding | undefined> {
  const [name, host] = partsOf(key.principal);
  if (!isInitiator || host === undefined) return undefined;
  let token: Buffer;
  try {
    const ticket = await within(
      runtime.timers,
      KDC_WAIT_MS,
      fetchTicket(runtime, configFile, key, name!, host),
    );
    if (ticket === undefined) return { kind: 'unreadable', message: KDC_IS_SILENT };
    ({ token } = await ticket.beginLogin().finally(() => ticket.release()));
  } catch (error) {
    if (!(error instanceof KerberosError)) throw error;
    return { kind: error.failure === 'no-kdc' ? 'unreadable' : 'problem', message: error.message };
  }
  try {
    acceptTicket(await kerberosOf(runtime, configFile), key, token);
    return undefined;
  } catch (error) {
    if (!(error instanceof KerberosError)) throw error;
    return { kind: 'problem', message: ticketProblem(error, key.principal) ?? error.message };
  }
}

function partsOf(principal: string): string[] {
  return principal.replace(/@.*/, '').split('/');
}
