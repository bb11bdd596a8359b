import { basename, dirname, join, resolve } from 'node:path';
import { ToolError } from '../../../common/base/tool-error.ts';
import type { KafkaConfig } from '../../../common/config/kafka-config.ts';
import { parsePropertiesFile } from '../../../common/config/properties/properties-file.ts';
import { CONTROLLER_ARGUMENTS_FILE, FORMAT_ARGUMENTS_FILE } from '../format/format-arguments.ts';
import { type NodeContext, readTextFile } from '../node-context.ts';
import { withValues } from './secured-configuration.ts';
import type { NodeFiles, SecuredDirectory } from './secured-directory.ts';
import { replaceFiles } from './secured-files.ts';

/** The directory of a machine that holds the files of its bundle. */
export const KEY_DIRECTORY = '/etc/odradek';
export const CONFIGURATION_FILE = 'server.properties';
export const CREDENTIALS_KEY = 'rsm.config.storage.aws.credentials.file';

const FILE_KEYS = ['ssl.keystore.location', 'ssl.truststore.location', 'backup.key.file', CREDENTIALS_KEY];
const SUFFIX = '.bundle';
const FORMAT = 1;
const FILE_NAME = /^\w[\w.-]{0,99}$/;

/** All that one machine needs of a secured directory. It is stored as JSON, and holds secrets. */
export interface Bundle {
  /** The time at which the bundle was made, in ms since the epoch. */
  readonly createdMs: number;
  /** The text of each file of {@link KEY_DIRECTORY}, by its name. */
  readonly files: ReadonlyMap<string, string>;
}

/** The host name under which clients reach a node. */
export function hostOf(config: KafkaConfig): string {
  return [...config.advertisedListeners, ...config.advertisedControllerListeners][0]!.host;
}

export function bundlePathOf(directory: string, config: KafkaConfig): string {
  return join(directory, hostOf(config) + SUFFIX);
}

/** Whether the machines of this directory are installed from bundles, which must then follow each change. */
export function hasBundles(context: NodeContext, directory: string): boolean {
  return context.runtime.disk
    .readDirectorySync(resolve(context.workingDirectory, directory))
    .some(({ name }) => name.endsWith(SUFFIX));
}

/** The names of the files in `directory` that a node needs beside its configuration, by the key that names each. */
function keyFilesOf(context: NodeContext, directory: string, config: KafkaConfig): Map<string, string> {
  const folder = resolve(context.workingDirectory, directory);
  return new Map(
    FILE_KEYS.flatMap(key => {
      const path = config.unchecked.text(key);
      // The directory may have been renamed since its files were written, so any relative path stands for it.
      const isInside = path !== null && (!path.startsWith('/') || dirname(path) === folder);
      return isInside ? [[key, basename(path)] as const] : [];
    }),
  );
}

/** The names of the files in `directory` that a node needs beside its configuration and its key store. */
export function sharedFilesOf(context: NodeContext, directory: string, config: KafkaConfig): string[] {
  return [...keyFilesOf(context, directory, config)].flatMap(([key, name]) =>
    key === FILE_KEYS[0] ? [] : [name],
  );
}

/** Writes the bundle of each node anew, and returns their paths. Throws {@link ToolError}. */
export function writeBundles(context: NodeContext, secured: SecuredDirectory): string[] {
  const nodes = secured.nodes();
  const files = nodes.map(node => ({
    path: bundlePathOf(secured.path, node.config),
    content: bundleText(bundleOf(context, secured.path, node)),
    isPrivate: true,
  }));
  const paths = files.map(({ path }) => path);
  const twice = paths.findIndex((path, index) => paths.indexOf(path) < index);
  if (twice >= 0) {
    const { configuration, config } = nodes[twice]!;
    throw new ToolError(
      `${configuration}: another node is on ${hostOf(config)} too, and a machine takes one bundle. Correct ` +
        'advertised.listeners',
    );
  }
  replaceFiles(context, files);
  return paths;
}

function bundleOf(context: NodeContext, directory: string, { configuration, config }: NodeFiles): Bundle {
  const { disk, clock } = context.runtime;
  const keyFiles = keyFilesOf(context, directory, config);
  const text = readTextFile(context, configuration);
  const moved = new Map([...keyFiles].map(([key, name]) => [key, `${KEY_DIRECTORY}/${name}`]));
  const hasVoters = disk.statSync(resolve(context.workingDirectory, directory, CONTROLLER_ARGUMENTS_FILE));
  const names = [
    ...keyFiles.values(),
    FORMAT_ARGUMENTS_FILE,
    ...(hasVoters ? [CONTROLLER_ARGUMENTS_FILE] : []),
  ];
  const files = new Map(names.map(name => [name, readTextFile(context, join(directory, name))]));
  files.set(
    CONFIGURATION_FILE,
    withValues(text, parsePropertiesFile(configuration, Buffer.from(text)), moved),
  );
  return { createdMs: clock.wallMs(), files };
}

export function bundleText({ createdMs, files }: Bundle): string {
  const content = { odradekBundle: FORMAT, createdMs, files: Object.fromEntries(files) };
  return `${JSON.stringify(content, null, 2)}\n`;
}

/** Throws {@link ToolError} if the file is not a whole bundle. */
export function readBundle(context: NodeContext, path: string): Bundle {
  const text = readTextFile(context, path);
  const refusal = new ToolError(
    `${path} is not a bundle, or was not copied completely. Copy it again from the folder of 'odradek cluster init'`,
  );
  let content: { odradekBundle?: unknown; createdMs?: unknown; files?: unknown } | null;
  try {
    content = JSON.parse(text);
  } catch {
    throw refusal;
  }
  const { odradekBundle: format, createdMs, files: given } = content ?? {};
  if (typeof format === 'number' && format > FORMAT)
    throw new ToolError(`${path} was made by a newer version of Odradek. Install that version here first`);
  const files = new Map(Object.entries(given ?? {}));
  const isSound = [...files].every(
    ([name, each]) => FILE_NAME.test(name) && !name.endsWith(SUFFIX) && typeof each === 'string',
  );
  const isWhole = files.has(CONFIGURATION_FILE) && files.has(FORMAT_ARGUMENTS_FILE);
  if (format !== FORMAT || typeof createdMs !== 'number' || !isSound || !isWhole) throw refusal;
  return { createdMs, files: files as Map<string, string> };
}
