import type { KafkaConfig } from '../../../common/config/kafka-config.ts';
import type { Runtime } from '../../../common/runtime/runtime.ts';
import {
  checkKerberosFiles,
  checkKerberosTickets,
  type KerberosFinding,
} from '../../../common/security/kerberos/node-checks.ts';

/**
 * Checks the keytabs of all listeners as a start does, and then tries their keys at the KDC. A file or a KDC that is
 * not at hand is listed in `unchecked`: the configuration may be checked on another machine, or by another user.
 */
export async function checkKerberos(
  runtime: Runtime,
  config: KafkaConfig,
): Promise<{ problems: string[]; warnings: string[]; unchecked: string[] }> {
  const findings = await checkKerberosFiles(runtime, config);
  if (findings.every(({ kind }) => kind === 'warning'))
    findings.push(...(await checkKerberosTickets(runtime, config)));
  const messagesOf = (wanted: KerberosFinding['kind']): string[] =>
    findings.filter(({ kind }) => kind === wanted).map(({ message }) => message);
  return {
    problems: messagesOf('problem'),
    warnings: messagesOf('warning'),
    unchecked: messagesOf('unreadable').map(
      message => `${message}. The keys are not checked against the KDC`,
    ),
  };
}
