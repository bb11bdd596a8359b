import type { Cluster, ClusterOptions } from '../programs/local-cluster/cluster.ts';
import { LocalCluster } from '../programs/local-cluster/local-cluster.ts';

/* The exports of the package. */

export type { LogFields, Logger } from '../common/base/logger.ts';
export type {
  AlterConfigPolicy,
  AlterConfigRequestMetadata,
  CreateTopicPolicy,
  CreateTopicRequestMetadata,
} from '../broker/controller/policies.ts';
export type { AclOperation } from '../broker/access/access.ts';
export type {
  AccessRequest,
  AuthorizerModule,
  Identity,
  Login,
  PasswordLogin,
  PasswordModule,
  PrincipalModule,
} from '../broker/access/modules/module-types.ts';
export type { LoginMechanism } from '../programs/nodes/security/secured-configuration.ts';
export type {
  ClientSettings,
  Cluster,
  ClusterOptions,
  ErrorName,
  FailNextOptions,
  Node,
  NodeState,
  PromotedPartition,
  PromoteOptions,
  Rights,
  SecurityOptions,
  TopicOptions,
  UserOptions,
} from '../programs/local-cluster/cluster.ts';

/**
 * Starts a cluster in this process, for testing programs that use Kafka.
 *
 * ```ts
 * import { createCluster } from 'odradek';
 *
 * await using cluster = await createCluster({ brokers: 3 });
 * const kafka = new Kafka(cluster.clientSettings().kafkajs);
 * // ...
 * const leader = await cluster.leaderOf('orders', 0);
 * await leader.kill();
 * ```
 *
 * Without `await using`, call `cluster.close()` at the end.
 *
 * The nodes are real servers, with real files and sockets. Some defaults differ from Kafka's: timeouts are shorter,
 * topics have three replicas (or one for each broker, if there are fewer) of which two must be in sync, and internal
 * topics have few partitions. `properties` overrides these defaults.
 *
 * Resolves when all brokers serve. Rejects with `RangeError` for invalid options, with `ConfigError` for invalid
 * properties, and with the error of a node that fails to start.
 */
export async function createCluster(options: ClusterOptions = {}): Promise<Cluster> {
  const cluster = new LocalCluster(options);
  await cluster.start();
  return cluster;
}
