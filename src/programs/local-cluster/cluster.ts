/// <reference lib="esnext.disposable" preserve="true" />
import type { Logger } from '../../common/base/logger.ts';
import type { Errors } from '../../common/protocol/errors.ts';
import type { AclOperation } from '../../broker/access/access.ts';
import type { KafkajsSettings } from '../nodes/security/client-settings.ts';
import type { LoginMechanism } from '../nodes/security/secured-configuration.ts';

/* The public types of a cluster that runs in this process. */

/**
 * ```text
 *  stopped ──start──► starting ──► running ──stop──► stopped
 *     ▲                  │            │
 *     └──── (failed) ────┴────kill────┴────────────► killed ──restart──► starting
 * ```
 */
export type NodeState = 'starting' | 'running' | 'stopped' | 'killed';

/** The name of an error in Kafka's protocol, such as `NOT_LEADER_OR_FOLLOWER`. */
export type ErrorName = keyof typeof Errors;

/** The requests that {@link Cluster.failNext} or {@link Cluster.loseNextAnswer} strikes. */
export interface FailNextOptions {
  /** How many requests fail. Default: 1. */
  readonly times?: number;
  /** The id of the broker whose requests fail. Default: any broker. */
  readonly broker?: number;
}

/** A topic that is created before {@link createCluster} resolves. */
export interface TopicOptions {
  /** Default: `num.partitions`, which is 1. */
  readonly partitions?: number;
  /** Default: `default.replication.factor`, which is 3, or the number of brokers if that is lower. */
  readonly replicationFactor?: number;
  /** Topic configuration, such as `cleanup.policy`. */
  readonly configs?: Readonly<Record<string, string | number | boolean>>;
}

/**
 * One or more ACLs, with the option names of `kafka-acls.sh` in camel case: `--transactional-id` is `transactionalId`.
 * At least one resource must be named.
 */
export interface Rights {
  /** The rights of a producer: Write, Describe and Create for `topic`, Write and Describe for `transactionalId`. */
  readonly producer?: boolean;
  /** The rights of a consumer: Read and Describe for `topic`, Read for `group`. */
  readonly consumer?: boolean;
  /** `'All'` if neither this, `producer` nor `consumer` is given. */
  readonly operation?: AclOperation | 'All' | readonly (AclOperation | 'All')[];
  /** `'*'` matches all topics. The other resource types accept `'*'` too. */
  readonly topic?: string | readonly string[];
  readonly group?: string | readonly string[];
  readonly transactionalId?: string | readonly string[];
  readonly delegationToken?: string | readonly string[];
  /** The users, as `User:name`, to whose delegation tokens the rights apply. */
  readonly userPrincipal?: string | readonly string[];
  readonly cluster?: boolean;
  /** With `'prefixed'` the resource names are prefixes. Default: `'literal'`. */
  readonly resourcePatternType?: 'literal' | 'prefixed';
  /** The IP address from which the user connects. Default: any address. */
  readonly host?: string;
}

export interface UserOptions {
  /** Default: `<name>-secret`. */
  readonly password?: string;
  /** Default: `'SCRAM-SHA-512'`. */
  readonly mechanism?: LoginMechanism;
  /** The operations that the user is allowed. Default: none. */
  readonly allow?: Rights | readonly Rights[];
  /** The operations that the user is denied, even if `allow` covers them. */
  readonly deny?: Rights | readonly Rights[];
}

export interface SecurityOptions {
  /** The users by name. The super user `admin` always exists, and can be given a password here. */
  readonly users?: Readonly<Record<string, UserOptions>>;
}

/** The options that the `Producer`, `Consumer` and `Admin` of `@platformatic/kafka` have in common. */
export interface PlatformaticSettings {
  readonly clientId: string;
  readonly bootstrapBrokers: string[];
  readonly tls?: { readonly ca: string[] };
  readonly sasl?: {
    readonly mechanism: LoginMechanism;
    readonly username: string;
    readonly password: string;
  };
}

/** How a client connects. */
export interface ClientSettings {
  /** For `new Kafka({...})` of kafkajs. */
  readonly kafkajs: Pick<KafkajsSettings, 'brokers'> & Partial<KafkajsSettings>;
  /** For `new Producer({...})`, `new Consumer({...})` and `new Admin({...})` of `@platformatic/kafka`. */
  readonly platformatic: PlatformaticSettings;
  /** For librdkafka, and the clients that are built on it. */
  readonly librdkafka: Readonly<Record<string, string>>;
  /** For Java, and for `--command-config` of Kafka's tools. */
  readonly java: Readonly<Record<string, string>>;
}

export interface ClusterOptions {
  /** The number of brokers. Their ids are 1, 2 and so on. Default: 3. */
  readonly brokers?: number;
  /** The port of the first broker. Default: a free port. */
  readonly port?: number;
  /**
   * Topics that exist when {@link createCluster} resolves, by name: the number of partitions, or the topic's options.
   */
  readonly topics?: Readonly<Record<string, number | TopicOptions>>;
  /**
   * Clients must connect by TLS and log in, and ACLs are enforced. With `true` the only user is the super user `admin`.
   * {@link Cluster.clientSettings} returns the settings for clients. Default: plaintext, without logins and ACLs.
   */
  readonly security?: boolean | SecurityOptions;
  /**
   * With `'combined'`, the default, brokers are also the controllers: the largest odd number of them, at most 5. A
   * number gives that many dedicated controllers, with the ids 101, 102 and so on.
   */
  readonly controllers?: 'combined' | number;
  /**
   * Gives the brokers tiered storage, with {@link Cluster.tierDirectory} as the store. A topic uses it if it has
   * `remote.storage.enable`. Default: false.
   */
  readonly tiered?: boolean;
  /** Rack names, assigned to the brokers round-robin. */
  readonly racks?: readonly string[];
  /** Keys of `server.properties` for every node. They override the defaults of {@link createCluster}. */
  readonly properties?: Readonly<Record<string, string | number | boolean>>;
  /** Receives the log of all nodes, with the node's id in the field `node`. Default: nothing is logged. */
  readonly logger?: Logger;
  /**
   * The directory for the nodes' files. It is kept, and a later cluster with the same number of nodes reuses the data.
   * Default: a temporary directory, which `close` removes.
   */
  readonly directory?: string;
  /** Also serves the web page at {@link Cluster.consoleUrl}, on a free port. Default: false. */
  readonly console?: boolean;
  /** Also serves a schema registry at {@link Cluster.registryUrl}, on a free port. Default: false. */
  readonly registry?: boolean;
  /**
   * Copies all topics and the offsets of all groups from another cluster, or from the one that these client properties
   * name. {@link createCluster} resolves when the first copy is complete. The copies are read-only until
   * {@link Cluster.promote}.
   */
  readonly mirror?: Cluster | Readonly<Record<string, string>>;
}

export interface PromoteOptions {
  /** Fails over without the source, and accepts losses. Default: false. */
  readonly force?: boolean;
}

/** Where the copy of a partition has ended. Times are in ms since the epoch, and null if they are not known. */
export interface PromotedPartition {
  readonly topic: string;
  readonly partition: number;
  /** The source's records from this offset on were not copied. */
  readonly endOffset: number;
  /** The first offset of the transactions that the promotion has aborted; null if none was open. */
  readonly abortedFrom: number | null;
  /** The copy has all records that the source had at this time. */
  readonly completeMs: number | null;
  /** Groups have the offsets that they had at the source at this time. */
  readonly groupsMs: number | null;
}

/** A node of a cluster that runs in this process. */
export interface Node {
  readonly id: number;
  readonly rack: string | undefined;
  readonly isBroker: boolean;
  readonly isController: boolean;
  readonly host: string;
  readonly port: number;
  /** `host:port` */
  readonly address: string;
  /** The directory of the node's logs. */
  readonly directory: string;
  readonly state: NodeState;
  /**
   * Ends the node like `kill -9`: its connections break, and it writes and sends nothing more. Resolves when its files
   * are closed.
   */
  kill(): Promise<void>;
  /** Stops cleanly: the node hands over its leaderships, then writes and closes its files. */
  stop(): Promise<void>;
  /** Stops the node if it runs, and starts it again on the same directory and ports. Resolves when it serves. */
  restart(): Promise<void>;
  /**
   * The broker's answers reach clients `ms` later, also after a restart; 0 ends that. The other nodes notice nothing,
   * so the broker keeps its partitions and groups.
   */
  slowDown(ms: number): void;
}

/** A whole cluster in this process, on real TCP ports of the loopback interface. */
export interface Cluster {
  readonly clusterId: string;
  /** `host:port` of each broker, separated by commas. */
  readonly bootstrapServers: string;
  /** The certificate that clients must trust (PEM); `undefined` without `security`. */
  readonly ca: string | undefined;
  /**
   * The address of the web page; `undefined` without the option `console`. With `security`, users log in. Otherwise the
   * address has a token for one use, and this property then gives a new address.
   */
  readonly consoleUrl: string | undefined;
  /** For `schema.registry.url`; `undefined` without the option `registry`. With `security`, users log in. */
  readonly registryUrl: string | undefined;
  /** The directory that stands in for the bucket; `undefined` without `tiered`. All brokers share it. */
  readonly tierDirectory: string | undefined;
  /**
   * Returns the client settings for one of the users of `security`, by default `admin`. Without `security` it returns
   * the settings of a plaintext connection.
   */
  clientSettings(user?: string): ClientSettings;
  readonly brokers: readonly Node[];
  /** The nodes with the controller role: combined nodes, or dedicated controllers. */
  readonly controllers: readonly Node[];
  /** The active controller. Waits until the running nodes have elected one. */
  activeController(): Promise<Node>;
  /** The broker that leads a partition. Waits until a running broker leads it. */
  leaderOf(topic: string, partition?: number): Promise<Node>;
  /** Waits until every partition has a leader and all of its replicas in sync. */
  inSync(): Promise<void>;
  /**
   * Cuts each node of `a` off from each node of `b`, like a network that drops packets: connections stay open, and the
   * bytes arrive when the partition heals. Clients can still reach all nodes. As in Kafka, a leader that is cut off
   * claims to lead until it learns of its successor.
   */
  partition(
    a: Node | number | readonly (Node | number)[],
    b: Node | number | readonly (Node | number)[],
  ): void;
  /** Ends all network partitions. */
  heal(): void;
  /** Delays all bytes that nodes send, to each other and to clients, by `ms`. 0 ends the delay. */
  delay(ms: number): void;
  /**
   * The next request of an API (`'Produce'`) that a client sends is answered with an error and has no other effect.
   * Requests between nodes are not touched.
   */
  failNext(api: string | number, error: ErrorName | number, options?: FailNextOptions): void;
  /**
   * The next request of an API (`'Produce'`) that a client sends is executed, but its connection closes in place of the
   * answer. The client cannot know whether the request took effect.
   */
  loseNextAnswer(api: string | number, options?: FailNextOptions): void;
  /**
   * Starts a rebalance of a classic or consumer group. The members learn of it with their next heartbeats. Waits until
   * the group has members, and a classic group is stable.
   */
  rebalance(group: string): Promise<void>;
  /**
   * Removes members from a classic or consumer group as if their sessions had expired, and resolves with their member
   * ids. `member` is a client id, an instance id or a member id; the default is all members. Waits like
   * {@link rebalance}, until there is such a member.
   */
  expireSession(group: string, member?: string): Promise<string[]>;
  /** With `mirror`: waits until the copies have all records and offsets that the source had at the call. */
  caughtUp(): Promise<void>;
  /**
   * With `mirror`: ends the copy, and makes its topics writable. Without `force` it waits until the clients of the
   * source have stopped, and loses nothing.
   */
  promote(options?: PromoteOptions): Promise<PromotedPartition[]>;
  /** Ends all nodes and frees ports and files; a temporary directory is removed. */
  close(): Promise<void>;
  /** Calls {@link close}, so that `await using` ends the cluster with its block. */
  [Symbol.asyncDispose](): Promise<void>;
}
