import {
  BROKER_KEYS,
  isSensitiveBrokerKey,
  type RecognizedKey,
  recognizeBrokerKey,
} from '../../../../common/config/keys/broker-keys.ts';
import type { ConfigReport } from '../../../../common/config/loader/config-loader.ts';
import { formatConfigMessage, formatSource } from '../../../../common/config/config-message.ts';
import { type KeyStatus, noEffect } from '../../../../common/config/keys/key-definition.ts';
import { HIDDEN, withoutSecrets } from '../../../../common/config/values/secret-text.ts';
import { unreadListenerKeys } from '../../../../common/config/loader/unread-listener-keys.ts';
import { idleRestrictions } from '../../../../common/config/login/ignored-restrictions.ts';
import { configInput } from '../../../nodes/configuration-files.ts';
import { printJson } from '../../frame/output.ts';
import type { ToolContext } from '../../frame/tool-context.ts';
import { inspectFile } from '../../../nodes/check/inspect-file.ts';

/** One key of a configuration, as `odradek config check` shows it. */
interface ConfigRow {
  readonly key: string;
  /** `null` for none. Secrets are hidden. */
  readonly value: string | null;
  readonly source: string;
  readonly status: KeyStatus['kind'] | 'unknown';
  /** Why the key has no effect or is refused. */
  readonly reason: string | undefined;
  readonly documentation: string | undefined;
}

export interface CheckOptions {
  readonly override: readonly string[];
  /** Also show the keys that keep their defaults. */
  readonly all: boolean;
  readonly json: boolean;
}

/** `odradek config check FILE`: shows how the broker reads a configuration. Returns the exit code. */
export async function checkConfig(
  context: ToolContext,
  file: string,
  options: CheckOptions,
): Promise<number> {
  const report = await inspectFile(context, configInput(context, file, options.override));
  if (options.json) printJson(context, reportAsJson(report));
  else printReport(context, report, options.all);
  return report.problems.length === 0 ? 0 : 1;
}

function rowsOf({ entries, config }: ConfigReport): ConfigRow[] {
  const unread = config === undefined ? [] : [...unreadListenerKeys(config), ...idleRestrictions(config)];
  const rows: ConfigRow[] = [];
  for (const [key, { text, source }] of entries) {
    if (BROKER_KEYS.get(key)?.internal === true && source.kind === 'default') continue;
    const recognized = recognizeBrokerKey(key);
    const reason = unread.find(each => each.key === key)?.reason;
    const status = reason === undefined ? statusOf(recognized) : noEffect(reason);
    rows.push({
      key,
      value: text === null ? null : isSensitiveBrokerKey(key) ? HIDDEN : withoutSecrets(text),
      source: formatSource(source),
      status: status?.kind ?? 'unknown',
      reason: status === undefined || status.kind === 'supported' ? undefined : status.reason,
      documentation: recognized.kind === 'unknown' ? undefined : recognized.definition?.documentation,
    });
  }
  return rows;
}

function statusOf(recognized: RecognizedKey): KeyStatus | undefined {
  switch (recognized.kind) {
    case 'known':
      return recognized.definition.status;
    // `sasl.jaas.config` is read for a listener, although the key for all listeners has no effect.
    case 'listener':
      return { kind: 'supported' };
    case 'other':
      return recognized.status;
    case 'unknown':
      return undefined;
  }
}

function reportAsJson(report: ConfigReport): unknown {
  return {
    valid: report.problems.length === 0,
    problems: report.problems.map(({ key, source, message }) => ({
      key,
      source: formatSource(source),
      message,
    })),
    warnings: report.warnings.map(({ key, source, message }) => ({
      key,
      source: formatSource(source),
      message,
    })),
    values: rowsOf(report),
  };
}

const VALUE_WIDTH_MAX = 44;

function printReport(context: ToolContext, report: ConfigReport, all: boolean): void {
  const every = rowsOf(report);
  const rows = all ? every : every.filter(({ source }) => source !== 'default');
  const shown = (value: string | null): string => {
    const text = value === null ? '(none)' : value === '' ? '(empty)' : value;
    return text.length > VALUE_WIDTH_MAX ? `${text.slice(0, VALUE_WIDTH_MAX - 3)}...` : text;
  };
  const width = (of: (row: ConfigRow) => string): number => Math.max(0, ...rows.map(row => of(row).length));
  const keyWidth = width(row => row.key);
  const valueWidth = width(row => shown(row.value));
  const sourceWidth = width(row => row.source);
  for (const row of rows) {
    const what =
      row.status === 'supported'
        ? (row.documentation ?? '')
        : `${statusWord(row)}${row.reason === undefined ? '' : `: ${row.reason}`}`;
    const cells = [
      row.key.padEnd(keyWidth),
      shown(row.value).padEnd(valueWidth),
      row.source.padEnd(sourceWidth),
      what,
    ];
    context.print(cells.join('  '));
  }
  const hidden = every.length - rows.length;
  if (hidden > 0) context.print(`${hidden} other keys have their defaults; --all shows them`);
  context.print('');
  for (const warning of report.warnings) context.print(`warning: ${formatConfigMessage(warning)}`);
  for (const problem of report.problems) context.print(`error: ${formatConfigMessage(problem)}`);
  const { problems, warnings } = report;
  context.print(`${problems.length} errors, ${warnings.length} warnings`);
}

function statusWord(row: ConfigRow): string {
  if (row.status === 'no-effect') return 'no effect';
  // A refused key is fine while it keeps its default.
  if (row.status === 'refused')
    return row.source === 'default' ? 'only the default' : 'refused unless it is the default';
  return row.status;
}
