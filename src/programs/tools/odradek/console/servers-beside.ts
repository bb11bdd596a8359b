import { spawn } from 'node:child_process';
import type { KafkaConfig } from '../../../../common/config/kafka-config.ts';
import { formatHostAndPort } from '../../../../common/config/listeners.ts';
import { saslListenerConfigOf } from '../../../../common/config/login/sasl-config.ts';
import { PASSWORD_MECHANISMS } from '../../../console/console-settings.ts';
import { endOf, nodeArguments, printLines } from '../../../nodes/node-supervisor.ts';
import { tlsValuesOf } from '../../../../common/security/tls/listener-tls.ts';
import { type ToolContext, ToolError } from '../../frame/tool-context.ts';
import { BESIDE_VARIABLE } from './beside-variable.ts';

export interface ServersBeside {
  readonly console: boolean;
  readonly registry: boolean;
  /** The file with a login for the registry, which it needs at a listener with SASL. */
  readonly commandConfig?: string | undefined;
}

/** Runs `odradek registry` and `odradek console` for the given nodes, as children that end with this process. */
export async function startBeside(
  context: ToolContext,
  configs: readonly KafkaConfig[],
  wanted: ServersBeside,
): Promise<void> {
  const { commandConfig } = wanted;
  const registryArguments = (hasLogin: boolean): string[] => {
    if (!hasLogin) return [];
    if (commandConfig === undefined)
      throw new ToolError('it needs a login of its own, which --command-config can name');
    return ['--login', '--command-config', commandConfig];
  };
  if (wanted.registry) await startChild(context, configs, 'registry', registryArguments);
  if (wanted.console)
    await startChild(context, configs, 'console', hasLogin => (hasLogin ? ['--login'] : []));
}

/** Resolves when the child has printed its first line. A failure is only reported. */
async function startChild(
  context: ToolContext,
  configs: readonly KafkaConfig[],
  name: string,
  argumentsOf: (hasLogin: boolean) => string[],
): Promise<void> {
  const report = (problem: string): void =>
    context.complain(`The ${name} ${problem}. The brokers go on, and 'odradek ${name}' starts another one`);
  try {
    const brokers = configs.filter(({ processRoles }) => processRoles.has('broker'));
    if (brokers.length === 0)
      throw new ToolError('a node without the broker role has no listener for clients');
    const addresses = brokers.map(config => formatHostAndPort(listenerOf(config)));
    const properties = clientProperties(brokers[0]!);
    const args = [
      ...nodeArguments(context.programPath ?? process.argv[1]!),
      ...[name, '-b', addresses.join(',')],
      ...argumentsOf(properties.has('sasl.mechanism')),
    ];
    const child = spawn(process.execPath, args, {
      cwd: context.workingDirectory,
      // The child must not get the login of the user's shell.
      env: {
        ...context.environment,
        ODRADEK_COMMAND_CONFIG: '',
        [BESIDE_VARIABLE]: JSON.stringify([...properties]),
      },
      stdio: 'pipe',
      // A Ctrl-C reaches only this process, so the child cannot be interrupted in its start.
      detached: true,
    });
    printLines(child.stderr, line => context.complain(`${name}: ${line}`));
    await new Promise<void>(resolve => {
      printLines(child.stdout, line => {
        context.print(line);
        resolve();
      });
      void endOf(child).then(({ code, how }) => {
        if (code !== 0) report(how);
        resolve();
      });
    });
  } catch (error) {
    report(`was not started: ${(error as Error).message}`);
  }
}

function listenerOf({ advertisedListeners, controllerListenerNames }: KafkaConfig) {
  return advertisedListeners.find(({ listenerName }) => !controllerListenerNames.includes(listenerName))!;
}

/** A child gets the listener's trust store, and never the key or the login of the broker. */
function clientProperties(config: KafkaConfig): Map<string, string> {
  const { listenerName, securityProtocol } = listenerOf(config);
  const tlsValues = securityProtocol.endsWith('SSL')
    ? tlsValuesOf(config, listenerName)
    : new Map<string, string>();
  if (tlsValues.get('ssl.client.auth') === 'required') {
    throw new ToolError(
      `the listener ${listenerName} needs a client certificate, which --command-config can name`,
    );
  }
  const properties = new Map([...tlsValues].filter(([key]) => key.startsWith('ssl.truststore.')));
  properties.set('security.protocol', securityProtocol);
  if (!securityProtocol.startsWith('SASL_')) return properties;
  const { mechanisms } = saslListenerConfigOf(config, listenerName);
  const usable = PASSWORD_MECHANISMS.filter(each => mechanisms.includes(each));
  if (usable.length === 0) throw new ToolError(`the listener ${listenerName} has no login with a password`);
  return properties.set('sasl.mechanism', usable.join(','));
}
