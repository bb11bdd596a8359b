import { join, resolve } from 'node:path';
import { type ConfigInput, ConfigError, loadKafkaConfig } from '../../common/config/loader/config-loader.ts';
import { type ConfigMessage, formatConfigMessage } from '../../common/config/config-message.ts';
import type { BrokerKeyName } from '../../common/config/keys/broker-keys.ts';
import type { ConfigSurroundings, KafkaConfig } from '../../common/config/kafka-config.ts';
import { parsePropertiesFile, type PropertiesFile } from '../../common/config/properties/properties-file.ts';
import { readFile, type NodeContext } from './node-context.ts';
import type { SupervisedNode } from './supervised-node.ts';
import { ToolError } from '../../common/base/tool-error.ts';

/** Reads a properties file that the command line names. */
export function readPropertiesFile(context: NodeContext, path: string): PropertiesFile {
  return parsePropertiesFile(path, readFile(context, path));
}

/** Collects the input of the configuration loader. Overrides are `key=value`. */
export function configInput(
  context: NodeContext,
  path: string,
  overrides: readonly string[],
  bytes = readFile(context, path),
): ConfigInput {
  return {
    file: parsePropertiesFile(path, bytes),
    overrides: overrides.map(parseOverride),
    ...surroundingsOf(context),
  };
}

/** The facts about this machine that the configuration loader needs. */
export function surroundingsOf(context: NodeContext): ConfigSurroundings {
  return {
    workingDirectory: context.workingDirectory,
    hostName: context.hostName,
    machine: {
      environment: context.environment,
      readFile: file => context.runtime.disk.readFileSync(file),
      has: file => context.runtime.disk.statSync(file) !== undefined,
    },
  };
}

/** Splits `key=value`. Throws {@link ToolError}. */
export function parseOverride(text: string): [string, string] {
  const equals = text.indexOf('=');
  if (equals <= 0) throw new ToolError(`--override ${text}: it must be key=value`);
  return [text.slice(0, equals).trim(), text.slice(equals + 1)];
}

/** Loads the configuration of a node. Throws one {@link ToolError} that lists all problems. */
export function loadConfig(
  context: NodeContext,
  path: string,
  overrides: readonly string[] = [],
  bytes = readFile(context, path),
): { config: KafkaConfig; warnings: readonly ConfigMessage[] } {
  return loaded(configInput(context, path, overrides, bytes));
}

/** The keys that say which node a file is for. */
export const IDENTITY_KEYS = ['node.id', 'broker.id', 'process.roles'] as const;
/** As {@link IDENTITY_KEYS}, with the node's directories. */
export const STORAGE_KEYS = [...IDENTITY_KEYS, 'log.dirs', 'log.dir', 'metadata.log.dir'] as const;

/**
 * As {@link loadConfig}, for a command that needs only `onlyKeys`. The operator's shell may lack the variables and the
 * secret files to which the other keys refer.
 */
export function loadKeys(
  context: NodeContext,
  onlyKeys: readonly BrokerKeyName[],
  path: string,
  overrides: readonly string[] = [],
  { checksAllValues = false } = {},
): KafkaConfig {
  return loaded({ ...configInput(context, path, overrides), onlyKeys, checksAllValues }).config;
}

function loaded(input: ConfigInput): ReturnType<typeof loadKafkaConfig> {
  try {
    return loadKafkaConfig(input);
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    throw new ToolError(error.problems.map(formatConfigMessage).join('\n'));
  }
}

/** As {@link loadConfig}, for a text that is not in a file yet. `name` stands for it in errors. */
export function parsedConfiguration(context: NodeContext, name: string, text: string): KafkaConfig {
  return loadConfig(context, name, [], Buffer.from(text)).config;
}

/** Loads the nodes of configuration files, by node id. A directory stands for the `.properties` files in it. */
export function readNodes(
  context: NodeContext,
  paths: readonly string[],
  overrides: readonly string[] = [],
): SupervisedNode[] {
  const byId = new Map<number, SupervisedNode>();
  for (const path of paths.flatMap(each => filesAt(context, each))) {
    const { config } = loadConfig(context, path, overrides);
    const other = byId.get(config.nodeId);
    if (other !== undefined)
      throw new ToolError(`${other.path} and ${path} are both of node ${config.nodeId}`);
    byId.set(config.nodeId, { path, overrides, config });
  }
  return [...byId.values()].sort((a, b) => a.config.nodeId - b.config.nodeId);
}

function filesAt({ runtime: { disk }, workingDirectory }: NodeContext, path: string): string[] {
  const absolute = resolve(workingDirectory, path);
  if (disk.statSync(absolute)?.isDirectory !== true) return [path];
  const names = disk
    .readDirectorySync(absolute)
    .filter(({ name, isDirectory }) => !isDirectory && name.endsWith('.properties'))
    .map(({ name }) => name);
  if (names.length === 0) throw new ToolError(`${path}: there is no .properties file in it`);
  return names.sort().map(name => join(path, name));
}
