import { formatSource } from '../../common/config/config-message.ts';
import type { KafkaConfig } from '../../common/config/kafka-config.ts';
import { inspectKafkaConfig } from '../../common/config/loader/config-loader.ts';
import { readJaasFile } from '../../common/config/login/jaas-file.ts';
import type { PropertyEntry } from '../../common/config/properties/properties-file.ts';
import { configInput, readPropertiesFile, surroundingsOf } from '../nodes/configuration-files.ts';
import type { NodeContext } from '../nodes/node-context.ts';
import { type Redactor, SECRET_FIELD } from './redactor.ts';
import { shownValue } from './shown-settings.ts';
import { brokerKeyNamed } from '../nodes/plain-settings.ts';

/* Reads the files of settings on this machine, and teaches the redactor their secrets. */

/** The form of a key that has no definition. Any other text in the place of a key may be the rest of a secret. */
const KEY_NAME = /^[a-z][a-z\d_-]*(\.[a-z\d_-]+)+$/;

export interface NodeSettings {
  /** The file without its comments, and with only the values of the allow-list. */
  readonly text: string;
  /** `undefined` if the file has errors. */
  readonly config: KafkaConfig | undefined;
}

/** Reads the configuration of a node. Throws `ToolError` if the file cannot be read. */
export function readNodeSettings(context: NodeContext, redactor: Redactor, path: string): NodeSettings {
  const input = configInput(context, path, []);
  const { config, problems, entries } = inspectKafkaConfig(input);
  // The targets of references are in no line of the file.
  for (const [name, { text, source }] of entries)
    if (source.kind !== 'default') shownValue(redactor, brokerKeyNamed(name), text);
  // The message of a problem may quote a value, so only its place is shown.
  const errors = problems.map(
    ({ key, source }) => `# Error: ${formatSource(source)} ${KEY_NAME.test(key) ? key : ''}`,
  );
  const lines = input.file!.entries.map(entry => shownLine(redactor, entry));
  return { text: [`# ${path}`, ...errors, ...lines].join('\n'), config };
}

/** Learns the secrets of a client's settings, which are no part of a bundle. Throws `ToolError`. */
export function learnClientSecrets(context: NodeContext, redactor: Redactor, path: string): void {
  const { entries } = readPropertiesFile(context, path);
  for (const entry of entries)
    if (!/^(bootstrap\.servers|security\.protocol|sasl\.mechanism|client\.id)$/.test(entry.key))
      shownLine(redactor, entry);
}

/** Learns the secrets of variables, and of the JAAS file that `KAFKA_OPTS` names. */
export function learnEnvironmentSecrets(context: NodeContext, redactor: Redactor): void {
  for (const [name, value = ''] of Object.entries(context.environment))
    if (SECRET_FIELD.test(name)) redactor.learnWithParts(value);
  const sections = readJaasFile(surroundingsOf(context).machine!, context.workingDirectory)?.sections;
  for (const { options } of sections?.ok === true ? [...sections.value.values()].flat() : [])
    for (const [name, value] of options) if (name !== 'username') redactor.learn(value);
}

function shownLine(redactor: Redactor, { key, value, line, lacksEqualsSign }: PropertyEntry): string {
  const definition = brokerKeyNamed(key);
  const shown = shownValue(redactor, definition, value);
  if (definition !== undefined || (KEY_NAME.test(key) && !lacksEqualsSign)) return `${key}=${shown}`;
  if (value === '' || value === '=') redactor.learn(key);
  return `# Line ${line} is left out, because it may be a part of a secret.`;
}
