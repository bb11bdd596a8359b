import { INT64_MAX } from '../../base/int64.ts';
import { BROKER_KEYS, OAUTHBEARER_KEYS, recognizeBrokerKey } from '../keys/broker-keys.ts';
import { boolean, type KeyDefinition, long, string } from '../keys/key-definition.ts';
import { atLeast } from '../keys/validators.ts';

/** The cluster-wide key that names the backup from which a cluster was restored. Taking the store over removes it. */
export const RESTORED_FROM_KEY = 'backup.restored.from';

/** The value with which a take-over deletes {@link RESTORED_FROM_KEY}. Other tools send no value with a deletion. */
export const TAKE_OVER_VALUE = 'take-over';

/** The cluster-wide key that names the same backup, and stays after the take-over. */
export const REPLACES_KEY = 'backup.replaces';

/** The key of a topic whose restore is not complete. Only a deletion that repeats its value removes it. */
export const RESTORE_MARK_KEY = 'backup.restore.in.progress';

/** The key of a topic that a mirror fills. No request can set or remove it. */
export const MIRROR_STATE_KEY = 'odradek.mirror.state';

/** The key of a topic that must not grow, because somebody has lowered its replication factor. */
export const FACTOR_CHOSEN_KEY = 'replication.factor.chosen';

/** The key with which a restore pauses retention, in the whole cluster or in one topic. */
export const RETENTION_PAUSED_KEY = 'backup.retention.paused';

/** Whether a value of `backup.retention.paused` is set and not `false`. */
export function pausesRetention(value: string | null | undefined): boolean {
  return (value ?? 'false').trim().toLowerCase() !== 'false';
}

/** The key of one broker that lists the replicas which automatic replacement is moving to it. */
export const INCOMING_KEY = 'healing.replacement.incoming';

/** The key of one broker that makes automatic replacement fill it. */
export const FILL_KEY = 'healing.replacement.fill';

/** The key of one node that marks it as drained. A request for configurations can only delete it. */
export const DRAINED_KEY = 'node.drained';

/** The key of one node with the start time of its drain. A request for configurations can only delete it. */
export const DRAINED_SINCE_KEY = 'node.drained.since.ms';

export const DRAIN_KEYS: readonly string[] = [DRAINED_KEY, DRAINED_SINCE_KEY];

/** The keys that the cluster sets by itself. A legacy AlterConfigs that omits one of them does not remove it. */
export const KEPT_BY_LEGACY_ALTER: ReadonlySet<string> = new Set([
  RESTORED_FROM_KEY,
  REPLACES_KEY,
  RESTORE_MARK_KEY,
  MIRROR_STATE_KEY,
  FACTOR_CHOSEN_KEY,
  RETENTION_PAUSED_KEY,
  INCOMING_KEY,
  FILL_KEY,
  ...DRAIN_KEYS,
]);

const RATE = { check: atLeast(0) };
const OF_ONE_BROKER: readonly string[] = [INCOMING_KEY, FILL_KEY, ...DRAIN_KEYS];

/** Dynamic-only broker keys, which no file may set. */
export const DYNAMIC_BROKER_KEYS: ReadonlyMap<string, KeyDefinition> = new Map(
  [
    long(
      'leader.replication.throttled.rate',
      INT64_MAX,
      'MEDIUM',
      'Bytes/s that a leader sends to throttled replicas at most.',
      RATE,
    ),
    long(
      'follower.replication.throttled.rate',
      INT64_MAX,
      'MEDIUM',
      'Bytes/s that a follower fetches for throttled replicas at most.',
      RATE,
    ),
    long(
      'replica.alter.log.dirs.io.max.bytes.per.second',
      INT64_MAX,
      'MEDIUM',
      'Bytes/s that replicas moving between directories copy at most.',
      RATE,
    ),
    string(
      RESTORED_FROM_KEY,
      null,
      'MEDIUM',
      'Set by odradek cluster restore. While it is set, the cluster writes and deletes nothing in the store; odradek ' +
        'cluster take-over removes it, and nothing else does.',
    ),
    string(
      REPLACES_KEY,
      null,
      'MEDIUM',
      'Set by odradek cluster restore: the backup from which the cluster was restored. After the take-over its restore ' +
        'points age, and the brokers remove it in the end.',
    ),
    boolean(
      RETENTION_PAUSED_KEY,
      false,
      'MEDIUM',
      'Set by odradek cluster restore. While it is true, neither records nor group offsets expire; odradek cluster ' +
        'resume-retention removes it.',
    ),
    string(
      INCOMING_KEY,
      null,
      'LOW',
      'Set by the controller: the replicas that automatic replacement is moving to this broker. Do not change it.',
    ),
    boolean(
      FILL_KEY,
      false,
      'LOW',
      'Set by the controller for a broker that is new or has lost replicas to automatic replacement. The broker is ' +
        'filled once, and the controller then removes the key.',
    ),
    boolean(
      DRAINED_KEY,
      false,
      'LOW',
      'Set by odradek node drain: the node leads only the partitions that no other broker can lead. odradek node ' +
        'undrain removes it.',
    ),
    long(
      DRAINED_SINCE_KEY,
      0,
      'LOW',
      'Set by the controller: the start of the drain of this node, in ms since 1970.',
    ),
  ].map(key => [
    key.name,
    { ...key, updateMode: OF_ONE_BROKER.includes(key.name) ? 'per-broker' : 'cluster-wide' },
  ]),
);

/** The definition of the broker key `name`, static or dynamic-only. */
export function brokerKey(name: string): KeyDefinition | undefined {
  return BROKER_KEYS.get(name) ?? DYNAMIC_BROKER_KEYS.get(name);
}

/** The keys that define a broker's listeners. They must be parsed together. */
export const LISTENER_SET_KEYS: readonly string[] = ['listeners', 'listener.security.protocol.map'];

/** Keys that are dynamic in Kafka, but that this broker reads only at startup. */
export const READ_AT_START: ReadonlySet<string> = new Set([
  'sasl.login.refresh.buffer.seconds',
  'sasl.login.refresh.min.period.seconds',
  'sasl.login.refresh.window.factor',
  'sasl.login.refresh.window.jitter',
  'sasl.mechanism.inter.broker.protocol',
]);

/**
 * The definition of the dynamic key `name`, which may have a listener prefix; `undefined` if it is static or unknown.
 */
export function runningBrokerKey(name: string): KeyDefinition | undefined {
  const key = brokerKey(name);
  if (key !== undefined) {
    const isDynamic = key.updateMode !== 'read-only' && key.status.kind !== 'refused';
    return isDynamic && !READ_AT_START.has(name) ? key : undefined;
  }
  const recognized = recognizeBrokerKey(name);
  if (recognized.kind !== 'listener' || OAUTHBEARER_KEYS.has(recognized.definition.name)) return undefined;
  // A user who may alter configs must not choose the code that a broker runs.
  return recognized.definition.name.endsWith('.module') ? undefined : recognized.definition;
}

/**
 * Whether a dynamic value of the key is only stored and shown: the key belongs to a feature that this version lacks, or
 * to a plug-in of tiered storage, whose keys count only in the node's file.
 */
export function isKeyWithoutEffect(name: string): boolean {
  if (/^(rsm|rlmm)\.config\../.test(name)) return true;
  const recognized = recognizeBrokerKey(name);
  return recognized.kind === 'other' && recognized.status.kind === 'no-effect';
}
