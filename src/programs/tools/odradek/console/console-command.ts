import { parseBootstrapServers } from '../../../../common/client/connection/bootstrap-servers.ts';
import { ConsoleServer } from '../../../console/console-server.ts';
import { parsePublicUrl, TrustedProxies } from '../../../console/reverse-proxy.ts';
import { command } from '../../frame/command.ts';
import { readClientProperties } from '../../frame/command-config.ts';
import { streamsOf } from '../../frame/process-streams.ts';
import { type ToolContext, ToolError } from '../../frame/tool-context.ts';
import { ADMIN_OPTIONS } from '../../frame/with-cluster.ts';
import { DECODER_OPTIONS, loadDecoders } from '../records/decoder-options.ts';
import { brokerAccess, consoleTls, identityProvider } from './console-access.ts';
import { BESIDE_VARIABLE } from './console-beside.ts';

const PORT = 9080;

export const consoleCommand = command({
  usage: 'console',
  summary: 'serve a web page on which to look at a cluster and find records',
  options: {
    ...ADMIN_OPTIONS,
    port: {
      alias: 'p',
      type: 'number',
      describe: `Where browsers connect. Default: ${PORT}, or a free port if that is taken`,
    },
    host: {
      type: 'string',
      default: '127.0.0.1',
      describe: 'The address to listen at. One that other machines can reach needs --login and TLS',
    },
    login: { type: 'boolean', default: false, describe: 'Users log in with their Kafka user and password' },
    'oidc-config': {
      type: 'string',
      describe: 'In place of --login: properties file with the OpenID Connect provider at which users log in',
    },
    'tls-certificate': {
      type: 'string',
      describe: 'PEM file with the certificate for HTTPS, and those of its issuers',
    },
    'tls-key': { type: 'string', describe: 'PEM file with the key of that certificate' },
    'public-url': {
      type: 'string',
      describe:
        'The address at which browsers reach the console through a proxy: https://tools.example/kafka/',
    },
    'trusted-proxy': {
      type: 'string',
      array: true,
      nargs: 1,
      default: [] as string[],
      describe: 'IP address or range of a proxy whose X-Forwarded-For counts; any number of times',
    },
    'read-only': { type: 'boolean', default: false, describe: 'Refuse every change' },
    ...DECODER_OPTIONS,
  },
  async run(context, args) {
    const { port, host, commandConfig } = args;
    if (port !== undefined && !(Number.isInteger(port) && port >= 0 && port <= 65_535)) {
      throw new ToolError('--port: it must be a number from 0 to 65535');
    }
    const bootstrap = parseBootstrapServers(args.bootstrapServer);
    if (!bootstrap.ok) throw new ToolError(`--bootstrap-server: ${bootstrap.problem}`);
    const beside = context.environment[BESIDE_VARIABLE];
    const properties =
      commandConfig === undefined
        ? new Map<string, string>(JSON.parse(beside ?? '[]'))
        : readClientProperties(context, commandConfig);
    const tls = consoleTls(context, args);
    const publicUrl = args.publicUrl === undefined ? undefined : parsePublicUrl(args.publicUrl);
    const provider =
      args.oidcConfig === undefined ? undefined : await identityProvider(context, args.oidcConfig);
    const settings = {
      runtime: context.runtime,
      publicUrl,
      proxies: new TrustedProxies(args.trustedProxy),
      bootstrap: bootstrap.value,
      ...brokerAccess(context, commandConfig ?? "the broker's listener", properties, args),
      provider,
      commandConfig,
      readOnly: args.readOnly,
      decoders: await loadDecoders(context, args),
      showLink: (link: string) => context.print(`A new link to the console, for one use: ${link}`),
      reportError(error: unknown) {
        for (const line of String((error as Error).stack ?? error).split('\n')) context.complain(line);
      },
    };
    // A proxy or an identity provider would not find the console at another port.
    const server = await atFreePort(port ?? ((publicUrl ?? provider) && PORT), each =>
      ConsoleServer.start({ ...settings, listen: { host, port: each, tls } }),
    );
    const ended = untilEnd(context, beside !== undefined);
    context.print(`The console${args.readOnly ? ' (read-only)' : ''} is at ${server.link}`);
    if (publicUrl !== undefined) context.print(`Its proxy connects to ${server.ownOrigin}`);
    if (provider !== undefined)
      context.print(`Its redirect address at the provider is ${server.redirectUri()}`);
    await ended;
    await server.close();
    return 0;
  },
});

async function atFreePort(
  wanted: number | undefined,
  start: (port: number) => Promise<ConsoleServer>,
): Promise<ConsoleServer> {
  try {
    return await start(wanted ?? PORT);
  } catch (error) {
    if ((error as { code?: string }).code !== 'EADDRINUSE') throw error;
    if (wanted === undefined) return await start(0);
    throw new ToolError(`--port ${wanted}: another program listens there. Choose another port, or 0 for any`);
  }
}

/** A child's input is a pipe from its parent, which closes however the parent ends. */
function untilEnd(context: ToolContext, isChild: boolean): Promise<void> {
  const streams = streamsOf(context);
  return new Promise(resolve => {
    const end = (): void => resolve();
    streams.onInterrupt(end);
    if (isChild) streams.input[Symbol.asyncIterator]().next().then(end, end);
  });
}
