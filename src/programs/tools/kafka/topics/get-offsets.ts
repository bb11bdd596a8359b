import { KafkaError } from '../../../../common/protocol/errors.ts';
import { listTopics } from '../../../../common/client/admin/topics.ts';
import { withClient } from '../../frame/with-cluster.ts';
import { EARLIEST, LATEST, listOffsets } from '../../../../common/client/cluster/list-offsets.ts';
import { partitionKey, type TopicPartition } from '../../../../common/client/cluster/topic-partition.ts';
import { parseBootstrapServers } from '../../../../common/client/connection/bootstrap-servers.ts';
import { ToolError } from '../../frame/tool-context.ts';
import { CONNECTION_OPTIONS, connectionOf } from '../common/common-options.ts';
import { exceptionText, kafkaTool } from '../common/kafka-tool.ts';
import { ArgumentError, type ParsedOptions, UsageError } from '../common/option-parser.ts';
import { nameFilter } from '../common/topic-filter.ts';

const OPTIONS = {
  ...CONNECTION_OPTIONS,
  topic: { argument: 'regex', describe: 'The topics; all if left out.' },
  partitions: { argument: 'numbers', describe: 'The partitions, with commas between; all if left out.' },
  'topic-partitions': {
    argument: 'list',
    describe:
      'In place of both: topic, topic:0, topic:0-3 (without 3), topic:2-, topic:-3, with commas between.',
  },
  time: {
    argument: 'time',
    describe:
      'latest or -1 (the default), earliest or -2, max-timestamp or -3, earliest-local or -4, latest-tiered or -5, ' +
      'earliest-pending-upload or -6, or ms since 1970: the first record from then on.',
  },
  'exclude-internal-topics': { describe: "Leave out the cluster's own topics." },
} as const;

type Options = ParsedOptions<keyof typeof OPTIONS>;

/** `kafka-get-offsets.sh` */
export const getOffsetsTool = kafkaTool({
  about: 'Prints offsets of partitions, as topic:partition:offset',
  options: OPTIONS,
  complaint: 'Error occurred: ',
  async run(context, options) {
    options.require('bootstrap-server');
    if (!parseBootstrapServers(options.value('bootstrap-server')!).ok) {
      throw new UsageError('Please provide valid host:port like host1:9091,host2:9092\n');
    }
    const timestamp = timeOf(options.value('time') ?? 'latest');
    const isWanted = filterOf(options);
    await withClient(context, connectionOf(options), async client => {
      const topics = (await listTopics(client)).filter(
        ({ isInternal }) => !(isInternal && options.has('exclude-internal-topics')),
      );
      const partitions = topics
        .flatMap(({ name, partitions: all }) => all.map(({ partition }) => ({ topic: name, partition })))
        .filter(isWanted);
      if (partitions.length === 0) {
        throw new ToolError('Could not match any topic-partitions with the specified filters');
      }
      const found = await listOffsets(
        client,
        partitions.map(each => ({ ...each, timestamp })),
      );
      const lines: [string, string][] = [];
      for (const { topic, partition } of partitions) {
        const key = partitionKey(topic, partition);
        const answer = found.get(key)!;
        if (answer instanceof KafkaError) {
          context.complain(
            `Skip getting offsets for topic-partition ${key} due to error: ${exceptionText(answer)}`,
          );
        } else if (answer.offset >= 0) {
          lines.push([key, `${topic}:${partition}:${answer.offset}`]);
        }
      }
      // Sort by the text `topic-partition`, as Apache Kafka's tool does: 10 comes before 2.
      for (const [, line] of lines.sort(([a], [b]) => (a < b ? -1 : 1))) context.print(line);
    });
    return 0;
  },
});

/** The special timestamps of ListOffsets, by the names that `--time` takes. */
const NAMED_TIMES: ReadonlyMap<string, number> = new Map([
  ['latest', LATEST],
  ['earliest', EARLIEST],
  ['max-timestamp', -3],
  ['earliest-local', -4],
  ['latest-tiered', -5],
  ['earliest-pending-upload', -6],
]);

function timeOf(text: string): number {
  const timestamp = NAMED_TIMES.get(text) ?? (/^[+-]?\d{1,16}$/.test(text) ? Number(text) : undefined);
  if (timestamp !== undefined) return timestamp;
  throw new ArgumentError(
    `Malformed time argument ${text}. Please use -1 or latest / -2 or earliest / -3 or max-timestamp / -4 or ` +
      'earliest-local / -5 or latest-tiered / -6 or earliest-pending-upload, or a specified long format timestamp',
  );
}

type PartitionFilter = (partition: TopicPartition) => boolean;

function filterOf(options: Options): PartitionFilter {
  const list = options.value('topic-partitions');
  if (list === undefined) {
    const isTopic = nameFilter(options.value('topic') ?? '.*');
    const numbers = options.value('partitions') ?? '';
    if (!/^(\d{1,9}(,\d{1,9})*)?$/.test(numbers)) {
      throw new ArgumentError(
        `--partitions expects a comma separated list of numeric partition ids, but received: ${numbers}`,
      );
    }
    const ids = numbers === '' ? undefined : numbers.split(',').map(Number);
    return ({ topic, partition }) => isTopic(topic) && (ids === undefined || ids.includes(partition));
  }
  if (options.has('topic') || options.has('partitions')) {
    throw new ArgumentError('--topic-partitions cannot be used with --topic or --partitions');
  }
  const rules = list.split(',').map(ruleOf);
  return partition => rules.some(rule => rule(partition));
}

/** `topic:2`, `topic:0-3`, `topic:2-`, `topic:-3`, `topic` or `:2`. */
function ruleOf(text: string): PartitionFilter {
  const match = /^([^:]*)(?::(?:(\d*)|(\d*)-(\d*)))?$/.exec(text);
  if (match === null) throw new ArgumentError(`Invalid rule specification: ${text}`);
  const [, name, only, first, end] = match;
  const isTopic = nameFilter(name === '' ? '.*' : name!);
  const from = Number((only || first) ?? 0);
  const to = only ? from + 1 : end ? Number(end) : Number.POSITIVE_INFINITY;
  return ({ topic, partition }) => isTopic(topic) && partition >= from && partition < to;
}
