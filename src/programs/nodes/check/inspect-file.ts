import type { ConfigMessage } from '../../../common/config/config-message.ts';
import {
  type ConfigInput,
  type ConfigReport,
  inspectKafkaConfig,
} from '../../../common/config/loader/config-loader.ts';
import { unreadListenerKeys } from '../../../common/config/loader/unread-listener-keys.ts';
import type { CheckedFile } from '../../diagnosis/migration/file-findings.ts';
import type { NodeContext } from '../node-context.ts';
import { checkKerberos } from './check-kerberos.ts';
import { checkTls } from './check-tls.ts';

/**
 * Checks the keys as a start does. A misspelt listener name is an error here. A node still starts with it, as Apache
 * Kafka does, unless the key keeps clients out.
 */
export function inspectKeys(input: ConfigInput): ConfigReport {
  const report = inspectKafkaConfig(input);
  if (report.config === undefined) return report;
  const misspelt = unreadListenerKeys(report.config).filter(({ isMisspelt }) => isMisspelt);
  const isError = ({ key, message }: ConfigMessage): boolean =>
    misspelt.some(each => each.key === key && message.endsWith(each.reason));
  return {
    ...report,
    problems: report.warnings.filter(isError),
    warnings: report.warnings.filter(each => !isError(each)),
  };
}

/** Runs the startup checks, including the TLS stores, and tries the Kerberos keys at the KDC. */
export async function inspectFile({ runtime }: NodeContext, input: ConfigInput): Promise<CheckedFile> {
  const report = inspectKeys(input);
  if (report.config === undefined) return { ...report, unchecked: [] };
  const checks = [await checkTls(runtime, report.config), await checkKerberos(runtime, report.config)];
  const general = (message: string): ConfigMessage => ({ key: '', source: { kind: 'default' }, message });
  const all = (kind: 'problems' | 'warnings' | 'unchecked'): ConfigMessage[] =>
    checks.flatMap(check => check[kind]).map(general);
  const unchecked = all('unchecked');
  return {
    ...report,
    unchecked,
    problems: [...report.problems, ...all('problems')],
    warnings: [...report.warnings, ...all('warnings'), ...unchecked],
  };
}
