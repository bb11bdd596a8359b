import {
  comparePartitions,
  partitionKey,
  type TopicPartition,
} from '../../../../common/client/cluster/topic-partition.ts';
import type { ToolContext } from '../../frame/tool-context.ts';
import { ArgumentError } from '../common/option-parser.ts';
import { duplicatesIn, readPartitions } from '../common/partitions-file.ts';

/** The target replicas of a partition. */
export interface PartitionPlan extends TopicPartition {
  /** Ids of brokers. */
  readonly replicas: readonly number[];
}

/** The directory that a replica is to have on its broker. */
export interface ReplicaMove extends TopicPartition {
  readonly broker: number;
  readonly directory: string;
}

export interface ReassignmentPlan {
  /** The plans, sorted by topic and partition. */
  readonly partitions: readonly PartitionPlan[];
  readonly moves: readonly ReplicaMove[];
}

const ANY_DIRECTORY = 'any';

/** Reads the file that `kafka-reassign-partitions.sh` takes and writes. Throws {@link ArgumentError}. */
export function readReassignment(context: ToolContext, path: string): ReassignmentPlan {
  const read = readPartitions(context, path, ({ replicas, log_dirs: directories }, { topic, partition }) => {
    if (!isListOf(replicas, Number.isSafeInteger)) {
      throw new ArgumentError(`'replicas' of ${partitionKey(topic, partition)} must be a list of broker ids`);
    }
    const places = directories ?? replicas.map(() => ANY_DIRECTORY);
    if (!isListOf(places, each => typeof each === 'string')) {
      throw new ArgumentError(`'log_dirs' of ${partitionKey(topic, partition)} must be a list of paths`);
    }
    if (places.length !== replicas.length) {
      throw new ArgumentError(
        `Size of replicas list [${replicas.join(', ')}] is different from size of log dirs list [${places.join(', ')}] ` +
          `for partition ${partitionKey(topic, partition)}`,
      );
    }
    return { replicas: replicas as number[], directories: places as string[] };
  });
  const partitions = read.map(({ topic, partition, replicas }) => ({ topic, partition, replicas }));
  const moves = read.flatMap(({ topic, partition, replicas, directories }) =>
    replicas.flatMap((broker, index) => {
      const directory = directories[index]!;
      return directory === ANY_DIRECTORY ? [] : [{ topic, partition, broker, directory }];
    }),
  );
  return { partitions: partitions.sort(comparePartitions), moves: moves.sort(compareMoves) };
}

function isListOf(value: unknown, isItem: (item: unknown) => boolean): value is unknown[] {
  return Array.isArray(value) && value.every(isItem);
}

function compareMoves(a: ReplicaMove, b: ReplicaMove): number {
  return a.broker - b.broker || comparePartitions(a, b);
}

/** Throws {@link ArgumentError} if the plan is invalid in itself, without a look at the cluster. */
export function checkPlan(partitions: readonly PartitionPlan[]): void {
  if (partitions.length === 0) throw new ArgumentError('Partition reassignment list cannot be empty');
  if (partitions.some(({ replicas }) => replicas.length === 0)) {
    throw new ArgumentError('Partition replica list cannot be empty');
  }
  const twice = duplicatesIn(partitions);
  if (twice.length > 0) {
    throw new ArgumentError(`Partition reassignment contains duplicate topic partitions: ${twice.join(',')}`);
  }
  const wrong = partitions.flatMap(({ topic, partition, replicas }) => {
    const ids = replicas.filter((id, index) => replicas.indexOf(id) !== index);
    if (ids.length === 0) return [];
    return [`${partitionKey(topic, partition)} contains multiple entries for ${[...new Set(ids)].join(',')}`];
  });
  if (wrong.length > 0) {
    throw new ArgumentError(`Partition replica lists may not contain duplicate entries: ${wrong.join('. ')}`);
  }
}

/** Formats a reassignment file. `directoryOf` gives each replica's directory; without it the directory is `any`. */
export function reassignmentText(
  partitions: readonly PartitionPlan[],
  directoryOf: (partition: TopicPartition, broker: number) => string | undefined = () => undefined,
): string {
  return JSON.stringify({
    version: 1,
    partitions: [...partitions].sort(comparePartitions).map(({ topic, partition, replicas }) => ({
      topic,
      partition,
      replicas,
      log_dirs: replicas.map(id => directoryOf({ topic, partition }, id) ?? ANY_DIRECTORY),
    })),
  });
}
