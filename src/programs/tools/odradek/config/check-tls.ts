import type { KafkaConfig } from '../../../../common/config/kafka-config.ts';
import type { Runtime } from '../../../../common/runtime/runtime.ts';
import { readListenerTls, TlsProblem } from '../../../../common/security/tls/listener-tls.ts';
import { tlsInputOf, tlsListenersOf } from '../../../../common/security/tls/node-listeners.ts';

/**
 * Opens the key stores and trust stores of all listeners, as a start does. A file that cannot be read is no
 * problem, and is listed in `unchecked`: the configuration may be checked on another machine, or by another user.
 */
export async function checkTls(
  { disk, clock, network }: Runtime,
  config: KafkaConfig,
): Promise<{ problems: string[]; warnings: string[]; unchecked: string[] }> {
  const problems: string[] = [];
  const warnings: string[] = [];
  const unchecked: string[] = [];
  for (const name of tlsListenersOf(config)) {
    const input = tlsInputOf(config, name, clock.wallMs());
    let isUnreadable = false;
    const readFile = (path: string): Buffer => {
      try {
        return disk.readFileSync(path);
      } catch (error) {
        isUnreadable = true;
        throw error;
      }
    };
    try {
      const tls = readListenerTls(input, readFile);
      warnings.push(...tls.warnings);
      await network.checkTls?.(tls.settings).catch((error: Error) => {
        problems.push(`${input.owner} cannot use its stores: ${error.message}`);
      });
    } catch (error) {
      if (!(error instanceof TlsProblem)) throw error;
      if (isUnreadable) unchecked.push(`${error.message}. The TLS settings of this listener are not checked`);
      else problems.push(error.message);
    }
  }
  return { problems, warnings, unchecked };
}
