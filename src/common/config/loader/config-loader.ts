import {
  BROKER_KEYS,
  type BrokerKeyName,
  isSensitiveBrokerKey,
  recognizeBrokerKey,
} from '../keys/broker-keys.ts';
import { checkKafkaConfig } from '../config-checks.ts';
import { type ConfigMessage, formatConfigMessage, ignoredKey } from '../config-message.ts';
import { type ConfigMachine, ConfigReferences } from '../properties/config-references.ts';
import { parseConfigValue } from '../values/config-value.ts';
import {
  type ConfigEntry,
  type ConfigSource,
  type ConfigSurroundings,
  isAdvertisedAuto,
  KafkaConfig,
} from '../kafka-config.ts';
import { isKeyWithoutEffect } from '../dynamic/dynamic-broker-keys.ts';
import { checkRestrictions, idleRestrictions } from '../login/ignored-restrictions.ts';
import { kerberosFileOf, readJaasFile } from '../login/jaas-file.ts';
import { STRIMZI_PRINCIPAL_BUILDER } from '../login/strimzi-options.ts';
import type { KeyDefinition } from '../keys/key-definition.ts';
import {
  type Parsed,
  parseEndPoint,
  parseHostAndPort,
  parseProtocolMap,
  parseQuorumVoter,
} from '../listeners.ts';
import { useMisreadDirectories } from './misread-directories.ts';
import { misspeltKeyOf } from './misspelt-key.ts';
import type { PropertiesFile, PropertyEntry } from '../properties/properties-file.ts';
import { withoutSecrets } from '../values/secret-text.ts';
import { checkTierConfig, PREFIX_KEYS } from '../tier/tier-config.ts';
import { unreadListenerKeys } from './unread-listener-keys.ts';
import { valueHabit } from './value-habits.ts';
import { linesForZookeeperFile } from './zookeeper-file.ts';

/** A value that counts more than the file. `origin` names it in messages, if it is not from the command line. */
export type Override = readonly [key: string, value: string, origin?: string | undefined];

/** The inputs of a node's configuration: its file and the command-line overrides. */
export interface ConfigInput extends ConfigSurroundings {
  readonly file: PropertiesFile | undefined;
  /** In the order of the command line; the last one of a key counts. */
  readonly overrides: readonly Override[];
  /** Resolves the references in values. Without it they stay unresolved. */
  readonly machine?: ConfigMachine;
  /** If given, only these keys are read and judged. All others have their defaults, so no node may start with it. */
  readonly onlyKeys?: readonly BrokerKeyName[];
  /** With {@link onlyKeys}: a malformed value of any other key is a problem too, unless it has a reference. */
  readonly checksAllValues?: boolean;
}

export interface ConfigReport {
  /** Set only if there are no problems. */
  readonly config: KafkaConfig | undefined;
  /** Errors that prevent the node from starting. */
  readonly problems: readonly ConfigMessage[];
  /** Keys that have no effect, given twice, and the like. */
  readonly warnings: readonly ConfigMessage[];
  /** Every key with a value, whether it is valid or not, in the order of the definitions, then others as given. */
  readonly entries: ReadonlyMap<string, ConfigEntry>;
}

/** An invalid configuration. The message has one line for each problem. */
export class ConfigError extends Error {
  readonly problems: readonly ConfigMessage[];

  constructor(problems: readonly ConfigMessage[]) {
    super(problems.map(formatConfigMessage).join('\n'));
    this.name = 'ConfigError';
    this.problems = problems;
  }
}

/** Reads a configuration, or throws a {@link ConfigError} with all its problems. */
export function loadKafkaConfig(input: ConfigInput): {
  config: KafkaConfig;
  warnings: readonly ConfigMessage[];
} {
  const { config, problems, warnings } = inspectKafkaConfig(input);
  if (config === undefined) throw new ConfigError(problems);
  return { config, warnings };
}

/** Reads a configuration and reports all its problems and warnings. */
export function inspectKafkaConfig(input: ConfigInput): ConfigReport {
  const problems: ConfigMessage[] = [];
  const warnings: ConfigMessage[] = [];
  const given = gather(input, problems, warnings);
  followReferences(input, given, problems, warnings);
  const missingLines = linesForZookeeperFile(key => given.get(key)?.text);
  if (missingLines !== undefined) {
    problems.push({ key: '', source: { kind: 'default' }, message: missingLines });
  }
  dropUnread(input, given, problems);
  const entries = new Map<string, ConfigEntry>();

  for (const key of BROKER_KEYS.values()) {
    const raw = given.get(key.name);
    given.delete(key.name);
    const entry = raw === undefined ? defaultEntry(key) : givenEntry(key, raw, problems, warnings);
    if (entry !== undefined) entries.set(key.name, entry);
    else if (raw === undefined && missingLines === undefined && isMissing(key, entries, input)) {
      problems.push({
        key: key.name,
        source: { kind: 'default' },
        message: 'is missing, and has no default',
      });
    }
  }
  const tierPrefixes = PREFIX_KEYS.map(key => entries.get(key)!.text!);
  for (const [name, raw] of given) {
    entries.set(name, { ...raw, value: raw.text });
    if (!tierPrefixes.some(prefix => name.startsWith(prefix))) judgeOther(name, raw, problems, warnings);
  }

  if (input.machine !== undefined) {
    warnings.push(...useMisreadDirectories(entries, input.workingDirectory, input.machine));
  }
  checkForms(entries, problems);
  const jaasFile = input.machine && readJaasFile(input.machine, input.workingDirectory);
  const kerberosFile = input.machine && kerberosFileOf(input.machine.environment, input.workingDirectory);
  // Check relations between keys only if each key is valid by itself.
  const config =
    problems.length === 0 ? new KafkaConfig(entries, { ...input, jaasFile, kerberosFile }) : undefined;
  if (config !== undefined && input.onlyKeys !== undefined) {
    problems.push(...checkKafkaConfig(config).filter(({ key }) => isRead(input, key)));
  } else if (config !== undefined) {
    const tier = checkTierConfig(config);
    problems.push(...checkKafkaConfig(config), ...tier.problems);
    warnings.push(...tier.warnings);
    checkRestrictions(config, (key, message) =>
      problems.push({ key, source: config.unchecked.source(key), message }),
    );
    const idle = problems.length === 0 ? idleRestrictions(config) : [];
    for (const { key, reason } of [...unreadListenerKeys(config), ...idle]) {
      warnings.push(ignoredKey(key, config.unchecked.source(key), reason));
    }
  }
  return {
    config: problems.length === 0 ? config : undefined,
    problems: forDisplay(problems),
    warnings: forDisplay(warnings),
    entries,
  };
}

/** A misspelt key counts as the key that was meant, so that a default does not take its place unnoticed. */
function isRead({ onlyKeys }: ConfigInput, name: string): boolean {
  if (onlyKeys === undefined) return true;
  const meant = recognizeBrokerKey(name).kind === 'unknown' ? misspeltKeyOf(name) : name;
  return onlyKeys.some(key => key === meant);
}

function dropUnread(input: ConfigInput, given: Map<string, Given>, problems: ConfigMessage[]): void {
  for (const [name, raw] of given) {
    if (isRead(input, name)) continue;
    given.delete(name);
    const key = input.checksAllValues && !raw.text.includes('${') ? BROKER_KEYS.get(name) : undefined;
    if (key !== undefined && !parseConfigValue(key, raw.text).ok) givenEntry(key, raw, problems, []);
  }
}

function forDisplay(messages: readonly ConfigMessage[]): ConfigMessage[] {
  return messages.map(each => ({ ...each, message: withoutSecrets(each.message) })).sort(byPlace);
}

interface Given {
  readonly text: string;
  readonly source: ConfigSource;
  /** The text before its references were resolved, if it has any. */
  readonly unresolved?: string;
}

/** The keys whose values are judged only where GSSAPI is in use. */
const KERBEROS_KEY = /sasl\.kerberos\.(service|principal)\./;

const STRAY_TEXT =
  'this line is not key=value with a known key, and is ignored. It is not shown, because it may be part of a secret. ' +
  'If it continues the line before, end that line with a backslash';
/* Warnings about secret values, which quote no part of them. */
const LOST_BACKSLASH = 'a backslash in the value is dropped: write \\\\ to keep it';
const UNKNOWN_REFERENCE =
  'a part of the value looks like a reference, names no provider, and is taken as it is';

/** Whether a line is no setting, such as a password or base64 on a line of its own. Its key must not be shown. */
function isStrayText({ key, value, lacksEqualsSign }: PropertyEntry): boolean {
  const isName = /^([\w-]{1,32}|[\w-]+(\.[\w-]+)+)$/.test(key);
  // Base64 has no dots, and ends with up to two equals signs.
  if (isName && !lacksEqualsSign && (key.includes('.') || /^[^=]/.test(value))) return false;
  const recognized = recognizeBrokerKey(key);
  return recognized.kind === 'unknown' && misspeltKeyOf(key) === undefined;
}

/** Collects the highest-precedence value of each key. */
function gather(
  input: ConfigInput,
  problems: ConfigMessage[],
  warnings: ConfigMessage[],
): Map<string, Given> {
  const given = new Map<string, Given>();
  const { file } = input;
  if (file !== undefined) {
    for (const { line, message } of file.problems) {
      problems.push({ key: '', source: { kind: 'file', file: file.name, line }, message });
    }
    const strays = new Set(file.entries.filter(isStrayText).map(({ line }) => line));
    for (const { line, key, message } of file.warnings) {
      if (key !== '' && strays.has(line)) continue;
      const shown = key !== '' && isSensitiveBrokerKey(key) ? LOST_BACKSLASH : message;
      warnings.push({ key, source: { kind: 'file', file: file.name, line }, message: shown });
    }
    for (const { key, value, line } of file.entries) {
      const source: ConfigSource = { kind: 'file', file: file.name, line };
      if (strays.has(line)) {
        if (!strays.has(line - 1)) warnings.push({ key: '', source, message: STRAY_TEXT });
        continue;
      }
      const before = given.get(key);
      if (before !== undefined) {
        const message = `stands in line ${(before.source as { line: number }).line} too; this one counts`;
        warnings.push({ key, source, message });
      }
      given.set(key, { text: value.trim(), source });
    }
  }
  for (const [key, value, origin] of input.overrides) {
    const source: ConfigSource = origin === undefined ? { kind: 'override' } : { kind: 'override', origin };
    given.set(key, { text: value.trim(), source });
  }
  return given;
}

/** Replaces the references in values with their targets. */
function followReferences(
  input: ConfigInput,
  given: Map<string, Given>,
  problems: ConfigMessage[],
  warnings: ConfigMessage[],
): void {
  const { machine, workingDirectory } = input;
  if (machine === undefined) return;
  const references = new ConfigReferences(machine, workingDirectory, key => given.get(key)?.text);
  for (const [key, { text, source }] of given) {
    if (!isRead(input, key)) continue;
    const resolved = references.resolve(text);
    if (!resolved.ok) {
      if (recognizeBrokerKey(key).kind === 'unknown' || isKeyWithoutEffect(key)) continue;
      if (KERBEROS_KEY.test(key)) continue;
      problems.push({ key, source, message: resolved.problem });
      // Report one problem only: do not also validate the unresolved reference as a value.
      given.delete(key);
      continue;
    }
    if (resolved.warning !== undefined) {
      warnings.push({
        key,
        source,
        message: isSensitiveBrokerKey(key) ? UNKNOWN_REFERENCE : resolved.warning,
      });
    }
    if (resolved.text !== text) given.set(key, { text: resolved.text.trim(), source, unresolved: text });
  }
}

function defaultEntry(key: KeyDefinition): ConfigEntry | undefined {
  if (key.defaultText === undefined) return undefined;
  const parsed = parseConfigValue(key, key.defaultText);
  const value = parsed.ok ? parsed.value : null;
  return { text: key.defaultText, value, source: { kind: 'default' } };
}

function givenEntry(
  key: KeyDefinition,
  { text, source, unresolved }: Given,
  problems: ConfigMessage[],
  warnings: ConfigMessage[],
): ConfigEntry {
  const parsed = parseConfigValue(key, text);
  const habit = valueHabit(key, text);
  if (!parsed.ok) {
    const hint = habit === undefined ? '' : `; ${habit}`;
    problems.push({ key: key.name, source, message: `${shownValue(key, text)} ${parsed.problem}${hint}` });
    return { text, value: null, source };
  }
  if (habit !== undefined) warnings.push({ key: key.name, source, message: habit });
  const { status } = key;
  if (status.kind === 'refused' && !isDefault(key, text)) {
    problems.push({ key: key.name, source, message: refusalOf(key, text, status.reason) });
  }
  if (status.kind === 'no-effect' && !isDefault(key, text)) {
    warnings.push(ignoredKey(key.name, source, status.reason));
  }
  return { text, value: parsed.value, source, unresolved, below: defaultEntry(key) };
}

function isDefault(key: KeyDefinition, text: string): boolean {
  if (key.name === 'principal.builder.class' && asWritten(key, text) === STRIMZI_PRINCIPAL_BUILDER)
    return true;
  const given = parseConfigValue(key, asWritten(key, text));
  const standard = parseConfigValue(key, key.defaultText == null ? null : asWritten(key, key.defaultText));
  return given.ok && standard.ok && sameValue(given.value, standard.value);
}

/** Apache Kafka prints the default of a CLASS key as `class <name>`. A file has the name alone. */
function asWritten(key: KeyDefinition, text: string): string {
  return key.type === 'CLASS' ? text.replace(/^class /, '') : text;
}

function refusalOf(key: KeyDefinition, text: string, reason: string): string {
  const allowed = key.defaultText ? `it must be ${asWritten(key, key.defaultText)}` : 'it must not be given';
  return `${shownValue(key, text)} is refused: ${reason}; ${allowed}`;
}

/** Judges a key that has no definition. */
function judgeOther(
  name: string,
  { text, source }: Given,
  problems: ConfigMessage[],
  warnings: ConfigMessage[],
): void {
  const recognized = recognizeBrokerKey(name);
  if (recognized.kind === 'listener') {
    const { definition } = recognized;
    const parsed = parseConfigValue(definition, text);
    if (!parsed.ok && !KERBEROS_KEY.test(name)) {
      problems.push({ key: name, source, message: `${shownValue(definition, text)} ${parsed.problem}` });
    }
    const habit = valueHabit(definition, text);
    if (habit !== undefined) warnings.push({ key: name, source, message: habit });
  } else if (recognized.kind === 'unknown') {
    const meant = misspeltKeyOf(name);
    const nearest = meant ?? recognized.nearest;
    const hint = nearest === undefined ? '' : `; the nearest known one is ${nearest}`;
    // A compose file with a misspelt variable has started Apache Kafka, and must start this node too.
    if (meant === undefined || (source.kind === 'override' && source.origin !== undefined))
      warnings.push(ignoredKey(name, source, `it is not a known key${hint}`));
    else problems.push({ key: name, source, message: `is not a known key${hint}` });
  } else if (recognized.kind === 'other') {
    const { status, definition } = recognized;
    if (status.kind === 'refused' && definition === undefined) {
      problems.push({ key: name, source, message: `is refused: ${status.reason}` });
    }
    if (status.kind === 'refused' && definition !== undefined && !isDefault(definition, text)) {
      problems.push({ key: name, source, message: refusalOf(definition, text, status.reason) });
    }
    if (status.kind === 'no-effect') warnings.push(ignoredKey(name, source, status.reason));
  }
}

/** Whether a key without a default must be there: `broker.id` stands in for `node.id`. */
function isMissing(
  key: KeyDefinition,
  entries: ReadonlyMap<string, ConfigEntry>,
  input: ConfigInput,
): boolean {
  if (key.name !== 'node.id') return isRead(input, key.name);
  if (entries.get('broker.id')?.source.kind !== 'default' && entries.has('broker.id')) return false;
  const named = (name: string): boolean => name === 'broker.id';
  return !(
    input.overrides.some(([name]) => named(name)) ||
    (input.file?.entries.some(each => named(each.key)) ?? false)
  );
}

/** Checks the values with a special syntax, before anything is derived from them. */
function checkForms(entries: ReadonlyMap<string, ConfigEntry>, problems: ConfigMessage[]): void {
  const check = (name: BrokerKeyName, parse: (text: string) => Parsed<unknown>): void => {
    const entry = entries.get(name);
    if (entry === undefined || entry.value === null) return;
    const texts = typeof entry.value === 'string' ? [entry.value] : (entry.value as readonly string[]);
    for (const text of texts) {
      const parsed = parse(text);
      if (!parsed.ok) problems.push({ key: name, source: entry.source, message: parsed.problem });
    }
  };
  check('listener.security.protocol.map', parseProtocolMap);
  check('controller.quorum.voters', parseQuorumVoter);
  check('controller.quorum.bootstrap.servers', parseHostAndPort);
  if (problems.length > 0) return;

  const map = entries.get('listener.security.protocol.map')!;
  const protocols = parseProtocolMap(map.value as string);
  if (!protocols.ok) return;
  if (map.source.kind === 'default') {
    for (const name of (entries.get('controller.listener.names')?.value as readonly string[] | undefined) ??
      []) {
      if (!protocols.value.has(name.toUpperCase())) protocols.value.set(name.toUpperCase(), 'PLAINTEXT');
    }
  }
  check('listeners', text => parseEndPoint(text, protocols.value));
  check('bootstrap.listeners', text => parseEndPoint(text, protocols.value));
  const advertised = entries.get('advertised.listeners')?.value;
  if (!isAdvertisedAuto(Array.isArray(advertised) ? advertised : [])) {
    check('advertised.listeners', text => parseEndPoint(text, protocols.value));
  }
}

function shownValue(key: KeyDefinition, text: string): string {
  return key.type === 'PASSWORD' ? 'the value' : `'${text}'`;
}

function sameValue(a: unknown, b: unknown): boolean {
  return Array.isArray(a) && Array.isArray(b) ? a.join('\n') === b.join('\n') : a === b;
}

function byPlace(a: ConfigMessage, b: ConfigMessage): number {
  const place = ({ source }: ConfigMessage): number =>
    source.kind === 'file' ? source.line : source.kind === 'override' ? 1e9 : 2e9;
  return place(a) - place(b);
}
