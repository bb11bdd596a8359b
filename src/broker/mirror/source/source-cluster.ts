import { chunksOf } from '../../../common/base/collections/lists.ts';
import type { LeaderEpoch, Offset } from '../../../common/base/int64.ts';
import { type Uuid, ZERO_UUID } from '../../../common/base/uuid.ts';
import { ConfigType, type ConfigEntry, describeConfigs } from '../../../common/client/admin/configs.ts';
import { type ClusterClient, topLevel } from '../../../common/client/cluster/cluster-client.ts';
import { LATEST, offsetsAt } from '../../../common/client/cluster/list-offsets.ts';
import { partitionKey } from '../../../common/client/cluster/topic-partition.ts';
import { addressKey, type HostAndPort } from '../../../common/client/connection/network-client.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import { METADATA, type MetadataResponse } from '../../../common/protocol/messages/03-metadata.ts';
import { within } from '../../../common/runtime/waits.ts';
import type { CopyRecord } from '../../metadata/mirrors.ts';
import type { MirrorBroker } from '../shared/mirror-broker.ts';
import { openSource } from './source-file.ts';

const TOPICS_PER_REQUEST = 200;
const QUICK_MS = 1_000;

/** Where a partition of the source is led. */
export interface SourceLeader {
  readonly address: HostAndPort;
  readonly leaderEpoch: LeaderEpoch;
}

export interface SourceTopic {
  readonly name: string;
  /** TOPIC_AUTHORIZATION_FAILED says nothing about whether the topic exists. */
  readonly errorCode: number;
  /** The zero id before Apache Kafka 2.8. */
  readonly id: Uuid;
  /** By the number of the partition. */
  readonly leaders: readonly (SourceLeader | undefined)[];
}

/** One answer of the source to the question for its topics. */
export interface SourceView {
  readonly clusterId: string;
  readonly brokers: readonly HostAndPort[];
  readonly topics: ReadonlyMap<string, SourceTopic>;
  /** A second broker has answered too, or the source has only one. */
  readonly isCrossChecked: boolean;
}

/** The file of a mirror leads to another cluster than the one that was copied so far. */
export class OtherClusterError extends KafkaError {
  constructor(found: string, expected: string) {
    super(
      Errors.INCONSISTENT_CLUSTER_ID,
      `the source has the cluster id ${found}, not ${expected}. Correct the mirror's properties file, or promote the copy with --force`,
    );
  }
}

/** Whether `topic` is the one that `copy` was made of, as far as ids can tell. */
export function isOriginalOf({ id }: SourceTopic, { sourceTopicId }: CopyRecord): boolean {
  return id === sourceTopicId || id === ZERO_UUID || sourceTopicId === ZERO_UUID;
}

/** Reads what a mirror needs from its source, except records and groups. Methods reject with `KafkaError`. */
export class SourceCluster {
  private readonly broker: MirrorBroker;
  private readonly name: string;
  private readonly clusterId: string | undefined;
  private opened: ClusterClient | undefined;
  private questions = 0;
  private isClosed = false;

  /** Without `clusterId`, any cluster is taken for the source. */
  constructor(broker: MirrorBroker, name: string, clusterId?: string) {
    this.broker = broker;
    this.name = name;
    this.clusterId = clusterId;
  }

  get client(): ClusterClient {
    if (this.isClosed) throw new KafkaError(Errors.BROKER_NOT_AVAILABLE, 'this broker has left the mirror');
    this.opened ??= openSource(this.broker, this.name);
    return this.opened;
  }

  /** Closes the connections. The next request reads the mirror's file again. */
  disconnect(): void {
    this.opened?.close();
    this.opened = undefined;
  }

  close(): void {
    this.isClosed = true;
    this.disconnect();
  }

  /**
   * The topics `names`, each with its error code; for null, all topics that the login may see.
   *
   * A broker that is cut off from its cluster goes on naming itself as a leader, and tells its old ends. So other
   * brokers are asked too, and the highest leader epoch counts. With `'one if quick'`, that broker may fail to answer.
   */
  async describe(
    names: readonly string[] | null,
    others: 'one' | 'one if quick' | 'all' = 'one',
  ): Promise<SourceView> {
    const { client } = this;
    const what = 'reach the source';
    const body = { topics: names?.map(name => ({ name })) ?? null, allowAutoTopicCreation: false };
    const first = this.checked(await client.ask(what, METADATA, body, topLevel));
    const brokers = first.brokers.map(({ host, port }) => ({ host, port }));
    const asked = addressKey(client.knownAddresses[0]!);
    const rest =
      names?.length === 0 || brokers.length === 1 ? [] : brokers.filter(each => addressKey(each) !== asked);
    const turn = this.questions++ % rest.length;
    const asking = Promise.all(
      rest
        .filter((_, index) => others === 'all' || index === turn)
        .map(async other => this.checked(await client.askAt(other, what, METADATA, body, topLevel))),
    );
    const { timers } = this.broker.runtime;
    const further = await (others === 'one if quick'
      ? within(
          timers,
          QUICK_MS,
          asking.catch(() => []),
        )
      : asking);
    const topics = topicsOf([first, ...(further ?? [])]);
    return {
      clusterId: first.clusterId!,
      brokers,
      topics,
      isCrossChecked: rest.length === 0 || (further?.length ?? 0) > 0,
    };
  }

  /** All topics. Those of `known` that are not listed are asked for by name, to tell hidden ones from deleted ones. */
  async describeAll(known: Iterable<string>): Promise<SourceView> {
    const view = await this.describe(null);
    const unlisted = [...known].filter(name => !view.topics.has(name));
    if (unlisted.length === 0) return view;
    return { ...view, topics: new Map([...view.topics, ...(await this.describe(unlisted)).topics]) };
  }

  /** The effective values of `keys`, or of all, by topic. A topic is missing if the source has refused to describe it. */
  async settings(
    topics: readonly string[],
    keys?: readonly string[],
  ): Promise<Map<string, readonly ConfigEntry[]>> {
    const settings = new Map<string, readonly ConfigEntry[]>();
    for (const names of chunksOf(topics, TOPICS_PER_REQUEST)) {
      const described = await describeConfigs(this.client, ConfigType.topic, names, {
        ...(keys && { keys }),
        skipsRefused: true,
      });
      for (const [name, entries] of described) settings.set(name, entries);
    }
    return settings;
  }

  /**
   * The high watermarks of all partitions of `topics`, or their offsets for another `timestamp`, by `partitionKey`. A
   * partition is missing if its leader has not told it.
   */
  async offsets(
    topics: readonly SourceTopic[],
    { timestamp = LATEST, ignoresDelay = false } = {},
  ): Promise<Map<string, Offset>> {
    const queries = topics.flatMap(({ name: topic, leaders }) =>
      leaders.flatMap((leader, partition) => (leader ? [{ topic, partition, timestamp, ...leader }] : [])),
    );
    const offsets = new Map<string, Offset>();
    const asked = Array.from(Map.groupBy(queries, each => addressKey(each.address)).values(), async own => {
      const answers = new Map(await offsetsAt(this.client, own[0]!.address, own, false, ignoresDelay));
      for (const key of own.map(({ topic, partition }) => partitionKey(topic, partition))) {
        const answer = answers.get(key);
        if (answer !== undefined && 'offset' in answer && answer.offset >= 0) offsets.set(key, answer.offset);
      }
    });
    await Promise.allSettled(asked);
    return offsets;
  }

  private checked(answer: MetadataResponse): MetadataResponse {
    const clusterId = answer.clusterId ?? '';
    // A broker of a ZooKeeper cluster answers like this while it starts, and knows no topics then.
    if (answer.brokers.length === 0 || clusterId === '')
      throw new KafkaError(Errors.BROKER_NOT_AVAILABLE, 'the source names no brokers, or no cluster id');
    if (clusterId !== (this.clusterId ?? clusterId)) throw new OtherClusterError(clusterId, this.clusterId!);
    return answer;
  }
}

/** Joins the answers of several brokers. If they disagree about the id of a topic, the first one counts. */
function topicsOf(answers: readonly MetadataResponse[]): Map<string, SourceTopic> {
  const topics = new Map<string, SourceTopic & { readonly epochs: readonly LeaderEpoch[] }>();
  for (const answer of answers) {
    const brokers = new Map(answer.brokers.map(({ nodeId, host, port }) => [nodeId, { host, port }]));
    for (const { name, errorCode, topicId: id, partitions } of answer.topics) {
      if (name === null) continue;
      const known = topics.get(name);
      const isKnown = known?.errorCode === Errors.NONE;
      if (errorCode === Errors.NONE ? isKnown && id !== known.id : known !== undefined) continue;
      const length = Math.max(partitions.length, isKnown ? known.leaders.length : 0);
      const leaders = Array.from({ length }, (_, index) => (isKnown ? known.leaders[index] : undefined));
      const epochs = isKnown ? [...known.epochs] : [];
      for (const { partitionIndex: index, leaderId, leaderEpoch } of partitions) {
        if (!(index in leaders) || leaderEpoch <= (epochs[index] ?? -Infinity)) continue;
        const address = brokers.get(leaderId);
        leaders[index] = address && { address, leaderEpoch };
        epochs[index] = leaderEpoch;
      }
      topics.set(name, { name, errorCode, id, leaders, epochs });
    }
  }
  return topics;
}
