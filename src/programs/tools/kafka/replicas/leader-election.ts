import { Errors, KafkaError } from '../../../../common/protocol/errors.ts';
import {
  type ElectionResult,
  ElectionType,
  electLeaders,
} from '../../../../common/client/admin/elections.ts';
import { withClient } from '../../frame/with-cluster.ts';
import { partitionKey, type TopicPartition } from '../../../../common/client/cluster/topic-partition.ts';
import type { ToolContext } from '../../frame/tool-context.ts';
import { CONNECTION_OPTIONS, connectionOf } from '../common/common-options.ts';
import { exceptionText, kafkaTool } from '../common/kafka-tool.ts';
import { ArgumentError, type ParsedOptions } from '../common/option-parser.ts';
import { duplicatesIn, readPartitions } from '../common/partitions-file.ts';

const OPTIONS = {
  ...CONNECTION_OPTIONS,
  'admin.config': { argument: 'file', describe: 'The old name of --command-config.' },
  'election-type': {
    argument: 'type',
    describe:
      'REQUIRED: preferred, for the first replica of each partition; or unclean, for one that may lack records, where ' +
      'there is no leader.',
  },
  topic: { argument: 'name', describe: 'The topic of one partition.' },
  partition: { argument: 'number', describe: 'With --topic: the partition.' },
  'path-to-json-file': {
    argument: 'file',
    describe: 'Several partitions: {"partitions": [{"topic": "t", "partition": 0}, ...]}.',
  },
  'all-topic-partitions': { describe: 'All partitions that need it.' },
} as const;

type Options = ParsedOptions<keyof typeof OPTIONS>;

/** `kafka-leader-election.sh` */
export const leaderElectionTool = kafkaTool({
  about: 'Elects leaders of partitions',
  options: OPTIONS,
  async run(context, options) {
    checkOptions(options);
    const name = options.value('election-type')!.toUpperCase();
    if (name !== 'PREFERRED' && name !== 'UNCLEAN') {
      throw new ArgumentError(
        `Cannot parse argument '${options.value('election-type')}' of option election-type`,
      );
    }
    if (options.has('admin.config')) {
      context.print(
        'Option --admin.config has been deprecated and will be removed in a future version. Use --command-config instead.',
      );
    }
    const connection = connectionOf(options);
    const commandConfig = connection.commandConfig ?? options.value('admin.config');
    const partitions = partitionsOf(context, options);
    return withClient(context, { ...connection, commandConfig }, async client => {
      try {
        return report(context, name, await electLeaders(client, ElectionType[name], partitions));
      } catch (error) {
        if (!(error instanceof KafkaError)) throw error;
        const message = FAILURES.get(error.code);
        if (message !== undefined) context.print(message);
        throw error;
      }
    });
  },
});

const FAILURES: ReadonlyMap<number, string> = new Map([
  [Errors.REQUEST_TIMED_OUT, 'Timeout waiting for election results'],
  [Errors.CLUSTER_AUTHORIZATION_FAILED, 'Not authorized to perform leader election'],
]);

function checkOptions(options: Options): void {
  const missing = (['bootstrap-server', 'election-type'] as const).filter(name => !options.has(name));
  if (missing.length > 0) throw new ArgumentError(`Missing required option(s): ${missing.join(', ')}`);
  const scopes = ['topic', 'all-topic-partitions', 'path-to-json-file'] as const;
  if (scopes.filter(name => options.has(name)).length !== 1) {
    throw new ArgumentError(`One and only one of the following options is required: ${scopes.join(', ')}`);
  }
  if (options.has('topic') && !options.has('partition')) {
    throw new ArgumentError('Missing required option(s): partition');
  }
  if (!options.has('topic') && options.has('partition')) {
    throw new ArgumentError('Option partition is only allowed if topic is used');
  }
}

function partitionsOf(context: ToolContext, options: Options): readonly TopicPartition[] | undefined {
  const topic = options.value('topic');
  if (topic !== undefined) return [{ topic, partition: options.integer('partition')! }];
  const path = options.value('path-to-json-file');
  if (path === undefined) return undefined;
  const partitions = readPartitions(context, path, () => ({}));
  const duplicates = duplicatesIn(partitions);
  if (duplicates.length > 0) {
    throw new ArgumentError(
      `Replica election data contains duplicate partitions: [${duplicates.join(', ')}]`,
    );
  }
  return partitions;
}

function report(context: ToolContext, type: string, results: readonly ElectionResult[]): number {
  const named = (wanted: (result: ElectionResult) => boolean): string =>
    results
      .filter(wanted)
      .map(({ topic, partition }) => partitionKey(topic, partition))
      .join(', ');
  const elected = named(({ error }) => error === undefined);
  if (elected !== '') {
    context.print(`Successfully completed leader election (${type}) for partitions ${elected}`);
  }
  const kept = named(({ error }) => error?.code === Errors.ELECTION_NOT_NEEDED);
  if (kept !== '') context.print(`Valid replica already elected for partitions ${kept}`);
  const failed = results.filter(
    ({ error }) => error !== undefined && error.code !== Errors.ELECTION_NOT_NEEDED,
  );
  for (const { topic, partition, error } of failed) {
    const where = partitionKey(topic, partition);
    context.print(
      `Error completing leader election (${type}) for partition: ${where}: ${exceptionText(error!)}`,
    );
  }
  if (failed.length === 0) return 0;
  context.complain(`${failed.length} replica(s) could not be elected`);
  return 1;
}
