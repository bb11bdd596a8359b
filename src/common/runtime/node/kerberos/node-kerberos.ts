import { randomUUID } from 'node:crypto';
import { lookup, lookupService } from 'node:dns/promises';
import { isIP, SocketAddress } from 'node:net';
import { tmpdir } from 'node:os';
import {
  type AcceptedTicket,
  type Kerberos,
  KerberosError,
  type KeytabKey,
  type SecurityContext,
  type ServiceTicket,
  type TicketSource,
} from '../../kerberos.ts';
import { emptyOutput, GssLibrary, type Handle, input } from './gss-library.ts';

const GSS_C_INITIATE = 1;
const GSS_C_ACCEPT = 2;
/** GSS_C_SEQUENCE_FLAG and GSS_C_INTEG_FLAG. The server proves itself later, by the checksum of its offer. */
const LOGIN_FLAGS = 8 | 32;

/** Runs calls one at a time, so that they take one thread of the pool that files use too. */
class Lane {
  private last: Promise<unknown> = Promise.resolve();

  run<T>(call: () => T | Promise<T>): Promise<T> {
    const result = this.last.then(call);
    this.last = result.catch(() => {});
    return result;
  }
}

/** {@link Kerberos} by the system's MIT Kerberos. */
export class NodeKerberos implements Kerberos {
  readonly defaultRealm: string;
  private readonly gss = new GssLibrary();
  /** Calls that may wait for the KDC. */
  private readonly fetches = new Lane();
  /** Calls that use a ticket which is there. */
  private readonly logins = new Lane();

  /** `configFile` is the path of krb5.conf for the whole process. Default: `KRB5_CONFIG`, or the system's file. */
  constructor(configFile: string | undefined) {
    const { gss } = this;
    if (configFile !== undefined) gss.callOther('setenv', 'KRB5_CONFIG', configFile, 1);
    // The library keeps its replay cache in /var/tmp, which containers often cannot write.
    gss.callOther('setenv', 'KRB5RCACHEDIR', tmpdir(), 0);
    this.defaultRealm = gss.withSettings(context => {
      const realm: [Handle] = [null];
      if (gss.callOther('krb5_get_default_realm', context, realm) !== 0) return '';
      const text = gss.textAt(realm[0]);
      gss.callOther('krb5_free_default_realm', context, realm[0]);
      return text;
    });
  }

  accept({ keytab, principal }: KeytabKey, token: Buffer): AcceptedTicket {
    const { gss } = this;
    const [credential, context, client]: [[Handle], [Handle], [Handle]] = [[null], [null], [null]];
    // Without a name, the library would accept a ticket for any service in the keytab.
    const own = this.nameOf(principal);
    try {
      const store = { keytab: `FILE:${keytab}` };
      gss.call('gss_acquire_cred_from', ...this.credentialArguments(own, GSS_C_ACCEPT, store, credential));
      const proof = gss.bytesOf(output => {
        const outputs = [client, null, output, null, null, null];
        gss.call('gss_accept_sec_context', context, credential[0], input(token), null, ...outputs);
      });
      const name = gss.bytesOf(output => gss.call('gss_display_name', client[0], output, null));
      return { client: name.toString(), proof, context: new ExportedContext(gss, context) };
    } finally {
      gss.release('gss_delete_sec_context', context[0]);
      gss.release('gss_release_cred', credential[0]);
      gss.release('gss_release_name', client[0]);
      gss.release('gss_release_name', own);
    }
  }

  fetchTicket(source: TicketSource, service: string, host: string): Promise<ServiceTicket> {
    return this.fetches.run(() => this.fetchForHost(source, service, host));
  }

  private async fetchForHost(source: TicketSource, service: string, host: string): Promise<ServiceTicket> {
    try {
      // The library would replace the host by its name in the DNS. Java asks for a host name as it is written.
      const principal = `${service}/${host.toLowerCase()}@${this.realmOf(host)}`;
      return await this.fetchFor(source, this.nameOf(principal));
    } catch (error) {
      if (!(error instanceof KerberosError && error.failure === 'unknown-service')) throw error;
      // Java replaces an IP address by its host name, and completes a short name.
      const name = isIP(host) === 0 ? undefined : await hostNameOf(host).catch(() => undefined);
      if (name !== undefined) return await this.fetchForHost(source, service, name);
      if (/[.:]/.test(host)) throw error;
      return await this.fetchFor(source, this.nameOf(`${service}@${host}`, 'GSS_C_NT_HOSTBASED_SERVICE'));
    }
  }

  /** Takes over `target`. Tickets from a keytab get a cache of their own, so that each fetch asks the KDC anew. */
  private async fetchFor(source: TicketSource, target: Handle): Promise<ServiceTicket> {
    const { gss } = this;
    const ownCache = `MEMORY:odradek-${randomUUID()}`;
    const credential: [Handle] = [null];
    let client: Handle = null;
    const release = (): void => {
      gss.release('gss_release_cred', credential[0]);
      gss.release('gss_release_name', client);
      gss.release('gss_release_name', target);
      if ('keytab' in source) this.destroyCache(ownCache);
    };
    try {
      if (source.principal !== undefined) client = this.nameOf(source.principal);
      const store =
        'keytab' in source
          ? { client_keytab: `FILE:${source.keytab}`, ccache: ownCache }
          : { ccache: source.cache };
      await gss.callAsync(
        'gss_acquire_cred_from',
        ...this.credentialArguments(client, GSS_C_INITIATE, store, credential),
      );
      const { lifetimeMs } = await this.initiate(credential[0], target);
      return {
        lifetimeMs,
        beginLogin: () => this.logins.run(() => this.initiate(credential[0], target)),
        release: () => void this.logins.run(release),
      };
    } catch (error) {
      release();
      throw error;
    }
  }

  /** Asks the KDC unless the credential's cache has a ticket for `target`. */
  private async initiate(credential: Handle, target: Handle) {
    const { gss } = this;
    const context: [Handle] = [null];
    const output = emptyOutput();
    const seconds = [0];
    try {
      const wanted = [target, gss.constant('gss_mech_krb5'), LOGIN_FLAGS, 0, null, null];
      await gss.callAsync(
        'gss_init_sec_context',
        credential,
        context,
        ...wanted,
        null,
        output,
        null,
        seconds,
      );
      const token = gss.take(output);
      return { token, context: new ExportedContext(gss, context), lifetimeMs: seconds[0]! * 1000 };
    } finally {
      gss.release('gss_delete_sec_context', context[0]);
    }
  }

  /** The credential is for Kerberos alone: the library also speaks SPNEGO and others. */
  private credentialArguments(
    name: Handle,
    usage: number,
    store: Readonly<Record<string, string | undefined>>,
    credential: [Handle],
  ): unknown[] {
    const elements = Object.entries(store).flatMap(([key, value]) =>
      value === undefined ? [] : [{ key, value }],
    );
    const pairs = elements.length === 0 ? null : { count: elements.length, elements };
    return [name, 0, this.gss.constant('gss_mech_set_krb5'), usage, pairs, credential, null, null];
  }

  private nameOf(text: string, type = 'GSS_KRB5_NT_PRINCIPAL_NAME'): Handle {
    const name: [Handle] = [null];
    this.gss.call('gss_import_name', input(Buffer.from(text)), this.gss.constant(type), name);
    return name[0];
  }

  /** The realm of a host by `[domain_realm]` of krb5.conf. If it is empty, the client's KDC finds the realm. */
  private realmOf(host: string): string {
    const { gss } = this;
    return gss.withSettings(context => {
      const realms: [Handle] = [null];
      if (gss.callOther('krb5_get_host_realm', context, host, realms) !== 0) return '';
      const first = gss.textAt(gss.handleAt(realms[0]));
      gss.callOther('krb5_free_host_realm', context, realms[0]);
      return first;
    });
  }

  private destroyCache(name: string): void {
    const { gss } = this;
    gss.withSettings(context => {
      const cache: [Handle] = [null];
      if (gss.callOther('krb5_cc_resolve', context, name, cache) !== 0) return;
      gss.callOther('krb5_cc_destroy', context, cache[0]);
    });
  }
}

/** The name of an IP address, if that name resolves to the address again. */
async function hostNameOf(ip: string): Promise<string | undefined> {
  const { address } = new SocketAddress({ address: ip, family: isIP(ip) === 6 ? 'ipv6' : 'ipv4' });
  const { hostname } = await lookupService(address, 0);
  const found = await lookup(hostname, { all: true });
  return isIP(hostname) === 0 && found.some(each => each.address === address) ? hostname : undefined;
}

/** A context that is kept as bytes between its uses, so that an abandoned login leaves nothing in the library. */
class ExportedContext implements SecurityContext {
  private readonly gss: GssLibrary;
  private state: Buffer;

  /** Empties `context`. */
  constructor(gss: GssLibrary, context: [Handle]) {
    this.gss = gss;
    this.state = this.exported(context);
  }

  wrap(message: Buffer): Buffer {
    const { gss } = this;
    return this.use(context =>
      gss.bytesOf(out => gss.call('gss_wrap', context, 0, 0, input(message), null, out)),
    );
  }

  unwrap(token: Buffer): Buffer {
    const { gss } = this;
    return this.use(context =>
      gss.bytesOf(out => gss.call('gss_unwrap', context, input(token), out, null, null)),
    );
  }

  private use(work: (context: Handle) => Buffer): Buffer {
    const context: [Handle] = [null];
    try {
      this.gss.call('gss_import_sec_context', input(this.state), context);
      const result = work(context[0]);
      this.state = this.exported(context);
      return result;
    } finally {
      this.gss.release('gss_delete_sec_context', context[0]);
    }
  }

  private exported(context: [Handle]): Buffer {
    return this.gss.bytesOf(output => this.gss.call('gss_export_sec_context', context, output));
  }
}
