import type { Logger } from '../../common/base/logger.ts';
import { parseConnectionSecurity } from '../../common/client/connection/connection-security.ts';
import type { HostAndPort } from '../../common/config/listeners.ts';
import { ConsoleServer } from '../console/console-server.ts';
import { type ConsoleSettings, PASSWORD_MECHANISMS } from '../console/console-settings.ts';
import { Decoders } from '../decoding/decoders.ts';
import type { Runtime } from '../../common/runtime/runtime.ts';
import { HOST } from './node-plan.ts';

/** Starts the console of a cluster in this process, at a free port. With `ca`, the cluster's users log in. */
export async function startClusterConsole(
  runtime: Runtime,
  logger: Logger,
  brokers: readonly HostAndPort[],
  ca: string | undefined,
  showLink: ConsoleSettings['showLink'],
): Promise<ConsoleServer> {
  const trust: [string, string][] = [
    ['security.protocol', 'SSL'],
    ['ssl.truststore.type', 'PEM'],
    ['ssl.truststore.certificates', ca ?? ''],
  ];
  const origin = { name: 'console', directory: '/' };
  const security = parseConnectionSecurity(runtime, new Map(ca === undefined ? [] : trust), origin);
  if (!security.ok) throw new Error(security.problem);
  return await ConsoleServer.start({
    runtime,
    listen: { host: HOST, port: 0 },
    bootstrap: brokers.map(({ host, port }) => ({ host, port })),
    security: security.value,
    mechanisms: ca === undefined ? [] : PASSWORD_MECHANISMS,
    readOnly: false,
    decoders: new Decoders(),
    showLink,
    reportError: error => logger.error('a request to the console has failed', { error }),
  });
}
