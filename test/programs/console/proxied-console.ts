import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { temporaryFolder } from '../../support/processes/broker-target.ts';
import { CertificateAuthority } from '../../support/security/certificate-authority.ts';
import { fetchNginx } from '../../support/clients/client-tools.ts';
import { ConsoleClient } from '../../support/console/console-client.ts';
import { snippetWith } from '../../support/manual/document-snippets.ts';
import { projectRoot } from '../../support/checkout/project.ts';
import { type RunningCommand, startCommand } from '../../support/processes/run-command.ts';
import { until, untilPasses } from '../../support/runner/until.ts';

/** nginx connects from an address that differs from the browsers'. */
export const PROXY_ADDRESS = '127.0.0.2';
const LIFE_MS = 900_000;

export interface Site {
  readonly url: string;
  /** The console's own address. */
  readonly direct: string;
  readonly process: RunningCommand;
  /** The lines that the console has printed. */
  readonly lines: readonly string[];
}

/** Processes of `odradek console` under the sub-path `/kafka/` of Debian's nginx, which ends TLS. */
export class ProxiedConsoles {
  private readonly folder = temporaryFolder('console-proxy');
  private readonly authority = new CertificateAuthority();
  private readonly running: RunningCommand[] = [];

  /** Returns the path of the new file. */
  properties(name: string, values: Readonly<Record<string, string>>): string {
    const lines = Object.entries(values).map(([key, value]) => `${key}=${value.replaceAll('\n', '\\n')}`);
    return this.written(name, lines.join('\n'));
  }

  async startConsole(publicPort: number, ...options: string[]): Promise<Site> {
    const url = `https://localhost:${publicPort}/kafka/`;
    const lines: string[] = [];
    const args = [
      ...[join(projectRoot, 'bin/odradek.mjs'), 'console', '--port', '0', ...options],
      ...['--public-url', url, '--trusted-proxy', PROXY_ADDRESS],
    ];
    const started = startCommand(process.execPath, args, {
      timeoutMs: LIFE_MS,
      onLine: line => void lines.push(line),
    });
    this.running.push(started);
    await Promise.race([
      started.result,
      until('the first lines of the console', () => lines.length >= 2, { timeout: 120_000 }),
    ]);
    expect(lines[0]).toBe(`The console is at ${url}`);
    return { url, direct: /http:\S+/.exec(lines[1]!)![0], process: started, lines };
  }

  /** Each site gets a server with the given block, or else with the block of the manual. */
  async startNginx(...sites: (readonly [site: Site, block?: string])[]): Promise<void> {
    const { certificate, privateKey } = this.authority.issue({
      subject: [['CN', 'proxy']],
      hosts: ['localhost'],
    });
    const servers = sites.map(
      ([{ url, direct }, block = snippetWith('location /kafka/').replace('http://127.0.0.1:9080', direct)]) =>
        `server { listen 127.0.0.1:${new URL(url).port} ssl; ${block} }`,
    );
    const config = `daemon off; master_process off; pid nginx.pid; events {}
      http {
        access_log off;
        ${['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map(name => `${name}_temp_path ${name};`).join(' ')}
        ssl_certificate ${this.written('proxy.pem', certificate)};
        ssl_certificate_key ${this.written('proxy.key', privateKey)};
        proxy_bind ${PROXY_ADDRESS};
        ${servers.join('\n')}
      }`;
    const args = ['-p', this.folder.path, '-e', 'stderr', '-c', this.written('nginx.conf', config)];
    const proxy = startCommand(await fetchNginx(), args, { timeoutMs: LIFE_MS });
    this.running.push(proxy);
    const answers = () => this.clientOf(sites[0]![0]).call('GET /api/session', {});
    await Promise.race([proxy.result, untilPasses(answers, { timeout: 60_000 })]);
  }

  clientOf({ url }: Site): ConsoleClient {
    return new ConsoleClient(url, this.authority.certificate);
  }

  async close(): Promise<void> {
    for (const { child } of this.running) child.kill();
    await Promise.allSettled(this.running.map(({ result }) => result));
    this.folder.remove();
  }

  private written(name: string, text: string): string {
    writeFileSync(join(this.folder.path, name), text);
    return join(this.folder.path, name);
  }
}
