import type { KafkaConfig } from 'kafkajs';
import type * as odradek from '../../../src/cluster/create-cluster.ts';

/*
 * The types of the package as programs of users were written against them. `npm run lint` fails when a later version
 * no longer fits: members may be added to what the package gives, and optional ones to what it takes.
 */

interface Logger {
  debug(message: string, fields?: Readonly<Record<string, unknown>>): void;
  info(message: string, fields?: Readonly<Record<string, unknown>>): void;
  warn(message: string, fields?: Readonly<Record<string, unknown>>): void;
  error(message: string, fields?: Readonly<Record<string, unknown>>): void;
  child(name: string): Logger;
}

type Names = string | readonly string[];

interface Rights {
  readonly producer?: boolean;
  readonly consumer?: boolean;
  readonly operation?: 'All' | 'Read' | 'Write' | readonly ('All' | 'Read' | 'Write')[];
  readonly topic?: Names;
  readonly group?: Names;
  readonly transactionalId?: Names;
  readonly delegationToken?: Names;
  readonly userPrincipal?: Names;
  readonly cluster?: boolean;
  readonly resourcePatternType?: 'literal' | 'prefixed';
  readonly host?: string;
}

interface User {
  readonly password?: string;
  readonly mechanism?: 'SCRAM-SHA-512' | 'SCRAM-SHA-256' | 'PLAIN';
  readonly allow?: Rights | readonly Rights[];
  readonly deny?: Rights | readonly Rights[];
}

interface Topic {
  readonly partitions?: number;
  readonly replicationFactor?: number;
  readonly configs?: Readonly<Record<string, string | number | boolean>>;
}

interface Options {
  readonly brokers?: number;
  readonly port?: number;
  readonly topics?: Readonly<Record<string, number | Topic>>;
  readonly security?: boolean | { readonly users?: Readonly<Record<string, User>> };
  readonly controllers?: 'combined' | number;
  readonly racks?: readonly string[];
  readonly properties?: Readonly<Record<string, string | number | boolean>>;
  readonly logger?: Logger;
  readonly directory?: string;
}

interface Node {
  readonly id: number;
  readonly rack: string | undefined;
  readonly isBroker: boolean;
  readonly isController: boolean;
  readonly host: string;
  readonly port: number;
  readonly address: string;
  readonly directory: string;
  readonly state: 'starting' | 'running' | 'stopped' | 'killed';
  kill(): Promise<void>;
  stop(): Promise<void>;
  restart(): Promise<void>;
}

interface Cluster {
  readonly clusterId: string;
  readonly bootstrapServers: string;
  readonly ca: string | undefined;
  clientSettings(user?: string): {
    readonly kafkajs: KafkaConfig;
    readonly librdkafka: Readonly<Record<string, string>>;
    readonly java: Readonly<Record<string, string>>;
  };
  readonly brokers: readonly Node[];
  readonly controllers: readonly Node[];
  activeController(): Promise<Node>;
  leaderOf(topic: string, partition?: number): Promise<Node>;
  inSync(): Promise<void>;
  heal(): void;
  delay(ms: number): void;
  failNext(
    api: string | number,
    error: 'NOT_LEADER_OR_FOLLOWER' | 'REQUEST_TIMED_OUT' | number,
    options?: { readonly times?: number; readonly broker?: number },
  ): void;
  close(): Promise<void>;
}

/** What a user's program passes to `partition`: nodes as the package gave them, and ids. */
type PartitionSides = odradek.Node | number | readonly (odradek.Node | number)[];

interface Policies {
  readonly createTopic: {
    validate(metadata: {
      readonly topic: string;
      readonly numPartitions: number | null;
      readonly replicationFactor: number | null;
      readonly replicasAssignments: ReadonlyMap<number, readonly number[]> | null;
      readonly configs: ReadonlyMap<string, string>;
    }): void;
  };
  readonly alterConfig: {
    validate(metadata: {
      readonly resource: { readonly type: string; readonly name: string };
      readonly configs: ReadonlyMap<string, string | null>;
    }): void;
  };
}

interface Identity {
  readonly principal?: string;
  readonly groups?: readonly string[];
}

interface Modules {
  readonly password: {
    readonly check: (login: {
      user: string;
      password: string;
      listener: string;
    }) => boolean | Promise<boolean>;
  };
  readonly principal: {
    readonly map: (login: {
      user: string;
      mechanism: string;
      listener: string;
      claims?: Readonly<Record<string, unknown>>;
      certificate?: Uint8Array;
    }) => Identity | null | Promise<Identity | null>;
  };
  readonly authorizer: {
    readonly authorize: (request: {
      principal: string;
      groups: readonly string[];
      clientAddress: string;
      operation: string;
      resourceType: string;
      resourceName: string;
      allowedByAcls: boolean;
    }) => boolean;
  };
}

/** Each entry holds only if `Current` can stand where a released program expects `Released`. */
type Fits<Current extends Released, Released> = Current;

export type ReleasedTypes = [
  Fits<typeof odradek.createCluster, (options?: Options) => Promise<Cluster>>,
  Fits<PartitionSides, Parameters<odradek.Cluster['partition']>[0]>,
  Fits<Policies['createTopic'], odradek.CreateTopicPolicy>,
  Fits<Policies['alterConfig'], odradek.AlterConfigPolicy>,
  Fits<Modules['password'], odradek.PasswordModule>,
  Fits<Modules['principal'], odradek.PrincipalModule>,
  Fits<Modules['authorizer'], odradek.AuthorizerModule>,
  Fits<odradek.PasswordLogin, Parameters<Modules['password']['check']>[0]>,
  Fits<odradek.Login, Parameters<Modules['principal']['map']>[0]>,
  Fits<odradek.AccessRequest, Parameters<Modules['authorizer']['authorize']>[0]>,
  Fits<Identity, odradek.Identity>,
  Fits<odradek.ErrorName, string>,
  Fits<odradek.NodeState, Node['state']>,
  Fits<odradek.Logger, Logger>,
];
