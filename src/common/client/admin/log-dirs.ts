import { Errors } from '../../protocol/errors.ts';
import { ALTER_REPLICA_LOG_DIRS } from '../../protocol/messages/34-alter-replica-log-dirs.ts';
import {
  DESCRIBE_LOG_DIRS,
  type DescribeLogDirsRequest,
  type DescribeLogDirsResponse,
} from '../../protocol/messages/35-describe-log-dirs.ts';
import { REMOVE_KEPT_FILES } from '../../protocol/messages/30004-remove-kept-files.ts';
import { type ClusterClient, failOn } from '../cluster/cluster-client.ts';
import type { BrokerDescription } from '../cluster/cluster-nodes.ts';
import { byTopic, partitionKey, type TopicPartition } from '../cluster/topic-partition.ts';

export interface ReplicaInfo extends TopicPartition {
  readonly size: number | bigint;
  /** The number of records that the replica is behind the leader; for a future replica, behind the current replica. */
  readonly offsetLag: number | bigint;
  /** The replica is being copied from another directory of the broker, and will replace the replica there. */
  readonly isFuture: boolean;
}

/** A stray replica or a set-aside file. */
export interface KeptFile {
  readonly path: string;
  /** `old`, `spare`, `aside`, `held` or `earlier`. */
  readonly kind: string;
  readonly bytes: number;
  /** Whether it has committed records that no replica has. */
  readonly hasLastCopy: boolean;
  /** The running time of the broker until it deletes the files; null if they do not expire now. */
  readonly expiresInMs: number | null;
}

export interface LogDirDescription {
  readonly path: string;
  /** NONE, or the error that makes the directory unusable. */
  readonly errorCode: number;
  /** -1 if the broker does not report it. */
  readonly totalBytes: number | bigint;
  readonly usableBytes: number | bigint;
  /** The number of the file system on its machine; null if the broker does not report it. */
  readonly device?: number | bigint | null;
  readonly isCordoned: boolean;
  readonly replicas: readonly ReplicaInfo[];
  /** Null unless it was asked for, and the broker reports it. */
  readonly kept: readonly KeptFile[] | null;
}

type Broker = Pick<BrokerDescription, 'id' | 'host' | 'port'>;

/** Sends DescribeLogDirs, for all partitions unless `topics` is given. */
export async function askForLogDirs(
  client: ClusterClient,
  { id, host, port }: Broker,
  extras: Partial<DescribeLogDirsRequest> = {},
): Promise<DescribeLogDirsResponse> {
  const what = `ask broker ${id} for its log directories`;
  const answer = await client.send(what, { host, port }, DESCRIBE_LOG_DIRS, { topics: null, ...extras });
  failOn(what, answer);
  return answer;
}

export function keptFilesOf({
  kept,
}: Pick<DescribeLogDirsResponse['results'][number], 'kept'>): KeptFile[] | null {
  const plain = ({ path, kind, bytes, hasLastCopy, expiresInMs }: NonNullable<typeof kept>[number]) => ({
    path,
    kind,
    bytes: Number(bytes),
    hasLastCopy,
    expiresInMs: expiresInMs < 0 ? null : Number(expiresInMs),
  });
  return kept?.map(plain) ?? null;
}

/** Removes the files in several requests, so that each ends within its timeout. */
export async function removeKeptFiles(
  client: ClusterClient,
  { id, host, port }: Broker,
  files: readonly KeptFile[],
): Promise<void> {
  const what = `remove kept files of broker ${id}`;
  for (const { path } of files)
    failOn(what, await client.send(what, { host, port }, REMOVE_KEPT_FILES, { paths: [path] }));
}

/** The log directories of one broker, with all replicas or with those of `partitions`. */
export async function describeLogDirs(
  client: ClusterClient,
  broker: Broker,
  withKept = false,
  partitions?: readonly TopicPartition[],
): Promise<LogDirDescription[]> {
  const asked =
    partitions &&
    Array.from(byTopic(partitions), ([topic, own]) => ({
      topic,
      partitions: own.map(each => each.partition),
    }));
  const answer = await askForLogDirs(client, broker, { withKept, withDevice: true, topics: asked ?? null });
  return answer.results.map(({ logDir, topics, ...directory }) => ({
    ...directory,
    path: logDir,
    device: directory.device === -1 ? null : directory.device,
    kept: keptFilesOf(directory),
    replicas: topics.flatMap(({ name, partitions }) =>
      partitions.map(each => ({
        topic: name,
        partition: each.partitionIndex,
        size: each.partitionSize,
        offsetLag: each.offsetLag,
        isFuture: each.isFutureKey,
      })),
    ),
  }));
}

/** The size in bytes of each replica on a broker, by {@link partitionKey}. */
export async function replicaSizes(
  client: ClusterClient,
  broker: BrokerDescription,
): Promise<Map<string, number>> {
  const directories = await describeLogDirs(client, broker);
  const replicas = directories.flatMap(directory => directory.replicas).filter(({ isFuture }) => !isFuture);
  return new Map(
    replicas.map(({ topic, partition, size }) => [partitionKey(topic, partition), Number(size)]),
  );
}

/** A replica, and its target directory on its broker. */
export interface ReplicaPlace extends TopicPartition {
  readonly directory: string;
}

/** Starts to move replicas between the directories of one broker. Resolves to the moves that have started. */
export async function moveReplicas<T extends ReplicaPlace>(
  client: ClusterClient,
  { id, host, port }: Broker,
  places: readonly T[],
): Promise<T[]> {
  const directories = new Map<string, T[]>();
  for (const place of places) {
    directories.set(place.directory, [...(directories.get(place.directory) ?? []), place]);
  }
  const { results } = await client.send(
    `move replicas of broker ${id}`,
    { host, port },
    ALTER_REPLICA_LOG_DIRS,
    {
      dirs: Array.from(directories, ([path, each]) => ({
        path,
        topics: Array.from(byTopic(each), ([name, items]) => ({
          name,
          partitions: items.map(({ partition }) => partition),
        })),
      })),
    },
  );
  return results.flatMap(({ topicName, partitions }) =>
    partitions.flatMap(({ partitionIndex, errorCode }) => {
      // The replica is being reassigned to this broker and has not arrived yet.
      if (errorCode === Errors.REPLICA_NOT_AVAILABLE) return [];
      failOn(`move replica ${partitionKey(topicName, partitionIndex)} of broker ${id}`, { errorCode });
      return places.filter(({ topic, partition }) => topic === topicName && partition === partitionIndex);
    }),
  );
}
