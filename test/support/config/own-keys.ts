import { HEALING_KEYS } from '../../../src/common/config/keys/healing-keys.ts';
import { MIRROR_KEYS } from '../../../src/common/config/keys/mirror-keys.ts';
import { OWN_TOPIC_KEY_NAMES } from '../../../src/common/config/keys/topic-keys.ts';

/** Keys that Apache Kafka does not have. */
export const OWN_KEYS = [
  'alter.config.policy',
  'authorizer.module',
  'backup.exclude.topics',
  'backup.history.ms',
  'backup.interval.ms',
  'backup.keep.daily',
  'backup.keep.weekly',
  'backup.key',
  'backup.key.file',
  'backup.max.bytes.per.second',
  'broker.crash.detection.enable',
  'create.topic.policy',
  'group.streams.num.warmup.replicas',
  'group.streams.max.warmup.replicas',
  'group.streams.acceptable.recovery.lag',
  'log.compressed.batch.validation',
  'log.dirs.min.free.bytes',
  'log.dirs.queue.bytes',
  'log.durability',
  'metrics.listener',
  'metrics.password',
  'password.module',
  'principal.module',
  'quota.divisor',
  'remote.log.storage.url',
  'bootstrap.listeners',
  'batch.decompressed.max.bytes',
  'socket.request.max.entries',
  ...OWN_TOPIC_KEY_NAMES,
  ...[...HEALING_KEYS, ...MIRROR_KEYS].map(({ name }): string => name),
];

/** Keys of Apache Kafka's authorizer, which its broker does not know itself. */
export const AUTHORIZER_KEYS = ['allow.everyone.if.no.acl.found', 'super.users'];

/** Keys of groups that only we have. */
export const OWN_GROUP_KEYS = [
  'share.key.order.enable',
  'share.release.backoff.mode',
  'share.release.backoff.ms',
  'share.release.backoff.max.ms',
  'streams.num.warmup.replicas',
  'streams.acceptable.recovery.lag',
];

/** Keys of groups whose default is not that of Apache Kafka. */
export const OWN_GROUP_DEFAULTS = ['errors.deadletterqueue.topic.name', 'share.isolation.level'];
