import type { Logger } from '../base/logger.ts';
import type { Errors } from '../protocol/errors.ts';
import type { AclOperation } from '../server/access.ts';
import type { KafkajsSettings } from '../nodes/security/client-settings.ts';
import type { LoginMechanism } from '../nodes/security/secured-configuration.ts';

/* The face of a cluster that runs in this process: what its users see. */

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

export interface FailNextOptions {
  /** How many requests fail. 1 if left out. */
  readonly times?: number;
  /** The id of the broker whose requests fail; of any broker if left out. */
  readonly broker?: number;
}

/** A topic that is created before {@link createCluster} resolves. */
export interface TopicOptions {
  /** `num.partitions` if left out, which is 1. */
  readonly partitions?: number;
  /** `default.replication.factor` if left out: 3, or as many as there are brokers. */
  readonly replicationFactor?: number;
  /** Keys of topics, such as `cleanup.policy`. */
  readonly configs?: Readonly<Record<string, string | number | boolean>>;
}

/**
 * An ACL, or several, in the words of `kafka-acls.sh`: an option `--transactional-id` is `transactionalId` here. It names
 * at least one resource, and may name several.
 */
export interface Rights {
  /** What a producer needs: Write, Describe and Create for `topic`, Write and Describe for `transactionalId`. */
  readonly producer?: boolean;
  /** What a consumer needs: Read and Describe for `topic`, Read for `group`. */
  readonly consumer?: boolean;
  /** `'All'` if neither this, `producer` nor `consumer` is given. */
  readonly operation?: AclOperation | 'All' | readonly (AclOperation | 'All')[];
  /** `'*'` stands for all topics; so it does for the resources below. */
  readonly topic?: string | readonly string[];
  readonly group?: string | readonly string[];
  readonly transactionalId?: string | readonly string[];
  readonly delegationToken?: string | readonly string[];
  /** Users, as `User:name`, whose delegation tokens are meant. */
  readonly userPrincipal?: string | readonly string[];
  readonly cluster?: boolean;
  /** `'prefixed'`: the names above are beginnings of names. `'literal'` if left out. */
  readonly resourcePatternType?: 'literal' | 'prefixed';
  /** The IP address that the user comes from. Any if left out. */
  readonly host?: string;
}

export interface UserOptions {
  /** `<name>-secret` if left out. */
  readonly password?: string;
  /** `'SCRAM-SHA-512'` if left out. */
  readonly mechanism?: LoginMechanism;
  /** What the user may do: nothing if left out. */
  readonly allow?: Rights | readonly Rights[];
  /** What the user may not do, whatever else allows it. */
  readonly deny?: Rights | readonly Rights[];
}

export interface SecurityOptions {
  /** By name. The user `admin`, who may do everything, is always there and can be given a password here. */
  readonly users?: Readonly<Record<string, UserOptions>>;
}

/** How a client connects. */
export interface ClientSettings {
  /** For `new Kafka({...})` of kafkajs. */
  readonly kafkajs: Pick<KafkajsSettings, 'brokers'> & Partial<KafkajsSettings>;
  /** For librdkafka, and the clients that are built on it. */
  readonly librdkafka: Readonly<Record<string, string>>;
  /** For Java, and for `--command-config` of Kafka's tools. */
  readonly java: Readonly<Record<string, string>>;
}

export interface ClusterOptions {
  /** How many brokers, with the ids 1, 2 and so on. 3 if left out. */
  readonly brokers?: number;
  /** The port of the first broker. A free one if left out. */
  readonly port?: number;
  /** Topics that are there when {@link createCluster} resolves: the number of partitions by name, or more about it. */
  readonly topics?: Readonly<Record<string, number | TopicOptions>>;
  /**
   * Clients connect by TLS, log in, and may do what ACLs allow. `true`: there is one user, `admin`, who may do everything.
   * {@link Cluster.clientSettings} says how to connect. If left out, everybody may do everything without TLS.
   */
  readonly security?: boolean | SecurityOptions;
  /**
   * `'combined'`: brokers are the controllers, all of 3 or 5, otherwise as many as give an odd number up to 5. A number:
   * so many nodes that are controllers only, with the ids 101, 102 and so on. `'combined'` if left out.
   */
  readonly controllers?: 'combined' | number;
  /** Racks, given to the brokers in turn. */
  readonly racks?: readonly string[];
  /** Keys of `server.properties` for every node, on top of the ones that {@link createCluster} chooses. */
  readonly properties?: Readonly<Record<string, string | number | boolean>>;
  /** Hears what the nodes log; the field `node` says which. Nothing is logged if left out. */
  readonly logger?: Logger;
  /**
   * Where the nodes keep their files, which stay there: a later cluster with as many nodes goes on with them. A
   * temporary directory if left out, removed by `close`.
   */
  readonly directory?: string;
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
  /** Holds its logs. */
  readonly directory: string;
  readonly state: NodeState;
  /**
   * Ends as by `kill -9`, at once: connections break off, nothing is written or said any more. The promise resolves when
   * its files are closed.
   */
  kill(): Promise<void>;
  /** Stops as an operator does: leadership is handed over first, then everything is written and closed. */
  stop(): Promise<void>;
  /** Stops if need be, and starts again on the same directory and ports. Resolves when it serves. */
  restart(): Promise<void>;
}

/** A whole cluster in this process, on real TCP ports of the loopback interface. */
export interface Cluster {
  readonly clusterId: string;
  /** `host:port` of each broker, with commas between. */
  readonly bootstrapServers: string;
  /** The certificate that clients must trust (PEM); `undefined` without `security`. */
  readonly ca: string | undefined;
  /**
   * How a client connects as one of the users of `security`, `admin` if left out. Without `security` there are no users,
   * and the settings are those of a plaintext connection.
   */
  clientSettings(user?: string): ClientSettings;
  readonly brokers: readonly Node[];
  /** The brokers that are controllers too, or the nodes that are nothing else. */
  readonly controllers: readonly Node[];
  /** The active controller. Waits until the nodes that run know one. */
  activeController(): Promise<Node>;
  /** The broker that leads a partition. Waits until one that runs does. */
  leaderOf(topic: string, partition?: number): Promise<Node>;
  /** Waits until every partition has a leader and all of its replicas in sync. */
  inSync(): Promise<void>;
  /**
   * Withholds what nodes send each other, as a network does that drops packets: connections stay open, and what was
   * sent arrives when the partition heals. Each of `a` is cut off from each of `b`. Clients reach all nodes all the
   * time, also a leader that was cut off: it tells them that it leads until it hears of its successor, as Kafka's does.
   */
  partition(
    a: Node | number | readonly (Node | number)[],
    b: Node | number | readonly (Node | number)[],
  ): void;
  /** Ends all partitions. */
  heal(): void;
  /** Whatever nodes send, to each other and to clients, arrives `ms` later from now on; 0 ends that. */
  delay(ms: number): void;
  /**
   * The next request of an API (`'Produce'`) that a client sends is answered with an error and has no other effect.
   * Requests between nodes are not touched.
   */
  failNext(api: string | number, error: ErrorName | number, options?: FailNextOptions): void;
  /** Ends all nodes and frees ports and files; a temporary directory is removed. */
  close(): Promise<void>;
}
