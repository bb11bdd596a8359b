import { type KeyStatus, noEffect } from './key-definition.ts';

/* Keys found in Apache Kafka configuration files that this broker does not define. */

/** Keys that Apache Kafka has removed and now ignores. The value says what replaced them. */
const OBSOLETE_KEYS: ReadonlyMap<string, string> = new Map([
  ['auto.include.jmx.reporter', 'metric.reporters says it all'],
  ['broker.id.generation.enable', 'ids are given with node.id'],
  ['control.plane.listener.name', 'controllers have listeners of their own: controller.listener.names'],
  ['controlled.shutdown.max.retries', 'the controller decides when a broker may stop'],
  ['controlled.shutdown.retry.backoff.ms', 'the controller decides when a broker may stop'],
  ['delegation.token.master.key', 'it is now delegation.token.secret.key'],
  ['eligible.leader.replicas.enable', 'it is a feature level of the cluster'],
  ['group.coordinator.new.enable', 'there is only one group coordinator'],
  ['group.share.enable', 'it is a feature level of the cluster'],
  ['group.share.max.groups', 'the number of share groups has no limit'],
  ['inter.broker.protocol.version', 'it is the feature level metadata.version of the cluster'],
  ['leader.imbalance.per.broker.percentage', 'the controller balances partition by partition'],
  ['log.message.downconversion.enable', 'records are converted for old clients without it'],
  ['log.message.format.version', 'records are stored in format v2'],
  [
    'log.message.timestamp.difference.max.ms',
    'it became log.message.timestamp.before.max.ms and .after.max.ms',
  ],
  ['message.downconversion.enable', 'records are converted for old clients without it'],
  ['metadata.log.segment.min.bytes', 'it was for tests'],
  ['offsets.commit.required.acks', 'commits wait for all in-sync replicas'],
  ['password.encoder.cipher.algorithm', 'it was for ZooKeeper'],
  ['password.encoder.iterations', 'it was for ZooKeeper'],
  ['password.encoder.key.length', 'it was for ZooKeeper'],
  ['password.encoder.keyfactory.algorithm', 'it was for ZooKeeper'],
  ['password.encoder.old.secret', 'it was for ZooKeeper'],
  ['password.encoder.secret', 'it was for ZooKeeper'],
  ['reserved.broker.max.id', 'ids are given with node.id'],
  ['advertised.host.name', 'it became advertised.listeners'],
  ['advertised.port', 'it became advertised.listeners'],
  ['host.name', 'it became listeners'],
  ['port', 'it became listeners'],
  ['controller.message.queue.size', 'the queue of the controller has no such limit'],
  ['log.cleanup.interval.mins', 'it became log.retention.check.interval.ms'],
  ['log.cleanup.policies', 'it became log.cleanup.policy'],
  ['message.format.version', 'records are stored in format v2'],
  ['offsets.storage', 'offsets are stored in __consumer_offsets'],
  ['quota.consumer.default', 'quotas are set with kafka-configs.sh --entity-type clients --entity-default'],
  ['quota.producer.default', 'quotas are set with kafka-configs.sh --entity-type clients --entity-default'],
  ['replica.lag.max.messages', 'replicas are judged by replica.lag.time.max.ms'],
]);

/** Keys of Kafka's producers, consumers and admin clients that brokers do not have. */
const CLIENT_KEYS: ReadonlySet<string> = new Set(
  `
  acks allow.auto.create.topics auto.commit.interval.ms auto.offset.reset batch.size bootstrap.controllers
  bootstrap.servers buffer.memory check.crcs client.dns.lookup client.id client.rack default.api.timeout.ms
  delivery.timeout.ms enable.auto.commit enable.idempotence enable.metrics.push exclude.internal.topics
  fetch.max.wait.ms fetch.min.bytes group.id group.instance.id group.protocol group.remote.assignor
  heartbeat.interval.ms interceptor.classes isolation.level key.deserializer key.serializer linger.ms
  max.block.ms max.partition.fetch.bytes max.poll.interval.ms max.poll.records max.request.size
  metadata.max.age.ms metadata.max.idle.ms metadata.recovery.strategy partition.assignment.strategy
  partitioner.adaptive.partitioning.enable partitioner.availability.timeout.ms partitioner.class
  partitioner.ignore.keys rebalance.timeout.ms receive.buffer.bytes reconnect.backoff.max.ms
  reconnect.backoff.ms retries retry.backoff.max.ms retry.backoff.ms sasl.mechanism security.protocol
  send.buffer.bytes session.timeout.ms transaction.timeout.ms transactional.id value.deserializer value.serializer
  `
    .trim()
    .split(/\s+/),
);

/** Prefixes of keys that belong to plugins, other components or other products. */
const PREFIXES: readonly { readonly prefix: string; readonly status: KeyStatus }[] = [
  { prefix: 'zookeeper.', status: noEffect('Apache Kafka 4 no longer has it: it was for ZooKeeper') },
  { prefix: 'rsm.config.', status: { kind: 'supported' } },
  { prefix: 'rlmm.config.', status: { kind: 'supported' } },
  {
    prefix: 'remote.log.metadata.',
    status: noEffect('the keys for __remote_log_metadata begin with rlmm.config.remote'),
  },
  { prefix: 'metrics.context.', status: noEffect('metrics are published by metrics.listener') },
  { prefix: 'kafka.csv.metrics.', status: noEffect('metrics are published by metrics.listener') },
  { prefix: 'config.providers.', status: { kind: 'supported' } },
  { prefix: 'confluent.', status: noEffect('it belongs to Confluent Platform') },
  { prefix: 'schema.registry.', status: noEffect('it belongs to Schema Registry') },
  { prefix: 'kafkastore.', status: noEffect('it belongs to Schema Registry') },
  { prefix: 'ksql.', status: noEffect('it belongs to ksqlDB') },
  { prefix: 'cruise.control.', status: noEffect('it belongs to Cruise Control') },
  { prefix: 'opa.', status: noEffect('it belongs to the authorizer for Open Policy Agent') },
  { prefix: 'strimzi.', status: noEffect('it belongs to Strimzi') },
];

/** The status of a key without a definition; `undefined` if the key is entirely unknown. */
export function statusOfOtherKey(name: string): KeyStatus | undefined {
  const obsolete = OBSOLETE_KEYS.get(name);
  if (obsolete !== undefined) return noEffect(`Apache Kafka 4 no longer has it: ${obsolete}`);
  // Apache Kafka reads it without a definition.
  if (name === 'sasl.oauthbearer.header.urlencode') return { kind: 'supported' };
  if (CLIENT_KEYS.has(name)) return noEffect('it is a key of clients, not of brokers');
  return PREFIXES.find(({ prefix }) => name.startsWith(prefix) && name.length > prefix.length)?.status;
}
