import { silentLogger } from '../../common/base/logger.ts';
import { ToolError } from '../../common/base/tool-error.ts';
import type { ConnectionSecurity } from '../../common/client/connection/connection-security.ts';
import { SaslLogin } from '../../common/client/connection/sasl-login.ts';
import type { KafkaConfig } from '../../common/config/kafka-config.ts';
import type { EndPoint } from '../../common/config/listeners.ts';
import { readListenerTls, TlsProblem } from '../../common/security/tls/listener-tls.ts';
import { tlsInputOf } from '../../common/security/tls/node-listeners.ts';
import type { NodeContext } from './node-context.ts';

/* Lets a command connect to brokers as the node of a configuration does. */

/** The address at which other brokers reach this one. */
export function interBrokerListenerOf({
  advertisedListeners,
  interBrokerListenerName,
}: KafkaConfig): EndPoint {
  return advertisedListeners.find(({ listenerName }) => listenerName === interBrokerListenerName)!;
}

/** The certificate and the login with which the node connects to other brokers. Throws {@link ToolError}. */
export function interBrokerSecurity(context: NodeContext, config: KafkaConfig): ConnectionSecurity {
  return securityAt(context, config, config.interBrokerListenerName);
}

/** The certificate and the login with which the node connects to the listener `name`. Throws {@link ToolError}. */
export function securityAt({ runtime }: NodeContext, config: KafkaConfig, name: string): ConnectionSecurity {
  const sasl = SaslLogin.at(runtime, silentLogger, config, name);
  if (config.protocolOf(name)?.endsWith('SSL') !== true) return { sasl };
  try {
    const input = tlsInputOf(config, name, runtime.clock.wallMs());
    return { sasl, tls: readListenerTls(input, file => runtime.disk.readFileSync(file)).settings };
  } catch (error) {
    throw error instanceof TlsProblem ? new ToolError(error.message) : error;
  }
}
