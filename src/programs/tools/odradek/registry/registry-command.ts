import type { LogFields, Logger } from '../../../../common/base/logger.ts';
import { RegistryServer } from '../../../registry/registry-server.ts';
import { ID_MAX } from '../../../registry/topic/schemas-topic.ts';
import { command } from '../../frame/command.ts';
import { connectionSecurity } from '../../frame/command-config.ts';
import { type ToolContext, ToolError } from '../../frame/tool-context.ts';
import { BESIDE_VARIABLE } from '../console/beside-variable.ts';
import { brokerAccess } from '../console/console-access.ts';
import { atFreePort, readServerOptions, SERVER_OPTIONS, untilEnd } from '../console/server-options.ts';

const PORT = 8081;

export const registryCommand = command({
  usage: 'registry',
  summary: "serve a schema registry with Confluent's API",
  options: {
    ...SERVER_OPTIONS,
    port: {
      alias: 'p',
      type: 'number',
      default: PORT,
      describe: 'Where clients connect; 0 for any free port',
    },
    topic: { type: 'string', default: '_schemas', describe: 'The topic that holds the schemas' },
    'replication-factor': {
      type: 'number',
      describe:
        'The replication factor of that topic, if the registry creates it. Default: that of __consumer_offsets',
    },
    'other-group': {
      type: 'string',
      default: 'schema-registry',
      describe: "The group of Confluent's registry. While it has members, this registry only reads",
    },
    'first-id': {
      type: 'number',
      describe: 'No new schema gets a lower id. For a topic that has lost schemas',
    },
  },
  async run(context, args) {
    const { host, topic, otherGroup, replicationFactor, firstId } = args;
    const counts = [
      ['--replication-factor', replicationFactor, 32_767],
      ['--first-id', firstId, ID_MAX],
    ] as const;
    for (const [option, count = 1, max] of counts) {
      if (!(Number.isInteger(count) && count >= 1 && count <= max))
        throw new ToolError(`${option}: it must be a number from 1 to ${max}`);
    }
    const { origin, properties, tls, ...shared } = readServerOptions(context, args);
    const security = connectionSecurity(context, origin, properties);
    if (args.login && security.sasl === undefined) {
      throw new ToolError(
        '--login: the registry needs a login of its own at a listener with SASL. Name it in --command-config',
      );
    }
    // The mechanism of the registry's own login says nothing of those of its users.
    const transport = new Map([...properties].filter(([key]) => key !== 'sasl.mechanism'));
    const mechanisms = args.login
      ? brokerAccess(context, origin, transport, { login: true, oidcConfig: undefined }).mechanisms
      : [];
    const settings = {
      ...shared,
      logger: loggerOf(context),
      security,
      mechanisms,
      topic,
      otherGroup,
      replicationFactor,
      startingBrokers: BESIDE_VARIABLE in context.environment ? shared.bootstrap.length : undefined,
      firstId,
    };
    const server = await atFreePort(args.port, PORT, port =>
      RegistryServer.start({ ...settings, listen: { host, port, tls } }),
    );
    try {
      const ended = untilEnd(context);
      context.print(`The registry is at ${server.url}`);
      await Promise.race([ended, server.loaded.then(() => ended)]);
    } finally {
      await server.close();
    }
    return 0;
  },
});

function loggerOf(context: ToolContext): Logger {
  const write = (message: string, { error, ...fields }: LogFields = {}): void => {
    const values = Object.entries(fields).map(([name, value]) => `${name}: ${String(value)}`);
    context.complain(values.length === 0 ? message : `${message} (${values.join('; ')})`);
    if (error instanceof Error) for (const line of String(error.stack).split('\n')) context.complain(line);
  };
  const logger: Logger = { debug() {}, info: write, warn: write, error: write, child: () => logger };
  return logger;
}
