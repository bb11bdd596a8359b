import { resolve } from 'node:path';
import { ToolError } from '../../../common/base/tool-error.ts';
import { formatConfigMessage } from '../../../common/config/config-message.ts';
import type { KafkaConfig } from '../../../common/config/kafka-config.ts';
import { type ConfigInput, loadKafkaConfig } from '../../../common/config/loader/config-loader.ts';
import { ConfigReferences } from '../../../common/config/properties/config-references.ts';
import {
  type PropertiesFile,
  parsePropertiesFile,
} from '../../../common/config/properties/properties-file.ts';
import { advertisedHostsOf, BUNDLE_SUFFIX, isBundledName } from '../bundle/bundle.ts';
import { isTlsKey, movedValues, type NamedFile, valuesOf } from '../bundle/named-files.ts';
import { inspectKeys } from '../check/inspect-file.ts';
import { CONTROLLER_ARGUMENTS_FILE, FORMAT_ARGUMENTS_FILE } from '../format/format-arguments.ts';
import { CONFIGURATION_FILE, HOST_FILE, installedPath, STATE_DIRECTORY } from '../layout.ts';
import type { FolderFiles } from './folder-files.ts';
import { withValues } from './secured-configuration.ts';
import { ADMIN_FILE, AUTHORITY_KEY_FILE } from './secured-files.ts';
import { brokerCountIn, startCommandsIn } from '../host/host-drop-in.ts';
import { planHost } from '../host/host-plan.ts';
import { parseOverride } from '../configuration-files.ts';

/** Stands for a referenced secret that only the machine has. It is long enough for the key of a backup. */
export const UNKNOWN_VALUE = 'a-value-that-only-the-machine-knows';

/** The first line of the configuration that `cluster init` or `cluster add` makes for a machine. */
export function headingOf(host: string): string {
  return `# The node on ${host}.`;
}

/** A file of the folder that a node's configuration names. */
export interface CarriedFile {
  readonly key: string;
  /** The path relative to the folder. */
  readonly source: string;
  /** The name in the bundle. */
  readonly name: string;
}

/** One node of a secured directory, read as its machine will see it. */
export class FolderNode {
  readonly id: number;
  /** The path of the node's configuration on the workstation. */
  readonly configuration: string;
  readonly file: PropertiesFile;
  /** The configuration with the paths of the machine. */
  readonly config: KafkaConfig;
  /** The name of the machine, and of its bundle. It stays if a listener with another name is put first. */
  readonly host: string;
  readonly carried: CarriedFile[] = [];
  /** The files that the administrator puts on the machine in another way. */
  readonly machineFiles: NamedFile[] = [];
  /** The reasons why the node can get no bundle, as far as its own keys and files show them. */
  readonly problems: string[] = [];
  readonly warnings: readonly string[];
  private readonly folder: FolderFiles;
  private readonly text: string;
  private readonly moved: ReadonlyMap<string, string>;

  /** Throws {@link ToolError} if the configuration cannot be loaded. */
  constructor(folder: FolderFiles, id: number) {
    const name = `node-${id}.properties`;
    this.folder = folder;
    this.id = id;
    this.configuration = folder.pathOf(name);
    this.text = folder.text(name);
    this.file = parsePropertiesFile(this.configuration, Buffer.from(this.text));
    this.moved = movedValues(this.file, named => this.take(named));
    const { config, problems, warnings } = inspectKeys(this.inputOn(folder.context.hostName));
    this.problems.push(...problems.map(each => this.withOwnPaths(formatConfigMessage(each))));
    if (config === undefined) throw new ToolError(this.problems.join('\n'));
    this.config = config;
    this.warnings = warnings.map(formatConfigMessage);
    const hosts = advertisedHostsOf(config);
    const named = hosts.find(host => this.text.split(/[\r\n]/, 1)[0] === headingOf(host));
    this.host = named ?? hosts.find(host => folder.has(host + BUNDLE_SUFFIX)) ?? hosts[0]!;
  }

  get bundlePath(): string {
    return this.folder.pathOf(this.host + BUNDLE_SUFFIX);
  }

  /** The name of the drop-in in the folder with which this machine runs several brokers, if there is one. */
  get hostFile(): string | undefined {
    if (!this.config.processRoles.has('broker')) return undefined;
    return [`node-${this.id}.${HOST_FILE}`, HOST_FILE].find(name => this.folder.has(name));
  }

  /** The configurations of all nodes of the machine; `undefined` if their number depends on its cores. */
  machineConfigs(): KafkaConfig[] | undefined {
    const { folder, hostFile, config } = this;
    if (hostFile === undefined) return [config];
    const count = brokerCountIn(startCommandsIn(folder.text(hostFile)).at(-1) ?? '');
    if (count === undefined) return undefined;
    const input = this.inputOn(this.host);
    return planHost(config, count).map(
      own => loadKafkaConfig({ ...input, overrides: own.map(parseOverride) }).config,
    );
  }

  /** The files of the node's bundle, by their names on the machine. */
  bundledFiles(): Map<string, Buffer> {
    const { folder, hostFile } = this;
    // systemd reads no byte-order mark, and neither do earlier releases in the arguments.
    const plain = (name: string): Buffer => Buffer.from(folder.text(name));
    const files = new Map(this.carried.map(({ name, source }) => [name, folder.read(source)]));
    files.set(FORMAT_ARGUMENTS_FILE, plain(FORMAT_ARGUMENTS_FILE));
    if (folder.has(CONTROLLER_ARGUMENTS_FILE))
      files.set(CONTROLLER_ARGUMENTS_FILE, plain(CONTROLLER_ARGUMENTS_FILE));
    if (hostFile !== undefined) files.set(HOST_FILE, plain(hostFile));
    return files.set(CONFIGURATION_FILE, Buffer.from(this.textWith(this.moved)));
  }

  /** The text of the configuration with other values. The value `undefined` removes a key. */
  textWith(values: ReadonlyMap<string, string | undefined>): string {
    return withValues(this.text, this.file, values);
  }

  /** The file of the folder that the machine has at `path`. */
  carriedAt(path: string): CarriedFile | undefined {
    return this.carried.find(({ name }) => resolve(installedPath(name)) === resolve(path));
  }

  /** Reads a file by its path on the machine. Throws {@link ToolError} unless the bundle carries it. */
  readCarried(path: string): Buffer {
    const file = this.carriedAt(path);
    if (file === undefined) throw new ToolError(`${path} is not in ${this.folder.path}`);
    return this.folder.read(file.source);
  }

  /** Replaces the machine's paths in a message by those of the folder. */
  withOwnPaths(message: string): string {
    return message.replace(/\/[\w./-]*\w/g, path => {
      const file = this.carriedAt(path);
      return file === undefined ? path : this.folder.pathOf(file.source);
    });
  }

  /** The input of the loader on a machine that calls itself `hostName`. */
  inputOn(hostName: string): ConfigInput {
    const { runtime, environment } = this.folder.context;
    const bundled = { environment: {}, has: () => false, readFile: (path: string) => this.readCarried(path) };
    const readFile = (path: string): Buffer =>
      this.carriedAt(path) ? this.readCarried(path) : runtime.disk.readFileSync(path);
    const machine = { ...bundled, environment, readFile };
    const values = new Map([...valuesOf(this.file), ...this.moved]);
    const entries = this.file.entries.map(entry => {
      // A key or a certificate of this workstation says nothing about the file at the same path on the machine.
      const known = isTlsKey(entry.key) ? bundled : machine;
      const references = new ConfigReferences(known, STATE_DIRECTORY, key => values.get(key));
      const value = this.moved.get(entry.key) ?? entry.value;
      const isOfFolder = this.carried.some(({ key }) => key === entry.key);
      return { ...entry, value: isOfFolder ? value : references.withStandIns(value, UNKNOWN_VALUE) };
    });
    return {
      file: { ...this.file, entries },
      overrides: [],
      workingDirectory: STATE_DIRECTORY,
      hostName,
      machine,
    };
  }

  /** Notes where a named file is, and returns its path on the machine. */
  private take({ key, path }: NamedFile): string {
    const { folder } = this;
    const refuse = (reason: string): void =>
      void this.problems.push(`${this.configuration}: ${key}: ${path} ${reason}`);
    const advice = 'Put the file there, or name the absolute path at which the machine has it';
    const place = folder.placeOf(path);
    if (place.kind !== 'folder') {
      if (place.kind === 'machine') this.machineFiles.push({ key, path });
      else refuse(`is outside of ${folder.path}. ${advice}`);
      return place.kind === 'machine' ? path : resolve(folder.context.workingDirectory, path);
    }
    const source = place.name;
    const name = source.replace(/[\\/]/g, '-').replace(/^\W|[^\w.-]/g, '_');
    const isTaken =
      [CONFIGURATION_FILE, HOST_FILE].includes(name) ||
      this.carried.some(each => each.name === name && each.source !== source);
    if (!folder.has(source)) refuse(`is not in ${folder.path}. ${advice}`);
    else if ([AUTHORITY_KEY_FILE, ADMIN_FILE].includes(source)) refuse('must not leave the workstation');
    else if (isTaken || !isBundledName(name)) refuse(`cannot be installed as ${name}. Give it another name`);
    this.carried.push({ key, source, name });
    return installedPath(name);
  }
}
