import { parseBootstrapServers } from '../../../../common/client/connection/bootstrap-servers.ts';
import { parsePublicUrl, TrustedProxies } from '../../../console/reverse-proxy.ts';
import { readProperties, resolvedProperties } from '../../frame/command-config.ts';
import { streamsOf } from '../../frame/process-streams.ts';
import { type ToolContext, ToolError } from '../../frame/tool-context.ts';
import { ADMIN_OPTIONS, type AdminArguments, refuseOtherCluster } from '../../frame/with-cluster.ts';
import { BESIDE_VARIABLE } from './beside-variable.ts';
import { consoleTls } from './console-access.ts';

/** The options that the console and the registry share. */
export const SERVER_OPTIONS = {
  ...ADMIN_OPTIONS,
  host: {
    type: 'string',
    default: '127.0.0.1',
    describe: 'The address to listen at. One that other machines can reach needs --login and TLS',
  },
  login: { type: 'boolean', default: false, describe: 'Users log in with their Kafka user and password' },
  'tls-certificate': {
    type: 'string',
    describe: 'PEM file with the certificate for HTTPS, and those of its issuers',
  },
  'tls-key': { type: 'string', describe: 'PEM file with the key of that certificate' },
  'public-url': {
    type: 'string',
    describe: 'The address at which users reach it through a proxy: https://tools.example/kafka/',
  },
  'trusted-proxy': {
    type: 'string',
    array: true,
    nargs: 1,
    default: [] as string[],
    describe: 'IP address or range of a proxy whose X-Forwarded-For counts; any number of times',
  },
} as const;

interface ServerArguments extends AdminArguments {
  readonly port: number | undefined;
  readonly tlsCertificate: string | undefined;
  readonly tlsKey: string | undefined;
  readonly publicUrl: string | undefined;
  readonly trustedProxy: readonly string[];
}

/** Reads {@link SERVER_OPTIONS}. `origin` names the client's `properties` in errors. Throws {@link ToolError}. */
export function readServerOptions(context: ToolContext, args: ServerArguments) {
  const { port, commandConfig } = args;
  if (port !== undefined && !(Number.isInteger(port) && port >= 0 && port <= 65_535)) {
    throw new ToolError('--port: it must be a number from 0 to 65535');
  }
  const bootstrap = parseBootstrapServers(args.bootstrapServer);
  if (!bootstrap.ok) throw new ToolError(`--bootstrap-server: ${bootstrap.problem}`);
  const properties =
    commandConfig === undefined
      ? new Map<string, string>(JSON.parse(context.environment[BESIDE_VARIABLE] ?? '[]'))
      : resolvedProperties(context, commandConfig, readProperties(context, commandConfig));
  if (args.isLoginApart) refuseOtherCluster(commandConfig!, properties, bootstrap.value);
  if (args.clusterNotice !== undefined) context.complain(args.clusterNotice);
  return {
    origin: commandConfig ?? "the broker's listener",
    properties,
    tls: consoleTls(context, args),
    runtime: context.runtime,
    publicUrl: args.publicUrl === undefined ? undefined : parsePublicUrl(args.publicUrl),
    proxies: new TrustedProxies(args.trustedProxy),
    bootstrap: bootstrap.value,
  };
}

/** Resolves to what `start` does. Without a `wanted` port it tries `usual`, and then any. */
export async function atFreePort<Server>(
  wanted: number | undefined,
  usual: number,
  start: (port: number) => Promise<Server>,
): Promise<Server> {
  try {
    return await start(wanted ?? usual);
  } catch (error) {
    if ((error as { code?: string }).code !== 'EADDRINUSE') throw error;
    if (wanted === undefined) return await start(0);
    throw new ToolError(`--port ${wanted}: another program listens there. Choose another port, or 0 for any`);
  }
}

/** A child's input is a pipe from its parent, which closes however the parent ends. */
export function untilEnd(context: ToolContext): Promise<void> {
  const streams = streamsOf(context);
  return new Promise(resolve => {
    const end = (): void => resolve();
    streams.onInterrupt(end);
    if (context.environment[BESIDE_VARIABLE] !== undefined)
      streams.input[Symbol.asyncIterator]().next().then(end, end);
  });
}
