import { spawn } from 'node:child_process';
import type { KafkaConfig } from '../../../../common/config/kafka-config.ts';
import { formatHostAndPort } from '../../../../common/config/listeners.ts';
import { saslListenerConfigOf } from '../../../../common/config/login/sasl-config.ts';
import { PASSWORD_MECHANISMS } from '../../../console/console-settings.ts';
import { endOf, nodeArguments, printLines } from '../../../nodes/node-supervisor.ts';
import { tlsValuesOf } from '../../../../common/security/tls/listener-tls.ts';
import { type ToolContext, ToolError } from '../../frame/tool-context.ts';

/** Set for a console that ends with its parent. It holds the client properties, as JSON pairs. */
export const BESIDE_VARIABLE = 'ODRADEK_CONSOLE_BESIDE';

/** Runs `odradek console` for the given nodes as a child, which ends with this process. A failure is only reported. */
export function startConsoleBeside(context: ToolContext, configs: readonly KafkaConfig[]): void {
  const report = (problem: string): void =>
    context.complain(`The console ${problem}. The brokers go on, and 'odradek console' starts another one`);
  try {
    const brokers = configs.filter(({ processRoles }) => processRoles.has('broker'));
    if (brokers.length === 0)
      throw new ToolError('a node without the broker role has no listener for clients');
    const addresses = brokers.map(config => formatHostAndPort(listenerOf(config)));
    const properties = clientProperties(brokers[0]!);
    const args = [
      ...nodeArguments(context.programPath ?? process.argv[1]!),
      'console',
      '-b',
      addresses.join(','),
      ...(properties.has('sasl.mechanism') ? ['--login'] : []),
    ];
    const child = spawn(process.execPath, args, {
      cwd: context.workingDirectory,
      env: { ...context.environment, [BESIDE_VARIABLE]: JSON.stringify([...properties]) },
      stdio: 'pipe',
      // A Ctrl-C reaches only this process, so the child cannot be interrupted in its start.
      detached: true,
    });
    void endOf(child).then(({ code, how }) => code === 0 || report(how));
    printLines(child.stdout, context.print);
    printLines(child.stderr, line => context.complain(`console: ${line}`));
  } catch (error) {
    report(`was not started: ${(error as Error).message}`);
  }
}

function listenerOf({ advertisedListeners, controllerListenerNames }: KafkaConfig) {
  return advertisedListeners.find(({ listenerName }) => !controllerListenerNames.includes(listenerName))!;
}

/** The console gets the listener's trust store, and never the key or the login of the broker. */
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
