import { ConsoleServer } from '../../../console/console-server.ts';
import { command } from '../../frame/command.ts';
import { DECODER_OPTIONS, loadDecoders } from '../records/decoder-options.ts';
import { brokerAccess, identityProvider } from './console-access.ts';
import { atFreePort, readServerOptions, SERVER_OPTIONS, untilEnd } from './server-options.ts';

const PORT = 9080;

export const consoleCommand = command({
  usage: 'console',
  summary: 'serve a web page on which to look at a cluster and find records',
  options: {
    ...SERVER_OPTIONS,
    port: {
      alias: 'p',
      type: 'number',
      describe: `Where browsers connect. Default: ${PORT}, or a free port if that is taken`,
    },
    'oidc-config': {
      type: 'string',
      describe: 'In place of --login: properties file with the OpenID Connect provider at which users log in',
    },
    'read-only': { type: 'boolean', default: false, describe: 'Refuse every change' },
    ...DECODER_OPTIONS,
  },
  async run(context, args) {
    const { port, host, commandConfig } = args;
    const { origin, properties, tls, ...shared } = readServerOptions(context, args);
    const { publicUrl } = shared;
    const provider =
      args.oidcConfig === undefined ? undefined : await identityProvider(context, args.oidcConfig);
    const settings = {
      ...shared,
      ...brokerAccess(context, origin, properties, args),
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
    const server = await atFreePort(port ?? ((publicUrl ?? provider) && PORT), PORT, each =>
      ConsoleServer.start({ ...settings, listen: { host, port: each, tls } }),
    );
    const ended = untilEnd(context);
    context.print(`The console${args.readOnly ? ' (read-only)' : ''} is at ${server.link}`);
    if (publicUrl !== undefined) context.print(`Its proxy connects to ${server.ownOrigin}`);
    if (provider !== undefined)
      context.print(`Its redirect address at the provider is ${server.redirectUri()}`);
    await ended;
    await server.close();
    return 0;
  },
});
