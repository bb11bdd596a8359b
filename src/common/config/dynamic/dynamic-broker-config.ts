import { checkKafkaConfig } from '../config-checks.ts';
import { isSensitiveBrokerKey } from '../keys/broker-keys.ts';
import { DYNAMIC_BROKER_KEYS, LISTENER_SET_KEYS } from './dynamic-broker-keys.ts';
import { BAD_REFERENCED_VALUE, type DynamicValue } from './dynamic-values.ts';
import type { KafkaConfig } from '../kafka-config.ts';
import type { LogConfig } from '../topic/log-config.ts';
import { withoutSecrets } from '../values/secret-text.ts';
import { logConfigOf } from '../topic/topic-config.ts';

/** A key with a changed value. Sensitive values are null. */
export interface ChangedKey {
  readonly name: string;
  readonly from: string | null;
  readonly to: string | null;
}

/** Called when the configuration changes. `before` is undefined for the first call. */
export type ConfigListener = (config: KafkaConfig, before: KafkaConfig | undefined) => void;

/**
 * A node's current configuration: the static values, overridden by the cluster-wide and then the per-broker dynamic
 * values. Code that reads a value on each use calls {@link current}; code that caches a value subscribes.
 */
export class DynamicBrokerConfig {
  readonly staticConfig: KafkaConfig;
  private config: KafkaConfig;
  /** By the overrides of a topic. All topics without overrides share one entry. */
  private logConfigs = new WeakMap<ReadonlyMap<string, string>, LogConfig>();
  /** The arguments of the last {@link update}. */
  private stored: readonly ReadonlyMap<string, string>[] = [];
  private readonly listeners: ConfigListener[] = [];

  constructor(staticConfig: KafkaConfig) {
    this.staticConfig = staticConfig;
    this.config = staticConfig;
  }

  get current(): KafkaConfig {
    return this.config;
  }

  /** The configuration of the logs of a topic with `own` values, which must not change afterwards. */
  logConfig(own: ReadonlyMap<string, string>): LogConfig {
    let config = this.logConfigs.get(own);
    if (config === undefined) this.logConfigs.set(own, (config = logConfigOf(this.config, own)));
    return config;
  }

  /** Calls `listener` now, and after each change. */
  subscribe(listener: ConfigListener): void {
    this.listeners.push(listener);
    listener(this.config, undefined);
  }

  /**
   * Applies the values that are set now: `forAll` brokers, and for this one. Returns the changed keys. A value that
   * cannot be read or contradicts others is left out, and `current.unreadable` names it. All other values apply.
   */
  update(forAll: ReadonlyMap<string, string>, forThis: ReadonlyMap<string, string>): ChangedKey[] {
    // Images share the values that have not changed. A change of a topic must not read referenced files again.
    if (forAll === this.stored[0] && forThis === this.stored[1]) return [];
    this.stored = [forAll, forThis];
    const before = this.config;
    const config = withConsistentValues(this.staticConfig, this.staticConfig.readDynamic(forAll, forThis));
    const changes = changedKeys(before, config);
    // Without a changed key, the source of a value or the unreadable keys may still differ.
    this.config = config;
    this.logConfigs = new WeakMap();
    if (changes.length > 0) for (const listener of this.listeners) listener(config, before);
    return changes;
  }
}

/** Returns `file` with the `values` that contradict neither it nor each other. */
function withConsistentValues(file: KafkaConfig, values: readonly DynamicValue[]): KafkaConfig {
  const all = file.withValues(values);
  if (values.length === 0 || newProblem(file, all) === undefined) return all;
  // Add the values one by one, the strongest first. A value may need one that comes later, so try the rest again.
  const rest = new Map<DynamicValue, string>(values.toReversed().map(value => [value, '']));
  for (let size = Number.POSITIVE_INFINITY; rest.size < size;) {
    size = rest.size;
    for (const value of rest.keys()) {
      const problem = newProblem(
        file,
        file.withValues(values.filter(each => each === value || !rest.has(each))),
      );
      if (problem === undefined) rest.delete(value);
      else rest.set(value, value.reference === undefined ? problem : BAD_REFERENCED_VALUE);
    }
  }
  return file.withValues(values.map(value => ({ ...value, problem: value.problem ?? rest.get(value) })));
}

/** Returns a conflict between values that `after` has and `before` does not. */
export function newProblem(before: KafkaConfig, after: KafkaConfig): string | undefined {
  const problemsOf = (config: KafkaConfig): string[] =>
    checkKafkaConfig(config)
      // Another broker's directories are unknown here, and entries that name no log directory are ignored.
      .filter(({ key }) => key !== 'cordoned.log.dirs')
      .map(({ key, message }) => `${key} ${message}`);
  const known = new Set(problemsOf(before));
  const nodeListeners = [before.interBrokerListenerName, ...before.controllerListenerNames];
  return (
    protocolChangeProblem(before, after, nodeListeners) ?? problemsOf(after).find(text => !known.has(text))
  );
}

/** Why the listeners cannot change from `before` to `after` while the broker runs; `undefined` if they can. */
export function listenerChangeProblem(before: KafkaConfig, after: KafkaConfig): string | undefined {
  for (const name of LISTENER_SET_KEYS) {
    const problem = after.unreadable.get(name);
    if (problem !== undefined && problem !== before.unreadable.get(name)) return `${name}: ${problem}`;
  }
  const kept = after.listeners
    .map(({ listenerName }) => listenerName)
    .filter(name => before.listeners.some(({ listenerName }) => listenerName === name));
  return protocolChangeProblem(before, after, kept);
}

function protocolChangeProblem(
  before: KafkaConfig,
  after: KafkaConfig,
  names: readonly string[],
): string | undefined {
  const name = names.find(each => before.protocolOf(each) !== after.protocolOf(each));
  if (name === undefined) return undefined;
  return (
    `listener.security.protocol.map must keep ${name}:${before.protocolOf(name)} while the broker runs: ` +
    'add a listener with another name, or change the file and restart the broker'
  );
}

function changedKeys(before: KafkaConfig, after: KafkaConfig): ChangedKey[] {
  const changes: ChangedKey[] = [];
  const shown = (text: string | null): string | null => text && withoutSecrets(text);
  for (const name of new Set([...before.names(), ...after.names()])) {
    if (before.unchecked.text(name) === after.unchecked.text(name)) continue;
    const [from, to] = [shown(before.unchecked.shownText(name)), shown(after.unchecked.shownText(name))];
    const isSensitive = !DYNAMIC_BROKER_KEYS.has(name) && isSensitiveBrokerKey(name);
    changes.push(isSensitive ? { name, from: null, to: null } : { name, from, to });
  }
  return changes;
}
