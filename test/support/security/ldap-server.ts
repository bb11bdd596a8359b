import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Client } from 'ldapts';
import { unpackedPackage } from '../clients/client-tools.ts';
import { freePort } from '../processes/free-ports.ts';
import { type ServerCommand, ServerProcess } from '../processes/server-process.ts';

export const LDAP_BASE = 'dc=example,dc=com';
export const LDAP_ADMIN = { dn: `cn=admin,${LDAP_BASE}`, password: 'admin secret' };

/** Debian's OpenLDAP server on loopback. Like Active Directory, it accepts a bind with a name and an empty password. */
export class LdapServer extends ServerProcess {
  readonly url: string;
  private readonly root: string;
  private readonly configFile: string;

  private constructor(root: string, folder: string, port: number) {
    super('slapd', join(folder, 'slapd.log'));
    this.url = `ldap://127.0.0.1:${port}`;
    this.root = root;
    this.configFile = join(folder, 'slapd.conf');
  }

  /** Makes an empty directory in a new `folder`, and starts the server. */
  static async start(folder: string): Promise<LdapServer> {
    const root = await unpackedPackage('slapd', 'libldap-2.5-0', 'libsasl2-2', 'libltdl7', 'libwrap0');
    const server = new LdapServer(root, folder, await freePort());
    mkdirSync(join(folder, 'data'), { recursive: true });
    const lines = [
      ...['core', 'cosine'].map(name => `include ${root}/etc/ldap/schema/${name}.schema`),
      `modulepath ${root}/usr/lib/ldap`,
      'moduleload back_mdb.so',
      'allow bind_anon_dn',
      'database mdb',
      `suffix "${LDAP_BASE}"`,
      `rootdn "${LDAP_ADMIN.dn}"`,
      `rootpw "${LDAP_ADMIN.password}"`,
      `directory ${join(folder, 'data')}`,
      'dbnosync',
    ];
    writeFileSync(server.configFile, `${lines.join('\n')}\n`);
    await server.start();
    return server;
  }

  /** Runs `use` on a connection of the directory's administrator. */
  async asAdmin(use: (client: Client) => Promise<void>): Promise<void> {
    const client = new Client({ url: this.url });
    try {
      await client.bind(LDAP_ADMIN.dn, LDAP_ADMIN.password);
      await use(client);
    } finally {
      await client.unbind();
    }
  }

  protected command(): ServerCommand {
    const libraries = join(
      this.root,
      'usr/lib',
      `${process.arch === 'arm64' ? 'aarch64' : 'x86_64'}-linux-gnu`,
    );
    // With -d, the server stays in the foreground.
    const args = ['-d', '0', '-f', this.configFile, '-h', this.url];
    return {
      file: 'env',
      args: [`LD_LIBRARY_PATH=${libraries}`, join(this.root, 'usr/sbin/slapd'), ...args],
    };
  }

  protected isReady(): Promise<boolean> {
    return this.asAdmin(async () => {}).then(
      () => true,
      () => false,
    );
  }
}
