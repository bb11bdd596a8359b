import type { Logger } from '../../common/base/logger.ts';
import { parseConnectionSecurity } from '../../common/client/connection/connection-security.ts';
import type { HostAndPort } from '../../common/config/listeners.ts';
import type { Runtime } from '../../common/runtime/runtime.ts';
import { PASSWORD_MECHANISMS } from '../console/console-settings.ts';
import { RegistryServer } from '../registry/registry-server.ts';
import type { ClientSettings } from './cluster.ts';
import { HOST } from './node-plan.ts';

/** Starts the registry of a cluster in this process, at a free port. If `admin` has a login, users log in too. */
export function startClusterRegistry(
  runtime: Runtime,
  logger: Logger,
  brokers: readonly HostAndPort[],
  admin: ClientSettings,
): Promise<RegistryServer> {
  const origin = { name: 'registry', directory: '/' };
  const security = parseConnectionSecurity(runtime, new Map(Object.entries(admin.java)), origin);
  if (!security.ok) throw new Error(security.problem);
  return RegistryServer.start({
    runtime,
    logger,
    listen: { host: HOST, port: 0 },
    bootstrap: brokers.map(({ host, port }) => ({ host, port })),
    security: security.value,
    mechanisms: security.value.sasl === undefined ? [] : PASSWORD_MECHANISMS,
  });
}
