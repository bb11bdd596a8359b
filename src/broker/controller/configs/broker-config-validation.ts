import { type BrokerKeyName, recognizeBrokerKey } from '../../../common/config/keys/broker-keys.ts';
import { cordonedProblem } from '../../../common/config/config-checks.ts';
import { hasReference } from '../../../common/config/properties/config-references.ts';
import { listenerChangeProblem, newProblem } from '../../../common/config/dynamic/dynamic-broker-config.ts';
import {
  brokerKey,
  DYNAMIC_BROKER_KEYS,
  READ_AT_START,
  runningBrokerKey,
} from '../../../common/config/dynamic/dynamic-broker-keys.ts';
import { BAD_REFERENCED_VALUE } from '../../../common/config/dynamic/dynamic-values.ts';
import type { KafkaConfig } from '../../../common/config/kafka-config.ts';
import type { KeyDefinition } from '../../../common/config/keys/key-definition.ts';
import { valueProblem } from './value-problem.ts';

/** A change to the dynamic configuration of one broker, or of all brokers if the name is ''. */
export interface BrokerConfigChange {
  readonly brokerName: string;
  /** All dynamic values after the change. */
  readonly values: ReadonlyMap<string, string>;
  readonly changed: ReadonlySet<string>;
  /** The broker's whole configuration before and after the change. It has this node's file. */
  readonly before: KafkaConfig;
  readonly after: KafkaConfig;
  /** Whether {@link before} belongs to this process. The static configuration of other nodes is unknown. */
  readonly isLocalBroker: boolean;
  /** Whether a broker has checked the values against its own file, which says more than a controller's. */
  readonly isForwarded?: boolean;
}

/** Keys that Kafka changes in a running broker only with a listener prefix. */
const LISTENER_ONLY: ReadonlySet<string> = new Set([
  'ssl.key.password',
  'ssl.keystore.certificate.chain',
  'ssl.keystore.key',
  'ssl.keystore.location',
  'ssl.keystore.password',
  'ssl.keystore.type',
  'ssl.truststore.certificates',
  'ssl.truststore.location',
  'ssl.truststore.password',
  'ssl.truststore.type',
]);

/** Listener-prefixed keys that may be set cluster-wide. */
const CLUSTER_WIDE_OF_LISTENERS: ReadonlySet<string> = new Set([
  'max.connection.creation.rate',
  'max.connections',
  'num.network.threads',
]);

/** Thread counts. As in Kafka, one change may at most halve or double them. */
const THREADS: readonly BrokerKeyName<'INT'>[] = [
  'background.threads',
  'log.cleaner.threads',
  'num.io.threads',
  'num.network.threads',
  'num.recovery.threads.per.data.dir',
  'num.replica.fetchers',
  'remote.log.manager.copier.thread.pool.size',
  'remote.log.manager.expiration.thread.pool.size',
  'remote.log.manager.follower.thread.pool.size',
  'remote.log.reader.threads',
];

/** Keys that may be 0 in a file, but not in a request. */
const NOT_ZERO: ReadonlySet<string> = new Set([
  'log.cleaner.threads',
  'max.connection.creation.rate',
  'max.connections',
]);

/** Returns the reason to refuse the change, as a sentence for the client, or `undefined`. Deletions are allowed. */
export function brokerConfigProblem(change: BrokerConfigChange): string | undefined {
  for (const name of change.changed) {
    const value = change.values.get(name);
    if (value === undefined) continue;
    const problem = keyProblem(name, change.brokerName) ?? valueProblemOf(name, value, change);
    if (problem !== undefined) return problem;
  }
  if (!change.isLocalBroker && change.isForwarded === true) return undefined;
  // Another broker resolves references in its own files, so its values are not known here.
  if (!change.isLocalBroker && [...change.values.values()].some(hasReference)) return undefined;
  const problem = relationProblem(change);
  const referring = [...change.changed].find(name => hasReference(change.values.get(name) ?? ''));
  return problem === undefined || referring === undefined ? problem : `${referring}: ${BAD_REFERENCED_VALUE}`;
}

function relationProblem(change: BrokerConfigChange): string | undefined {
  return (
    threadsProblem(change) ??
    cordoningProblem(change) ??
    localRetentionProblem(change.after) ??
    copyLagProblem(change) ??
    listenerChangeProblem(change.before, change.after) ??
    newProblem(change.before, change.after)
  );
}

function cordoningProblem({ after, changed, isLocalBroker }: BrokerConfigChange): string | undefined {
  const key = 'cordoned.log.dirs';
  const problem = isLocalBroker && changed.has(key) ? cordonedProblem(after) : undefined;
  return problem === undefined ? undefined : `${key} ${problem}`;
}

/** Why the key cannot be set for `brokerName`, whatever its value. */
function keyProblem(name: string, brokerName: string): string | undefined {
  const key = brokerKey(name);
  if (key === undefined) return unknownKeyProblem(name, brokerName);
  if (key.updateMode === 'read-only') {
    return `${name} cannot change while the broker runs: set it in the broker's file and restart the broker`;
  }
  if (LISTENER_ONLY.has(name)) return `${name} is set listener by listener: listener.name.<listener>.${name}`;
  if (key.updateMode === 'per-broker' && brokerName === '')
    return `${name} is set broker by broker: name one`;
  if (READ_AT_START.has(name)) {
    return `${name}: this version reads it when the broker starts: set it in the broker's file and restart the broker`;
  }
  return undefined;
}

function unknownKeyProblem(name: string, brokerName: string): string | undefined {
  const recognized = recognizeBrokerKey(name);
  if (recognized.kind === 'unknown') {
    const hint = recognized.nearest === undefined ? '' : `; the nearest is '${recognized.nearest}'`;
    return `there is no broker configuration key '${name}'${hint}`;
  }
  if (recognized.kind === 'listener' && runningBrokerKey(name) === undefined) {
    return `${name} cannot change while the broker runs: set it in the broker's file and restart the broker`;
  }
  const ofListener = /^listener\.name\.[^.]+\.(.+)$/.exec(name)?.[1];
  if (ofListener !== undefined && brokerName === '' && !CLUSTER_WIDE_OF_LISTENERS.has(ofListener)) {
    return `${name} is set broker by broker: name one`;
  }
  if (recognized.kind === 'other' && recognized.status.kind === 'refused') {
    return `${name}: ${recognized.status.reason}`;
  }
  return undefined;
}

function valueProblemOf(
  name: string,
  given: string,
  { after, isLocalBroker }: BrokerConfigChange,
): string | undefined {
  const key: KeyDefinition | undefined = brokerKey(name) ?? runningBrokerKey(name);
  if (key === undefined) return undefined;
  // As in Kafka, the rates of throttles are plain numbers.
  const isReference = hasReference(given) && !DYNAMIC_BROKER_KEYS.has(name);
  if (isReference && !isLocalBroker) return undefined;
  if (isReference && after.unreadable.has(name)) return `${name}: ${after.unreadable.get(name)}`;
  const value = isReference ? (after.unchecked.text(name) ?? given) : given;
  const problem = valueProblem(key, value, name);
  if (problem !== undefined) return isReference ? `${name}: ${BAD_REFERENCED_VALUE}` : problem;
  if (key.status.kind === 'refused' && value !== key.defaultText) return `${name}: ${key.status.reason}`;
  if ((key.type === 'CLASS' || name === 'metric.reporters') && value.trim() !== '') {
    return `${name}: classes for the Java virtual machine cannot be loaded`;
  }
  if (NOT_ZERO.has(key.name) && Number(value) === 0) return `${name} cannot become 0 while the broker runs`;
  return undefined;
}

function threadsProblem({ before, after, isLocalBroker, changed }: BrokerConfigChange): string | undefined {
  if (!isLocalBroker) return undefined;
  for (const name of THREADS) {
    if (!changed.has(name)) continue;
    const [old, next] = [before.int(name), after.int(name)];
    if (next < Math.floor(old / 2))
      return `${name} can become ${Math.floor(old / 2)} at least: half of ${old}`;
    if (next > old * 2) return `${name} can become ${old * 2} at most: the double of ${old}`;
  }
  return undefined;
}

/** Checks that local retention (tiered storage) does not exceed total retention. -2 means the same as the total. */
function localRetentionProblem(config: KafkaConfig): string | undefined {
  const limits: [BrokerKeyName<'LONG'>, number, string][] = [
    ['log.local.retention.ms', config.effectiveNumber('log.retention.ms'), 'log.retention.ms'],
    ['log.local.retention.bytes', config.long('log.retention.bytes'), 'log.retention.bytes'],
  ];
  for (const [name, limit, limitName] of limits) {
    const local = config.long(name);
    if (limit < 0 || local === -2) continue;
    if (local === -1) return `${name} must not be -1 while ${limitName} is ${limit}`;
    if (local > limit) return `${name}, ${local}, must not be more than ${limitName}, ${limit}`;
  }
  return undefined;
}

/** Checks that a segment does not wait longer for its copy than it stays on the disk. An old conflict may stay. */
function copyLagProblem({ before, after }: BrokerConfigChange): string | undefined {
  const problemOf = (config: KafkaConfig, unit: 'ms' | 'bytes'): string | undefined => {
    const local = config.long(`log.local.retention.${unit}`);
    const kept = local === -2 ? config.effectiveNumber(`log.retention.${unit}`) : local;
    const lag = config.long(`log.remote.copy.lag.${unit}`);
    if (kept < 0 || lag <= kept) return undefined;
    return `log.remote.copy.lag.${unit}, ${lag}, must not be more than the local retention, ${kept}`;
  };
  for (const unit of ['ms', 'bytes'] as const) {
    const problem = problemOf(after, unit);
    if (problem !== undefined && problem !== problemOf(before, unit)) return problem;
  }
  return undefined;
}
