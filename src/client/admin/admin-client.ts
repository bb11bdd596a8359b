import type { Uuid } from '../../base/uuid.ts';
import type { HostAndPort } from '../connection/network-client.ts';
import { MetadataRequest, MetadataResponse } from '../../protocol/messages/03-metadata.ts';
import {
  DescribeConfigsRequest,
  DescribeConfigsResponse,
} from '../../protocol/messages/32-describe-configs.ts';
import {
  IncrementalAlterConfigsRequest,
  IncrementalAlterConfigsResponse,
} from '../../protocol/messages/44-incremental-alter-configs.ts';
import type { AlterUserScramCredentialsRequest } from '../../protocol/messages/51-alter-user-scram-credentials.ts';
import type { Acl } from '../../security/acl/acl.ts';
import type { TopicPartition } from '../cluster/topic-leaders.ts';
import { listAcls } from './acls.ts';
import { ClusterClient, failOn, topLevel } from '../cluster/cluster-client.ts';
import {
  type BrokerDescription,
  type ClusterDescription,
  describeCluster,
} from '../cluster/cluster-nodes.ts';
import { electLeaders, ElectionType } from './elections.ts';
import { describeFeatures } from './features.ts';
import { describeLogDirs } from './log-dirs.ts';
import { describeQuorum, removeVoter } from './quorum.ts';
import { alterReassignments, listReassignments, type Reassignment } from './reassignments.ts';
import { alterScramCredentials } from './scram-users.ts';
import { unregisterBroker } from './unregister.ts';

export type { TopicPartition } from '../cluster/topic-leaders.ts';
export type { BrokerDescription, ClusterDescription } from '../cluster/cluster-nodes.ts';

/** Lists hold broker ids. */
export interface PartitionDescription {
  readonly topic: string;
  readonly partition: number;
  /** -1 if there is none. */
  readonly leader: number;
  readonly replicas: readonly number[];
  readonly isr: readonly number[];
}

export interface VoterDescription {
  readonly id: number;
  /** Of its metadata log. */
  readonly directoryId: Uuid;
  /** Records of the metadata log that it does not have yet. */
  readonly lag: number;
  /** How long it has not asked for more; -1 if that is not known. */
  readonly silentMs: number;
}

export interface QuorumDescription {
  readonly leaderId: number;
  readonly leaderEpoch: number;
  /** Voters are in the log and can be changed (KIP-853), not in `controller.quorum.voters`. */
  readonly isDynamic: boolean;
  readonly voters: readonly VoterDescription[];
}

/** The configurations that name a topic or a broker. */
export interface ConfigResource {
  readonly resource: 'topic' | 'broker';
  readonly name: string;
}

/** A change of one key of a topic or a broker; `null` removes it. */
export interface ConfigChange extends ConfigResource {
  readonly key: string;
  readonly value: string | null;
}

/** A place that has a value for a key of a broker, the weakest last: what it was started with, Kafka's default. */
export interface BrokerConfigLayer {
  readonly source: 'this broker' | 'cluster default' | 'start' | 'default';
  /** `null` for a secret. */
  readonly value: string | null;
}

/** A key of a running broker. */
export interface BrokerConfigEntry {
  readonly name: string;
  readonly isSensitive: boolean;
  /** It changes by a restart only. */
  readonly readOnly: boolean;
  /** The strongest first; none for a key that has no value. */
  readonly layers: readonly BrokerConfigLayer[];
}

const KRAFT_VERSION = 'kraft.version';
const RESOURCE_TYPES = { topic: 2, broker: 4 } as const;
const SET = 0;
const DELETE = 1;
/** Where a value comes from that was set for the topic or the broker. */
const DYNAMIC_SOURCES: ReadonlySet<number> = new Set([1, 2]);

/** Kafka's numbers for where a value of a broker comes from. */
const LAYER_SOURCES: ReadonlyMap<number, BrokerConfigLayer['source']> = new Map([
  [2, 'this broker'],
  [3, 'cluster default'],
  [4, 'start'],
  [5, 'default'],
]);

/** What `odradek cluster`, `config diff` and `acl why` ask a cluster for. Every request may be repeated without harm. */
export class AdminClient extends ClusterClient {
  /** With brokers that are fenced. */
  describeCluster(): Promise<ClusterDescription> {
    return describeCluster(this);
  }

  /** All partitions, those of internal topics too, by topic and number; as the broker at `from` knows them, or any. */
  async partitions(from?: HostAndPort): Promise<PartitionDescription[]> {
    const answer = await this.askAt(
      from,
      'list the topics',
      { request: MetadataRequest, response: MetadataResponse },
      { topics: null, allowAutoTopicCreation: false },
      topLevel,
    );
    const partitions = answer.topics.flatMap(topic =>
      topic.partitions.map(each => ({
        topic: topic.name!,
        partition: each.partitionIndex,
        leader: each.leaderId,
        replicas: each.replicaNodes,
        isr: each.isrNodes,
      })),
    );
    return partitions.sort((a, b) => compare(a.topic, b.topic) || a.partition - b.partition);
  }

  /** The size in bytes of each replica that a broker holds, by {@link partitionName}. */
  async replicaSizes(broker: BrokerDescription): Promise<Map<string, number>> {
    const directories = await describeLogDirs(this, broker);
    const replicas = directories.flatMap(directory => directory.replicas).filter(({ isFuture }) => !isFuture);
    return new Map(
      replicas.map(({ topic, partition, size }) => [partitionName(topic, partition), Number(size)]),
    );
  }

  reassignments(): Promise<Reassignment[]> {
    return listReassignments(this);
  }

  /** Gives partitions new lists of replicas. What must be copied is copied after this has resolved. */
  async reassign(
    targets: readonly (TopicPartition & { readonly replicas: readonly number[] })[],
  ): Promise<void> {
    const [refusal] = (await alterReassignments(this, targets)).values();
    if (refusal !== undefined) throw refusal;
  }

  /** Lets the first replica of each partition lead it, where it is in sync; elsewhere the leader stays. */
  async electPreferredLeaders(partitions: readonly TopicPartition[]): Promise<void> {
    await electLeaders(this, ElectionType.PREFERRED, partitions);
  }

  /**
   * Which of `keys` have a value of their own, by resource. A broker is asked for its own ones: `from` says where it
   * is.
   */
  async configsThatAreSet(
    resources: readonly ConfigResource[],
    keys: readonly string[],
    from?: HostAndPort,
  ): Promise<ConfigChange[]> {
    const what = `describe configurations of ${from === undefined ? 'topics' : `${from.host}:${from.port}`}`;
    const api = { request: DescribeConfigsRequest, response: DescribeConfigsResponse };
    const body = {
      resources: resources.map(({ resource, name }) => ({
        resourceType: RESOURCE_TYPES[resource],
        resourceName: name,
        configurationKeys: [...keys],
      })),
      includeSynonyms: false,
      includeDocumentation: false,
    };
    const { results } = await this.askAt(from, what, api, body, () => undefined);
    return results.flatMap(({ resourceType, resourceName, configs }) =>
      configs
        .filter(({ configSource }) => DYNAMIC_SOURCES.has(configSource))
        .map(({ name, value }) => ({
          resource: resourceType === RESOURCE_TYPES.topic ? ('topic' as const) : ('broker' as const),
          name: resourceName,
          key: name,
          value,
        })),
    );
  }

  /** All keys of a broker that runs, as it knows them itself. */
  async brokerConfig({ id, host, port }: BrokerDescription): Promise<BrokerConfigEntry[]> {
    const what = `ask broker ${id} for its configuration`;
    const { results } = await this.send(
      what,
      { host, port },
      { request: DescribeConfigsRequest, response: DescribeConfigsResponse },
      {
        resources: [
          { resourceType: RESOURCE_TYPES.broker, resourceName: String(id), configurationKeys: null },
        ],
        includeSynonyms: true,
        includeDocumentation: false,
      },
    );
    for (const { errorCode, errorMessage } of results) failOn(what, { errorCode, errorMessage });
    return results.flatMap(({ configs }) =>
      configs.map(({ name, isSensitive, readOnly, synonyms }) => ({
        name,
        isSensitive,
        readOnly,
        // Others stand in for the key: they have entries of their own.
        layers: synonyms
          .filter(synonym => synonym.name === name)
          .map(({ source, value }) => ({ source: LAYER_SOURCES.get(source) ?? 'default', value })),
      })),
    );
  }

  /** All ACLs. Rejects with SECURITY_DISABLED where the cluster has no authorizer. */
  acls(): Promise<Acl[]> {
    return listAcls(this);
  }

  async alterConfigs(changes: readonly ConfigChange[]): Promise<void> {
    const resources = new Map<string, { type: number; name: string; changes: ConfigChange[] }>();
    for (const change of changes) {
      const key = `${change.resource} ${change.name}`;
      const resource = resources.get(key) ?? {
        type: RESOURCE_TYPES[change.resource],
        name: change.name,
        changes: [],
      };
      resource.changes.push(change);
      resources.set(key, resource);
    }
    const answer = await this.ask(
      'change configurations',
      { request: IncrementalAlterConfigsRequest, response: IncrementalAlterConfigsResponse },
      {
        resources: Array.from(resources.values(), ({ type, name, changes: own }) => ({
          resourceType: type,
          resourceName: name,
          configs: own.map(({ key, value }) => ({
            name: key,
            configOperation: value === null ? DELETE : SET,
            value,
          })),
        })),
        validateOnly: false,
      },
      () => undefined,
    );
    for (const { errorCode, errorMessage, resourceName } of answer.responses) {
      failOn(`change the configuration of ${resourceName}`, { errorCode, errorMessage });
    }
  }

  async quorum(): Promise<QuorumDescription> {
    const { leaderId, leaderEpoch, voters: currentVoters } = await describeQuorum(this);
    const leader = currentVoters.find(({ replicaId }) => replicaId === leaderId);
    const voters = currentVoters.map(each => ({
      id: each.replicaId,
      directoryId: each.replicaDirectoryId,
      lag: Number(leader?.logEndOffset ?? each.logEndOffset) - Number(each.logEndOffset),
      silentMs: silenceOf(each.lastFetchTimestamp, leader?.lastFetchTimestamp),
    }));
    const { features } = await describeFeatures(this);
    const level = features.find(({ name }) => name === KRAFT_VERSION)?.level ?? 0;
    return { leaderId, leaderEpoch, isDynamic: level > 0, voters: voters.sort((a, b) => a.id - b.id) };
  }

  /** Makes users of SCRAM, or gives them new passwords. */
  setScramCredentials(upsertions: AlterUserScramCredentialsRequest['upsertions']): Promise<void> {
    return alterScramCredentials(this, upsertions);
  }

  unregisterBroker(id: number): Promise<void> {
    return unregisterBroker(this, id);
  }

  /** Takes a voter out of a quorum whose voters are in its log (KIP-853). */
  removeVoter(clusterId: string, id: number, directoryId: Uuid): Promise<void> {
    return removeVoter(this, id, directoryId, clusterId);
  }
}

/** `topic-partition`, as log directories are named. */
export function partitionName(topic: string, partition: number): string {
  return `${topic}-${partition}`;
}

/** `leaderMs`: when the leader, which is up to date all the time, has last fetched, by its own clock. */
function silenceOf(fetchedMs: number | bigint, leaderMs: number | bigint | undefined): number {
  if (leaderMs === undefined || leaderMs < 0 || fetchedMs < 0) return -1;
  return Math.max(0, Number(leaderMs) - Number(fetchedMs));
}

function compare(a: string, b: string): number {
  if (a === b) return 0;
  return a < b ? -1 : 1;
}
