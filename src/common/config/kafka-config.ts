import { canonicalAddress } from '../base/text/ip-address.ts';
import { resolve } from 'node:path';
import { type BrokerKeyName, brokerKeyFallbacks, listenerKey, type TextKeyName } from './keys/broker-keys.ts';
import { type ConfigMachine, ConfigReferences, type Resolved } from './properties/config-references.ts';
import { LISTENER_SET_KEYS } from './dynamic/dynamic-broker-keys.ts';
import { BAD_REFERENCED_VALUE, type DynamicValue, readDynamicValues } from './dynamic/dynamic-values.ts';
import type { JaasFile } from './login/jaas-file.ts';
import type { ConfigValue } from './keys/validators.ts';
import {
  type EndPoint,
  type HostAndPort,
  isWildcardHost,
  type Parsed,
  parseEndPoint,
  parseHostAndPort,
  parseMetricsListener,
  parseProtocolMap,
  parseQuorumVoter,
  type QuorumVoter,
  type SecurityProtocol,
} from './listeners.ts';

/** Where a value comes from. */
export type ConfigSource =
  | { readonly kind: 'default' }
  | { readonly kind: 'file'; readonly file: string; readonly line: number }
  /** `--override key=value` on the command line or, with `origin`, a variable or a default of a container. */
  | { readonly kind: 'override'; readonly origin?: string }
  /** A dynamic value: per broker, or cluster-wide. */
  | { readonly kind: 'dynamic-broker' }
  | { readonly kind: 'dynamic-default' };

export interface ConfigEntry {
  /** The value as given, trimmed. */
  readonly text: string | null;
  readonly value: ConfigValue;
  readonly source: ConfigSource;
  /** The stored text of a dynamic value that contains a reference. It is shown in place of {@link text}. */
  readonly reference?: string | undefined;
  /** The text of the file or command line, if it contains a reference. */
  readonly unresolved?: string | undefined;
  /** The lower-precedence entry that this one overrides. */
  readonly below?: ConfigEntry | undefined;
}

/** The facts about the machine that a configuration depends on. */
export interface ConfigSurroundings {
  /** The absolute path that relative directories are resolved against. */
  readonly workingDirectory: string;
  /** Advertised where a listener has no host. */
  readonly hostName: string;
  /** Resolves references to files and variables. Without it they stay unresolved. */
  readonly machine?: ConfigMachine;
  readonly jaasFile?: JaasFile | undefined;
  readonly kerberosFile?: string | undefined;
}

/** Reads by names that the compiler cannot check: keys from a file or a request, and keys with a configured prefix. */
class UncheckedReads {
  private readonly entries: ReadonlyMap<string, ConfigEntry>;

  constructor(entries: ReadonlyMap<string, ConfigEntry>) {
    this.entries = entries;
  }

  /** The value as text; `null` if unset. */
  text(name: string): string | null {
    return this.entries.get(name)?.text ?? null;
  }

  /** As {@link text}, for clients and the log: a dynamic value keeps its references. */
  shownText(name: string): string | null {
    return this.entries.get(name)?.reference ?? this.text(name);
  }

  /** As {@link text}, without dynamic values. */
  staticText(name: string): string | undefined {
    return this.layers(name).find(({ source }) => !source.kind.startsWith('dynamic'))?.text ?? undefined;
  }

  source(name: string): ConfigSource {
    return this.entries.get(name)?.source ?? { kind: 'default' };
  }

  isSet(name: string): boolean {
    return this.source(name).kind !== 'default';
  }

  /** All values of the key, including its default, highest precedence first. */
  layers(name: string): ConfigEntry[] {
    const layers: ConfigEntry[] = [];
    for (let entry = this.entries.get(name); entry !== undefined; entry = entry.below) layers.push(entry);
    return layers;
  }
}

/**
 * The configuration of a node, all keys parsed and checked ({@link loadKafkaConfig} makes one). Read a key with the
 * getter for its type: a misspelt name, or a key of another type, does not compile. Keys that may be unset have
 * `optional` getters. Names that users supply are read through {@link unchecked}.
 */
export class KafkaConfig {
  private readonly entries: ReadonlyMap<string, ConfigEntry>;
  private readonly surroundings: ConfigSurroundings;

  readonly unchecked: UncheckedReads;
  readonly nodeId: number;
  readonly processRoles: ReadonlySet<'broker' | 'controller'>;
  /** All listeners, including the controller listeners. */
  readonly listeners: readonly EndPoint[];
  readonly controllerListenerNames: readonly string[];
  readonly controllerListeners: readonly EndPoint[];
  readonly brokerListeners: readonly EndPoint[];
  /** The addresses advertised to clients, one for each of {@link brokerListeners}. Port 0 means the bound port. */
  readonly advertisedListeners: readonly EndPoint[];
  /**
   * `advertised.listeners=auto`: each client is told the address that it dialled. {@link advertisedListeners} then
   * holds the addresses that other brokers get through the metadata.
   */
  readonly advertisesDialledAddress: boolean;
  /** Extra addresses for {@link brokerListeners}, which other brokers on this machine may share. */
  readonly bootstrapListeners: readonly EndPoint[];
  /** The controller listeners as advertised to the quorum. */
  readonly advertisedControllerListeners: readonly EndPoint[];
  readonly interBrokerListenerName: string;
  /** Absolute. */
  readonly logDirs: readonly string[];
  /** Whether neither `log.dirs` nor `log.dir` names a directory. */
  readonly hasDefaultLogDirs: boolean;
  /** The {@link logDirs} that get no new partitions. */
  readonly cordonedLogDirs: readonly string[];
  /** The directory that holds `__cluster_metadata-0`. Absolute. */
  readonly metadataLogDir: string;
  readonly quorumVoters: readonly QuorumVoter[];
  readonly quorumBootstrapServers: readonly HostAndPort[];
  /** The address of the metrics endpoint; undefined if it is off. */
  readonly metricsListener: HostAndPort | undefined;
  /** `undefined` if everybody may read the metrics. */
  readonly metricsPassword: string | undefined;
  /** The overrides of `max.connections.per.ip`, by {@link canonicalAddress} or by host name. */
  readonly maxConnectionsPerIpOverrides: ReadonlyMap<string, number>;
  /** The keys with an unusable dynamic value, each with the reason. They fall back to their next value. */
  readonly unreadable: ReadonlyMap<string, string>;

  /** `entries` holds every known key that has a default or a value. Throws if derived values do not parse. */
  constructor(
    entries: ReadonlyMap<string, ConfigEntry>,
    surroundings: ConfigSurroundings,
    unreadable: ReadonlyMap<string, string> = new Map(),
  ) {
    this.entries = entries;
    this.unchecked = new UncheckedReads(entries);
    this.unreadable = unreadable;
    this.surroundings = surroundings;
    const absolute = (directory: string): string => resolve(surroundings.workingDirectory, directory);

    this.nodeId = this.isSet('node.id') ? this.int('node.id') : this.int('broker.id');
    this.processRoles = new Set(this.list('process.roles') as ('broker' | 'controller')[]);
    this.controllerListenerNames = this.optionalList('controller.listener.names').map(name =>
      name.toUpperCase(),
    );

    const protocols = protocolsOf(this);
    const isForControllers = (endPoint: EndPoint): boolean =>
      this.controllerListenerNames.includes(endPoint.listenerName);
    const parse = (text: string): EndPoint => unwrap(parseEndPoint(text, protocols));
    this.listeners = this.list('listeners').map(parse);
    this.controllerListeners = this.listeners.filter(isForControllers);
    this.brokerListeners = this.listeners.filter(endPoint => !isForControllers(endPoint));
    const advertisedTexts = this.optionalList('advertised.listeners');
    this.advertisesDialledAddress = isAdvertisedAuto(advertisedTexts);
    const advertised = this.advertisesDialledAddress ? [] : advertisedTexts.map(parse);
    const isNoAddress = (host: string): boolean =>
      host === '' || (this.advertisesDialledAddress && isWildcardHost(host));
    const reachable = (endPoint: EndPoint): EndPoint =>
      isNoAddress(endPoint.host) ? { ...endPoint, host: surroundings.hostName } : endPoint;
    const chosen = advertised.filter(endPoint => !isForControllers(endPoint));
    this.advertisedListeners = (chosen.length > 0 ? chosen : this.brokerListeners).map(reachable);
    this.quorumVoters = this.list('controller.quorum.voters').map(each => unwrap(parseQuorumVoter(each)));
    this.advertisedControllerListeners = this.controllerListeners.map(endPoint =>
      reachable(
        advertised.find(each => each.listenerName === endPoint.listenerName) ??
          this.impliedControllerAddress(endPoint),
      ),
    );
    this.bootstrapListeners = this.optionalList('bootstrap.listeners').map(parse);
    this.interBrokerListenerName = (
      this.optionalString('inter.broker.listener.name') ?? this.string('security.inter.broker.protocol')
    ).toUpperCase();

    const directories = this.optionalList('log.dirs');
    this.logDirs = (directories.length > 0 ? directories : this.list('log.dir')).map(absolute);
    this.hasDefaultLogDirs = directories.length === 0 && !this.isSet('log.dir');
    const cordoned = this.list('cordoned.log.dirs');
    const isAll = cordoned.includes('*');
    this.cordonedLogDirs = this.logDirs.filter(path => isAll || cordoned.map(absolute).includes(path));
    const metadataDirectory = this.optionalString('metadata.log.dir');
    this.metadataLogDir = metadataDirectory === null ? this.logDirs[0]! : absolute(metadataDirectory);
    this.quorumBootstrapServers = this.list('controller.quorum.bootstrap.servers').map(each =>
      unwrap(parseHostAndPort(each)),
    );
    const metricsListener = this.optionalString('metrics.listener');
    this.metricsListener =
      metricsListener === null ? undefined : unwrap(parseMetricsListener(metricsListener));
    this.metricsPassword = this.optionalString('metrics.password') || undefined;
    this.maxConnectionsPerIpOverrides = new Map(
      parsePairs(this.string('max.connections.per.ip.overrides')).map(([address, count]) => [
        canonicalAddress(address.replace(/^\[(.*)\]$/, '$1')) ?? address,
        Number(count),
      ]),
    );
  }

  /**
   * The address of a controller listener that `advertised.listeners` lacks. Nobody can connect to 0.0.0.0, so the first
   * listener takes the node's entry in `controller.quorum.voters`, and any other the name of the machine.
   */
  private impliedControllerAddress(endPoint: EndPoint): EndPoint {
    if (!isWildcardHost(endPoint.host) || this.advertisesDialledAddress) return endPoint;
    const isFirst = endPoint.listenerName === this.controllerListenerNames[0];
    const voter = isFirst ? this.quorumVoters.find(({ nodeId }) => nodeId === this.nodeId) : undefined;
    if (voter === undefined || isWildcardHost(voter.host)) return { ...endPoint, host: '' };
    // Port 0 stands for the port that the listener gets.
    return { ...endPoint, host: voter.host, port: endPoint.port === 0 ? 0 : voter.port };
  }

  /** The path of the krb5.conf that `KAFKA_OPTS` names. */
  get kerberosFile(): string | undefined {
    return this.surroundings.kerberosFile;
  }

  /** The JAAS file that `KAFKA_OPTS` names, as it was at the start. */
  get jaasFile(): JaasFile | undefined {
    return this.surroundings.jaasFile;
  }

  /** The protocol of a listener name, which may belong to another node; `undefined` if the name is not mapped. */
  protocolOf(listenerName: string): SecurityProtocol | undefined {
    return protocolsOf(this).get(listenerName.toUpperCase());
  }

  boolean(name: BrokerKeyName<'BOOLEAN'>): boolean {
    return this.required(name) as boolean;
  }

  int(name: BrokerKeyName<'INT' | 'SHORT'>): number {
    return this.required(name) as number;
  }

  /** Past 2^53 the value is rounded: such a value stands for "never". */
  long(name: BrokerKeyName<'LONG' | 'INT' | 'SHORT'>): number {
    return this.required(name) as number;
  }

  double(name: BrokerKeyName<'DOUBLE'>): number {
    return this.required(name) as number;
  }

  string(name: BrokerKeyName<'STRING' | 'CLASS'>): string {
    return this.required(name) as string;
  }

  list(name: BrokerKeyName<'LIST'>): readonly string[] {
    return this.required(name) as readonly string[];
  }

  optionalString(name: BrokerKeyName<'STRING' | 'CLASS' | 'PASSWORD'>): string | null {
    return this.value(name) as string | null;
  }

  optionalNumber(name: BrokerKeyName<'LONG' | 'INT' | 'SHORT'>): number | null {
    return this.value(name) as number | null;
  }

  /** Empty if there is none. */
  optionalList(name: BrokerKeyName<'LIST'>): readonly string[] {
    return (this.value(name) as readonly string[] | null) ?? [];
  }

  /**
   * A duration in ms that several keys can set (`log.retention.ms`, `.minutes`, `.hours`; `log.roll.ms`, ...). The
   * highest-precedence key with a value wins. Pass the name of the highest-precedence key.
   */
  effectiveNumber(name: BrokerKeyName<'LONG'>): number {
    for (const { key, factor } of brokerKeyFallbacks(name)) {
      const value = this.optionalNumber(key);
      if (value !== null) return value < 0 ? value : value * factor;
    }
    throw new RangeError(`'${name}' has no value and no default`);
  }

  /** A number of one listener, of type INT: `listener.name.<listener>.<name>` if that is given, else `name`. */
  listenerInt(listenerName: string, name: BrokerKeyName<'INT'>): number {
    const own = this.text(listenerKey(listenerName, name));
    return own === null ? this.int(name) : Number(own);
  }

  /** Resolves a path in a value against the working directory. */
  absolutePath(path: string): string {
    return resolve(this.surroundings.workingDirectory, path);
  }

  /** Resolves references to files and variables; `undefined` if they stay unresolved. */
  get machine(): ConfigMachine | undefined {
    return this.surroundings.machine;
  }

  /** A variable of the environment; `undefined` if it is not set or empty. */
  variable(name: string): string | undefined {
    return this.surroundings.machine?.environment[name]?.trim() || undefined;
  }

  /** The value as text; `null` if unset. */
  text(name: TextKeyName): string | null {
    return this.unchecked.text(name);
  }

  /** Resolves the references of a value again: their files may have changed. `undefined` if the value has none. */
  resolveAgain(name: TextKeyName, readFile: ConfigMachine['readFile']): Resolved | undefined {
    const { machine } = this.surroundings;
    const entry = this.entries.get(name);
    const text = entry?.reference ?? entry?.unresolved;
    if (machine === undefined || text === undefined) return undefined;
    const origin = entry?.reference === undefined ? 'file' : 'dynamic';
    return this.references({ ...machine, readFile }, origin).resolve(text);
  }

  /** Whether the value was given, and is not the default. */
  isSet(name: TextKeyName): boolean {
    return this.unchecked.isSet(name);
  }

  /** The names of all keys that have a value, in the order of the definitions, then of the file. */
  names(): IterableIterator<string> {
    return this.entries.keys();
  }

  /**
   * This static configuration with dynamic values: `forThis` broker overrides `forAll` brokers. The values are not
   * checked against each other.
   */
  withDynamic(forAll: ReadonlyMap<string, string>, forThis: ReadonlyMap<string, string>): KafkaConfig {
    return this.withValues(this.readDynamic(forAll, forThis));
  }

  /** Resolves and parses dynamic values with the providers that this static configuration allows. Weakest first. */
  readDynamic(forAll: ReadonlyMap<string, string>, forThis: ReadonlyMap<string, string>): DynamicValue[] {
    const { machine } = this.surroundings;
    const references = machine && this.references(machine, 'dynamic');
    return [
      ...readDynamicValues(forAll, 'dynamic-default', references),
      ...readDynamicValues(forThis, 'dynamic-broker', references),
    ];
  }

  /** This configuration with `values`, which are ordered weakest first. A value with a problem is left out. */
  withValues(values: readonly DynamicValue[]): KafkaConfig {
    const isOfListeners = ({ name }: DynamicValue): boolean => LISTENER_SET_KEYS.includes(name);
    try {
      return this.withParsedValues(values);
    } catch (error) {
      // Listeners and their protocols can only be parsed together, which the constructor does.
      if (!(error instanceof RangeError) || !values.some(isOfListeners)) throw error;
      const hasReference = values.some(value => isOfListeners(value) && value.reference !== undefined);
      const problem = hasReference ? BAD_REFERENCED_VALUE : error.message;
      return this.withParsedValues(
        values.map(value => (isOfListeners(value) ? { ...value, problem } : value)),
      );
    }
  }

  private withParsedValues(values: readonly DynamicValue[]): KafkaConfig {
    const entries = new Map(this.entries);
    const unreadable = new Map<string, string>();
    for (const { name, kind, text, value, reference, problem } of values) {
      if (problem !== undefined) {
        unreadable.set(name, problem);
        continue;
      }
      unreadable.delete(name);
      entries.set(name, { text, value, reference, source: { kind }, below: entries.get(name) });
    }
    return new KafkaConfig(entries, this.surroundings, unreadable);
  }

  private references(machine: ConfigMachine, origin: 'file' | 'dynamic'): ConfigReferences {
    // Only the file of the node says which providers and paths are allowed.
    const textOf = (name: string): string | undefined => this.unchecked.staticText(name);
    return new ConfigReferences(machine, this.surroundings.workingDirectory, textOf, origin);
  }

  private required(name: BrokerKeyName): Exclude<ConfigValue, null> {
    const value = this.value(name);
    if (value === null) throw new RangeError(`'${name}' has no value`);
    return value;
  }

  private value(name: BrokerKeyName): ConfigValue {
    return this.entries.get(name)?.value ?? null;
  }
}

/** The protocols of listeners. Listeners of controllers need no entry while the map is not given. */
function protocolsOf(config: KafkaConfig): ReadonlyMap<string, SecurityProtocol> {
  const protocols = unwrap(parseProtocolMap(config.string('listener.security.protocol.map')));
  if (config.isSet('listener.security.protocol.map')) return protocols;
  for (const name of config.controllerListenerNames) {
    if (!protocols.has(name)) protocols.set(name, 'PLAINTEXT');
  }
  return protocols;
}

/** Parses `name:value,...`; the name may hold colons (IPv6). */
export function parsePairs(text: string): [string, string][] {
  return text
    .split(',')
    .map(each => each.trim())
    .filter(each => each !== '')
    .map(each => {
      const colon = each.lastIndexOf(':');
      return [each.slice(0, Math.max(0, colon)).trim(), each.slice(colon + 1).trim()];
    });
}

function unwrap<T>(parsed: Parsed<T>): T {
  if (!parsed.ok) throw new RangeError(parsed.problem);
  return parsed.value;
}

/** Whether `advertised.listeners` has the value that stands for the address which a client dialled. */
export function isAdvertisedAuto(values: readonly string[]): boolean {
  return values.length === 1 && values[0]!.toLowerCase() === 'auto';
}
