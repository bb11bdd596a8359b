import { mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { unpackedPackage } from '../../support/clients/client-tools.ts';
import { freePort } from '../../support/processes/free-ports.ts';
import { runCommand } from '../../support/processes/run-command.ts';
import { type ServerCommand, ServerProcess } from '../../support/processes/server-process.ts';

export const REALM = 'ODRADEK.TEST';

/** The KDC and its tools, with the libraries of the same release; the plug-in of kcat; and a wrong clock for the KDC. */
const PACKAGES = [
  ...['krb5-admin-server', 'krb5-user', 'libkrb5-3', 'libk5crypto3', 'libkrb5support0', 'libgssapi-krb5-2'],
  ...['libgssrpc4', 'libkdb5-10', 'libkadm5srv-mit12', 'libkadm5clnt-mit12', 'libss2', 'libverto1'],
  ...['libverto-libev1', 'libev4', 'libsasl2-modules-gssapi-mit', 'libfaketime'],
];

/** A Kerberos realm in a folder, whose KDC from Debian's packages listens on loopback. It changes no file of the system. */
export class Realm extends ServerProcess {
  readonly folder: string;
  /** The path of krb5.conf. */
  readonly configFile: string;
  /** The ticket cache of `kinit`. */
  readonly cacheFile: string;
  /** The flags of a JVM, and the `KAFKA_OPTS` of a node or a command. */
  readonly javaFlags: readonly string[];
  /** By how much the clock of the KDC is ahead from its next start on. */
  clockOffsetMinutes = 0;
  private readonly programs: string;
  private readonly libraries: string;
  private readonly port: number;

  private constructor(folder: string, programs: string, port: number) {
    super('krb5kdc', join(folder, 'kdc.log'));
    this.folder = folder;
    this.programs = programs;
    this.port = port;
    const architecture = readdirSync(join(programs, 'usr/lib')).find(name => name.includes('-linux-'))!;
    this.libraries = join(programs, 'usr/lib', architecture);
    this.configFile = join(folder, 'krb5.conf');
    this.cacheFile = join(folder, 'tickets');
    this.javaFlags = [`-Djava.security.krb5.conf=${this.configFile}`];
  }

  /** Makes the realm and starts its KDC. From then on, this process and its children use the realm. */
  static async start(folder: string): Promise<Realm> {
    mkdirSync(folder, { recursive: true });
    const realm = new Realm(folder, await unpackedPackage('krb5-kdc', ...PACKAGES), await freePort());
    realm.writeFiles();
    Object.assign(process.env, {
      KAFKA_OPTS: realm.javaFlags.join(' '),
      KRB5CCNAME: `FILE:${realm.cacheFile}`,
      KRB5RCACHEDIR: folder,
    });
    await realm.run('sbin/kdb5_util', 'create', '-s', '-P', 'of the test');
    await realm.start();
    return realm;
  }

  /** For kcat, which takes its tickets from `kinit`. */
  get kcatEnvironment(): NodeJS.ProcessEnv {
    return { ...process.env, KRB5_CONFIG: this.configFile, SASL_PATH: join(this.libraries, 'sasl2') };
  }

  keytabOf(name: string): string {
    return join(this.folder, `${name.replaceAll('/', '-')}.keytab`);
  }

  /** The JAAS entry of a principal with its keytab. */
  loginOf(name: string): string {
    const options = `useKeyTab=true storeKey=true keyTab="${this.keytabOf(name)}" principal="${name}@${REALM}"`;
    return `com.sun.security.auth.module.Krb5LoginModule required ${options};`;
  }

  /** Writes the properties file of a client with a JAAS entry, and returns its path. */
  clientFile(label: string, login = this.loginOf(label), service = 'kafka'): string {
    const path = join(this.folder, `${label.replaceAll('/', '-')}.properties`);
    const lines = ['security.protocol=SASL_PLAINTEXT', `sasl.kerberos.service.name=${service}`];
    writeFileSync(path, `${lines.join('\n')}\nsasl.jaas.config=${login}\n`);
    return path;
  }

  /** Adds principals, each with a keytab. */
  async add(...names: string[]): Promise<void> {
    for (const name of names) {
      await this.administer('addprinc', '-randkey', '+requires_preauth', name);
      await this.newKey(name);
    }
  }

  /** Gives a principal its next key version, and adds that to a keytab. */
  async newKey(name: string, keytab = this.keytabOf(name)): Promise<void> {
    await this.administer('ktadd', '-k', keytab, name);
  }

  /** Runs a command of `kadmin`. */
  async administer(...words: string[]): Promise<void> {
    await this.run('sbin/kadmin.local', ...words);
  }

  /** Empties the ticket cache, and gets a principal's first ticket. */
  async kinit(name: string): Promise<void> {
    rmSync(this.cacheFile, { force: true });
    await this.run('bin/kinit', '-kt', this.keytabOf(name), name);
  }

  protected command(): ServerCommand {
    const offset = this.clockOffsetMinutes;
    const clock = {
      LD_PRELOAD: join(this.libraries, 'faketime/libfaketime.so.1'),
      FAKETIME: `${offset < 0 ? '' : '+'}${offset}m`,
    };
    const env = { ...this.toolEnvironment(), ...(offset === 0 ? {} : clock) };
    return { file: join(this.programs, 'usr/sbin/krb5kdc'), args: ['-n'], env };
  }

  protected isReady(): Promise<boolean> {
    return new Promise(resolve => {
      const socket = connect(this.port, '127.0.0.1');
      socket.on('error', () => resolve(false));
      socket.on('connect', () => {
        socket.destroy();
        resolve(true);
      });
    });
  }

  private async run(program: string, ...args: string[]): Promise<void> {
    await runCommand(join(this.programs, 'usr', program), args, { env: this.toolEnvironment() });
  }

  private toolEnvironment(): NodeJS.ProcessEnv {
    return {
      ...process.env,
      LD_LIBRARY_PATH: `${this.libraries}:${this.libraries.replace(/\/usr(\/lib\/[^/]+)$/, '$1')}`,
      KRB5_CONFIG: this.configFile,
      KRB5_KDC_PROFILE: join(this.folder, 'kdc.conf'),
    };
  }

  private writeFiles(): void {
    const address = `127.0.0.1:${this.port}`;
    const withoutDns = [
      'dns_lookup_kdc',
      'dns_lookup_realm',
      'dns_uri_lookup',
      'dns_canonicalize_hostname',
      'rdns',
    ];
    writeFileSync(
      this.configFile,
      `[libdefaults]
  default_realm = ${REALM}
${withoutDns.map(key => `  ${key} = false`).join('\n')}
  qualify_shortname = ""
[realms]
  ${REALM} = {
    kdc = ${address}
  }
[domain_realm]
  localhost = ${REALM}
`,
    );
    writeFileSync(
      join(this.folder, 'kdc.conf'),
      `[kdcdefaults]
  kdc_listen = ${address}
  kdc_tcp_listen = ${address}
[realms]
  ${REALM} = {
    database_name = ${this.folder}/principals
    key_stash_file = ${this.folder}/stash
  }
[dbmodules]
  db_module_dir = ${this.libraries}/krb5/plugins/kdb
[logging]
  kdc = STDERR
  default = STDERR
`,
    );
  }
}
